# The site of the pages in docs/bootstrap, which source this file in their shell: the discovery service of
# docs/host/lan.md, and the newest etcd and etcdctl. SERVE_FLAGS replaces the service's flags for HTTP.
for address in 10.0.1.{5,13,14}; do ip address add $address dev lo; done
quorate serve ${SERVE_FLAGS:---listen-http http://10.0.1.5:8087} --listen-dns 127.0.0.1:53 \
  --dns-allow-domain etcd.example.net 2> serve.log &
SERVICE_PID=$!
disown
until curl -fs -o /dev/null ${SERVICE:=http://10.0.1.5:8087}/health; do kill -0 $SERVICE_PID && sleep 0.1 || break; done

# A page sets PROGRAM to run another version.
PROGRAM=$NEWEST_ETCD
PATH=${PROGRAM%/*}:$PATH
etcd() { exec $PROGRAM "$@"; }

# start_member NAME ADDRESS FLAG…: starts a member as if on another machine.
start_member() {
  etcd --name $1 --{listen,initial-advertise}-peer-urls=http://$2:2380 --{listen,advertise}-client-urls=http://$2:2379 "${@:3}" 2>> $1.log &
}

# start_from_token N…: starts each infraN with the token of $URL.
start_from_token() {
  for n; do start_member infra$n 10.0.1.1$((n - 1)) --discovery-token ${URL##*/} --discovery-endpoints ${ENDPOINT:-$SERVICE}; done
}

# start_from_dns N…: starts each infraN with the records of $DOMAIN.
start_from_dns() {
  for n; do start_member infra$n 10.0.1.1$((n - 1)) --discovery-srv $DOMAIN --initial-advertise-peer-urls http://infra$n.$DOMAIN:2380; done
}

# Prints how many of the members at 10.0.1.10 to 10.0.1.14 are healthy.
count_healthy() { curl -s 'http://10.0.1.1[0-4]:2379/health' | grep -o '"true"' | wc -l; }

# kill_members PID…
kill_members() { for pid; do kill -9 $pid; wait $pid; done 2> /dev/null; }

wipe_members() { kill_members $(jobs -p); rm -r *.etcd; }

# Creates the two CAs and the client certificate of docs/bootstrap/tls.md.
create_authorities() { { quorate pki init && quorate pki init --dir peers && quorate pki client --name root; } > pki.log 2>&1; }

# Starts $NAME at $IP with its certificates and the token of $URL.
start_with_tls() {
  etcd --name $NAME --discovery-token ${URL##*/} --discovery-endpoints $SERVICE \
    --{listen,initial-advertise}-peer-urls=https://$IP:2380 --{listen,advertise}-client-urls=https://$IP:2379 \
    --peer-cert-file peers/$NAME-peer.pem --peer-key-file peers/$NAME-peer.key --peer-trusted-ca-file peers/ca.pem --peer-client-cert-auth \
    --cert-file pki/$NAME-server.pem --key-file pki/$NAME-server.key --trusted-ca-file pki/ca.pem --client-cert-auth 2> $NAME.log &
}
