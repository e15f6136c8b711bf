# Behind a firewall, name your own copies with --build-arg NODE_IMAGE=... and --build-arg NPM_CONFIG_REGISTRY=...
ARG NODE_IMAGE=node:24-bookworm-slim

FROM $NODE_IMAGE AS build
ARG NPM_CONFIG_REGISTRY
WORKDIR /larder
COPY build.js package.json package-lock.json tsconfig.json ./
RUN npm ci --ignore-scripts
COPY README.md CHANGELOG.md CONTRIBUTING.md ./
COPY docs ./docs
COPY config ./config
COPY src ./src
RUN npm run build && npm prune --omit=dev --ignore-scripts

FROM $NODE_IMAGE
# Packing modules takes git, ssh, bzip2 and xz. When git is killed, tini removes the processes that it leaves.
RUN apt-get update \
  && apt-get install -y --no-install-recommends bzip2 ca-certificates git openssh-client tini xz-utils \
  && rm -rf /var/lib/apt/lists/* \
  && install -d -o 1000 -g 1000 /data \
  && ln -s /larder/dist/main.js /usr/local/bin/larder
WORKDIR /larder
COPY --from=build /larder ./
ENV PORT=8443 LARDER_DATA=/data
USER 1000:1000
VOLUME /data
EXPOSE 8443
HEALTHCHECK CMD ["node", "-e", "process.exitCode = 1; for (const scheme of ['http', 'https']) require(scheme).get({ port: process.env.PORT, path: '/healthz', rejectUnauthorized: false }, ({ statusCode }) => statusCode === 200 && process.exit(0)).on('error', () => {})"]
ENTRYPOINT ["tini", "--", "larder"]
CMD ["serve"]
