#!/bin/bash
# The first process in the new network, mount and PID namespaces of a Kubernetes node. It hides every part of the host
# that the kubelet would change, and writes the settings of the node's programs to the current folder.
# It needs NODE_ADDRESS, POD_NETWORK, DEFAULT_ROUTE and SANDBOX_IMAGE.
set -eu
# The first process of a PID namespace would otherwise ignore Ctrl-C.
trap exit INT TERM

mount --make-rshared /
for cgroup in $(findmnt --noheadings --list --types cgroup,cgroup2 --output TARGET); do
  mount -o remount,bind,ro "$cgroup"
done
for folder in /var/lib /var/log /run; do mount -t tmpfs tmpfs $folder; done
# The kubelet insists on these settings of the whole kernel, so show it files that have them.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp -p /run)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done

ip link set lo up
sysctl -q net.ipv6.conf.default.accept_dad=0
ip link add eth0 up type veth peer name nowhere
ip link set nowhere up
ip address add "$NODE_ADDRESS" dev eth0
ip route add "$DEFAULT_ROUTE" dev eth0

mkdir cni
cat >cni/pods.conflist <<END
{ "cniVersion": "0.4.0", "name": "pods", "plugins": [{
  "type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": { "type": "host-local", "subnet": "$POD_NETWORK" }
}] }
END

# In this mode, runc ignores that it cannot create cgroups.
printf '#!/bin/sh\nexec runc --rootless=true "$@"\n' >runc-without-cgroups
chmod +x runc-without-cgroups
cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "$SANDBOX_IMAGE"
  disable_cgroup = true
  disable_apparmor = true
  restrict_oom_score_adj = true
  cni = { bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni" }
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"
  options = { BinaryName = "$PWD/runc-without-cgroups" }
END

# Every pod has a sandbox container, which only holds its namespaces.
mkdir sandbox
tar -cf sandbox/layer.tar -C /bin busybox
cat >sandbox/config.json <<END
{ "os": "linux", "architecture": "$(dpkg --print-architecture)", "config": { "Entrypoint": ["/busybox", "sleep", "1d"] },
  "rootfs": { "type": "layers", "diff_ids": ["sha256:$(sha256sum sandbox/layer.tar | cut -d ' ' -f 1)"] } }
END
cat >sandbox/manifest.json <<END
[{ "Config": "config.json", "RepoTags": ["$SANDBOX_IMAGE"], "Layers": ["layer.tar"] }]
END
tar -cf sandbox.tar -C sandbox .

cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
clusterDNS: ["$NODE_ADDRESS"]
clusterDomain: cluster.local
resolvConf: /dev/null
protectKernelDefaults: true
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
oomScoreAdj: 0
makeIPTablesUtilChains: false
localStorageCapacityIsolation: false
imageGCHighThresholdPercent: 100
volumePluginDir: /var/lib/volume-plugins
END

# As in many real clusters, a pod's name can point to its old address for 30 seconds.
cat >Corefile <<END
. {
  bind $NODE_ADDRESS
  errors
  kubernetes cluster.local in-addr.arpa ip6.arpa {
    kubeconfig $PWD/admin.conf
    ttl 30
  }
  cache 30
}
END

echo the node is prepared
# The shell stays, to reap the processes that lose their parent.
sleep infinity &
wait
