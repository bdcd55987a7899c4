/** Starts clusters of `quorate node` or etcd with identical flags. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { EnvironmentError } from "#lib/errors.ts";
import { captureOutput, findFreePort, type Running } from "../processes.ts";
import { createServerFolder, type Run } from "../run.ts";
import { type Checkout, findBaseline } from "./checkout.ts";

const ROOT = join(import.meta.dirname, "../..");

export interface NodeKind {
  readonly name: string;
  readonly program: string;
  /** The arguments before the shared flags. */
  readonly command: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

export const QUORATE_NODE: NodeKind = {
  name: "quorate node",
  program: join(ROOT, "bin/quorate"),
  command: ["node", "--enable-v2"],
};

/**
 * Returns the newest installed etcd that has the API, or undefined. It searches the same locations as the e2e
 * tests. etcd 3.6 removed the v2 API.
 */
export function findNewestEtcd(api: "v2" | "v3"): NodeKind | undefined {
  const programs = [
    ...["ETCD_37", "ETCD_36"].flatMap((name) => process.env[name] ?? []),
    ...["3.7", "3.6", "3.5"].map((minor) => join(ROOT, `.cache/etcd-${minor}/bin/etcd`)),
    "etcd",
  ];
  const installed = programs.flatMap((program) => {
    const [, version, minor] =
      /etcd Version: (3\.(\d+)\S+)/.exec(captureOutput(program, ["--version"])) ?? [];
    const hasV2 = Number(minor) < 6;
    if (version === undefined || (api === "v2" && !hasV2)) return [];
    const command = ["--logger", "zap", ...(hasV2 ? ["--enable-v2"] : [])];
    return [{ name: `etcd ${version}`, program, command }];
  });
  return installed.toSorted((a, b) => b.name.localeCompare(a.name, "en", { numeric: true }))[0];
}

/** Returns quorate, and then etcd and the node of `--baseline`, if they exist. */
export function listKinds(etcd: NodeKind | undefined, baseline?: Checkout): readonly NodeKind[] {
  const older = baseline && { ...QUORATE_NODE, name: baseline.name, program: baseline.program };
  return [QUORATE_NODE, etcd, older].filter((kind) => kind !== undefined);
}

/** Returns the kinds with the newest etcd. If there is none, `missing` has the line of the report that says why. */
export function listV3Kinds(
  run: Run,
  subject: string,
): { kinds: readonly NodeKind[]; missing: readonly string[] } {
  const etcd = findNewestEtcd("v3");
  const reason = `${subject} against etcd: etcd is not installed (run scripts/fetch-etcd.sh, or set ETCD_37)`;
  return { kinds: listKinds(etcd, findBaseline(run)), missing: etcd === undefined ? [reason] : [] };
}

export interface Node extends Running {
  readonly url: string;
  readonly peerUrl: string;
  /** Restarts a stopped node with its existing data. */
  readonly restart: () => Promise<Node>;
}

interface MemberConfig {
  readonly name: string;
  readonly url: string;
  readonly peerUrl: string;
}

/** Starts a cluster on the server core, and resolves when all nodes are healthy. */
export async function startCluster(
  run: Run,
  kind: NodeKind,
  name: string,
  size: number,
  flags: readonly string[] = [],
): Promise<readonly Node[]> {
  const members: MemberConfig[] = [];
  for (let at = 1; at <= size; at++) {
    members.push({
      name: `${name}-${at}`,
      url: await findClientUrl(flags),
      peerUrl: `${flags.includes("--peer-auto-tls") ? "https" : "http"}://127.0.0.1:${await findFreePort()}`,
    });
  }
  const list = members.map((member) => `${member.name}=${member.peerUrl}`).join(",");
  return Promise.all(
    members.map(async (member) => start(run, kind, member, ["--initial-cluster", list, ...flags])),
  );
}

async function findClientUrl(flags: readonly string[]): Promise<string> {
  return `${flags.includes("--cert-file") ? "https" : "http"}://127.0.0.1:${await findFreePort()}`;
}

/**
 * Starts a node with a discovery URL, and resolves when it is healthy.
 * @param protocol The version of the discovery protocol.
 */
