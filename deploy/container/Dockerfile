# One image for all quorate commands. By default it runs the discovery service. From the root of a clone:
#   docker build -f deploy/container/Dockerfile -t quorate .

FROM node:26-bookworm-slim AS build
WORKDIR /src
COPY . .
# Install the package as it would be published.
RUN npm ci --no-audit --no-fund \
 && npm pack --ignore-scripts --pack-destination /tmp \
 && npm install --global --prefix /out --ignore-scripts --no-audit --no-fund /tmp/quorate-*.tgz
# The SQLite package has sources and binaries for every system. Only one binary is needed.
RUN cd /out/lib/node_modules/quorate/node_modules/better-sqlite3 \
 && find prebuilds -type f ! -name "linux-$(node -p process.arch).node" -delete \
 && rm -r deps src

FROM debian:bookworm-slim
# Node's shared libraries and the system's CA certificates.
RUN apt-get update \
 && apt-get install -y --no-install-recommends libatomic1 ca-certificates \
 && rm -rf /var/lib/apt/lists/*
COPY --from=build /usr/local/bin/node /usr/local/bin/node
COPY --from=build /out /usr/local
# A numeric user lets Kubernetes verify that it is not root.
RUN install -d -o 10001 -g 10001 -m 700 /var/lib/quorate
USER 10001:10001
WORKDIR /var/lib/quorate
VOLUME /var/lib/quorate
# The service's HTTP and DNS ports, and a node's client and peer ports.
EXPOSE 8087 8053/udp 8053/tcp 2379 2380
HEALTHCHECK --interval=10s --timeout=10s --start-period=30s \
  CMD ["node", "-e", "fetch('http://127.0.0.1:8087/health').then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))"]
ENTRYPOINT ["quorate"]
CMD ["serve", "--listen-http=http://0.0.0.0:8087", "--listen-dns=0.0.0.0:8053", "--data=/var/lib/quorate/discovery"]
