# Versions, unknown commands, a missing server and an empty store.

etcdctl nonsense; etcdctl get foo -w nonsense

ETCDCTL_ENDPOINTS=http://127.0.0.1:1 etcdctl get foo --command-timeout=1s --dial-timeout=500ms | grep -v '^{'

etcdctl put foo bar --command-timeout=1ns | grep -v '^{'

etcdctl get '' --prefix

etcdctl get foo --debug 2>&1 | grep -c foo
