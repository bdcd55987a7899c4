/** Debian's etcd-discovery, the program behind discovery.etcd.io, over a real etcd. */
import { captureOutput, findFreePort, findProgram } from "../processes.ts";
import type { Run } from "../run.ts";
import { type Etcd, findEtcdVersion, startEtcd } from "./etcd.ts";

export interface EtcdDiscovery {
  readonly url: string;
  /** The process IDs of the service and, unless it is shared, of its etcd. */
  readonly pids: readonly number[];
}

/** Returns the reason why etcd-discovery cannot run here, if there is one. */
export function explainMissingEtcdDiscovery(): string | undefined {
  if (findProgram("discovery.etcd.io") === undefined) {
    return "etcd-discovery: discovery.etcd.io is not installed (Debian package etcd-discovery)";
  }
  return findEtcdVersion() === undefined
    ? "etcd-discovery: needs etcd (Debian package etcd-server)"
    : undefined;
}

/** The version comes from dpkg, because the program does not print one. */
export function getEtcdDiscoveryName(): string {
  const version = /^Version: ([\d.]+)/m.exec(captureOutput("dpkg-query", ["-s", "etcd-discovery"]))?.[1];
  return `etcd-discovery ${version ?? "?"} over etcd ${findEtcdVersion() ?? "?"}`;
}

/** Starts the service over an etcd of its own. */
export async function startEtcdDiscovery(run: Run, name: string): Promise<EtcdDiscovery> {
  const backend = await startEtcd(run, name);
  const { url, pids } = await startEtcdDiscoveryOver(run, backend);
  return { url, pids: [...pids, backend.pid] };
}

export async function startEtcdDiscoveryOver(run: Run, backend: Etcd): Promise<EtcdDiscovery> {
  const url = `http://127.0.0.1:${await findFreePort()}`;
  const { pid } = await run.processes.start(
    "server",
    "discovery.etcd.io",
    ["--etcd", backend.url, "--host", url, "--addr", new URL(url).host],
    async () => (await fetch(`${url}/robots.txt`)).ok,
  );
  return { url, pids: [pid] };
}
