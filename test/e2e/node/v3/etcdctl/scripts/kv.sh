# Puts, gets and deletes, in every form of output.

etcdctl put foo bar

etcdctl put foo bar2 --prev-kv

etcdctl put foo3 -- --flag-like

printf 'from stdin' | etcdctl put foo2

etcdctl put --ignore-value foo
etcdctl get foo -w json

etcdctl put --ignore-value absent

etcdctl put --ignore-lease absent x

etcdctl put --ignore-value foo value

etcdctl put --lease=123 foo x

etcdctl put ''  value

for i in 1 2 3 4 5; do etcdctl put /k/$i v$((9 - i)); done; etcdctl put /k/3 again; etcdctl put /k "no slash"

for w in simple json fields table; do etcdctl get /k/ --prefix -w $w; done

for w in protobuf; do etcdctl get /k/ --prefix -w $w | hex; etcdctl put p q --prev-kv -w $w | hex; etcdctl del p --prev-kv -w $w | hex; done

for w in simple json fields table; do etcdctl put w $w -w $w; done

etcdctl put w 1 --prev-kv -w json; etcdctl put w 2 --prev-kv -w fields; etcdctl del w --prev-kv -w fields

etcdctl get foo --hex; etcdctl get foo --hex -w json; etcdctl get foo --hex -w fields

etcdctl get /k/ --prefix --keys-only; etcdctl get /k/ --prefix --keys-only -w json

etcdctl get /k/ --prefix --count-only; etcdctl get /k/ --prefix --count-only -w fields; etcdctl get /k/ --prefix --count-only -w json

etcdctl get /k/ --prefix --print-value-only

etcdctl get /k/ --prefix --limit 2; etcdctl get /k/ --prefix --limit 2 -w json; etcdctl get /k/ --prefix --limit 2 -w fields

for by in KEY CREATE MODIFY VERSION VALUE; do for order in ASCEND DESCEND; do echo $by $order; etcdctl get /k/ --prefix --sort-by $by --order $order --keys-only | grep .; done; done

etcdctl get /k/ --prefix --order DESCEND --limit 1 -w json

etcdctl get --sort-by NOPE foo

etcdctl get --order NOPE foo

etcdctl get --consistency s foo; etcdctl get --consistency x foo

etcdctl get /k/2 /k/4; etcdctl get /k/4 /k/2 -w json; etcdctl get '' --prefix --keys-only; etcdctl get /k/4 --from-key --keys-only

etcdctl get foo --rev 2; etcdctl get foo --rev 3 -w json

etcdctl get foo --rev 1000000

etcdctl get absent; etcdctl get absent -w json; etcdctl get absent -w fields

etcdctl get ''

etcdctl get; etcdctl get a b c; etcdctl get --prefix a b; etcdctl get --prefix --from-key a

etcdctl del foo; etcdctl del foo; etcdctl del foo -w json; etcdctl del absent -w fields

etcdctl del --prev-kv foo2

etcdctl del /k/1 /k/3 --prev-kv -w json

etcdctl del ''

for w in simple json fields table; do etcdctl put del/$w x; etcdctl del --prefix del/ --prev-kv -w $w; done

etcdctl put '' x; etcdctl put big "$(head -c 100000 /dev/zero | tr '\0' x)"; etcdctl get big --print-value-only | wc -c

head -c 1600000 /dev/zero | tr '\0' y | etcdctl put toobig

printf '\000\001\377\n' | etcdctl put binary; etcdctl get binary -w json; etcdctl get binary --hex; etcdctl get binary -w fields

etcdctl put unicode 'süß ☃'; etcdctl get unicode; etcdctl get unicode -w json

etcdctl get '' --from-key -w json

etcdctl del '' --from-key; etcdctl get '' --from-key -w json
