# History and compaction.

for i in $(seq 10); do etcdctl put h $i >/dev/null; done; etcdctl get h -w json

etcdctl compaction 4; etcdctl get h --rev 3; etcdctl get h --rev 4 -w json

etcdctl compaction 4; etcdctl compaction 3; etcdctl compaction 1000

etcdctl compaction 6 --physical; for w in json fields table protobuf; do etcdctl compaction $((RANDOM % 1)) -w $w | head -c 0; done; etcdctl compaction 7 -w json; etcdctl compaction 8 --physical -w fields

etcdctl compaction; etcdctl compaction x; etcdctl compaction 1 2

etcdctl watch h --rev 2

later w etcdctl watch h --rev 9; until_has w 10; ended w

# A member keeps no hash of a compaction while the one before it is unfinished, so 8 and 12 are physical.
etcdctl del h; etcdctl compaction 12 --physical; etcdctl get h --rev 11; etcdctl get h --rev 12 -w json

for i in 1 2 3; do etcdctl put hash $i; etcdctl endpoint hashkv; done

etcdctl endpoint hashkv -w json; etcdctl endpoint hashkv -w fields; etcdctl endpoint hashkv -w table; etcdctl endpoint hashkv --rev 13 -w json; etcdctl endpoint hashkv --rev 1000

etcdctl endpoint hashkv --rev 12

etcdctl endpoint hashkv --rev 11

etcdctl endpoint hashkv --cluster -w simple
