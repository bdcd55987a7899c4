# Granting, renewing, inspecting and revoking leases, with attached keys.

LEASE=$(etcdctl lease grant 100 | tee /dev/stderr | sed 's/lease \([0-9a-f]*\).*/\1/')

etcdctl lease list; etcdctl lease list -w json; etcdctl lease list -w fields; etcdctl lease list -w table

etcdctl put --lease=$LEASE a 1; etcdctl put --lease=$LEASE b 1; etcdctl get a -w json; etcdctl get a -w fields; etcdctl get a -w table

etcdctl lease timetolive $LEASE; etcdctl lease timetolive $LEASE --keys | sed 's/\[b a\]/[a b]/'; etcdctl lease timetolive $LEASE -w json; etcdctl lease timetolive $LEASE -w fields | grep -v '"TTL"'; etcdctl lease timetolive $LEASE --keys -w table | grep -v '100'

etcdctl lease keep-alive --once $LEASE; etcdctl lease keep-alive --once $LEASE -w json; etcdctl lease keep-alive --once $LEASE -w fields

later k etcdctl lease keep-alive $LEASE; until_has k keepalived; ended k

etcdctl put a 2; etcdctl lease timetolive $LEASE --keys; etcdctl put --ignore-lease b 2; etcdctl lease timetolive $LEASE --keys; etcdctl get b -w json

etcdctl put --lease=$LEASE a 3; etcdctl del a; etcdctl lease timetolive $LEASE --keys

etcdctl lease revoke $LEASE; etcdctl get b -w json; etcdctl lease list

etcdctl lease revoke $LEASE; etcdctl lease revoke $LEASE -w json; etcdctl lease timetolive $LEASE; etcdctl lease timetolive $LEASE -w json; etcdctl lease keep-alive --once $LEASE; etcdctl lease keep-alive $LEASE; etcdctl put --lease=$LEASE a 1

for w in json fields table; do etcdctl lease grant 60 -w $w; done

etcdctl lease grant 1; etcdctl lease grant 0; etcdctl lease grant -- -5; etcdctl lease grant 9000000001; etcdctl lease grant 9000000000; etcdctl lease grant x; etcdctl lease grant

etcdctl lease revoke; etcdctl lease revoke x; etcdctl lease timetolive; etcdctl lease timetolive zz; etcdctl lease keep-alive

# The lease must outlast both puts on a busy machine.
SHORT=$(etcdctl lease grant 6 | sed 's/lease \([0-9a-f]*\).*/\1/'); etcdctl put --lease=$SHORT s1 x; etcdctl put --lease=$SHORT s2 x; later w etcdctl watch s --prefix --rev 1; until_has w s2 2; etcdctl get s --prefix -w json; ended w

REVOKED=$(etcdctl lease grant 200 -w json | sed 's/.*"ID":\([0-9]*\).*/\1/'); REVOKED=$(printf %x $REVOKED); for i in 3 1 2; do etcdctl put --lease=$REVOKED r/$i x; done; etcdctl lease revoke $REVOKED -w json; later r etcdctl watch r --prefix --rev 1 -w json; until_has r '"type":1'; ended r
