#!/usr/bin/env bash
# Runs the README's quick start, `npm run up` and `npm test` as they would run on somebody else's machine.
#
#   scripts/other-machines.sh container|laptop|server [ARGUMENTS FOR npm test]
#
# The function of that name below describes the machine. With further arguments, only `npm test` runs.
# Everything happens in a copy of the working tree and in private namespaces, so nothing on your machine changes, and no
# packet leaves it. You need Linux, root, ip, cc, curl and dig. Run `npm ci` first, because the copy gets your
# node_modules. It runs under the Node on the PATH, which must be a supported version that every user may execute.
set -euo pipefail

# A slim image on a large build server, run with `--user` and without a network.
container() {
  disable_ipv6
  preload '#include <string.h>
    /* Reports 64 cores. */
    int sched_getaffinity(int pid, size_t size, void *set) { memset(set, 0, size); memset(set, 255, 8); return 0; }'
  replace_file /etc/resolv.conf ''
  hide_programs 'etcd*' 'python*' git openssl dig curl ip ss ps pgrep lsof script zsh rclone 'systemd*'
  ulimit -n 1024
  umask 000
  environment+=(HOME=/nonexistent LC_ALL=C TZ=America/St_Johns NO_COLOR=1 TERM=dumb CI=true NODE_ENV=production)
  environment+=({HTTP,HTTPS,ALL}_PROXY="$dead_proxy" NODE_USE_ENV_PROXY=1)
}

# A developer's computer. Its loopback interface, /dev, TMPDIR and limit of open files are like those of macOS.
laptop() {
  ip address del 127.0.0.1/8 dev lo
  ip address add 127.0.0.1/32 dev lo
  join_lan
  remove_dev_full
  ulimit -S -n 256
  umask 077
  mkdir -p "$base/private/folders/zz/zyxvpxvq6csfxvn_n000/T"
  ln -s private "$base/var"
  git init --quiet
  printf '[commit]\ngpgsign = true\n[core]\nautocrlf = true\n[color]\nui = always\n' >"$base/home/.gitconfig"
  mkdir "$base/home/.aws"
  printf '[default]\nregion = eu-north-1\nendpoint_url = %s\n' "$dead_proxy" >"$base/home/.aws/config"
  environment+=(TMPDIR="$base/var/folders/zz/zyxvpxvq6csfxvn_n000/T/" NODE_ENV=development)
  environment+=(LANG=tr_TR.UTF-8 TZ=Pacific/Kiritimati FORCE_COLOR=1 TERM=xterm-256color COLUMNS=40)
  environment+=({http,https,all}_proxy="$dead_proxy" no_proxy=.example.com NODE_OPTIONS=--max-old-space-size=8192)
  environment+=(AWS_PROFILE=work AWS_REGION=eu-north-1 ETCDCTL_API=3 ETCDCTL_ENDPOINTS=127.0.0.1:9)
  # quorate is meant to obey these, so the quick start runs without them.
  test_environment+=(ETCD_NAME=mine ETCDCTL_USER=me:secret QUORATE_SERVER="$dead_proxy" QUORATE_LOG_LEVEL=error)
}

# A machine with one core that was booted with ipv6.disable=1. Its root has only Docker's default capabilities.
server() {
  disable_ipv6
  preload '#include <errno.h>
    #include <sys/socket.h>
    #include <sys/syscall.h>
    #include <unistd.h>
    int socket(int family, int type, int protocol) {
      if (family != AF_INET6) return syscall(SYS_socket, family, type, protocol);
      errno = EAFNOSUPPORT;
      return -1;
    }'
  join_lan
  echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start
  taskset --cpu-list --pid "$(grep -oP '^Cpus_allowed_list:.*?\K\d+$' /proc/self/status)" $$ >/dev/null
  umask 002
  # This name server never responds.
  echo 'nameserver 192.168.1.1' >"$base/resolv.conf"
  # No Unix socket fits below this folder, because their paths are limited to about 100 bytes.
  local temporary=$base/var/lib/jenkins/workspace/'Nightly builds'/third-party-software/quorate/branches/main@tmp
  mkdir -p "$temporary"
  user=0
  capabilities+=$(printf ,+%s chown dac_override fowner fsetid kill set{uid,gid,pcap,fcap} net_{bind_service,raw} sys_chroot mknod)
  environment+=(TMPDIR="$temporary" LANG=de_DE.UTF-8 TZ=Asia/Kathmandu COLUMNS=300 INVOCATION_ID=1 JOURNAL_STREAM=8:1)
}

# ---- the conditions

disable_ipv6() {
  [ ! -d /proc/sys/net/ipv6 ] || echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6
}

# Adds an address, a default route that leads nowhere, and a search domain.
join_lan() {
  ip link add eth0 up type veth peer name switch
  ip link set switch up
  ip address add 192.168.1.20/24 dev eth0
  ip route add default via 192.168.1.1
  replace_file /etc/resolv.conf 'nameserver 127.0.0.1\nsearch corp.example\noptions ndots:5\n'
}

