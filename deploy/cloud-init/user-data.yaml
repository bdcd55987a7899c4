#cloud-config
# User data for every machine of an auto-scaling group. See `quorate docs cluster/production`.
# The image needs Debian's etcd-server and quorate's .deb, and each machine needs its own host name.
# The machines must reach each other on ports 2379, 2380 and 2384, all of which use mutual TLS.
# For load balancers, rolling updates and Prometheus, add QUORATE_LISTEN_STATUS=0.0.0.0:2385. That port is read-only and has no TLS.
# The join URL is the cluster's root credential, so restrict who can read this user data, also through the metadata service.
# Leave out the two access key lines if the machines have an instance role.
write_files:
  - path: /etc/quorate/member.env
    permissions: "0600"
    content: |
      QUORATE_JOIN_URL=quorate://SECRET@discovery.example.com
      QUORATE_BACKUP_TO=s3://backups/production
      AWS_REGION=us-east-1
      AWS_ACCESS_KEY_ID=YOUR_KEY_ID
      AWS_SECRET_ACCESS_KEY=YOUR_ACCESS_KEY
runcmd:
  - systemctl enable --now quorate-member
