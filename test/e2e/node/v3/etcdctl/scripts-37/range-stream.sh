# get --stream, and the table borders of 3.7, which the masks would hide.

etcdctl endpoint hashkv -w table | tr -d ' -~' | sed 's/\(─\)\+/─/g' | od -An -v -tx1

for i in $(seq 12); do etcdctl put k$i v$i >/dev/null; done; etcdctl del k2

etcdctl get --stream k --prefix; etcdctl get --stream k1 -w json; etcdctl get --stream none -w json

for flags in --limit=3 --limit=10 --limit=11 --rev=4 --keys-only --order=ASCEND --consistency=s; do etcdctl get --stream k --prefix $flags -w json; done

etcdctl get --stream k --prefix --count-only --limit 2 -w fields

etcdctl compaction 5; for flags in --rev=99 --rev=2 --order=DESCEND --min-mod-rev=2; do etcdctl get --stream k --prefix $flags; done; etcdctl get --stream ''

etcdctl user add root:r; etcdctl user add bob:b; etcdctl auth enable | tail -1; etcdctl get --stream k1; etcdctl get --stream k1 --user bob:b; etcdctl get --stream k1 --user root:r

TOKEN=$(curl -s $DIRECT/v3/auth/authenticate -d '{"name":"root","password":"r"}' | sed 's/.*"token": *"//; s/".*//'); etcdctl get --stream k1 --auth-jwt-token $TOKEN
