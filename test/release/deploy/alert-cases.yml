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
        values: 24x15
      - series: quorate_storage_bytes{instance="b", of="limit"}
        values: 100x15
      - series: quorate_storage_bytes{instance="b", of="free"}
        values: 26x15
    alert_rule_test:
      - eval_time: 12m
        alertname: DiscoveryStorageLow
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: "the registry of a is three quarters full, and will reject new tokens: add space, or run quorate token purge --label for test clusters"

  - name: permanent tokens have nearly used up their share of one registry, and signed tokens of another
    interval: 1m
    input_series:
      - series: quorate_storage_bytes{instance="a", of="permanent"}
        values: 86x15
      - series: quorate_storage_bytes{instance="a", of="permanent_limit"}
        values: 100x15
      - series: quorate_storage_bytes{instance="b", of="protected"}
        values: 86x15
      - series: quorate_storage_bytes{instance="b", of="protected_limit"}
        values: 100x15
      - series: quorate_storage_bytes{instance="c", of="permanent"}
        values: 79x15
      - series: quorate_storage_bytes{instance="c", of="permanent_limit"}
        values: 100x15
    alert_rule_test:
      - eval_time: 12m
        alertname: DiscoveryStorageShareLow
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: "a will soon reject permanent or signed tokens without a key: see quorate token networks"
          - exp_labels: { severity: ticket, instance: b }
            exp_annotations:
              summary: "b will soon reject permanent or signed tokens without a key: see quorate token networks"

  - name: one service keeps closing connections to free memory, and another did so once
    interval: 1m
    input_series:
      - series: quorate_memory_evictions_total{instance="a"}
        values: 0+64x25
      - series: quorate_memory_evictions_total{instance="b"}
        values: 0 64x24
    alert_rule_test:
      - eval_time: 20m
        alertname: DiscoveryMemoryFull
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: "a keeps closing connections to free memory: see which networks its log names, or add memory"

  - name: the memory guard of one service has acted once
    interval: 1m
    input_series:
      - series: quorate_memory_guard_resets_total{instance="a", of="network"}
        values: 0 0 1x20
      - series: quorate_memory_guard_resets_total{instance="b", of="network"}
        values: 0x22
    alert_rule_test:
      - eval_time: 20m
        alertname: DiscoveryMemoryGuard
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: "a nearly ran out of memory and reset connections: see which network its log names, and report a bug"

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
      - series: quorate_clusters_down{job="quorate", instance="a"}
        values: 1x5 0x24
    alert_rule_test:
      - eval_time: 3m
        alertname: ClustersDown
        exp_alerts:
          - exp_labels: { severity: page, job: quorate }
            exp_annotations:
              summary: "clusters without a quorum: 1; see the reasons in quorate token list or at /admin"
      - eval_time: 7m
        alertname: ClustersDown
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

  - name: observed clusters have faults, which two front ends count
    interval: 1m
    input_series:
      - series: quorate_observed_faults{job="quorate", instance="a", fault="lost_majority"}
        values: 1x5 0x24
      - series: quorate_observed_faults{job="quorate", instance="b", fault="lost_majority"}
        values: 1x5 0x24
      - series: quorate_observed_faults{job="quorate", instance="a", fault="silent"}
        values: 2x12 0x17
      - series: quorate_observed_faults{job="quorate", instance="a", fault="stranger"}
        values: 0x4 3x25
      - series: quorate_observed_faults{job="quorate", instance="a", fault="member_down"}
        values: 4x29
      - series: quorate_observed_faults{job="quorate", instance="a", fault="unconfirmed"}
        values: 5x29
      - series: quorate_observed_faults{job="quorate", instance="a", fault="alarm"}
        values: 6x29
      - series: quorate_observed_faults{job="quorate", instance="a", fault="sync_stopped"}
        values: 7x29
      - series: quorate_observed_faults{job="quorate", instance="a", fault="unobserved"}
        values: 8x29
    alert_rule_test:
      - eval_time: 3m
        alertname: ClustersLostMajority
        exp_alerts:
          - exp_labels: { severity: page, job: quorate }
            exp_annotations:
              summary: "clusters that have lost their majority: 1; see the reasons in quorate token list --state silent"
      - eval_time: 7m
        alertname: ClustersLostMajority
      - eval_time: 9m
        alertname: ClustersNotAnswering
      - eval_time: 11m
        alertname: ClustersNotAnswering
        exp_alerts:
          - exp_labels: { severity: ticket, job: quorate }
            exp_annotations:
              summary: "clusters in which no member answers: 2; find them with quorate token list --state silent, and check their members or delete their tokens"
      - eval_time: 14m
        alertname: ClustersNotAnswering
      - eval_time: 4m
        alertname: ClustersWithStranger
      - eval_time: 8m
        alertname: ClustersWithStranger
        exp_alerts:
          - exp_labels: { severity: ticket, job: quorate }
            exp_annotations:
              summary: "clusters with another cluster at a member's address: 3; find them with quorate token list --state degraded, and replace that member"
      - eval_time: 14m
        alertname: ClustersWithMemberDown
      - eval_time: 16m
        alertname: ClustersWithMemberDown
        exp_alerts:
          - exp_labels: { severity: ticket, job: quorate }
            exp_annotations:
              summary: "clusters with a member that is not known to serve: 4; see the reasons in quorate token list --state degraded"
      - eval_time: 1m
        alertname: ClustersUnconfirmed
      - eval_time: 3m
        alertname: ClustersUnconfirmed
        exp_alerts:
          - exp_labels: { severity: ticket, job: quorate }
            exp_annotations:
              summary: "clusters in whose place another one answers: 5; confirm a restore at /admin, or delete the token"
      - eval_time: 1m
        alertname: ClustersWithAlarm
      - eval_time: 3m
        alertname: ClustersWithAlarm
        exp_alerts:
          - exp_labels: { severity: page, job: quorate }
            exp_annotations:
              summary: "clusters that reject writes because of an alarm: 6; see the reasons in quorate token list --state degraded"
      - eval_time: 14m
        alertname: ClustersNotSynced
      - eval_time: 16m
        alertname: ClustersNotSynced
        exp_alerts:
          - exp_labels: { severity: ticket, job: quorate }
            exp_annotations:
              summary: "clusters whose sync has stopped: 7; find them with quorate token list --state unobserved, and check the timer and the certificate of quorate token sync"
      - eval_time: 14m
        alertname: ClustersUnobserved
      - eval_time: 16m
        alertname: ClustersUnobserved
        exp_alerts:
          - exp_labels: { severity: ticket, job: quorate }
            exp_annotations:
              summary: "clusters that the service no longer sees: 8; find them with quorate token list --state unobserved, and see why with quorate token show"

  - name: one job scrapes two clusters, and a member of one is down
    interval: 1m
    input_series:
      - series: up{job="etcd", token_hash="a", instance="a1"}
        values: 0x5
      - series: up{job="etcd", token_hash="a", instance="a2"}
        values: 1x5
      - series: up{job="etcd", token_hash="a", instance="a3"}
        values: 1x5
      - series: up{job="etcd", token_hash="b", instance="b1"}
        values: 1x5
      - series: up{job="etcd", token_hash="b", instance="b2"}
        values: 1x5
      - series: up{job="etcd", token_hash="b", instance="b3"}
        values: 1x5
    alert_rule_test:
      - eval_time: 4m
        alertname: EtcdNoneMayFail
        exp_alerts:
          - exp_labels: { severity: page, job: etcd, token_hash: a }
            exp_annotations:
              summary: "members down: 1; the cluster cannot tolerate another failure, so start or replace them"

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

  - name: one cluster has lost an agent and its leader, and another has a waiting spare
    interval: 1m
    input_series:
      - series: up{job="agents", instance="a"}
        values: 0x10
      - series: up{job="agents", instance="c"}
        values: 1x10
      - series: quorate_agent_member_role{job="agents", instance="c", role="leader"}
        values: 1x10
      - series: quorate_agent_member_condition{job="agents", instance="c", condition="stuck"}
        values: 1x10
      - series: quorate_agent_ready{job="agents", instance="c"}
        values: 0x10
      - series: quorate_agent_ready{job="agents-2", instance="d"}
        values: 1x10
      - series: quorate_agent_ready{job="agents-2", instance="e"}
        values: 0x10
      - series: quorate_agent_member_condition{job="agents-2", instance="e", condition="failed"}
        values: 1x10
    alert_rule_test:
      - eval_time: 2m
        alertname: AgentDown
      - eval_time: 5m
        alertname: AgentDown
        exp_alerts:
          - exp_labels: { severity: ticket, job: agents, instance: a }
            exp_annotations:
              summary: "the agent on a is down, and usually its member too: start or replace that machine"
      - eval_time: 5m
        alertname: ClusterDown
        exp_alerts:
          - exp_labels: { severity: page, job: agents }
            exp_annotations:
              summary: "no voter of agents serves clients: run quorate status"
      - eval_time: 5m
        alertname: ClusterMemberSick
        exp_alerts:
          - exp_labels: { severity: ticket, job: agents-2, instance: e }
            exp_annotations:
              summary: "the member on e has failed, is stuck or is cut off: follow the advice of quorate status"

  - name: a cluster of three has an open place, and a cluster of one is complete
    interval: 1m
    input_series:
      - series: quorate_agent_voters{job="agents", instance="a"}
        values: 2x20
      - series: quorate_agent_wanted_voters{job="agents", instance="a"}
        values: 3x20
      - series: quorate_agent_safe_to_stop{job="agents", instance="a"}
        values: 0x20
      - series: quorate_agent_voters{job="agents-2", instance="d"}
        values: 1x20
      - series: quorate_agent_wanted_voters{job="agents-2", instance="d"}
        values: 1x20
      - series: quorate_agent_safe_to_stop{job="agents-2", instance="d"}
        values: 0x20
    alert_rule_test:
      - eval_time: 10m
        alertname: ClusterVacancy
      - eval_time: 10m
        alertname: ClusterUnsafeToStop
      - eval_time: 20m
        alertname: ClusterVacancy
        exp_alerts:
          - exp_labels: { severity: ticket, job: agents }
            exp_annotations:
              summary: "open places in agents: 1; start more machines, or see why they wait in quorate status"
      - eval_time: 20m
        alertname: ClusterUnsafeToStop
        exp_alerts:
          - exp_labels: { severity: ticket, job: agents }
            exp_annotations:
              summary: "no machine of agents may stop: see the reason at /safe-to-stop, and run quorate status"

  - name: one member's database and disk fill up, and then the cluster raises NOSPACE
    interval: 1m
    input_series:
      - series: quorate_agent_db_size_bytes{job="agents", instance="a"}
        values: 900x20
      - series: quorate_agent_db_quota_bytes{job="agents", instance="a"}
        values: 1000x20
      - series: quorate_agent_db_size_bytes{job="agents", instance="b"}
        values: 500x20
      - series: quorate_agent_db_quota_bytes{job="agents", instance="b"}
        values: 1000x20
      - series: quorate_agent_disk_low{job="agents", instance="a"}
        values: 1x20
      - series: quorate_agent_disk_low{job="agents", instance="b"}
        values: 0x20
      - series: quorate_agent_alarm{job="agents", instance="a", type="NOSPACE"}
        values: 0x14 1x5
      - series: quorate_agent_alarm{job="agents", instance="b", type="NOSPACE"}
        values: 0x14 1x5
      - series: quorate_agent_alarm{job="agents", instance="a", type="CORRUPT"}
        values: 0x20
    alert_rule_test:
      - eval_time: 5m
        alertname: ClusterNearQuota
      - eval_time: 14m
        alertname: ClusterAlarm
      - eval_time: 20m
        alertname: ClusterNearQuota
        exp_alerts:
          - exp_labels: { severity: ticket, job: agents }
            exp_annotations:
              summary: "agents has used 90% of its quota: delete keys, keep less history or raise the quota"
      - eval_time: 20m
        alertname: AgentDiskLow
        exp_alerts:
          - exp_labels: { severity: ticket, job: agents, instance: a }
            exp_annotations:
              summary: "a has too little free disk space for a recovery: free some, or enlarge the disk"
      - eval_time: 20m
        alertname: ClusterAlarm
        exp_alerts:
          - exp_labels: { severity: page, job: agents, type: NOSPACE }
            exp_annotations:
              summary: "agents has the NOSPACE alarm and rejects writes: follow the advice of quorate status"

  - name: one agent's backups fail until they are overdue, and it cannot report
    interval: 1m
    input_series:
      - series: quorate_agent_fault{job="agents", instance="a", kind="backup"}
        values: 1x70
      - series: quorate_agent_fault{job="agents", instance="a", kind="report"}
        values: 1x70
      - series: quorate_agent_backup_overdue{job="agents", instance="a"}
        values: 0x59 1x10
      - series: quorate_agent_backup_overdue{job="agents", instance="b"}
        values: 0x70
    alert_rule_test:
      - eval_time: 10m
        alertname: ClusterBackupFailing
      - eval_time: 20m
        alertname: ClusterBackupFailing
        exp_alerts:
          - exp_labels: { severity: ticket, job: agents, instance: a, kind: backup }
            exp_annotations:
              summary: "a keeps failing to back up the cluster: see the reason in quorate status"
      - eval_time: 20m
        alertname: AgentFault
        exp_alerts:
          - exp_labels: { severity: ticket, job: agents, instance: a, kind: report }
            exp_annotations:
              summary: "the agent on a has a lasting fault of the kind report: see the reason in quorate status"
      - eval_time: 59m
        alertname: ClusterBackupOverdue
      - eval_time: 70m
        alertname: ClusterBackupOverdue
        exp_alerts:
          - exp_labels: { severity: ticket, job: agents, instance: a }
            exp_annotations:
              summary: "the backups of a are overdue: follow the advice of quorate status"

  - name: one agent's pieces stop, while another has a long interval
    interval: 1m
    input_series:
      - series: quorate_agent_backup_lag_seconds{job="agents", instance="a"}
        values: 5+60x20
      - series: quorate_agent_backup_piece_interval_seconds{job="agents", instance="a"}
        values: 10x20
      - series: quorate_agent_backup_lag_seconds{job="agents", instance="b"}
        values: 590x20
      - series: quorate_agent_backup_piece_interval_seconds{job="agents", instance="b"}
        values: 600x20
    alert_rule_test:
      - eval_time: 6m
        alertname: ClusterBackupLagging
      - eval_time: 10m
        alertname: ClusterBackupLagging
        exp_alerts:
          - exp_labels: { severity: ticket, job: agents, instance: a }
            exp_annotations:
              summary: "the latest writes are missing from the backups of a: follow the advice of quorate status"

  - name: a member crashes again and again, and another one twice
    interval: 1m
    input_series:
      - series: quorate_agent_member_crashes_total{job="agents", instance="a"}
        values: 0+1x10 10x20
      - series: quorate_agent_member_crashes_total{job="agents", instance="b"}
        values: 0x4 1 2x20
    alert_rule_test:
      - eval_time: 10m
        alertname: ClusterMemberCrashing
        exp_alerts:
          - exp_labels: { severity: ticket, job: agents, instance: a }
            exp_annotations:
              summary: "the member of a keeps crashing: see the log of quorate join there"
      - eval_time: 21m
        alertname: ClusterMemberCrashing

  - name: only agents take backups
    interval: 5m
    input_series:
      - series: quorate_agent_backup_interval_seconds{job="agents", instance="a"}
        values: 3600x340
    alert_rule_test:
      - eval_time: 27h
        alertname: BackupsNotReported

  - name: no machine of one cluster has a destination for backups, but one of another cluster does
    interval: 1m
    input_series:
      - series: quorate_agent_backup_configured{job="agents", instance="a"}
        values: 0x20
      - series: quorate_agent_backup_configured{job="agents-2", instance="d"}
        values: 0x20
      - series: quorate_agent_backup_configured{job="agents-2", instance="e"}
        values: 1x20
    alert_rule_test:
      - eval_time: 20m
        alertname: ClusterWithoutBackups
        exp_alerts:
          - exp_labels: { severity: ticket, job: agents }
            exp_annotations:
              summary: "no machine of agents takes backups: set --backup-to to a destination, or to none if you want no backups"
