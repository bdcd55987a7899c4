/** Follows the guides for Kubernetes under a real kubelet, with test builds of the images. */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { must } from "#lib/assert.ts";
import { VERSION } from "#lib/version.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { namespaces } from "#test/support/lab/namespace.ts";
import { seaweedfs, startS3 } from "#test/support/lab/s3.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { findSessions } from "#test/support/lab/typed.ts";
import { typeStrictly } from "#test/support/lab/typist.ts";
import { buildPackages, PREVIOUS_RELEASE } from "../guides/type-on-server.ts";
import { IPV4, IPV6, type KubernetesNode, startKubelet } from "./kubelet.ts";

const TAG = `${VERSION}-test`;
const WHOLE_GUIDE_TIMEOUT_MS = 2_400_000;
const CLUSTER_VALUES = "mode=cluster,cluster.existingSecret=etcd-join";
const DISASTER = "If every volume is lost";

/** The image that the packaged chart names, with the registry of the guide. */
const IMAGE = `registry.example.com/team/quorate-etcd:${VERSION}`;
const PREVIOUS_CHART = join(PREVIOUS_RELEASE, "deploy/helm/quorate");

const images = shareAcrossTests((lab) => buildPackages(lab, "image"));

function readSession(page: string): string {
  const session = findSessions("kubelet").find(({ name }) => name.startsWith(page));
  return must(session, () => `${page} has no commands for a kubelet`).text;
}

