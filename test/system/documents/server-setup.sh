# Prepares a server's shell for the documents, and defines helpers for their hidden commands. It must print nothing.
command -v node npm quorate
ln -s /mnt/release/* /mnt/deploy .
for address in 192.0.2.53 10.0.1.1{0,1,2}; do ip address add $address dev lo; done
printf '127.0.0.1 localhost server\n192.0.2.53 discovery.example.com\n' > /etc/hosts

install_deb() { dpkg --install /mnt/release/quorate_0.2.0_*.deb > /dev/null 2>&1; }

# Installs 0.1.0 as a clone in /opt/quorate, with its own units.
install_previous() {
  ln -s /mnt/previous /opt/quorate
  ln -s /opt/quorate/bin/quorate /opt/quorate/deploy/backup/quorate-backup /usr/local/bin/
  cp -r /opt/quorate/deploy/systemd/quorate-* /etc/systemd/system/
  for name in sysusers tmpfiles; do install -D -m 644 /opt/quorate/deploy/systemd/$name.conf /etc/$name.d/quorate.conf; done
  systemd-sysusers 2> /dev/null && systemd-tmpfiles --create quorate.conf && systemctl daemon-reload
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

# running UNIT: prints the installation that the unit's process was started from.
running() { tr '\0' '\n' < /proc/$(systemctl show --value --property MainPID $1)/cmdline | sed -n '1s,/node_modules/.*,,p'; }
