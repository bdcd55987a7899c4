# The site of docs/bootstrap/dns-members.md and dns-members-tls.md, which source this file in their shell: a discovery
# service behind a caching resolver, and a client that keeps writing. Each member gets a network namespace, because etcd
# checks a peer's certificate against the source address of its connection.
mount -t tmpfs none /run
ip address flush dev lo to 10.0.1.0/24
ip link add lan type bridge
ip address add 10.0.1.1/24 dev lan
ip link set lan address 02:00:00:00:00:01 up
for n in {10..16}; do
  ip netns add 10.0.1.$n
  ip link add veth$n type veth peer eth0 netns 10.0.1.$n
  ip link set veth$n master lan up
  ip -n 10.0.1.$n address add 10.0.1.$n/24 dev eth0
  ip -n 10.0.1.$n link set eth0 up
  ip -n 10.0.1.$n link set lo up
done

quorate serve 2> serve.log &
/usr/sbin/dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --bogus-priv --cache-size=1000 \
  --server=/discovery.internal/127.0.0.1#8053 2> dnsmasq.log &
echo nameserver 10.0.1.1 > resolv.conf

# Runs the newest real etcd on the machine that has its listen address.
etcd() {
  local program=$NEWEST_ETCD
  [ -x "$program" ] || program=etcd-3.5
  [[ $* =~ 10\.0\.1\.[0-9]+ ]] && exec nsenter "--net=/run/netns/$BASH_REMATCH" "$program" "$@"
}

# Otherwise, the shell would report each killed member in the output of the next command.
kill() {
  disown -a
  builtin kill "$@"
}

# start_plain NAME ADDRESS: starts a member without TLS.
start_plain() {
  etcd --name $1 --discovery-srv $DOMAIN --listen-peer-urls http://$2:2380 --initial-advertise-peer-urls http://$1.$DOMAIN:2380 \
    --{listen,advertise}-client-urls=http://$2:2379 2>> $1.log &
  echo $! > $1.pid
}

# Boots the cluster of docs/bootstrap/dns.md, and waits until it accepts a change of its members.
start_founders() {
  curl -fs -o /dev/null --retry 30 --retry-delay 1 --retry-connrefused http://127.0.0.1:8087/health
  URL=$(curl -fsS http://127.0.0.1:8087/new -d member=infra1=http://10.0.1.10:2380 \
    -d member=infra2=http://10.0.1.11:2380 -d member=infra3=http://10.0.1.12:2380)
  DOMAIN=$(curl -fsS "$URL?domain")
  for n in 1 2 3; do start_plain infra$n 10.0.1.1$((n - 1)); done
  curl -fs --retry 30 --retry-delay 1 --retry-all-errors 'http://10.0.1.1[0-2]:2379/health' > /dev/null
  sleep 6
}

# Repeats a write that a learner has rejected, as etcd's client does from 3.6 on, but no other write.
put_key() {
  local output
  until output=$(ETCDCTL_COMMAND_TIMEOUT=5s etcdctl put $1 x 2>&1); do
    echo "$output" >> writes.log
    [[ $output == *"rpc not supported for learner"* ]] || return
  done
}

start_writes() {
  touch writing acknowledged failed
  for ((n = 0; ; n++)); do
    [ -e writing ] || break
    if put_key load/$n; then echo load/$n >> acknowledged; else echo load/$n >> failed; fi
    sleep 0.2
  done &
}

stop_writes() {
  rm writing
}

# The session with TLS stops members five times, and each stop may fail the write that is in flight.
check_writes() {
  local lost acknowledged failed
  lost=$(comm -23 <(sort acknowledged) <(etcdctl get --prefix --keys-only load/ | sort) | wc -l)
  acknowledged=$(wc -l < acknowledged)
  failed=$(wc -l < failed)
  echo "$acknowledged acknowledged, $failed failed, $lost lost" | tee -a "${TRANSCRIPT:-/dev/null}" > writes.txt
  if ((lost == 0 && failed <= 5 && acknowledged > 100)); then echo no acknowledged write is lost; else cat writes.txt; fi
}
