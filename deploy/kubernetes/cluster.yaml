# A cluster of three members that find each other by the SRV records of a headless service. It needs no discovery service.
# Its traffic is unencrypted, and only the network policy limits access. For production, use the chart in ../helm.
apiVersion: v1
kind: Service
metadata:
  name: etcd
  labels: { app: etcd }
spec:
  clusterIP: None
  # Members must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app: etcd }
  ports:
    # The port names determine the SRV records: _etcd-server._tcp.etcd.NAMESPACE.svc.cluster.local
    - { name: etcd-server, port: 2380 }
    - { name: etcd-client, port: 2379 }
---
# A single address for clients, which forwards to the members that are ready.
apiVersion: v1
kind: Service
metadata:
  name: etcd-client
  labels: { app: etcd }
spec:
  selector: { app: etcd }
  ports:
    - { name: client, port: 2379 }
---
# Drain one machine at a time, because a quorum needs two members.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: etcd
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: etcd }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
  labels: { app: etcd }
spec:
  replicas: 3
  serviceName: etcd
  # Start all pods at once, because none of them becomes ready until a majority is running.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: etcd }
  template:
    metadata:
      labels: { app: etcd }
    spec:
      automountServiceAccountToken: false
      # Kubernetes would add ETCD_… variables for the Services above, which a member would mistake for settings.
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
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: etcd }
      initContainers:
        # A member looks up its peers only at its first start, so all records must exist by then.
        - name: all-are-here
          image: &image registry.example.com/quorate:0.10.0
          command: [node, -e]
          args:
            - |
              const { existsSync } = require("node:fs");
              const { resolveSrv } = require("node:dns/promises");
              const look = async () => {
                if (existsSync("/var/lib/quorate/node/member")) return;
                const found = await resolveSrv("$(RECORDS).$(DOMAIN)").catch(() => []);
                console.log(`${found.length} of $(SIZE) members found in DNS`);
                if (found.length < $(SIZE)) setTimeout(look, 1000);
              };
              look();
          env:
            - name: SIZE
              value: "3"
            - name: RECORDS
              value: _etcd-server._tcp
            - &namespace
              name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - &domain
              name: DOMAIN
              value: etcd.$(NAMESPACE).svc.cluster.local
          securityContext: &locked
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts: &volumes
            - { name: data, mountPath: /var/lib/quorate }
      containers:
        - name: quorate
          image: *image
          args:
            - node
            - --name=$(NAME)
            - --data-dir=/var/lib/quorate/node
            - --discovery-srv=$(DOMAIN)
            - --initial-cluster-token=$(DOMAIN)
            - --listen-peer-urls=http://0.0.0.0:2380
            - --initial-advertise-peer-urls=http://$(NAME).$(DOMAIN):2380
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://$(NAME).$(DOMAIN):2379
            - --auto-compaction-retention=1h
          env:
            - name: NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - *namespace
            - *domain
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
          # A member may need time to replay its log and wait for a leader.
          startupProbe:
            httpGet: { path: /livez, port: client }
            periodSeconds: 2
            timeoutSeconds: 10
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: client }
            timeoutSeconds: 10
          readinessProbe:
            httpGet: { path: /readyz, port: client }
            timeoutSeconds: 5
          resources:
            requests: { cpu: 250m, memory: 512Mi }
          securityContext: *locked
          volumeMounts: *volumes
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 8Gi }
---
# Members reach each other; clients are the pods of this namespace with the label etcd-client: "true".
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: etcd
spec:
  podSelector:
    matchLabels: { app: etcd }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app: etcd }
      ports:
        - { port: peer }
        - { port: client }
    - from:
        - podSelector:
            matchLabels: { etcd-client: "true" }
      ports:
        - { port: client }