const readScript = (name: string): string => readFileSync(join(import.meta.dirname, name), "utf8");
const splitSections = (markdown: string): string[] => markdown.split(/^##+ /m).slice(1);
const getTitle = (section: string): string => section.slice(0, section.indexOf("\n"));

/** Returns the sections of the chart's guides that have commands, each together with its part of `chart-checks.md`. */
function readSteps(): string[] {
  const checks = new Map(splitSections(readScript("chart-checks.md")).map((text) => [getTitle(text), text]));
  const takeCheck = (title: string): string => {
    const text = checks.get(title) ?? "";
    checks.delete(title);
    return text;
  };
  const sections = ["docs/cluster/helm.md", "docs/cluster/helm-operations.md"]
    .flatMap((page) => splitSections(readSession(page)))
    .filter((text) => text.includes("```console"))
    .map((text) => {
      const title = getTitle(text);
      return [title, takeCheck(`Before: ${title}`), text, takeCheck(`After: ${title}`)].join("\n");
    });
  if (checks.size > 0) throw new Error(`the guides have no section for ${[...checks.keys()].join("; ")}`);
  return sections;
}

const [getChart = "", install = "", connect = "", ...steps] = readSteps();

test("the chart's cluster keeps every acknowledged write through the guide, except those that a recovery gives up", {
  timeout: WHOLE_GUIDE_TIMEOUT_MS,
}, async (context) => {
  const [lab, weed] = openLab(context, seaweedfs);
  const node = await startWithChart(context, lab, IPV4);
  const bucket = await startS3(lab, weed, { host: IPV4.node, place: node.place });
  const settings = Object.entries(bucket.env).map(([name, value]) => `${name}=${value}\n`);
  writeFileSync(join(lab.dir, "bucket.env"), settings.join(""));
  await installWithWriter(node);
  const clusterId = await waitUntilHealthy(node);
  await waitForWrite(node);
  const stranger = "unset ETCDCTL_CERT ETCDCTL_KEY; etcdctl get key";
  await expect(node.kubectl("exec", "writer", "--", "sh", "-c", stranger)).rejects.toThrow("deadline");

  for (const step of steps) {
    const title = getTitle(step);
    const before = await waitForWrite(node);
    const output = await type(node, step);
    const currentId = await waitUntilHealthy(node);
    const writes = await waitForWrite(node);
    const lost = await findLost(node, writes);
    const pauseMs = findLongestPauseMs(writes.slice(before.length - 1));
    record(`# ${title}: longest pause ${pauseMs} ms; ${lost.length} of ${writes.length} writes lost`);
    // Only the recovery may start a new cluster, and it may only lose the writes after the revision in its plan.
    const isRecovery = title === DISASTER;
    const keptRevision = isRecovery ? parseRecoveredRevision(output) : Infinity;
    expect({
      title,
      lost: lost.filter(({ revision }) => revision <= keptRevision),
      isNewCluster: currentId !== clusterId,
    }).toEqual({ title, lost: [], isNewCluster: isRecovery });
  }
});

test("the previous release's charts upgrade without losing a write, beside a subchart and a release with a copied Secret", {
  timeout: WHOLE_GUIDE_TIMEOUT_MS,
}, async (context) => {
  if (!existsSync(PREVIOUS_CHART)) context.skip("run scripts/build-previous-release.sh");
  const [lab] = openLab(context, namespaces);
  const node = await startWithChart(context, lab, IPV4);
  const archives = await buildPackages(lab, "image", PREVIOUS_RELEASE);
  await run(node, `for file in ${archives}/*.tar; do ctr -n k8s.io images import $file; done`);
  const version = `$(helm show chart ${PREVIOUS_CHART} 2> /dev/null | sed -n 's/^version: //p')`;
  await run(
    node,
    `helm package ${PREVIOUS_CHART} --app-version ${version}-test && PREVIOUS=$(ls $PWD/quorate-*.tgz)`,
  );
  await run(node, 'helm install discovery "$PREVIOUS" --set mode=discovery --wait');
  // Helm waits for the pod, and kube-proxy routes the Service to it a moment later.
  const doctor =
    "kubectl exec service/discovery -- quorate doctor http://discovery.default.svc.cluster.local:8087";
  await type(node, `\`\`\`console\n$ ${doctor}   # repeat until ready\nservice: … is healthy…\n\`\`\`\n`);
  await installPrevious(node, "etcd", 3, `"$PREVIOUS" --set ${CLUSTER_VALUES}`);
  const credentials = "kubectl exec etcd-0 -- quorate credentials --name app --format secret";
  await run(node, `${credentials} | kubectl apply --server-side -f -`);
  await startWriter(node);
  const clusterId = await waitUntilHealthy(node);
  const before = await waitForWrite(node);

  // With --reuse-values, the new chart gets none of its new defaults.
  const upgrade = (name: string) => `helm upgrade ${name} "$CHART" --reuse-values --set image.tag=${TAG}`;
  await run(node, upgrade("etcd"));
  await upgradeSubchart(node, lab);
  await run(node, `${upgrade("discovery")} --wait && kubectl rollout status statefulset/etcd`);
  expect(await run(node, "kubectl exec etcd-0 -- quorate version")).toContain(VERSION);
  await type(node, readScript("subchart.md"));
  await expectCopyNeverStarts(node);

  expect(await waitUntilHealthy(node)).toBe(clusterId);
  const writes = await waitForWrite(node);
  record(
    `# Upgrade: longest pause ${findLongestPauseMs(writes.slice(before.length - 1))} ms in ${writes.length} writes`,
  );
  expect(await findLost(node, writes)).toEqual([]);
});

test("the chart serves, and holds back unsafe upgrades, with pods that only have IPv6 addresses", async (context) => {
  const [lab] = openLab(context, namespaces);
  const node = await startWithChart(context, lab, IPV6);
  await installWithWriter(node);
  expect(await node.kubectl("get", "pod", "etcd-0", "-o=jsonpath={.status.podIPs[*].ip}")).toMatch(
    /^fd00:\S+$/,
  );
  const upgrade = 'helm upgrade etcd "$CHART" --reuse-values';
  await run(node, `${upgrade} && helm upgrade discovery "$CHART" --reuse-values`);
  const readReason = "kubectl logs job/etcd-check-upgrade";
  expect(await run(node, `! ${upgrade} --set cluster.replicas=5 && ${readReason}`)).toContain("resize 5");
  // The hook either waits for the pod's successor or gives up, but it never passes while the old pod is still there.
  const readUid = () => node.kubectl("get", "pod", "etcd-0", "-o=jsonpath={.metadata.uid}");
  const terminating = await readUid();
  await run(
    node,
    `kubectl delete pod etcd-0 --wait=false; ${upgrade} --set podAnnotations.new=yes || ${readReason}`,
  );
  expect(await readUid()).not.toBe(terminating);
  expect(await findLost(node, await waitForWrite(node))).toEqual([]);
  await expectTokenInDns(node);
});

test("pods boot from SRV records, and store the tokens of the chart's front ends", async (context) => {
  const [lab] = openLab(context, namespaces);
  const node = await startWithChart(context, lab, IPV4);
  const loaded = `$(ctr -n k8s.io images list -q | grep /quorate:${TAG})`;
  await run(node, `ctr -n k8s.io images tag ${loaded} registry.example.com/quorate:${VERSION}`);
  await type(node, readSession("docs/cluster/kubernetes.md"));
  await type(node, readSession("docs/host/containers.md"));
  await expectTokenInDns(node);

  // A member that restarts on its volume does not wait until all three have DNS records.
  await run(node, "kubectl scale statefulset/etcd --replicas 2 && kubectl wait --for=delete pod/etcd-2");
  await run(node, "kubectl delete pod etcd-0 && kubectl rollout status statefulset/etcd");
  expect(await node.kubectl("logs", "etcd-0", "--container=all-are-here")).toBe("");
});

async function startWithChart(context: TestContext, lab: Lab, network: typeof IPV4): Promise<KubernetesNode> {
  const node = await startKubelet(context, lab, network, () => images(lab));
  await run(
    node,
    `ctr -n k8s.io images tag $(ctr -n k8s.io images list -q | grep /quorate-etcd:${TAG}) ${IMAGE}`,
  );
  await run(node, `. ${join(import.meta.dirname, "old-etcd.sh")} ${IMAGE}`);
  await type(node, getChart);
  return node;
}

async function installWithWriter(node: KubernetesNode): Promise<void> {
  await type(node, install + connect);
  await startWriter(node);
}

async function startWriter(node: KubernetesNode): Promise<void> {
  await run(node, `sed s/VERSION/${TAG}/ ${join(import.meta.dirname, "writer.yaml")} | kubectl create -f -`);
}

/** Installs a release of the previous chart, or of a parent that includes it, and creates its Secret. */
async function installPrevious(
  node: KubernetesNode,
  name: string,
  size: number,
  args: string,
): Promise<void> {
  const create = `kubectl exec service/discovery -- quorate new --signed --size ${size}`;
  await run(
    node,
    `kubectl create secret generic ${name}-join --from-literal owner.default.${name}= --from-literal QUORATE_JOIN_URL="$(${create})"`,
  );
  await run(node, `helm install ${name} ${args} --wait`);
}

/** The parent's only member keeps every other pod of its release off the only node, which must not stop the hook. */
async function upgradeSubchart(node: KubernetesNode, lab: Lab): Promise<void> {
  const labelSelector = { matchLabels: { "app.kubernetes.io/instance": "legacy" } };
  const terms = [{ labelSelector, topologyKey: "kubernetes.io/hostname" }];
  const quorate = {
    mode: "cluster",
    cluster: { replicas: 1, existingSecret: "legacy-join" },
    affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: terms } },
  };
  await run(node, 'mkdir -p legacy/charts && cp "$PREVIOUS" legacy/charts');
  writeFileSync(join(lab.dir, "legacy/Chart.yaml"), "{ apiVersion: v2, name: legacy, version: 1.0.0 }");
  writeFileSync(join(lab.dir, "legacy/values.yaml"), JSON.stringify({ quorate }));
  await installPrevious(node, "legacy", 1, "./legacy --set quorate.fullnameOverride=legacy");
  await run(node, "kubectl exec legacy-0 -- quorate ctl put kept yes");
  await run(node, 'rm legacy/charts/* && cp "$CHART" legacy/charts');
  const upgrade = "helm upgrade legacy ./legacy --reset-values --wait";
  expect(await run(node, `! ${upgrade}`)).toContain("fullnameOverride to legacy.");
  const keepingName = `${upgrade} --set quorate.fullnameOverride=legacy`;
  const ownerKey = "owner.default.legacy";
  const setOwner = (value: string | null) =>
    run(node, `kubectl patch secret legacy-join -p '${JSON.stringify({ data: { [ownerKey]: value } })}'`);
  await setOwner(null);
  expect(await run(node, `! ${keepingName}`)).toContain(`lacks the key ${ownerKey}`);
  await setOwner("");
  await run(node, keepingName);
  expect(await run(node, "kubectl exec legacy-0 -- quorate ctl get kept")).toContain("yes");
  expect(await run(node, `! ${upgrade} --set quorate.fullnameOverride=other`)).toContain(
    "rename legacy to other",
  );
  await run(node, "helm uninstall legacy");
}

