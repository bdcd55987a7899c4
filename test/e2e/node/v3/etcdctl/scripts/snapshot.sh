# Saving, inspecting and restoring snapshots.

for i in $(seq 20); do etcdctl put k$i v$i >/dev/null; done; etcdctl del k3; etcdctl compaction 5; etcdctl lease grant 1000 | wc -l; etcdctl user add root:x

etcdctl snapshot save one.db | grep -v '^{'; ls -l one.db.part 2>&1 | grep -c cannot; echo $(( $(stat -c %s one.db) % 512 ))

etcdctl snapshot status one.db -w json | sed 's/"hash":[0-9]*/"hash":H/; s/"totalSize":[0-9]*/"totalSize":S/'; etcdctl snapshot status one.db -w fields | grep -v 'Hash\|Size'

etcdctl snapshot save; etcdctl snapshot save /nonexistent/x.db | grep -v '^{'

ETCDCTL_ENDPOINTS=$E1,$E1 etcdctl snapshot save two.db

etcdctl snapshot restore one.db --data-dir=restored --name=r --initial-cluster=r=http://127.0.0.1:1 --initial-advertise-peer-urls=http://127.0.0.1:1 | grep -v '^{\|^[0-9]'; ls restored/member; etcdctl snapshot restore one.db --data-dir=restored | grep -v '^{' | sed 's/for "[^"]*"//'

printf 'x' >> one.db; etcdctl snapshot restore one.db --data-dir=other | grep -v '^{'
