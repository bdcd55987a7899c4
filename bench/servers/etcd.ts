/** Starts real etcd nodes: as a competitor, and as the store of a discovery service. */
import { findFreePort, type Running } from "../processes.ts";
import { createServerFolder, type Run } from "../run.ts";
import { findNewestEtcd } from "./nodes.ts";

export interface Etcd extends Running {
  readonly url: string;
}

/** Returns the version of the newest etcd with the v2 API, such as `3.5.16`, or undefined if none is installed. */
export function findEtcdVersion(): string | undefined {
  return findNewestEtcd("v2")?.name.replace("etcd ", "");
}

/** Starts a single-node cluster on the server core, with the v2 API and normal fsync. */
export async function startEtcd(run: Run, name: string): Promise<Etcd> {
  const url = `http://127.0.0.1:${await findFreePort()}`;
  const peerUrl = `http://127.0.0.1:${await findFreePort()}`;
  const flags: Readonly<Record<string, string>> = {
    "--name": name,
    "--data-dir": createServerFolder(run, name),
    "--logger": "zap",
    "--listen-client-urls": url,
    "--advertise-client-urls": url,
    "--listen-peer-urls": peerUrl,
    "--initial-advertise-peer-urls": peerUrl,
    "--initial-cluster": `${name}=${peerUrl}`,
  };
  const program = findNewestEtcd("v2")?.program ?? "etcd";
  const args = [...Object.entries(flags).flat(), "--enable-v2"];
  const running = await run.processes.start("server", program, args, () => isHealthy(url));
  return { ...running, url };
}

async function isHealthy(url: string): Promise<boolean> {
  const response = await fetch(`${url}/health`);
  return ((await response.json()) as { health?: unknown }).health === "true";
}
