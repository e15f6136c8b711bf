# For a first try; deploy/compose.yaml is for production, and mounts a configuration file.
# Runs Larder on https://localhost:8443 with Redis: `docker compose up`. Operators sign in with LARDER_ADMIN_TOKEN.
# To trust its certificate, get it with `docker compose cp larder:/data/tls/ca.pem .`
services:
  larder:
    build: .
    ports: ["8443:8443"]
    environment:
      LARDER_ADMIN_TOKEN: # from the shell or the file .env
      REDIS_URL: redis://redis
    volumes: ["data:/data"]
    stop_grace_period: 6m # clients may finish their downloads
    restart: unless-stopped
  redis:
    image: redis:7
    # Holds only what can be fetched again.
    command: redis-server --save "" --maxmemory 256mb --maxmemory-policy allkeys-lru
    restart: unless-stopped
volumes:
  data:
