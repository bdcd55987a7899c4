# Shell functions for an etcd without TLS and without an agent, such as Bitnami's chart installs. Source this with an image that has etcd.
OLD_ETCD_IMAGE=$1

start_old_etcd() {
  kubectl create -f - <<END &&
apiVersion: v1
kind: Pod
metadata: { name: old-etcd, labels: { app: old-etcd } }
spec:
  enableServiceLinks: false
  securityContext: { runAsNonRoot: true, seccompProfile: { type: RuntimeDefault } }
  containers:
    - name: etcd
      image: $OLD_ETCD_IMAGE
      command: [etcd, --data-dir=/data/etcd, "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://old-etcd:2379"]
      readinessProbe: { httpGet: { path: /health, port: 2379 }, periodSeconds: 1 }
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
      volumeMounts: [{ name: data, mountPath: /data }]
  volumes: [{ name: data, emptyDir: {} }]
END
    kubectl expose pod old-etcd --port 2379 &&
    kubectl wait --for=condition=Ready pod/old-etcd --timeout 2m
}

old() { kubectl exec old-etcd -- etcdctl "$@"; }
