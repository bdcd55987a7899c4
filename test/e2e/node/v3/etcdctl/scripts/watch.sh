# Watches: live, of history, interactive, with commands to run.

later w etcdctl watch foo; later p etcdctl watch foo --prefix --prev-kv; later r etcdctl watch foo fop; later f etcdctl watch foo0 -w fields; later j etcdctl watch foo -w json; until_watched 5; etcdctl put foo 1; etcdctl put foo0 2; etcdctl put fop 3; etcdctl put foo 4; etcdctl del foo --prefix; etcdctl put foo end; etcdctl put foo0 end; etcdctl put foo1 end; until_has w end; until_has r end 3; until_has j ZW5k; until_has f '"Lease"' 3; until_has p end 3

ended w

ended p

ended r

ended f

ended j | sed 's/"Created":true//'

later h etcdctl watch foo --prefix --rev 2; until_has h end 3; ended h

later h etcdctl watch foo --prefix --rev 2 --prev-kv -w json; until_has h Zm9vMQ; ended h

later h etcdctl watch foo --prefix --rev 2 -w protobuf; until_has h foo1; ended h | hex

etcdctl watch --rev 2 -- foo0 ""

later x etcdctl watch foo --rev 2 -- sh -c 'echo "$ETCD_WATCH_REVISION $ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY $ETCD_WATCH_VALUE"'; until_has x '"end"'; ended x

: >i; { printf 'watch foo --rev 2\nwatch --rev 2 foo0\n'; until_has i end 2; echo progress; until_has i progress 2; echo nonsense; } | ./etcdctl-binary watch -i >i 2>&1; sort i

etcdctl watch

etcdctl watch --rev

ETCDCTL_WATCH_KEY=foo later e etcdctl watch --rev 2; until_has e end; ended e

later future etcdctl watch foo --rev 12; until_watched 1; etcdctl put foo not-yet-$(etcdctl get foo -w json | grep -c 12); etcdctl put foo later; etcdctl put foo latest; until_has future latest; ended future
