# Versions, unknown commands, a missing server, mirrors and the small load test.

etcdctl nonsense; etcdctl get foo -w nonsense

ETCDCTL_ENDPOINTS=http://127.0.0.1:1 etcdctl get foo --command-timeout=1s --dial-timeout=500ms | grep -v '^{'

etcdctl put foo bar --command-timeout=1ns | grep -v '^{'

etcdctl get '' --prefix; etcdctl put mirror/a 1; etcdctl put mirror/b 2; later m etcdctl make-mirror --prefix mirror/ --dest-prefix copy/ ${E1#http://}; until_prints 12 get copy/ --prefix --print-value-only; etcdctl put mirror/c 3; etcdctl del mirror/a; until_prints 23 get copy/ --prefix --print-value-only; ended m >/dev/null; etcdctl get copy/ --prefix

etcdctl get foo --debug 2>&1 | grep -c foo
