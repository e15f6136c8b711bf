# Prometheus alerts. Each says what to do. `/admin/status` and the log name the details.
groups:
  - name: larder
    rules:
      - alert: LarderIsAway
        expr: absent(larder_sealed)
        for: 2m
        annotations:
          summary: No replica answers Prometheus. Look at why they do not run; until then every init fails.

      - alert: LarderFails
        expr: >-
          sum(rate(larder_requests_total{outcome="error", door!="other"}[5m]))
          > 0.05 * sum(rate(larder_requests_total{door!="other"}[5m]))
        for: 5m
        annotations:
          summary: More than 5 % of the requests fail. The log says why, at "a request failed".

      - alert: LarderRegistryInTrouble
        expr: >-
          sum by (registry) (rate(larder_upstream_requests_total{code=~"UPSTREAM_.*"}[10m]))
          > 0.5 * sum by (registry) (rate(larder_upstream_requests_total[10m]))
        for: 10m
        annotations:
          summary: >-
            {{ $labels.registry }} does not answer as it should. Clients get what is stored, and nothing new. Check the
            egress proxy and the credentials; `larder status` shows the last error.

      - alert: LarderCannotStore
        expr: increase(larder_downloads_total{code=~"STORAGE|INTEGRITY|INTERNAL"}[15m]) > 0
        annotations:
          summary: >-
            A download could not be stored ({{ $labels.code }}). STORAGE: free the disk, raise limits.disk or remove
            pins. INTEGRITY: the bytes are not those that were signed; ask their publisher. The log names the file.

      - alert: LarderStoreIsNew
        expr: larder_store_new == 1
        annotations:
          summary: >-
            Larder has started with an empty store, so without its seal, blocks and tokens. Bring back the mount or the
            bucket. If the store is meant to be new, put the ID that `larder status` shows into the setting storeId.

      - alert: LarderStoreIsDown
        expr: larder_store_up == 0
        for: 2m
        annotations:
          summary: >-
            {{ $labels.instance }} cannot read its bucket or directory. Do not restart it: it would not start. /readyz and
            the log have the reason.

      - alert: LarderStateIsNotGood
        expr: larder_state_problems > 0
        for: 1m
        annotations:
          summary: >-
            The seal, blocks, tokens, keys, pins or first-seen dates of {{ $labels.instance }} are {{ $labels.condition }}.
            It keeps the last good values, so a new block or revocation may not count. Do not restart it before this is
            mended; `larder status` names the file.

      - alert: LarderBucketRefusesWrites
        expr: rate(larder_bucket_requests_total{operation="write", outcome="error"}[5m]) > 0
        for: 10m
        annotations:
          summary: Writes to the bucket keep failing. Check its policy and its quota.

      - alert: LarderRedisIsDown
        expr: larder_metadata_store_up{kind="redis"} == 0
        for: 10m
        annotations:
          summary: >-
            {{ $labels.instance }} works without Redis, so registries get more requests. The log says why, at "Redis failed".

      - alert: LarderDiskIsFilling
        expr: larder_disk_free_bytes < 5e9
        for: 5m
        annotations:
          summary: Less than 5 GB are free for new archives. Enlarge the disk, or set limits.disk to what it can hold.

      - alert: LarderTokenExpires
        expr: max(larder_tokens_expiring) > 0
        for: 1h
        annotations:
          summary: >-
            A token from `larder create-token` expires within two weeks, and the program that uses it will then get 401.
            `larder status` names the token. Give the program a new token, and then revoke the old one.

      - alert: LarderReleaseChanged
        expr: increase(larder_changed_releases_total[1d]) > 0
        annotations:
          summary: >-
            A version was published again with other bytes. Clients still get the first ones. The log names the version:
            ask its publisher, and purge it to accept the new bytes.