/** Copies the Secret of the release `etcd` to another namespace, and installs the same values there. */
async function expectCopyNeverStarts(node: KubernetesNode): Promise<void> {
  const copy =
    "kubectl get secret etcd-join -o yaml | sed '/^  namespace:/d' | kubectl -n staging create -f -";
  await run(node, `kubectl create namespace staging && ${copy}`);
  // The node has no room for the default requests of so many pods.
  const values = `${CLUSTER_VALUES},cluster.resources.requests.cpu=10m`;
  await run(node, `helm -n staging install etcd "$CHART" --set ${values}`);
  const expectStopped = (count: number) =>
    eventually(
      `${count} pods wait for their owner key`,
      async () => {
        const pods = await node.kubectl("-n", "staging", "get", "pods");
        return pods.match(/CreateContainerConfigError/g)?.length === count || undefined;
      },
      SLOW_POLL_MS,
    );
  await expectStopped(3);
  // The hook has no quorum to protect here, and must not advise adding the key.
  await run(node, 'helm -n staging upgrade etcd "$CHART" --reuse-values --set cluster.replicas=5');
  await expectStopped(5);
}

/** Creates a token through the HTTP Service, and looks it up through the DNS Service. */
async function expectTokenInDns(node: KubernetesNode): Promise<void> {
  const getAddress = (name: string) => node.kubectl("get", "service", name, "-o=jsonpath={.spec.clusterIP}");
  const curl = `curl -fsS --noproxy '*' --resolve discovery:8087:${await getAddress("discovery")}`;
  const url = await run(node, `${curl} 'discovery:8087/new?member=infra1=http://10.0.1.10:2380'`);
  const domain = await run(node, `${curl} 'discovery:8087${new URL(url).pathname}?domain'`);
  const dig = `dig +short @${await getAddress("discovery-dns")} SRV _etcd-server._tcp.${domain}`;
  for (const transport of ["+notcp", "+tcp"])
    expect(await run(node, `${dig} ${transport}`)).toContain(`2380 infra1.${domain}`);
}

