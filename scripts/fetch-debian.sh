#!/bin/sh
# Installs a minimal Debian, without Node, in .cache/debian. Tests boot it to run the documents' root commands.
# Needs root and mmdebstrap, and uses the mirror that apt is configured with. Does nothing if everything is installed.
set -eu
target=$(cd "$(dirname "$0")/.." && pwd)/.cache/debian
[ ! -x "$target/usr/bin/etcd" ] || exit 0

# The system, the libraries of quorate's runtime, and the programs that the documents use.
packages="systemd dbus iproute2 libatomic1 curl bind9-dnsutils etcd-server etcd-client haproxy nginx
  prometheus prometheus-node-exporter docker.io docker-cli docker-compose"
mirror=$(apt-get indextargets --format '$(RELEASE) $(COMPONENT) $(REPO_URI)' 'Created-By: Packages' |
  awk '$1 !~ /[-\/]/ && $2 == "main" { print $3; exit }')

rm -rf --one-file-system "$target.new"
mkdir -p "$target.new"
unshare --mount mmdebstrap --quiet --variant=apt --include="$packages" --dpkgopt=force-unsafe-io \
  trixie "$target.new" "deb $mirror trixie main"
# A test starts only the services that it needs.
rm -f "$target.new"/etc/systemd/system/multi-user.target.wants/* "$target.new"/etc/systemd/system/timers.target.wants/*
rm -rf --one-file-system "$target"
mv "$target.new" "$target"
