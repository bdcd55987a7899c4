# Locks and elections.

later a etcdctl lock mutex; until_has a mutex/; later b etcdctl lock mutex; until [ "$(etcdctl get mutex --prefix --keys-only | grep -c mutex)" = 2 ]; do sleep 0.05; done; wc -c <b; ended a; until_has b mutex/; ended b; etcdctl get mutex --prefix

etcdctl lock mutex echo held | sed 's/^mutex.*/KEY/'; etcdctl lock mutex -- sh -c 'echo $ETCD_LOCK_KEY | cut -c1-6; echo $ETCD_LOCK_REV | wc -l; exit 3'; etcdctl lock --ttl 30 ttl-lock -- ./etcdctl-binary lease list | grep -c found

etcdctl lock; etcdctl get mutex --prefix -w json | sed 's/"revision":[0-9]*/R/'

later one etcdctl elect leader first; until_has one first; later two etcdctl elect leader second; later watching etcdctl elect -l leader; until_has watching first; ended one; until_has two second; until_has watching second; ended two; ended watching

etcdctl elect; etcdctl elect leader; etcdctl elect -l a b

etcdctl get leader --prefix --keys-only
