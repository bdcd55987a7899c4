/**
 * A Kubernetes cluster with one node: a real kubelet, containerd, kube-proxy and CoreDNS, in their own namespaces.
 * It enforces the "restricted" security profile, but neither resource limits nor network policies.
 */
import { globSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { TestContext } from "vitest";
import { etcd35, findProgram, requireFound } from "#test/support/lab/binaries.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { kubernetes, startKubernetes } from "#test/support/lab/kubernetes.ts";
import type { Lab, Place } from "#test/support/lab/lab.ts";
import { Shell } from "#test/support/lab/shell.ts";
import { DEPLOY } from "../deploy/files.ts";

export const IPV4 = { node: "192.0.2.1", pods: "10.244.0.0/24", services: "10.96.0.0/24", all: "0.0.0.0/0" };
export const IPV6 = { node: "2001:db8::1", pods: "fd00:244::/64", services: "fd00:96::/112", all: "::/0" };

const NODE_NAME = "node1";
/** A volume is never used twice, so a test needs one for each claim that it ever makes. */
const VOLUME_COUNT = 30;
const STORE_URL = "http://127.0.0.1:2379";

export interface KubernetesNode {
  readonly place: Place;
  /** Has `kubectl` and `helm`, and the folder `deploy`. */
  readonly shell: Shell;
  readonly kubectl: (...args: readonly string[]) => Promise<string>;
}

/**
 * Starts the cluster, and resolves once it can run pods.
 * @param getImages Returns a folder with image archives. It is only called if the test is not skipped.
 */
export async function startKubelet(
  context: TestContext,
  lab: Lab,
  network: typeof IPV4,
  getImages: () => Promise<string>,
): Promise<KubernetesNode> {
  if (process.getuid?.() !== 0) context.skip("a kubelet needs root");
  const find = (name: string): string => requireFound(context, findProgram(name));
  for (const name of ["busybox", "runc", "iptables"]) find(name);
  const PATH = [dirname(find("helm")), dirname(find("kubectl")), process.env["PATH"]].join(":");
  const images = globSync(join(await getImages(), "*.tar"));
  const place = await openNodeNamespaces(lab, network);
  const file = (name: string): string => join(lab.dir, name);
  const start = (name: string, ...args: string[]) => lab.start(name, find(name), args, { place });

  const containerd = start("containerd", "--config", file("containerd.toml"));
  lab.start("store", requireFound(context, etcd35).etcd, ["--data-dir=/var/lib/store"], { place });
  await containerd.waitForOutput(/successfully booted/);
  for (const image of [file("sandbox.tar"), ...images])
    await lab.ok("ctr", ["--namespace=k8s.io", "images", "import", image], { place });

  const flags = [
    `--advertise-address=${network.node}`,
    `--service-cluster-ip-range=${network.services}`,
    "--kubelet-preferred-address-types=InternalIP",
  ];
  const kubectl = await startKubernetes(
    lab,
    requireFound(context, kubernetes),
    place,
    [STORE_URL],
    flags,
    "*",
  );
  const kubeconfig = `--kubeconfig=${file("admin.conf")}`;
  const onNode = [kubeconfig, `--hostname-override=${NODE_NAME}`];
  start("kube-scheduler", kubeconfig, "--leader-elect=false");
  start("kubelet", ...onNode, `--config=${file("kubelet.yaml")}`, `--node-ip=${network.node}`);
  start("kube-proxy", ...onNode, "--conntrack-max-per-core=0", "--oom-score-adj=0");
  start("coredns", "-conf", file("Corefile"));

  await kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted");
  await kubectl("create", "-f", writeVolumes(lab));
  await eventually(
    "the node is ready",
    () => kubectl("wait", "--for=condition=Ready", `node/${NODE_NAME}`),
    SLOW_POLL_MS,
  );
  symlinkSync(DEPLOY, file("deploy"));
  const shell = new Shell(lab, place, { PATH, HOME: lab.dir, KUBECONFIG: file("admin.conf") });
  return { place, shell, kubectl };
}

/** All pods end with the lab, because the kernel kills a PID namespace when its first process exits. */
async function openNodeNamespaces(lab: Lab, network: typeof IPV4): Promise<Place> {
  const unshare = ["--net", "--mount", "--pid", "--mount-proc", "--kill-child"];
  const env = {
    NODE_ADDRESS: network.node,
    POD_NETWORK: network.pods,
    DEFAULT_ROUTE: network.all,
    SANDBOX_IMAGE: "registry.example.com/sandbox:1",
  };
  const setup = join(import.meta.dirname, "node-setup.sh");
  const holder = lab.start("node", "unshare", [...unshare, "bash", setup], { env });
  await holder.waitForOutput(/the node is prepared/);
  const firstProcess = await lab.ok("pgrep", ["--parent", String(holder.pid)]);
  const enter = ["--target", firstProcess, "--net", "--mount", "--pid", "--root", "--wd"];
  return { wrap: (command, args) => ["nsenter", [...enter, "--", command, ...args]] };
}

/** Creates empty folders, and returns a manifest that offers them as volumes. */
function writeVolumes(lab: Lab): string {
  const isOnNode = { key: "kubernetes.io/hostname", operator: "In", values: [NODE_NAME] };
  const items = Array.from({ length: VOLUME_COUNT }, (_, index) => {
    const name = `volume-${index}`;
    const path = join(lab.dir, "volumes", name);
    mkdirSync(path, { recursive: true });
    const spec = {
      capacity: { storage: "100Gi" },
      accessModes: ["ReadWriteOnce"],
      local: { path },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [isOnNode] }] } },
    };
    return { apiVersion: "v1", kind: "PersistentVolume", metadata: { name }, spec };
  });
  const manifest = join(lab.dir, "volumes.json");
  writeFileSync(manifest, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  return manifest;
}
