# The cluster of ../cluster.yaml, in which a pod that has lost its volume replaces its former member.
# The join URL is in the secret etcd-discovery, and `quorate docs cluster/kubernetes` shows how to create it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../cluster.yaml
patches:
  - patch: |-
      apiVersion: v1
      kind: Service
      metadata:
        name: etcd
      spec:
        ports:
          - { name: agent, port: 2384 }
  # The first rule is the one for members, so clients cannot reach the agents.
  - target: { kind: NetworkPolicy, name: etcd }
    patch: |-
      - op: add
        path: /spec/ingress/0/ports/-
        value: { port: agent }
  - patch: |-
      apiVersion: apps/v1
      kind: StatefulSet
      metadata:
        name: etcd
      spec:
        template:
          spec:
            # The token makes the founders wait for each other.
            initContainers: null
            containers:
              - name: quorate
                args:
                  - join
                  - --discovery-fallback=wait
                  - --watchdog=30s
                  - --
                  - quorate
                  - node
                  - --name=$(NAME)
                  - --data-dir=/var/lib/quorate/node
                  - --listen-peer-urls=http://0.0.0.0:2380
                  - --initial-advertise-peer-urls=http://$(NAME).$(DOMAIN):2380
                  - --listen-client-urls=http://0.0.0.0:2379
                  - --advertise-client-urls=http://$(NAME).$(DOMAIN):2379
                envFrom:
                  - secretRef: { name: etcd-discovery }
                ports:
                  - { name: agent, containerPort: 2384 }
                # The member does not run while its pod waits for a place or takes part in a recovery, and a restart
                # would interrupt both. So only the readiness probe asks the member, and --watchdog ends a member that hangs.
                startupProbe:
                  httpGet: null
                  tcpSocket: { port: agent }
                livenessProbe:
                  httpGet: null
                  tcpSocket: { port: agent }
