# members: 3
# Adding, updating and removing members. Adding is refused until all have been connected for 5 s.

# The read makes the first member apply the others' names, because etcd 3.4 lists members without a quorum.
export ETCDCTL_ENDPOINTS=$E1; etcdctl get none; for w in simple json fields table; do etcdctl member list -w $w; done; etcdctl member list --hex

etcdctl member update $ID1 --peer-urls=http://127.0.0.1:1; etcdctl member update $ID2 --peer-urls=http://127.0.0.1:1; etcdctl member update 1234 --peer-urls=http://127.0.0.1:9; etcdctl member update $ID1 --peer-urls=nonsense; etcdctl member update $ID1; etcdctl member update xyz --peer-urls=http://127.0.0.1:9; etcdctl member list

etcdctl member update $ID1 --peer-urls=http://127.0.0.1:2 -w json

etcdctl member remove 1234; etcdctl member remove xyz; etcdctl member remove; etcdctl member promote 1234; etcdctl member promote $ID2; etcdctl member promote

sleep 5; etcdctl member add; etcdctl member add four; etcdctl member add four --peer-urls=nonsense; etcdctl member add four --peer-urls=http://127.0.0.1:2

etcdctl member add learner --learner --peer-urls=http://127.0.0.1:4 | sed 's/,*learner=http:..127.0.0.1:4//; /INITIAL_CLUSTER=/s/.*/&/' | grep -v 'INITIAL_CLUSTER='

etcdctl member list | grep unstarted; etcdctl member add second --learner --peer-urls=http://127.0.0.1:5; LEARNER=$(etcdctl member list | grep unstarted | cut -d, -f1); etcdctl member promote $LEARNER; ETCDCTL_ENDPOINTS=$LEADER etcdctl move-leader $LEARNER; etcdctl member remove $LEARNER; etcdctl member remove $LEARNER; etcdctl member list | wc -l

etcdctl member add five --peer-urls=http://127.0.0.1:6,http://127.0.0.1:7 -w json | sed 's/"members":.*//'; FIVE=$(etcdctl member list | grep unstarted | cut -d, -f1); etcdctl member list | grep unstarted; etcdctl member list -w fields | grep -c ID; etcdctl member remove $FIVE -w fields | grep -c ID

ETCDCTL_ENDPOINTS=$LEADER etcdctl member remove $FOLLOWER_ID | sed 's/MEMBER[0-9]/X/; s/ID[0-9]*/X/' | cut -c1-6; ETCDCTL_ENDPOINTS=$LEADER etcdctl member list | wc -l; ETCDCTL_ENDPOINTS=$LEADER etcdctl put still here | cut -c1-2