remove_dev_full() {
  mkdir "$base/dev"
  mount -t tmpfs -o mode=755 dev "$base/dev"
  cp -a /dev/{null,zero,random,urandom,tty,ptmx,fd,stdin,stdout,stderr} "$base/dev"
  mkdir "$base/dev/pts"
  mount --bind /dev/pts "$base/dev/pts"
  mount --move "$base/dev" /dev
  rmdir "$base/dev"
}

# replace_file PATH TEXT
replace_file() {
  printf %b "$2" >"$base/${1##*/}"
  mount --bind "$base/${1##*/}" "$1"
}

# preload SOURCE: replaces functions of the C library, for the conditions that no namespace can provide.
preload() {
  cc -shared -fPIC -x c -o "$base/preload.so" - <<<"$1"
  environment+=(LD_PRELOAD="$base/preload.so")
}

# hide_programs PATTERN...: takes programs off the PATH of the tests. The quick start says that it needs curl and dig.
hide_programs() {
  mkdir "$base/bin"
  ln -s /usr/bin/* "$base/bin"
  for pattern in "$@"; do find "$base/bin" -name "$pattern" -delete; done
  # The tests add the folder of Node to their PATH, and conda-forge installs openssl there.
  find "$(dirname "$(readlink "$base/node/node")")" -maxdepth 1 -name openssl -exec mount --bind /dev/null {} ';'
  test_environment+=(PATH="$base/node:$base/bin")
}

# ---- the steps

fail() {
  echo "other-machines: $*" >&2
  exit 1
}

as_user() {
  setpriv --reuid $user --regid $user --clear-groups --bounding-set "$capabilities" env -i "${environment[@]}" "$@"
}

# start SCRIPT TEXT: runs an npm script in the background, and waits until it has printed the text.
start() {
  as_user npm run "$1" >"$base/$1.log" 2>&1 &
  local deadline=$((SECONDS + 300))
  until grep -qs "$2" "$base/$1.log"; do
    if ! kill -0 $! 2>/dev/null || ((SECONDS > deadline)); then fail "npm run $1 did not start: $(cat "$base/$1.log")"; fi
    sleep 0.5
  done
}

# print_quick_start LANGUAGE: prints the commands (sh) or the output (text) of the README's numbered steps.
print_quick_start() {
  sed -n '/^\*\*1\. /,/^## /p' README.md | sed -n '/^```'"$1"'$/,/^```/{/^```/!p}'
}

hide_ids() {
  sed -E 's/…|(dns)?[0-9a-f]{15,}/ID/g'
}

try_quick_start() {
  as_user no_proxy=127.0.0.1 timeout 300 bash -c "$(print_quick_start sh)" >"$base/quick-start.log" 2>&1 || true
  diff <(print_quick_start text | hide_ids) <(hide_ids <"$base/quick-start.log")
}

try_up() {
  as_user timeout 300 npm run up -- --exec -- bin/quorate ctl put greeting hello
}

try_tests() {
  as_user "${test_environment[@]}" npm test -- "$@"
}

# Copies the working tree without .git, and runs this script again in new namespaces. All processes end with them.
enter_namespaces() {
  cd "$(dirname "$0")/.."
  base=$(mktemp -d /tmp/quorate-XXXXXX)
  trap 'rm -rf "$base"' EXIT
  chmod 755 "$base"
  mkdir "$base"/{"$copy",home,node}
  ln -s "$(node -p process.execPath)" "$(command -v npm)" "$base/node"
  git ls-files -z --cached --others --exclude-standard |
    tar -c --ignore-failed-read --null -T - node_modules | tar -x -C "$base/$copy"
  cd "$base/$copy"
  OTHER_MACHINE_BASE=$base unshare --net --mount --pid --mount-proc --kill-child bash scripts/other-machines.sh "$@" </dev/null
}

run_steps() {
  local machine=$1 failed=()
  shift
  base=$OTHER_MACHINE_BASE
  dead_proxy=http://127.0.0.1:9
  # This user has no name and no entry in /etc/passwd.
  user=54321
  capabilities=-all
  environment=(PATH="$base/node:/usr/bin:/bin" HOME="$base/home" npm_config_update_notifier=false)
  test_environment=()
  ip link set lo up
  replace_file /etc/hosts '::1 localhost\n127.0.0.1 localhost\n'
  "$machine"
  chown -R $user:$user "$base"

  echo "other-machines: $machine, with Node $(as_user node --version)"
  if [ $# -eq 0 ]; then
    # The service keeps running, so the later steps find its ports in use.
    start start 'ready to serve'
    try_quick_start || failed+=("the quick start")
    try_up || failed+=("npm run up")
  fi
  try_tests "$@" || failed+=("npm test")
  [ ${#failed[@]} -eq 0 ] || fail "these steps failed on the $machine: ${failed[*]@Q}"
  echo "other-machines: $machine ok"
}

copy="Zoë's quorate (1)"
[[ ${1-} =~ ^(container|laptop|server)$ ]] || fail "the first argument must be container, laptop or server"
if [[ $$ -eq 1 && -v OTHER_MACHINE_BASE ]]; then run_steps "$@"; else enter_namespaces "$@"; fi
