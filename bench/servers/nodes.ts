/** Starts clusters of `quorate node` or etcd with identical flags. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { EnvironmentError } from "../../src/lib/errors.ts";
import { freePort, type Running } from "../processes.ts";
import { folderFor, type Run } from "../run.ts";
import { etcdVersion } from "./etcd.ts";

export interface NodeKind {
  readonly name: string;
  readonly program: string;
  /** The arguments before the shared flags. */
  readonly command: readonly string[];
}

export const QUORATE_NODE: NodeKind = {
  name: "quorate node",
  program: join(import.meta.dirname, "../../bin/quorate"),
  command: ["node"],
};

/** Returns undefined if etcd is not installed. */
export function etcdKind(): NodeKind | undefined {
  const version = etcdVersion();
  return version === undefined
    ? undefined
    : { name: `etcd ${version}`, program: "etcd", command: ["--logger", "zap"] };
}

export interface Node extends Running {
  readonly url: string;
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
      url: `http://127.0.0.1:${await freePort()}`,
      peerUrl: `http://127.0.0.1:${await freePort()}`,
    });
  }
  const list = members.map((member) => `${member.name}=${member.peerUrl}`).join(",");
  return Promise.all(
    members.map(async (member) => start(run, kind, member, ["--initial-cluster", list, ...flags])),
  );
}

/** Starts a node with a discovery URL, and resolves when it is healthy. */
export async function startByToken(
  run: Run,
  kind: NodeKind,
  name: string,
  discoveryUrl: string,
): Promise<Node> {
  const [url, peerUrl] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
  return start(run, kind, { name, url, peerUrl }, ["--discovery", discoveryUrl]);
}

export async function leaderOf(nodes: readonly Node[]): Promise<Node> {
  for (const node of nodes) {
    const response = await fetch(`${node.url}/v2/stats/leader`);
    await response.arrayBuffer();
    if (response.ok) return node;
  }
  throw new EnvironmentError("no_leader", `none of ${nodes.map(({ url }) => url).join(", ")} leads`);
}

export function residentMebibytes(pid: number): number {
  const kibibytes = /^VmRSS:\s*(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
  return Number(kibibytes) / 1024;
}

async function start(
  run: Run,
  kind: NodeKind,
  member: MemberConfig,
  bootstrap: readonly string[],
): Promise<Node> {
  const { name, url, peerUrl } = member;
  const flags: Readonly<Record<string, string>> = {
    "--name": name,
    "--data-dir": folderFor(run, name),
    "--listen-client-urls": url,
    "--advertise-client-urls": url,
    "--listen-peer-urls": peerUrl,
    "--initial-advertise-peer-urls": peerUrl,
  };
  const args = [...kind.command, "--enable-v2", ...Object.entries(flags).flat(), ...bootstrap];
  const begin = async (): Promise<Node> => {
    const running = await run.processes.start("server", kind.program, args, () => isHealthy(url));
    return { ...running, url, restart: begin };
  };
  return begin();
}

async function isHealthy(url: string): Promise<boolean> {
  const response = await fetch(`${url}/health`);
  return ((await response.json()) as { health?: unknown }).health === "true";
}
