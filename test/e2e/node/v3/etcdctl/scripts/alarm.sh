# flags: --quota-backend-bytes=16777216
# Filling the database and recovering from the alarm.

head -c 1000000 /dev/zero | tr '\0' x >value; i=0; while last=$(cat value | etcdctl put fill) && [ $i -lt 40 ]; do i=$((i+1)); done; echo "$last" | grep -v '^{'; [ $i -gt 5 ] && echo filled

etcdctl alarm list; etcdctl alarm list -w table

etcdctl alarm list -w json | sed 's/"revision":[0-9]*//'; etcdctl alarm list -w fields | grep -v Revision

etcdctl put x y; etcdctl lease grant 10; printf '\nput x y\n\n\n' | etcdctl txn; printf '\ndel fill2\nget nothing\n\n\n' | etcdctl txn; etcdctl get fill -w json | wc -c | cut -c1-3; etcdctl endpoint health | grep -Ev '^(\{|hint: )' | sed 's/:.*//'

etcdctl endpoint status -w json | grep -o '"errors":.*' | cut -c1-20

etcdctl del fill; etcdctl compaction $(etcdctl get x -w json | sed 's/.*"revision":\([0-9]*\).*/\1/') --physical | cut -c1-19; etcdctl defrag; etcdctl alarm disarm; etcdctl alarm disarm; etcdctl alarm list; etcdctl put x y; etcdctl endpoint health
