# The cluster of ../cluster.yaml, in which a pod that has lost its volume replaces its former member.
# The join URL is in the secret etcd-discovery, and `quorate docs cluster/kubernetes` shows how to create it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../cluster.yaml
patches:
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
                  - node
                  - --name=$(NAME)
                  - --data-dir=/var/lib/quorate/node
                  - --discovery-fallback=exit
                  - --listen-peer-urls=http://0.0.0.0:2380
                  - --initial-advertise-peer-urls=http://$(NAME).$(DOMAIN):2380
                  - --listen-client-urls=http://0.0.0.0:2379
                  - --advertise-client-urls=http://$(NAME).$(DOMAIN):2379
                envFrom:
                  - secretRef: { name: etcd-discovery }
