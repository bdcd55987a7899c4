# Commands and flags that etcdctl 3.6 added.

for i in $(seq 12); do etcdctl put k$i v$i >/dev/null; done; etcdctl put k2 again

etcdctl get k --prefix --min-mod-rev 13; etcdctl get k --prefix --max-mod-rev 3; etcdctl get k --prefix --min-create-rev 3 --max-create-rev 4

etcdctl get k1 --max-recv-bytes 5 | grep -c 'Error: .*larger than max'; etcdctl put k1 long-value --max-request-bytes 5 | grep -c 'Error: .*larger than max'

etcdctl member list --consistency s; for w in json fields; do etcdctl member list --hex -w $w; done

etcdctl endpoint status; etcdctl endpoint status -w table; etcdctl endpoint status -w fields

for w in simple table json; do etcdctl endpoint hashkv --rev 3 -w $w; done

etcdctl downgrade validate; etcdctl downgrade validate 1 2; etcdctl downgrade enable ''; etcdctl downgrade enable 3.1; etcdctl downgrade validate x

etcdctl downgrade validate 3.5; etcdctl downgrade validate 3.6; etcdctl downgrade cancel; etcdctl downgrade cancel -w json

etcdctl put c12 v12 >/dev/null; etcdctl put c2 again >/dev/null

etcdctl role add root; etcdctl role get root; etcdctl role get root -w json; etcdctl user add root:r; etcdctl user grant-role root root; etcdctl user add bob:b; etcdctl auth enable | tail -1

etcdctl auth status; etcdctl member list; etcdctl alarm list; etcdctl endpoint status

etcdctl --user bob:b auth status; etcdctl --user bob:b member list; etcdctl --user bob:b endpoint hashkv
