# The highly available discovery service: HAProxy, three front ends and a store of three members. From the root of a clone:
#   docker build -f deploy/container/Dockerfile -t quorate .
#   DISCOVERY_PEM=/path/to/discovery.pem docker compose -f deploy/container/compose-ha.yaml up
# `quorate docs host/high-availability` shows how to create discovery.pem.
# The service survives the failure of any one front end or member, but everything runs on one host.
# TLS ends at HAProxy. Traffic to the front ends and to the store is unencrypted, so keep other containers off their network.
# On the internet, add --public=discovery.example.com to the front ends, so that strangers cannot fill the registry.
# They then need more flags, which "Behind a load balancer" in `quorate docs reference/https` lists.
name: quorate-ha

# By default, Docker lets a container's log grow until the disk is full.
x-logging: &logging
  driver: json-file
  options: { max-size: 10m, max-file: "3" }

x-store: &store
  image: quorate
  logging: *logging
  command:
    - node
    - --data-dir=/var/lib/quorate/node
    - --listen-peer-urls=http://0.0.0.0:2380
    - --listen-client-urls=http://0.0.0.0:2379
    - --initial-cluster=store0=http://store0:2380,store1=http://store1:2380,store2=http://store2:2380
    - --auto-compaction-retention=1h
  networks: [store]
  restart: unless-stopped
  healthcheck:
    test: [CMD, quorate, ctl, endpoint, health]
    interval: 30s
    timeout: 10s
    start_period: 60s

x-front-end: &front-end
  image: quorate
  logging: *logging
  command:
    - serve
    - --listen-http=http://0.0.0.0:8087
    - --listen-dns=0.0.0.0:8053
    - --public-url=https://discovery.example.com
    - --trust-proxy=10.0.2.2
    - --store=etcd
    - --store-endpoints=http://store0:2379,http://store1:2379,http://store2:2379
  # Each front end derives its memory budget from this limit. Without it, each would plan with the whole host's memory.
  mem_limit: 512m
  # Otherwise, the kernel keeps megabytes for each client that stops reading, and counts them against that limit.
  sysctls: [net.ipv4.tcp_notsent_lowat=16384]
  depends_on: [store0, store1, store2]
  restart: unless-stopped

services:
  balancer:
    image: haproxy:lts
    logging: *logging
    # Run as root, because the image's own user cannot read the TLS key.
    user: root
    volumes:
      - ../haproxy/discovery.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro
      - ${DISCOVERY_PEM:?set it to the path of a certificate chain with its key}:/etc/haproxy/discovery.pem:ro
    networks: { front: { ipv4_address: 10.0.2.2 } }
    ports: ["443:443"]
    sysctls: [net.ipv4.tcp_notsent_lowat=16384]
    restart: unless-stopped

  front0:
    <<: *front-end
    networks: { front: { ipv4_address: 10.0.2.10 }, store: {} }
    ports: ["127.0.0.1:8053:8053/udp", "127.0.0.1:8053:8053/tcp"]

  front1:
    <<: *front-end
    networks: { front: { ipv4_address: 10.0.2.11 }, store: {} }
    ports: ["127.0.0.1:8054:8053/udp", "127.0.0.1:8054:8053/tcp"]

  front2:
    <<: *front-end
    networks: { front: { ipv4_address: 10.0.2.12 }, store: {} }
    ports: ["127.0.0.1:8055:8053/udp", "127.0.0.1:8055:8053/tcp"]

  store0:
    <<: *store
    environment:
      ETCD_NAME: store0
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://store0:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://store0:2379
    volumes: [store0:/var/lib/quorate]

  store1:
    <<: *store
    environment:
      ETCD_NAME: store1
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://store1:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://store1:2379
    volumes: [store1:/var/lib/quorate]

  store2:
    <<: *store
    environment:
      ETCD_NAME: store2
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://store2:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://store2:2379
    volumes: [store2:/var/lib/quorate]

networks:
  # This subnet must contain the front ends' addresses in ../haproxy/discovery.cfg.
  front:
    ipam: { config: [{ subnet: 10.0.2.0/24 }] }
  # The store has no authentication, so only the front ends share its network.
  store:
    internal: true

volumes:
  store0:
  store1:
  store2:
