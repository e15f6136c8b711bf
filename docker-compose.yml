# For a first try: `docker compose up` runs Larder with Redis, on port 8443 of all interfaces. For production, use deploy/compose.yaml.
# To trust Larder's certificate, get its CA with `docker compose cp larder:/data/tls/ca.pem .`
# docs/installing.md explains the variables, all of which are optional.
services:
  larder:
    build:
      context: .
      args:
        - HTTPS_PROXY
        - HTTP_PROXY
        - NO_PROXY
        # apt reads only the lowercase names.
        - https_proxy${HTTPS_PROXY:+=$HTTPS_PROXY}
        - http_proxy${HTTP_PROXY:+=$HTTP_PROXY}
        - no_proxy${NO_PROXY:+=$NO_PROXY}
        - NODE_IMAGE
        - NPM_CONFIG_REGISTRY
      secrets: [ca]
    ports: ["8443:8443"]
    environment:
      - LARDER_ADMIN_TOKEN
      - LARDER_CONFIG=/etc/larder/larder.yaml
      - NODE_EXTRA_CA_CERTS=${LARDER_PROXY_CA:+/run/secrets/ca}
      - REDIS_URL=redis://redis
      # Even without a value, a proxy variable would hide the one in Docker's config.json. So each of these lines
      # becomes NAME=VALUE if your shell has the variable, and otherwise a name that nothing reads.
      - ${HTTPS_PROXY:+HTTPS_PROXY=}${HTTPS_PROXY:-UNSET_HTTPS_PROXY}
      - ${HTTP_PROXY:+HTTP_PROXY=}${HTTP_PROXY:-UNSET_HTTP_PROXY}
      - ${NO_PROXY:+NO_PROXY=}${NO_PROXY:-UNSET_NO_PROXY}
      - ${https_proxy:+https_proxy=}${https_proxy:-UNSET_https_proxy}
      - ${http_proxy:+http_proxy=}${http_proxy:-UNSET_http_proxy}
      - ${no_proxy:+no_proxy=}${no_proxy:-UNSET_no_proxy}
    configs: [{ source: settings, target: /etc/larder/larder.yaml }]
    secrets: [ca]
    volumes: ["data:/data"]
    depends_on: [redis]
    stop_grace_period: 6m # clients may finish their downloads
    restart: unless-stopped
  redis:
    image: redis:7
    # Holds only what can be fetched again.
    command: redis-server --save "" --maxmemory 256mb --maxmemory-policy allkeys-lru
    restart: unless-stopped

# Compose cannot mount a file only when a variable is set, so an empty file is the default.
configs:
  settings:
    file: ${LARDER_CONFIG:-deploy/empty}
secrets:
  ca:
    file: ${LARDER_PROXY_CA:-deploy/empty}
volumes:
  data:
