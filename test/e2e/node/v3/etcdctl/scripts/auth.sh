# flags: --bcrypt-cost=4
# Users, roles and what they may do.

etcdctl auth status; etcdctl user list; etcdctl role list; etcdctl user get root; etcdctl role get root

etcdctl auth enable --command-timeout=30s

etcdctl user add root:rootpw; etcdctl user add root:again; etcdctl user add alice --new-user-password=alicepw; printf 'bobpw\n' | etcdctl user add bob --interactive=false; etcdctl user add cn --no-password; etcdctl user add '' ; etcdctl user add ':x'

for w in json fields table; do etcdctl user add u-$w:x -w $w; etcdctl role add r-$w -w $w; etcdctl user grant-role u-$w r-$w -w $w; etcdctl role grant-permission r-$w readwrite a b -w $w; etcdctl user get u-$w -w $w; etcdctl role get r-$w -w $w; etcdctl user list -w $w; etcdctl role list -w $w; etcdctl role revoke-permission r-$w a b -w $w; etcdctl user revoke-role u-$w r-$w -w $w; etcdctl role delete r-$w -w $w; etcdctl user delete u-$w -w $w; done

etcdctl role add reader; etcdctl role add reader; etcdctl role grant-permission reader read /r/ --prefix; etcdctl role grant-permission reader read one; etcdctl role grant-permission reader write w1 w5; etcdctl role grant-permission reader readwrite z --from-key; etcdctl role grant-permission reader nope x; etcdctl role grant-permission absent read x; etcdctl role get reader

etcdctl role grant-permission reader write one; etcdctl role get reader; etcdctl role grant-permission reader read one

etcdctl user grant-role alice reader; etcdctl user grant-role alice reader; etcdctl user grant-role alice absent; etcdctl user grant-role absent reader; etcdctl user revoke-role alice absent; etcdctl user get alice; etcdctl user get alice --detail; etcdctl user list; etcdctl role list

etcdctl --user alice:alicepw get one

etcdctl user add root2:x; etcdctl role add root; etcdctl user grant-role root root; etcdctl role get root; etcdctl auth enable; etcdctl auth enable --user root:rootpw

etcdctl get one; etcdctl put one x; etcdctl --user root:rootpw auth status; etcdctl --user root:rootpw auth status -w json

etcdctl --user root:wrong get one; etcdctl --user absent:x get one; etcdctl --user cn:x get one; etcdctl --user cn: get one

etcdctl --user root:rootpw put one 1; etcdctl --user root --password rootpw put w1 1; etcdctl --user root:rootpw put /r/a 1; etcdctl --user root:rootpw put q 1

export ETCDCTL_USER=alice:alicepw; for k in one /r/a /r/ w1 z zz q; do etcdctl get $k; etcdctl put $k 2; done

etcdctl get /r/ --prefix; etcdctl get /r/ /s; etcdctl get a --from-key; etcdctl get z --from-key; etcdctl del w1 w5; etcdctl del w1 w6; etcdctl put w2 x --prev-kv; etcdctl del z --from-key --prev-kv

printf 'value("one") = "1"\n\nget one\n\n\n' | etcdctl txn; printf 'value("q") = "1"\n\nget one\n\n\n' | etcdctl txn; printf '\nput w1 1\n\nput q 1\n\n' | etcdctl txn

etcdctl watch q; etcdctl user list; etcdctl role list; etcdctl user get alice; etcdctl user get bob; etcdctl role get reader; etcdctl role add x; etcdctl user add x:x; etcdctl auth disable; etcdctl member list | wc -l; etcdctl member add x --peer-urls=http://127.0.0.1:1; etcdctl member remove 1234; etcdctl lease grant 100 | wc -l; etcdctl endpoint health; etcdctl endpoint hashkv; etcdctl defrag; etcdctl snapshot save x.db | grep -v '^{'; etcdctl alarm list

export ETCDCTL_USER=root:rootpw; etcdctl compaction 2; etcdctl endpoint status | wc -l; etcdctl user delete root; etcdctl user revoke-role root root; etcdctl role delete root; printf 'newpw\n' | etcdctl user passwd alice --interactive=false; ETCDCTL_USER=alice:alicepw etcdctl get one; ETCDCTL_USER=alice:newpw etcdctl get one; printf 'x\n' | etcdctl user passwd absent --interactive=false

LEASE=$(etcdctl lease grant 100 | sed 's/lease \([0-9a-f]*\).*/\1/'); etcdctl put --lease=$LEASE q 1; ETCDCTL_USER=alice:newpw etcdctl lease revoke $LEASE; ETCDCTL_USER=alice:newpw etcdctl put --lease=$LEASE w1 1

ETCDCTL_USER=alice:newpw etcdctl lease timetolive $LEASE --keys

etcdctl lease timetolive $LEASE --keys; etcdctl lease revoke $LEASE

etcdctl role revoke-permission reader one; etcdctl role revoke-permission reader one; etcdctl role revoke-permission reader /r/ --prefix; etcdctl role revoke-permission reader z --from-key; ETCDCTL_USER=alice:newpw etcdctl get one; etcdctl role delete reader; ETCDCTL_USER=alice:newpw etcdctl get w1; etcdctl user get alice; etcdctl user delete alice; ETCDCTL_USER=alice:newpw etcdctl get w1; etcdctl role delete absent; etcdctl user delete absent

etcdctl auth disable; unset ETCDCTL_USER; etcdctl get one; etcdctl auth status; etcdctl auth disable; etcdctl --user root:rootpw get one
