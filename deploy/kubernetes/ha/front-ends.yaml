# Three identical front ends of the discovery service. They keep nothing on disk.
# They serve plain HTTP, and their traffic to the store is unencrypted. Only the network policy protects the store.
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
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate-discovery
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: quorate-discovery }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quorate-discovery
  labels: { app: quorate-discovery }
spec:
  replicas: 3
  selector:
    matchLabels: { app: quorate-discovery }
  template:
    metadata:
      # The NetworkPolicy of the store admits pods with the second label.
      labels: { app: quorate-discovery, etcd-client: "true" }
    spec:
      automountServiceAccountToken: false
      # Kubernetes would add QUORATE_DISCOVERY_… variables for the Service, which quorate would mistake for settings.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        # Name the image's group as well as its user, because Kubernetes would otherwise use root's group.
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: quorate-discovery }
      containers:
        - name: quorate
          image: registry.example.com/quorate:0.6.0
          args:
            - serve
            - --listen-http=http://0.0.0.0:8087
            - --listen-dns=0.0.0.0:8053
            - --store=etcd
            # List each member, so that a front end can fail over by itself before Kubernetes notices a dead pod.
            - --store-endpoints=http://etcd-0.etcd:2379,http://etcd-1.etcd:2379,http://etcd-2.etcd:2379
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
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
          # Keep serving until every machine has removed this pod from the Service.
          lifecycle:
            preStop:
              exec: { command: [node, -e, "setTimeout(() => {}, 5000)"] }
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            # The service derives its memory budget from this limit.
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
---
# Members in any namespace may connect. Front ends connect only to the store and to name servers.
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
  egress:
    - to:
        - podSelector:
            matchLabels: { app: etcd }
      ports:
        - { port: 2379 }
    - ports:
        - { port: 53, protocol: UDP }
        - { port: 53 }
