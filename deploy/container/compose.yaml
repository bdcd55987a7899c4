# The discovery service and three members that bootstrap through it. From the root of a clone:
#   docker compose -f deploy/container/compose.yaml up --build
# Then: docker compose -f deploy/container/compose.yaml exec infra0 quorate ctl endpoint status --cluster -w table
# This is a demo with an open token: all traffic is unencrypted, and anybody who reaches a member has full access.
name: quorate

# By default, Docker lets a container's log grow until the disk is full.
x-logging: &logging
  driver: json-file
  options: { max-size: 10m, max-file: "3" }

x-member: &member
  image: quorate
  logging: *logging
  command: [node, --data-dir=/var/lib/quorate/node]
  depends_on:
    token:
      condition: service_completed_successfully
  restart: unless-stopped
  healthcheck:
    test: [CMD, quorate, ctl, endpoint, health]
    interval: 30s
    timeout: 10s
    start_period: 60s

x-settings: &settings
  ETCD_DISCOVERY: http://discovery:8087/v2/keys/discovery/compose
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379

services:
  discovery:
    image: quorate
    logging: *logging
    build:
      context: ../..
      dockerfile: deploy/container/Dockerfile
    # The service derives its memory budget from this limit.
    mem_limit: 512m
    # Otherwise, the kernel keeps megabytes for each client that stops reading, and counts them against that limit.
    sysctls: [net.ipv4.tcp_notsent_lowat=16384]
    volumes: [discovery:/var/lib/quorate]
    ports: ["127.0.0.1:8087:8087", "127.0.0.1:8053:8053/udp"]
    restart: unless-stopped

  # Creates the token that the members use at their first start. Running it again changes nothing.
  token:
    image: quorate
    logging: *logging
    entrypoint: [node, -e]
    command:
      - |
        const body = new URLSearchParams({ value: 3 });
        const answer = await fetch("http://discovery:8087/v2/keys/discovery/compose/_config/size", { method: "PUT", body });
        console.log(await answer.text());
        process.exitCode = answer.ok ? 0 : 1;
    depends_on:
      discovery:
        condition: service_healthy

  infra0:
    <<: *member
    environment:
      <<: *settings
      ETCD_NAME: infra0
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://infra0:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://infra0:2379
    volumes: [infra0:/var/lib/quorate]
    ports: ["127.0.0.1:2379:2379"]

  infra1:
    <<: *member
    environment:
      <<: *settings
      ETCD_NAME: infra1
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://infra1:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://infra1:2379
    volumes: [infra1:/var/lib/quorate]

  infra2:
    <<: *member
    environment:
      <<: *settings
      ETCD_NAME: infra2
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://infra2:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://infra2:2379
    volumes: [infra2:/var/lib/quorate]

volumes:
  discovery:
  infra0:
  infra1:
  infra2:
