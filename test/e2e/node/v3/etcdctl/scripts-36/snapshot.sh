# Saving a snapshot, and reading it with etcdutl, which has replaced etcdctl's offline commands.

for i in $(seq 8); do etcdctl put k$i v$i >/dev/null; done; etcdctl del k3; etcdctl compaction 5 --physical; etcdctl lease grant 1000 | wc -l; etcdctl user add root:x

etcdctl snapshot save one.db | grep -v '^{'; etcdctl snapshot save

$ETCDUTL snapshot status one.db -w fields | grep -v 'Hash\|Size'

$ETCDUTL snapshot restore one.db --data-dir restored 2>/dev/null; echo $?; ls restored/member

$ETCDUTL hashkv restored/member/snap/db -w json 2>/dev/null; $ETCDUTL defrag --data-dir restored 2>/dev/null; echo $?