export async function startByToken(
  run: Run,
  kind: NodeKind,
  name: string,
  discoveryUrl: string,
  protocol: "v2" | "v3" = "v2",
): Promise<Node> {
  const url = `http://127.0.0.1:${await findFreePort()}`;
  const peerUrl = `http://127.0.0.1:${await findFreePort()}`;
  const { origin, pathname } = new URL(discoveryUrl);
  const flags = {
    v2: ["--discovery", discoveryUrl],
    v3: ["--discovery-token", pathname.slice(1), "--discovery-endpoints", origin],
  };
  return start(run, kind, { name, url, peerUrl }, flags[protocol]);
}

/** Starts a proxy for a cluster of one, and resolves when it forwards. */
export async function startProxy(
  run: Run,
  kind: NodeKind,
  name: string,
  member: Node,
  moreFlags: readonly string[] = [],
): Promise<Node> {
  const url = await findClientUrl(moreFlags);
  const peerUrl = `http://127.0.0.1:${await findFreePort()}`;
  const flags = ["--proxy", "on", "--initial-cluster", `member=${member.peerUrl}`, ...moreFlags];
  return start(run, kind, { name, url, peerUrl }, flags);
}

/** Adds a learner to a cluster and starts it, without waiting for it. */
export async function addLearner(
  run: Run,
  kind: NodeKind,
  name: string,
  member: Node,
  flags: readonly string[],
): Promise<Node> {
  const url = `http://127.0.0.1:${await findFreePort()}`;
  const peerUrl = `http://127.0.0.1:${await findFreePort()}`;
  const added = await post(member.url, "/v3/cluster/member/add", { peerURLs: [peerUrl], isLearner: true });
  const { members } = added as { members: { name?: string; peerURLs: string[] }[] };
  const list = members.map((each) => `${each.name ?? name}=${each.peerURLs[0]}`).join(",");
  const bootstrap = ["--initial-cluster", list, "--initial-cluster-state", "existing", ...flags];
  return start(run, kind, { name, url, peerUrl }, bootstrap, () => Promise.resolve(true));
}

/** Calls the JSON gateway. @throws EnvironmentError unless the call succeeds. */
export async function post(url: string, path: string, body: object): Promise<unknown> {
  const response = await fetch(`${url}${path}`, { method: "POST", body: JSON.stringify(body) });
  if (response.ok) return response.json();
  throw new EnvironmentError(
    "benchmark_failed",
    `${url}${path}: ${response.status} ${await response.text()}`,
  );
}

interface Status {
  readonly header: { readonly member_id: string };
  readonly leader?: string;
  readonly raftTerm: string;
}

export async function fetchStatus({ url }: Node): Promise<Status> {
  return (await post(url, "/v3/maintenance/status", {})) as Status;
}

export async function findLeader(nodes: readonly Node[]): Promise<Node> {
  for (const node of nodes) {
    const { header, leader } = await fetchStatus(node);
    if (header.member_id === leader) return node;
  }
  throw new EnvironmentError("no_leader", `none of ${nodes.map(({ url }) => url).join(", ")} leads`);
}

/**
 * Reads a process's resident memory.
 * @param field `VmHWM` is the peak. `RssAnon` leaves out mapped files, whose pages are shared between processes (proc(5)).
 */
export function readResidentMebibytes(pid: number, field: "VmRSS" | "VmHWM" | "RssAnon" = "VmRSS"): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  const kibibytes = new RegExp(`^${field}:\\s*(\\d+) kB`, "m").exec(status)?.[1];
  return Number(kibibytes) / 1024;
}

async function start(
  run: Run,
  kind: NodeKind,
  member: MemberConfig,
  bootstrap: readonly string[],
  isReady = isHealthy,
): Promise<Node> {
  const { name, url, peerUrl } = member;
  const flags: Readonly<Record<string, string>> = {
    "--name": name,
    "--data-dir": createServerFolder(run, name),
    "--listen-client-urls": url,
    "--advertise-client-urls": url,
    "--listen-peer-urls": peerUrl,
    "--initial-advertise-peer-urls": peerUrl,
  };
  const args = [...kind.command, ...Object.entries(flags).flat(), ...bootstrap];
  const begin = async (): Promise<Node> => {
    const running = await run.processes.start(
      "server",
      kind.program,
      args,
      () => isReady(url),
      kind.environment,
    );
    return { ...running, url, peerUrl, restart: begin };
  };
  return begin();
}

async function isHealthy(url: string): Promise<boolean> {
  const response = await fetch(`${url}/health`);
  return ((await response.json()) as { health?: unknown }).health === "true";
}
