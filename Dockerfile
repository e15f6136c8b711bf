# docs/installing.md says how to build this with your own base image, npm registry, proxy and CA.
ARG NODE_IMAGE=node:24-bookworm-slim

FROM $NODE_IMAGE AS build
ARG NPM_CONFIG_REGISTRY
WORKDIR /larder
COPY package.json package-lock.json ./
RUN --mount=type=secret,id=ca \
  if [ -s /run/secrets/ca ]; then export NODE_EXTRA_CA_CERTS=/run/secrets/ca; fi \
  && npm ci --ignore-scripts --no-audit --no-fund
COPY build.js tsconfig.json LICENSE README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md ./
COPY bench/README.md ./bench/
COPY scripts ./scripts
COPY docs ./docs
COPY config ./config
COPY src ./src
RUN npm run build && npm prune --omit=dev --ignore-scripts --offline --no-audit --no-fund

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
