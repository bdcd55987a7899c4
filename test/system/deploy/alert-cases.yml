# Cases for `promtool test rules`: values that trigger each alert, and values that do not.
rule_files:
  - RULES
evaluation_interval: 1m

tests:
  - name: one member of three is down, and another has lost its majority
    interval: 1m
    input_series:
      - series: up{job="etcd", instance="a"}
        values: 0x10
      - series: up{job="etcd", instance="b"}
        values: 1x10
      - series: up{job="etcd", instance="c"}
        values: 1x10
      - series: etcd_server_has_leader{instance="b"}
        values: 0x10
      - series: etcd_server_has_leader{instance="c"}
        values: 1x10
    alert_rule_test:
      - eval_time: 2m
        alertname: EtcdMemberDown
        exp_alerts: []
      - eval_time: 5m
        alertname: EtcdMemberDown
        exp_alerts:
          - exp_labels: { severity: ticket, job: etcd, instance: a }
            exp_annotations:
              summary: "a is down: start or replace it before another member fails"
      - eval_time: 5m
        alertname: EtcdNoneMayFail
        exp_alerts:
          - exp_labels: { severity: page, job: etcd }
            exp_annotations:
              summary: "members down: 1; the cluster cannot tolerate another failure, so start or replace them"
      - eval_time: 5m
        alertname: EtcdNoLeader
        exp_alerts:
          - exp_labels: { severity: page, instance: b }
            exp_annotations:
              summary: "b has no leader and rejects writes: check that it can reach a majority of the members"

  - name: one of five is down, which leaves one to fail
    interval: 1m
    input_series:
      - series: up{job="etcd", instance="a"}
        values: 0x10
      - series: up{job="etcd", instance="b"}
        values: 1x10
      - series: up{job="etcd", instance="c"}
        values: 1x10
      - series: up{job="etcd", instance="d"}
        values: 1x10
      - series: up{job="etcd", instance="e"}
        values: 1x10
    alert_rule_test:
      - eval_time: 5m
        alertname: EtcdNoneMayFail
        exp_alerts: []

  - name: what runs short, and what is slow
    interval: 1m
    input_series:
      - series: etcd_server_leader_changes_seen_total{instance="a"}
        values: 1+1x30
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{instance="a", le="0.512"}
        values: 0x30
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{instance="a", le="1.024"}
        values: 0+60x30
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{instance="a", le="+Inf"}
        values: 0+60x30
      - series: etcd_mvcc_db_total_size_in_bytes{instance="a"}
        values: 1932735283x30
      - series: etcd_mvcc_db_total_size_in_bytes{instance="b"}
        values: 1000000000x30
      - series: etcd_server_quota_backend_bytes{instance="a"}
        values: 2147483648x30
      - series: etcd_server_quota_backend_bytes{instance="b"}
        values: 2147483648x30
      - series: os_fd_used{instance="a"}
        values: 900x30
      - series: os_fd_limit{instance="a"}
        values: 1000x30
    alert_rule_test:
      - eval_time: 25m
        alertname: EtcdLeaderChanges
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: "a saw 15 leader changes in 15 minutes: check for a slow disk or network, or too little CPU"
      - eval_time: 25m
        alertname: EtcdSlowDisk
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: "99th percentile WAL sync time is 1.019s on a: use a faster or less busy disk"
      - eval_time: 25m
        alertname: EtcdSpaceLow
        exp_alerts:
          - exp_labels: { severity: page, instance: a }
            exp_annotations:
              summary: "a has used 90% of its quota: compact and defragment it before it rejects writes"
      - eval_time: 25m
        alertname: EtcdDescriptorsLow
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: "a uses 90% of its file descriptors: raise LimitNOFILE or reduce connections"

  - name: the discovery service is down, or has no room
    interval: 1m
    input_series:
      - series: up{job="quorate", instance="a"}
        values: 0x10
      - series: up{job="quorate", instance="b"}
        values: 1x10
      - series: endpoint_health_requests_total{job="quorate", instance="b", method="get", code="503"}
        values: 0+1x10
      - series: endpoint_token_requests_total{job="quorate", instance="b", method="get", code="503"}
        values: 0+1x10
    alert_rule_test:
      - eval_time: 8m
        alertname: DiscoveryDown
        exp_alerts:
          - exp_labels: { severity: ticket, job: quorate, instance: a }
            exp_annotations:
              summary: "the discovery service on a is down: without another front end, no new cluster can form"
      - eval_time: 8m
        alertname: DiscoveryCannotStore
        exp_alerts:
          - exp_labels: { severity: page, job: quorate, instance: b, method: get, code: "503" }
            exp_annotations:
              summary: "the discovery service on b cannot store registrations: see its /health for the reason"

  - name: one registry is nearly full
    interval: 1m
    input_series:
      - series: quorate_storage_bytes{instance="a", of="limit"}
        values: 100x15
      - series: quorate_storage_bytes{instance="a", of="free"}
        values: 9x15
      - series: quorate_storage_bytes{instance="b", of="limit"}
        values: 100x15
      - series: quorate_storage_bytes{instance="b", of="free"}
        values: 11x15
    alert_rule_test:
      - eval_time: 12m
        alertname: DiscoveryStorageLow
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: "the registry of a is nearly full and will refuse new tokens: delete tokens, or add space"

  - name: one service keeps failing to renew its certificate, and another recovers
    interval: 1m
    input_series:
      - series: quorate_certificate_failures{instance="a"}
        values: 1x70
      - series: quorate_certificate_failures{instance="b"}
        values: 1x30 0x40
    alert_rule_test:
      - eval_time: 65m
        alertname: DiscoveryCannotRenew
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: "a cannot obtain a certificate: see its log for the reason"

  - name: one cluster stays degraded, and another is silent for a while
    interval: 1m
    input_series:
      - series: quorate_clusters{job="quorate", instance="a", health="degraded"}
        values: 1x30
      - series: quorate_clusters{job="quorate", instance="b", health="degraded"}
        values: 1x30
      - series: quorate_clusters{job="quorate", instance="a", health="silent"}
        values: 2x12 0x17
    alert_rule_test:
      - eval_time: 10m
        alertname: ClustersDegraded
      - eval_time: 16m
        alertname: ClustersDegraded
        exp_alerts:
          - exp_labels: { severity: ticket, job: quorate }
            exp_annotations:
              summary: "degraded clusters: 1; see the reasons in quorate token list or at /admin"
      - eval_time: 11m
        alertname: ClustersSilent
        exp_alerts:
          - exp_labels: { severity: ticket, job: quorate }
            exp_annotations:
              summary: "clusters that have stopped reporting: 2; find them with quorate token list, and check their members or delete their tokens"
      - eval_time: 16m
        alertname: ClustersSilent

  - name: one front end loses the store, and later the other
    interval: 1m
    input_series:
      - series: quorate_store_up{job="quorate", instance="a"}
        values: 0x10
      - series: quorate_store_up{job="quorate", instance="b"}
        values: 1x5 0x5
    alert_rule_test:
      - eval_time: 4m
        alertname: DiscoveryStoreUnreachable
        exp_alerts:
          - exp_labels: { severity: ticket, job: quorate, instance: a }
            exp_annotations:
              summary: "the front end a cannot reach its store: see its /readyz for the reason"
      - eval_time: 4m
        alertname: DiscoveryStoreDown
      - eval_time: 9m
        alertname: DiscoveryStoreDown
        exp_alerts:
          - exp_labels: { severity: page, job: quorate }
            exp_annotations:
              summary: "no front end reaches the store, so no new cluster can form: check that its etcd has a leader"

  - name: the store is slow and unstable for a and b, and had one election for c
    interval: 1m
    input_series:
      - series: quorate_store_request_duration_seconds_bucket{job="quorate", instance="a", kind="write", le="1"}
        values: 0x20
      - series: quorate_store_request_duration_seconds_bucket{job="quorate", instance="a", kind="write", le="2"}
        values: 0+60x20
      - series: quorate_store_request_duration_seconds_bucket{job="quorate", instance="a", kind="write", le="+Inf"}
        values: 0+60x20
      - series: quorate_store_retries_total{job="quorate", instance="a"}
        values: 0+1x20
      - series: quorate_store_resyncs_total{job="quorate", instance="b"}
        values: 0+1x20
      - series: quorate_store_retries_total{job="quorate", instance="c"}
        values: 0 50x20
    alert_rule_test:
      - eval_time: 18m
        alertname: DiscoveryStoreSlow
        exp_alerts:
          - exp_labels: { severity: ticket, job: quorate, instance: a }
            exp_annotations:
              summary: "99th percentile store latency is 1.99s on a: check the store's disks and network"
      - eval_time: 18m
        alertname: DiscoveryStoreUnstable
        exp_alerts:
          - exp_labels: { severity: ticket, job: quorate, instance: a }
            exp_annotations:
              summary: "a keeps retrying writes or missing changes: check the store for leader changes and packet loss"
          - exp_labels: { severity: ticket, job: quorate, instance: b }
            exp_annotations:
              summary: "b keeps retrying writes or missing changes: check the store for leader changes and packet loss"

  - name: one backup is overdue and another is recent
    interval: 5m
    input_series:
      - series: quorate_backup_last_success_timestamp_seconds{instance="a", of="node"}
        values: 0x340
      - series: quorate_backup_last_success_timestamp_seconds{instance="a", of="discovery"}
        values: 86400x340
    alert_rule_test:
      - eval_time: 25h
        alertname: BackupOverdue
      - eval_time: 28h
        alertname: BackupOverdue
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a, of: node }
            exp_annotations:
              summary: "a has no node backup from the last 26 hours: see journalctl -u quorate-backup@node"
      - eval_time: 28h
        alertname: BackupsNotReported

  - name: no machine reports a backup
    interval: 5m
    alert_rule_test:
      - eval_time: 27h
        alertname: BackupsNotReported
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "no machine reports a backup: check quorate-backup@.timer and the textfile collector of node_exporter"
