# The cluster of ../cluster.yaml, in which a pod that has lost its volume replaces its former member.
# Every port but the read-only status port uses mutual TLS, with certificates that each pod derives from the join URL.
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
  # Delete the clients' Service, because the members' certificates are not valid for its name. Clients list the pods instead.
  - patch: |-
      $patch: delete
      apiVersion: v1
      kind: Service
      metadata:
        name: etcd-client
  # Open the agents' port only in the first rule, which is the one for members, so that clients cannot reach it.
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
            # No init container is needed, because the founders wait for each other at the discovery service.
            initContainers: null
            containers:
              - name: quorate
                args:
                  - join
                  - --discovery-fallback=wait
                  - --watchdog=30s
                  - --listen-status=0.0.0.0:2385
                  - --
                  - quorate
                  - node
                  - --name=$(NAME)
                  # Advertise host names, because a pod keeps its name when it moves, but not its address.
                  - --listen-peer-urls=https://0.0.0.0:2380
                  - --initial-advertise-peer-urls=https://$(NAME).$(DOMAIN):2380
                  - --listen-client-urls=https://0.0.0.0:2379
                  - --advertise-client-urls=https://$(NAME).$(DOMAIN):2379
                env:
                  # Set this as a variable instead of a flag, so that commands such as `quorate status` also find this pod's agent.
                  - { name: ETCD_DATA_DIR, value: /var/lib/quorate/node }
                envFrom:
                  - secretRef: { name: etcd-discovery }
                ports:
                  - { name: agent, containerPort: 2384 }
                  - { name: status, containerPort: 2385 }
                # The member does not run while its pod waits for a vacancy or takes part in a recovery, and a restart
                # would interrupt both. So only the readiness probe depends on the member, and --watchdog restarts a member that hangs.
                startupProbe:
                  httpGet: null
                  tcpSocket: { port: agent }
                livenessProbe:
                  httpGet: null
                  tcpSocket: { port: agent }
                # The kubelet has no client certificate, so it asks the agent's status port.
                readinessProbe:
                  httpGet: { path: /readyz, port: status }
