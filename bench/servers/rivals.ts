/**
 * The other discovery services, each over a real etcd. etcd-io/discoveryserver runs discovery.etcd.io, and Debian's
 * etcd-discovery is its predecessor from 2019. Both take the same flags.
 */
import { captureOutput, findFreePort, findProgram } from "../processes.ts";
import type { Run } from "../run.ts";
import { type Etcd, findEtcdVersion } from "./etcd.ts";

export interface Rival {
  /** The program's own name, which also keeps its data folders apart from the other's. */
  readonly key: string;
  /** The name in the report. */
  readonly name: string;
  readonly program: string;
}

export interface Rivals {
  readonly rivals: readonly Rival[];
  /** Says for each of the others why `subject` cannot be compared with it. */
  readonly missing: readonly string[];
}

export function findRivals(subject: string): Rivals {
  const etcdVersion = findEtcdVersion();
  if (etcdVersion === undefined)
    return {
      rivals: [],
      missing: [`${subject} against other services: they need etcd (Debian package etcd-server)`],
    };
  const candidates = [
    {
      key: "discoveryserver",
      title: "discoveryserver",
      path: process.env["DISCOVERYSERVER"] ?? "",
      advice: "set DISCOVERYSERVER to the program of etcd-io/discoveryserver",
    },
    {
      key: "etcd-discovery",
      title: `etcd-discovery ${readPackageVersion("etcd-discovery") ?? "?"}`,
      path: "discovery.etcd.io",
      advice: "install the Debian package etcd-discovery",
    },
  ];
  const rivals: Rival[] = [];
  const missing: string[] = [];
  for (const { key, title, path, advice } of candidates) {
    const program = path === "" ? undefined : findProgram(path);
    if (program === undefined) missing.push(`${subject} against ${key}: ${advice}`);
    else rivals.push({ key, name: `${title} over etcd ${etcdVersion}`, program });
  }
  return { rivals, missing };
}

/** Neither program prints its version. */
function readPackageVersion(name: string): string | undefined {
  return /^Version: ([\d.]+)/m.exec(captureOutput("dpkg-query", ["-s", name]))?.[1];
}

/** Returns the service's URL, and its process IDs without etcd's. */
export async function startRival(
  run: Run,
  { program }: Rival,
  backend: Etcd,
): Promise<{ url: string; pids: readonly number[] }> {
  const url = `http://127.0.0.1:${await findFreePort()}`;
  const { pid } = await run.processes.start(
    "server",
    program,
    ["--etcd", backend.url, "--host", url, "--addr", new URL(url).host],
    async () => (await fetch(`${url}/robots.txt`)).ok,
  );
  return { url, pids: [pid] };
}
