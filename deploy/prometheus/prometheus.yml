# Scrape configuration for a cluster and the discovery service.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # The members need ETCD_LISTEN_METRICS_URLS. Port 2379 has the metrics too, but whoever may use it can reach the keys.
  - job_name: etcd
    static_configs:
      - targets: ["10.0.1.10:2381", "10.0.1.11:2381", "10.0.1.12:2381"]
  # Alternatively, let the discovery service list the members of all its clusters. The file holds an admin key.
  # - job_name: etcd
  #   http_sd_configs:
  #     - url: http://192.0.2.53:8087/admin/targets
  #       authorization: { type: Bearer, credentials_file: /etc/prometheus/quorate.key }

  # The agents of a cluster with a join URL, which need --listen-status. Include the spares.
  # The alerts compare the agents of one job, so give each cluster its own job, with a name that begins with "agents".
  - job_name: agents
    static_configs:
      - targets: ["10.0.1.10:2385", "10.0.1.11:2385", "10.0.1.12:2385"]

  # With --store etcd, list every front end instead of the load balancer.
  # With --public, scrape 127.0.0.1:8087, or send an admin key: scheme: https, authorization: {credentials_file: …}
  # Behind a proxy on the same machine, 127.0.0.1:8087 needs the key too.
  - job_name: quorate
    static_configs:
      - targets: ["192.0.2.53:8087"]

  # node_exporter --collector.textfile.directory=/var/lib/quorate/metrics, on each machine that makes backups.
  - job_name: backups
    static_configs:
      - targets: ["10.0.1.10:9100", "192.0.2.53:9100"]
