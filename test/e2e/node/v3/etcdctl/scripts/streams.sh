# flags: --bcrypt-cost=4
# Long-lived calls (watches, lease renewals, locks, elections), first without auth and then with it.

later w etcdctl watch a --prefix --rev 1 --prev-kv; etcdctl put a1 1; etcdctl put a1 2; etcdctl del a1; etcdctl put a2 end; until_has w end; ended w

later h etcdctl watch a b --rev 3 -w json; until_has h ZW5k; ended h

LEASE=$(etcdctl lease grant 1000 | sed 's/lease \([0-9a-f]*\).*/\1/'); etcdctl put --lease=$LEASE leased 1; later k etcdctl lease keep-alive $LEASE; until_has k keepalived; ended k; etcdctl lease timetolive $LEASE --keys; etcdctl lease revoke $LEASE; etcdctl get leased

later one etcdctl lock m; until_has one m/; later two etcdctl lock m; ended one | grep -c ^m/; until_has two m/; ended two | grep -c ^m/; etcdctl get m --prefix

later first etcdctl elect e first; until_has first first; later seen etcdctl elect -l e; until_has seen first; ended first | grep -c first; ended seen | grep -c first

etcdctl compaction 4; etcdctl watch a --rev 2

etcdctl user add root:r; etcdctl role add root; etcdctl user grant-role root root; etcdctl user add alice:a; etcdctl role add reader; etcdctl role grant-permission reader read a --prefix; etcdctl user grant-role alice reader; etcdctl auth enable

export ETCDCTL_USER=alice:a; etcdctl get a2; etcdctl get a2 --consistency=s; etcdctl put a2 x; etcdctl get q; etcdctl watch q

later u etcdctl watch a --prefix --rev 5; until_has u end; ended u

ETCDCTL_USER=root:r etcdctl get a2 --consistency=s; ETCDCTL_USER=root:r etcdctl auth disable
