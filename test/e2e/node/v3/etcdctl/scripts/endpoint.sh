# members: 3
# The status of single endpoints and of the whole cluster, and leadership.

etcdctl endpoint health | by_rank; for w in json fields table; do ETCDCTL_ENDPOINTS=$E1 etcdctl endpoint health -w $w; done

ETCDCTL_ENDPOINTS=$E1 etcdctl endpoint health --cluster | by_rank

ETCDCTL_ENDPOINTS=$E1,http://127.0.0.1:1 etcdctl endpoint health --command-timeout=5s --dial-timeout=5s | grep -v '^{' | by_rank

for w in simple json; do etcdctl endpoint status -w $w | sed 's/, *\(true\|false\), *\(true\|false\), [0-9]*, [0-9]*, [0-9]*,/, LEADER, \2, T, I, A,/; s/"leader":[0-9]*/"leader":L/g; s/[0-9.]* [kM]B/SIZE/' ; done

ETCDCTL_ENDPOINTS=$E2 etcdctl endpoint status --cluster -w fields | grep -v 'Raft\|Leader\|DBSize\|IsLearner" : false'; ETCDCTL_ENDPOINTS=$E1 etcdctl endpoint status -w table | sed 's/│/|/g' | cut -d'|' -f1-4,7 | tr -s ' +-'

ETCDCTL_ENDPOINTS=$E1,http://127.0.0.1:1 etcdctl endpoint status --command-timeout=5s --dial-timeout=5s | grep -v '^{' | cut -d, -f1,2 | by_rank

# The reads make every member apply the put before it hashes.
etcdctl put a b; ETCDCTL_ENDPOINTS=$E1 etcdctl get a; ETCDCTL_ENDPOINTS=$E2 etcdctl get a --consistency=l; ETCDCTL_ENDPOINTS=$E3 etcdctl get a; etcdctl endpoint hashkv --cluster -w json; ETCDCTL_ENDPOINTS=$E2 etcdctl endpoint hashkv -w fields

etcdctl move-leader; etcdctl move-leader xyz; ETCDCTL_ENDPOINTS=$LEADER etcdctl move-leader 1234

ETCDCTL_ENDPOINTS=$FOLLOWER etcdctl move-leader $FOLLOWER_ID | sed 's/MEMBER[0-9]/M/g' | cut -c1-30; etcdctl move-leader $FOLLOWER_ID | cut -c1-22; etcdctl put after move

etcdctl endpoint status -w json | grep -o '"version":"[^"]*"' | wc -l; etcdctl version | sed 's/:.*//'

etcdctl defrag; ETCDCTL_ENDPOINTS=$E1 etcdctl defrag --cluster; ETCDCTL_ENDPOINTS=$E1,http://127.0.0.1:1 etcdctl defrag --command-timeout=5s --dial-timeout=5s | grep -v '^{'

export ETCDCTL_ENDPOINTS=$E1; etcdctl alarm list; etcdctl alarm disarm

etcdctl alarm list -w json