/** Types a part of a guide, and returns all that it has printed. */
async function type({ shell }: KubernetesNode, markdown: string): Promise<string> {
  let output = "";
  const mismatch = await typeStrictly(shell, markdown, (command, printed) => {
    record(`$ ${command}\n${printed}`);
    output += printed;
  });
  if (mismatch !== undefined)
    console.error(
      await shell.run("kubectl get pods; kubectl logs --prefix -l app.kubernetes.io/name=quorate"),
    );
  expect(mismatch).toBeUndefined();
  return output.trim();
}

/** Runs a command that must succeed. */
function run(node: KubernetesNode, command: string): Promise<string> {
  return type(node, `<!-- test: $ ${command}\n… -->`);
}

function record(text: string): void {
  const file = process.env["TRANSCRIPT"];
  if (file !== undefined) appendFileSync(file, `${text}\n`);
}

/** Returns the cluster's ID. */
function waitUntilHealthy({ kubectl }: KubernetesNode): Promise<string> {
  const readId = async () =>
    /^Cluster (\w+) .*is healthy/m.exec(await kubectl("exec", "etcd-0", "--", "quorate", "status"))?.[1];
  return eventually("the cluster is healthy", readId, SLOW_POLL_MS);
}

interface Write {
  readonly key: string;
  readonly revision: number;
  /** When it was acknowledged. */
  readonly timeMs: number;
}

/** Waits for the writer's next write, and returns all of its writes. */
function waitForWrite({ kubectl }: KubernetesNode): Promise<readonly Write[]> {
  const sinceMs = Date.now();
  const read = async () => {
    const writes = (await kubectl("logs", "writer", "--timestamps")).split("\n").map((line) => {
      const [time = "", key = "", response = ""] = line.split(" ");
      const { header } = JSON.parse(response) as { header: { revision: number } };
      return { key, revision: header.revision, timeMs: Date.parse(time) };
    });
    return writes.some(({ timeMs }) => timeMs > sinceMs) ? writes : undefined;
  };
  return eventually("the cluster acknowledges a write", read, SLOW_POLL_MS);
}

async function findLost({ kubectl }: KubernetesNode, writes: readonly Write[]): Promise<readonly Write[]> {
  const keys = await kubectl("exec", "writer", "--", "etcdctl", "get", "--prefix", "/writes/", "--keys-only");
  const stored = new Set(keys.split("\n"));
  return writes.filter(({ key }) => !stored.has(key));
}

function parseRecoveredRevision(plan: string): number {
  const revision = /Its keys will be those of revision (\d+)/.exec(plan)?.[1];
  return Number(must(revision, () => `the plan names no revision: ${plan}`));
}

function findLongestPauseMs(writes: readonly Write[]): number {
  return Math.max(...writes.map(({ timeMs }, index) => timeMs - (writes[index - 1]?.timeMs ?? timeMs)));
}
