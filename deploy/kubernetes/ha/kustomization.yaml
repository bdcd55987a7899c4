# The highly available discovery service, with its registry in the cluster of ../cluster.yaml. It replaces ../discovery.yaml.
#   kubectl kustomize --load-restrictor LoadRestrictionsNone deploy/kubernetes/ha | kubectl apply -f -
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../cluster.yaml
  - front-ends.yaml
images:
  # Set newName to your own image.
  - { name: registry.example.com/quorate, newName: registry.example.com/quorate }
patches:
  - target: { kind: StatefulSet, name: etcd }
    patch: |-
      # The store must compact itself, because the front ends never do.
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --auto-compaction-retention=1h
      # Keep the members on separate machines, or one failure could cost the quorum.
      - op: add
        path: /spec/template/spec/affinity
        value:
          podAntiAffinity:
            requiredDuringSchedulingIgnoredDuringExecution:
              - topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: etcd }
