#!/bin/sh
# Installs a minimal Debian, without Node, in .cache/debian. Tests boot it to run the documents' root commands.
# Needs root and mmdebstrap, and uses the mirror that apt is configured with. Does nothing if everything is installed.
# With --minimal, the system has only what the page "Install" needs.
set -eu
target=$(cd "$(dirname "$0")/.." && pwd)/.cache/debian

# The system, and the libraries of quorate's runtime.
packages="systemd dbus iproute2 libatomic1 curl"
if [ "${1-}" = --minimal ]; then
  [ ! -d "$target" ] || exit 0
else
  [ ! -x "$target/usr/bin/etcd" ] || exit 0
  # The programs that the other documents use.
  packages="$packages bind9-dnsutils etcd-server etcd-client haproxy nginx prometheus prometheus-node-exporter
    docker.io docker-cli docker-compose"
fi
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
