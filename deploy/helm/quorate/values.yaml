# What this release installs: "discovery" for the discovery service, or "cluster" for etcd.
# It has no default, so that an upgrade that lacks your values fails instead of replacing one with the other.
mode: ""

discovery:
  # More than one pod needs store.endpoints, because a volume only serves one.
  replicas: 1
  # The URL at which members reach the service. Defaults to the Ingress, or else to the Service.
  publicUrl: ""
  # An etcd cluster for the tokens, instead of SQLite on a volume. It must not depend on this service.
  store:
    endpoints: []
    # A Secret with ca.pem, cert.pem and key.pem, for a store with mutual TLS.
    existingSecret: ""
  # SRV records, which a second Service named NAME-dns serves on port 53.
  dns:
    enabled: true
    zone: discovery.internal
    service: { type: ClusterIP, annotations: {} }
  # On the internet, also set env.QUORATE_PUBLIC to the host name, so that strangers cannot fill the registry.
  # "On the internet" in `quorate docs host/containers` has the values that go with it.
  ingress:
    enabled: false
    host: ""
    className: ""
    annotations: {}
    # The Secret with the host's certificate. Without it, the Ingress serves plain HTTP.
    tlsSecret: ""
  persistence: { size: 1Gi, storageClass: "" }
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    # The service derives its memory budget from this limit.
    limits: { memory: 512Mi }

cluster:
  # The size of the join URL's token: 1, 3, 5 or 7. Run `quorate resize` before you change it.
  replicas: 3
  # Required. A Secret whose key QUORATE_JOIN_URL has the output of `quorate new --signed`. It also needs a key
  # owner.NAMESPACE.NAME with any value, such as owner.default.etcd. That keeps another release from using a copy of it.
  existingSecret: ""
  backup:
    # s3://BUCKET/PREFIX, rclone:REMOTE:PATH, a directory in extraVolumeMounts, or none.
    # By default, each pod keeps six full backups on its own volume, and they are lost with that volume.
    to: ""
    # A Secret with the destination's AWS_ or RCLONE_ variables.
    existingSecret: ""
  # A second client port without TLS, at http://NAME-plain:2379, for applications that only know passwords.
  # Enable etcd's users first, because until then it gives everybody full access.
  plainPort: { enabled: false }
  # More names or addresses for the certificate that clients see. The Service's names are always included.
  tlsSan: []
  # A recovery needs room for three more copies of the database, whose quota is 2 GiB by default.
  persistence: { size: 16Gi, storageClass: "" }
  # There is no memory limit, because all members hold the same data and would be killed together.
  resources:
    requests: { cpu: 250m, memory: 512Mi }

# The values below apply to both modes.

# Any other setting of `quorate serve`, `quorate join` or etcd, such as ETCD_QUOTA_BACKEND_BYTES: 8589934592.
# These appear in the manifests, so put credentials in cluster.backup.existingSecret or extraEnvFrom instead.
env: {}
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
# More containers for the pods that serve. They can mount extraVolumes, and the volumes "data" and "tmp".
initContainers: []
sidecars: []

image:
  # Where the image is, such as registry.example.com/team.
  registry: ""
  # This image serves both modes. The smaller image quorate is enough for the discovery service.
  repository: quorate-etcd
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# A parent chart's global.imageRegistry replaces image.registry, and its global.imagePullSecrets are added to ours.
# Its global.storageClass or global.defaultStorageClass applies unless you set persistence.storageClass.

# The Service for clients, which is called NAME.
service: { type: ClusterIP, annotations: {} }
# NAME, which defaults to the release's name, and to RELEASE-ALIAS in a subchart.
# Never change these two or a subchart's alias after the installation, because the volumes and the members depend on the names.
fullnameOverride: ""
clusterDomain: cluster.local

# A hook rejects an upgrade that could cost the cluster its quorum or its volumes. Only turn it off for one repair.
upgradeCheck: { enabled: true }

networkPolicy:
  enabled: true
  # Each list is the `from` of a NetworkPolicy rule, so an empty list allows everybody.
  clientsFrom: []
  # Only for a cluster. The discovery service has its metrics on its HTTP port, so Prometheus counts as a client.
  metricsFrom: [{ namespaceSelector: {} }]

# A PodMonitor and a PrometheusRule with quorate's alerts, for the Prometheus Operator.
podMonitor:
  enabled: false
  alerts: true
  # The labels by which your Prometheus selects both.
  labels: {}
  # With env.QUORATE_PUBLIC, the metrics need an admin key: { credentials: { name: SECRET, key: KEY_IN_THE_SECRET } }.
  authorization: {}

# The chart adds the labelSelector. Use DoNotSchedule if a pod should rather wait than crowd a node.
topologySpreadConstraints:
  - { topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway }
affinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
# Labels for all objects and pods, except the volume claims.
commonLabels: {}
# Labels for the pods that serve.
podLabels: {}
# Annotations for all pods, including those of the upgrade check and of `helm test`.
podAnnotations: {}
# The pods need no API rights. Name a ServiceAccount if it gives them access to the bucket. Hooks do not use it.
serviceAccountName: ""

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # Without this, Kubernetes would make every file on the volume accessible to the group at each start.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
