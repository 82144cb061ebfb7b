# syntax=docker/dockerfile:1
# Build from the root of the repository: docker build -f deploy/Dockerfile -t quorate .
# `npm run release` gives the stage "tree" from outside, so that the image has the archive's files.
ARG BASE=docker.io/library/debian:bookworm-slim

FROM docker.io/library/node:26-slim AS build
# For --version: --build-arg REVISION=$(git rev-parse HEAD)
ARG REVISION
ENV SOURCE_COMMIT=${REVISION}
WORKDIR /build
COPY package.json package-lock.json .npmrc tsconfig.json ./
COPY .github/LICENSE .github/LICENSE
COPY .scripts .scripts
COPY deploy deploy
COPY packages packages
RUN npm run release -- archive \
 && mkdir /tree \
 && tar -xzf .cache/release/*.tar.gz -C /tree --strip-components=1

FROM scratch AS tree
COPY --from=build /tree /

FROM ${BASE}
ARG VERSION=unknown
ARG REVISION=unknown
LABEL org.opencontainers.image.title="Quorate" \
      org.opencontainers.image.description="Replicated etcd-compatible store with service discovery, metric rules and a streaming aggregator" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}" \
      org.opencontainers.image.licenses="Apache-2.0"
ENV NODE_ENV=production
COPY --from=tree / /usr/local/
# Node needs libatomic, which Debian's image lacks.
RUN apt-get update \
 && apt-get install --yes --no-install-recommends libatomic1 \
 && rm -rf /var/lib/apt/lists/*
RUN useradd --uid 1000 --user-group --create-home node \
 && install -d -m 0700 -o node -g node /var/lib/quorate /var/backups/quorate \
 && mkdir /opt/quorate \
 && ln -s /usr/local/share/quorate /opt/quorate/deploy \
 && ln -s /usr/local/lib/quorate/bin/node /usr/local/bin/node \
 && quorate --version
WORKDIR /opt/quorate
USER node
VOLUME /var/lib/quorate
# 7206 is for the entry point quorate-aggregator, 8500 and 8600 for quorate-agent.
EXPOSE 2379 2380 7206 8500 8600 8600/udp
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s --retries=3 \
  CMD ["node", "/opt/quorate/deploy/healthcheck.mjs"]
ENTRYPOINT ["node", "/opt/quorate/deploy/entrypoint.mjs", "/usr/local/bin/quorate"]
# Replaced as a whole by the arguments of docker run.
CMD ["--data-dir=/var/lib/quorate", \
     "--listen-client-urls=http://0.0.0.0:2379", \
     "--advertise-client-urls=http://127.0.0.1:2379", \
     "--listen-peer-urls=http://127.0.0.1:2380", \
     "--initial-advertise-peer-urls=http://127.0.0.1:2380"]
