# Runs Larder on port 443 with the configuration in /etc/larder, as docs/production.md sets it up:
#
#   LARDER_IMAGE=registry.corp.example/larder:VERSION docker compose --file deploy/compose.yaml up --detach
#
# Files that the configuration names have to be readable for the user 1000. Needs Docker Compose 2.30 or newer.
name: larder
services:
  larder:
    image: ${LARDER_IMAGE:?name the image that you have built}
    ports: ["443:8443"] # the image sets PORT=8443, which wins over listen.port
    environment:
      LARDER_CONFIG: /etc/larder/larder.yaml
    env_file:
      - { path: /etc/larder/secrets.env, format: raw } # a $ in a secret stays as it is
    volumes:
      # The directory, because a mount of one file does not show its renewed version.
      - { type: bind, source: /etc/larder, target: /etc/larder, read_only: true }
      - data:/data
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    stop_grace_period: 6m # clients may finish their downloads
    restart: unless-stopped
volumes:
  data:
