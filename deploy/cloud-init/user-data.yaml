## template: jinja
#cloud-config
# User data for every machine of an auto-scaling group. The image needs Debian's etcd-server and quorate's .deb.
# ETCD_DISCOVERY is the join URL from `quorate new --signed`. It is the cluster's root credential, so restrict who can read this user data.
# The machines must reach each other on ports 2379, 2380 and 2384.
# local_ipv4 is EC2's name for the private address. On another cloud, find the name with `cloud-init query --all`.
write_files:
  - path: /etc/systemd/system/etcd.service.d/join.conf
    content: |
      [Service]
      ExecStart=
      ExecStart=quorate join -- /usr/bin/etcd
      EnvironmentFile=/etc/quorate/join.env
      NotifyAccess=all
      KillMode=mixed
      OOMPolicy=continue
      TimeoutStartSec=infinity
      Restart=always
      RestartSec=10s
  - path: /etc/quorate/join.env
    permissions: "0600"
    content: |
      ETCD_DISCOVERY=https://discovery.example.com/TOKEN#SECRET
      ETCD_DISCOVERY_FALLBACK=wait
      ETCD_NAME={{ v1.local_hostname }}
      ETCD_DATA_DIR=/var/lib/etcd/cluster
      ETCD_LISTEN_CLIENT_URLS=http://{{ ds.meta_data.local_ipv4 }}:2379,http://127.0.0.1:2379
      ETCD_ADVERTISE_CLIENT_URLS=http://{{ ds.meta_data.local_ipv4 }}:2379
      ETCD_LISTEN_PEER_URLS=http://{{ ds.meta_data.local_ipv4 }}:2380
      ETCD_INITIAL_ADVERTISE_PEER_URLS=http://{{ ds.meta_data.local_ipv4 }}:2380
runcmd:
  - systemctl daemon-reload
  - systemctl enable etcd
  - systemctl restart --no-block etcd
