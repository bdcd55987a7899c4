# The discovery service with its registry on a volume. It has one pod, because the registry is a single file.
# For a highly available service, use the folder ha instead.
# It serves unencrypted HTTP, so put an ingress with TLS in front of it for clients outside Kubernetes.
apiVersion: v1
kind: Service
metadata:
  name: quorate-discovery
  labels: { app: quorate-discovery }
spec:
  selector: { app: quorate-discovery }
  ports:
    - { name: http, port: 8087, targetPort: http }
    - { name: dns, port: 53, targetPort: dns, protocol: UDP }
    - { name: dns-tcp, port: 53, targetPort: dns-tcp }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate-discovery
  labels: { app: quorate-discovery }
spec:
  replicas: 1
  serviceName: quorate-discovery
  selector:
    matchLabels: { app: quorate-discovery }
  template:
    metadata:
      labels: { app: quorate-discovery }
    spec:
      automountServiceAccountToken: false
      # Kubernetes would add QUORATE_DISCOVERY_… variables for the Service, which quorate would mistake for settings.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        # Name the image's group as well as its user, because Kubernetes would otherwise use root's group.
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # Without this, Kubernetes would make every file on the volume accessible to the group at each start.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: quorate
          image: registry.example.com/quorate:0.6.0
          args:
            - serve
            - --listen-http=http://0.0.0.0:8087
            - --listen-dns=0.0.0.0:8053
            - --data=/var/lib/quorate/discovery
            # All members must use this same URL.
            - --public-url=http://quorate-discovery:8087
          ports:
            - { name: http, containerPort: 8087 }
            - { name: dns, containerPort: 8053, protocol: UDP }
            - { name: dns-tcp, containerPort: 8053 }
          startupProbe:
            httpGet: { path: /version, port: http }
            periodSeconds: 2
            timeoutSeconds: 10
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /version, port: http }
            timeoutSeconds: 10
          # The service returns 503 while it cannot write. Members then retry, and a restart would not help.
          readinessProbe:
            httpGet: { path: /health, port: http }
            timeoutSeconds: 5
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            # The service derives its memory budget from this limit.
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/quorate }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 1Gi }
---
# Members in any namespace may connect. The service needs no outgoing connections.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quorate-discovery
spec:
  podSelector:
    matchLabels: { app: quorate-discovery }
  policyTypes: [Ingress, Egress]
  ingress:
    - from: [{ namespaceSelector: {} }]
      ports:
        - { port: http }
        - { port: dns, protocol: UDP }
        - { port: dns-tcp }
