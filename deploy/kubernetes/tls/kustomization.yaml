# The cluster of ../cluster.yaml with TLS, among its members and towards clients. The certificates are in the secret
# etcd-certificates, and `quorate docs cluster/kubernetes` shows how to create them.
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
          # These port names make members and clients use https.
          - { name: etcd-server-ssl, port: 2380 }
          - { name: etcd-client-ssl, port: 2379 }
  - patch: |-
      apiVersion: apps/v1
      kind: StatefulSet
      metadata:
        name: etcd
      spec:
        template:
          spec:
            initContainers:
              - name: all-are-here
                env:
                  - { name: RECORDS, value: _etcd-server-ssl._tcp }
            containers:
              - name: quorate
                args:
                  - node
                  - --name=$(NAME)
                  - --data-dir=/var/lib/quorate/node
                  - --discovery-srv=$(DOMAIN)
                  - --initial-cluster-token=$(DOMAIN)
                  - --listen-peer-urls=https://0.0.0.0:2380
                  - --initial-advertise-peer-urls=https://$(NAME).$(DOMAIN):2380
                  - --listen-client-urls=https://0.0.0.0:2379
                  - --advertise-client-urls=https://$(NAME).$(DOMAIN):2379
                  # The kubelet has no client certificate, so its probes use this plain HTTP port.
                  - --listen-metrics-urls=http://0.0.0.0:2381
                  - --cert-file=/etc/quorate/etcd-server.pem
                  - --key-file=/etc/quorate/etcd-server.key
                  - --trusted-ca-file=/etc/quorate/ca.pem
                  - --client-cert-auth
                  - --peer-cert-file=/etc/quorate/etcd-peer.pem
                  - --peer-key-file=/etc/quorate/etcd-peer.key
                  - --peer-trusted-ca-file=/etc/quorate/peers-ca.pem
                  - --peer-client-cert-auth
                ports:
                  - { name: metrics, containerPort: 2381 }
                startupProbe:
                  httpGet: { port: metrics }
                livenessProbe:
                  httpGet: { port: metrics }
                readinessProbe:
                  httpGet: { port: metrics }
                volumeMounts:
                  - { name: certificates, mountPath: /etc/quorate, readOnly: true }
            volumes:
              - name: certificates
                secret: { secretName: etcd-certificates, defaultMode: 0440 }
