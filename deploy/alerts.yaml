# Alerting rules for Prometheus. Each summary says what has happened and what you can do about it.
groups:
  - name: larder
    rules:
      - alert: LarderIsAway
        expr: absent(larder_sealed)
        for: 2m
        annotations:
          summary: >-
            Prometheus cannot scrape any replica of Larder. If none is running, every init that uses the mirror fails.
            Check the service and its log, and then the scrape configuration.

      - alert: LarderFails
        expr: >-
          sum(rate(larder_requests_total{outcome="error", door!="other"}[5m]))
          > 0.05 * sum(rate(larder_requests_total{door!="other"}[5m]))
        for: 5m
        annotations:
          summary: >-
            More than 5 % of the requests to Larder fail with a server error. The page "Failures" has the reasons, and
            so do the log lines with the message "a request failed".

      - alert: LarderIsOverloaded
        expr: larder_overloaded == 1
        for: 10m
        annotations:
          summary: >-
            {{ $labels.instance }} has been short of CPU time for ten minutes, so its clients are served slowly. Give it
            a whole CPU core, add a replica, or set s3.redirect.

      - alert: LarderRegistryInTrouble
        expr: >-
          sum by (registry) (rate(larder_upstream_requests_total{code=~"UPSTREAM_.*"}[10m]))
          > 0.5 * sum by (registry) (rate(larder_upstream_requests_total[10m]))
        for: 10m
        annotations:
          summary: >-
            More than half of the requests to {{ $labels.registry }} fail. Clients still get what is cached, but nothing
            new. Run `larder status` to see the last error, and check the egress proxy and the credentials.

      - alert: LarderCannotStore
        expr: increase(larder_downloads_total{code=~"STORAGE|INTEGRITY|INTERNAL"}[15m]) > 0
        annotations:
          summary: >-
            A download failed with the code {{ $labels.code }}, and the log names the file. For STORAGE, free some disk
            space, raise limits.disk or remove pins. INTEGRITY means that the file does not match its checksum or
            signature, so ask its publisher. INTERNAL is a bug in Larder, so please report it.

      - alert: LarderStoreIsNew
        # A first installation is new too, so this fires only if the same job had an older store during the last week.
        expr: larder_store_new == 1 and on (job, namespace) min_over_time(larder_store_new[7d]) == 0
        annotations:
          summary: >-
            Larder has started with an empty store in place of an older one, whose seal, blocks and tokens are missing.
            Restore the mount or the bucket. If the store is meant to be new, set storeId to the ID that `larder status` shows.

      - alert: LarderStoreIsDown
        expr: larder_store_up == 0
        for: 2m
        annotations:
          summary: >-
            {{ $labels.instance }} cannot read its bucket or data directory. Do not restart it, because it cannot start
            without its store. You can find the reason at /readyz and in the log.

      - alert: LarderStateIsNotGood
        expr: larder_state_problems > 0
        for: 1m
        annotations:
          summary: >-
            A state file (the seal, blocks, tokens, keys, pins or first-seen dates) is {{ $labels.condition }} for
            {{ $labels.instance }}. The replica keeps the last good values, so it may miss a new block or revocation.
            Run `larder status` to see which file it is, and repair the file before you restart the replica.

      - alert: LarderBucketRefusesWrites
        expr: rate(larder_bucket_requests_total{operation="write", outcome="error"}[5m]) > 0
        for: 10m
        annotations:
          summary: >-
            Writes to the S3 bucket have been failing for 10 minutes. Check the bucket's policy and quota.

      - alert: LarderRedisIsDown
        expr: larder_metadata_store_up{kind="redis"} == 0
        for: 10m
        annotations:
          summary: >-
            {{ $labels.instance }} cannot use Redis. It keeps serving clients, but sends more requests to the
            registries. The log lines with the message "Redis failed" have the reason.

      - alert: LarderDiskIsFilling
        expr: larder_disk_free_bytes < 5e9
        for: 5m
        annotations:
          summary: >-
            The disk of {{ $labels.instance }} has less than 5 GB free. Enlarge the disk, or set limits.disk to a size
            that fits on it.

      - alert: LarderTokenExpires
        expr: max(larder_tokens_expiring) > 0
        for: 1h
        annotations:
          summary: >-
            A token from `larder create-token` expires within two weeks, and the program that uses it will then get 401.
            `larder status` names the token. Give the program a new token, and then revoke the old one.

      - alert: LarderScheduleFails
        expr: max(larder_schedules_failed) > 0
        for: 5m
        annotations:
          summary: >-
            The last run of a scheduled warm job has failed, so the cache may lack something that its file names.
            `larder status` has the file and the reason. The alert ends when a run succeeds.

      - alert: LarderReleaseChanged
        expr: increase(larder_changed_releases_total[1d]) > 0
        annotations:
          summary: >-
            An upstream has published an existing version again with different content. Clients still get the original
            files. The log names the version. Ask its publisher, and purge the version if you want to accept the new
            content.
