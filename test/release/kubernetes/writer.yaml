# An application that writes a new key about five times a second, and logs each write that etcd has acknowledged.
apiVersion: v1
kind: Pod
metadata:
  name: writer
spec:
  restartPolicy: Never
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 20000
    seccompProfile: { type: RuntimeDefault }
  containers:
    - name: writer
      image: quorate-etcd:VERSION
      command: [sh, -c]
      args:
        - |
          while sleep 0.1; do
            count=$((count + 1))
            response=$(etcdctl put /writes/$count value --command-timeout 1s -w json 2> /dev/null) &&
              echo /writes/$count "$response"
          done
      env:
        - { name: ETCDCTL_ENDPOINTS, value: "https://etcd:2379" }
        - { name: ETCDCTL_CACERT, value: /tls/ca.crt }
        - { name: ETCDCTL_CERT, value: /tls/tls.crt }
        - { name: ETCDCTL_KEY, value: /tls/tls.key }
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: { drop: [ALL] }
      volumeMounts: [{ name: tls, mountPath: /tls }]
  volumes: [{ name: tls, secret: { secretName: app-etcd } }]
