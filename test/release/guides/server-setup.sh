# Prepares a server's shell for the documents, and defines helpers for their hidden commands. It must print nothing.
command -v node npm quorate
export ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s
# Debian has no etcd 3.6 or 3.7, so the node stands in unless the test has mounted one.
[ -x /mnt/etcd/etcd ] && NEWEST_ETCD=/mnt/etcd/etcd || NEWEST_ETCD='quorate node'
ln -s /mnt/release/* /mnt/deploy .
for address in 192.0.2.53 10.0.1.1{0,1,2}; do ip address add $address dev lo; done
printf '127.0.0.1 localhost server\n192.0.2.53 discovery.example.com\n' > /etc/hosts

install_deb() { dpkg --install /mnt/release/quorate_0.10.0_*.deb > /dev/null 2>&1; }

# Starts the service as docs/host/lan.md does. It installs the package, unless a version is installed already.
start_lan_service() {
  [ -e /opt/quorate/current ] || install_deb
  ip address add 10.0.1.5/32 dev lo
  printf '%s\n' QUORATE_LISTEN_HTTP=http://0.0.0.0:8087 QUORATE_LISTEN_DNS=10.0.1.5:53 >> /etc/quorate/discovery.env
  systemctl start quorate-discovery
}

add_admin_key() {
  install -g quorate -m 640 /dev/null /etc/quorate/admin.keys
  echo "ops $(head -c 24 /dev/urandom | base64)" >> /etc/quorate/admin.keys
  echo QUORATE_ADMIN_KEY=/etc/quorate/admin.keys >> /etc/quorate/discovery.env
  systemctl restart quorate-discovery
}

# Gives this server the three addresses of docs/host/high-availability.md, and points the service's name at the first.
prepare_three_machines() {
  for address in 10.0.2.1{0,1,2}; do ip address add $address dev lo; done
  printf '127.0.0.1 localhost server\n10.0.2.10 discovery.example.com\n' > /etc/hosts
}

# ha_settings etcd|discovery: prints the example settings for the address $IP, with paths relative to the current folder.
ha_settings() { sed -E "/^#/d; s/@IP@/$IP/; s,/(etc|var/lib)/[a-z]+/,," deploy/systemd/ha/$1.env; }

# Starts the store's member on the address $IP.
start_store() { env $(ha_settings etcd) etcd >> store-$IP.log 2>&1 & echo $! > store-$IP.pid; disown; }

# install_previous deb|archive: installs the previous release, and links its packages into the current folder.
install_previous() {
  ln -s /mnt/previous/* .
  [ $1 = archive ] || { dpkg --install quorate_0.9.0_*.deb > /dev/null 2>&1; return; }
  mkdir -p /opt/quorate && tar -xzf quorate-0.9.0-linux-*.tar.gz -C /opt/quorate && /opt/quorate/0.9.0/deploy/activate > /dev/null 2>&1
}

# start_member N SETTING…: starts infraN without waiting. infra1 is the unit quorate-node. The other members run in
# copies of it, quorate-nodeN, as if on other machines.
start_member() {
  local name=node${1#1} url=http://10.0.1.1$(($1 - 1))
  printf '%s\n' ETCD_NAME=infra$1 ETCD_{LISTEN,ADVERTISE}_CLIENT_URLS=$url:2379 \
    ETCD_{LISTEN,INITIAL_ADVERTISE}_PEER_URLS=$url:2380 "${@:2}" > /etc/quorate/$name.env
  [ $1 = 1 ] || sed "s,quorate/node,quorate/$name," /mnt/deploy/systemd/quorate-node.service > /run/systemd/system/quorate-$name.service
  systemctl start --no-block quorate-$name
}

# registered URL: prints the names of a token's members.
registered() { curl -sS $1 | grep -o 'infra[0-9]=' | tr -d = | sort | xargs; }

# resolve DOMAIN: prints the addresses behind a token's SRV records, from the discovery service's DNS.
resolve() {
  local dig='from_host bin/dig +short -p 8053 @127.0.0.1'
  for host in $($dig _etcd-server._tcp.$1 SRV | cut -d ' ' -f 4); do $dig $host; done | sort | xargs
}

# running UNIT: prints the installation that the unit's process was started from.
running() { tr '\0' '\n' < /proc/$(systemctl show --value --property MainPID $1)/cmdline | sed -n '1s,/node_modules/.*,,p'; }

# from_host PROGRAM ARGUMENT…: runs a program of the machine that runs the tests, with its own libraries.
from_host() { /mnt/usr/lib/*-linux-gnu/ld-linux*.so.? --library-path /mnt/usr/lib/$(uname -m)-linux-gnu /mnt/usr/"$@"; }

# Starts a resolver that has the zone example.com, at the address of systemd-resolved, and pebble as Let's Encrypt.
# The machine trusts pebble's CA.
start_internet() (
  mkdir -p /run/internet /etc/ssl/certs && cd /run/internet || return
  printf '%s\n' '@ 1 SOA ns ops 1 1 1 1 1' '@ NS ns' 'discovery A 192.0.2.53' > zone
  printf '%s\n' server: 'interface: 127.0.0.53' 'access-control: 0.0.0.0/0 allow' 'username: ""' 'chroot: ""' \
    'directory: /run/internet' 'pidfile: pid' 'module-config: iterator' 'so-reuseport: no' \
    auth-zone: 'name: example.com' 'zonefile: zone' 'for-downstream: no' > unbound.conf
  from_host sbin/unbound -c /run/internet/unbound.conf || return
  rm -f /etc/resolv.conf && echo nameserver 127.0.0.53 > /etc/resolv.conf

  local ca=acme-v02.api.letsencrypt.org trusted=/etc/ssl/certs/ca-certificates.crt
  echo 127.0.0.2 $ca >> /etc/hosts
  from_host bin/openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes \
    -subj /CN=$ca -addext subjectAltName=DNS:$ca -keyout key -out cert 2> /dev/null
  cat cert >> $trusted
  echo '{"pebble":{"listenAddress":"127.0.0.2:14000","managementListenAddress":"127.0.0.2:15000",
    "certificate":"cert","privateKey":"key","httpPort":80}}' > pebble.json
  PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 from_host bin/pebble -config pebble.json &> pebble.log &
  until curl -fs https://$ca:15000/roots/0 >> $trusted; do kill -0 $! && sleep 0.1 || return; done
  mkdir -p /run/systemd/system/quorate-discovery.service.d
  printf '[Service]\nEnvironment=QUORATE_ACME_DIRECTORY=https://%s:14000/dir\n' $ca > /run/systemd/system/quorate-discovery.service.d/ca.conf
)

# Adds the record in the service's log to the resolver's zone.
delegate_as_logged() {
  journalctl -u quorate-discovery -o cat | grep -o '[a-z.]* IN NS [a-z.]*' >> /run/internet/zone && kill -HUP $(< /run/internet/pid)
}

# start_other_etcds FLAG…: starts infra2 and infra3 with these discovery flags.
start_other_etcds() {
  for n in 1 2; do
    etcd --name infra$((n + 1)) "$@" --{listen,initial-advertise}-peer-urls=http://10.0.1.1$n:2380 \
      --{listen,advertise}-client-urls=http://10.0.1.1$n:2379 &> /dev/null &
  done
}

# Prints the checksums of the service's admin key, ACME account key and certificate.
list_keys() { sha256sum /var/lib/quorate/discovery/{admin.key,acme/*/account.key,acme/*/*.pem}; }

stop_etcds() { kill $(jobs -p); }

# statuses URL…: prints the HTTP status of each.
statuses() { for url; do curl -s -o /dev/null -w '%{http_code} ' $url; done; }
