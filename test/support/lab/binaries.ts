/** Finds the real programs on this machine, or says why they are missing. */

import { spawnSync } from "node:child_process";
import { accessSync, constants } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { ETCD_RELEASES } from "#etcd-api/proto/etcd-version.ts";

export interface EtcdBinaries {
  /** Such as `3.4.23`. */
  readonly version: string;
  readonly etcd: string;
  /** The arguments that precede etcd's flags. */
  readonly command?: readonly string[];
  /** Whether the command is `quorate join` with a join URL, which needs a port for its agent. */
  readonly hasAgent?: boolean;
  readonly etcdctl: string;
}

/** Something that a test needs, or the reason why it is missing. */
export type Found<T> =
  | { readonly type: "found"; readonly value: T }
  | {
      readonly type: "missing";
      readonly reason: string;
      /** Whether CI may lack it too, because `.ci/install --ci` does not provide it. */
      readonly isOptional?: true;
    };

/**
 * Returns what a test needs. If that is missing, the test is skipped with the reason. `.ci/run` sets
 * TEST_REQUIRE_PROGRAMS to fail the test instead, so that a broken installation cannot pass for a green run.
 */
export function requireFound<T>(context: { skip(reason: string): never }, found: Found<T>): T {
  if (found.type === "found") return found.value;
  if (process.env["TEST_REQUIRE_PROGRAMS"] === "true" && !found.isOptional)
    throw new Error(
      `${found.reason}; TEST_REQUIRE_PROGRAMS forbids skipping this test, so use a machine that has what it needs, and run .ci/install`,
    );
  return context.skip(found.reason);
}

/** The requirement of a test that runs on any machine. */
export const nothing: Found<undefined> = { type: "found", value: undefined };

export const QUORATE = join(import.meta.dirname, "../../../bin/quorate");

export const CACHE = join(import.meta.dirname, "../../../.cache");
/** Debian installs servers in sbin, which may not be on the PATH. */
const SEARCH_FOLDERS = [
  ...(process.env["PATH"] ?? "").split(delimiter),
  "/usr/local/sbin",
  "/usr/sbin",
  "/sbin",
  join(CACHE, "conda/bin"),
];

/** The absolute path of a program. */
export function findProgram(name: string, folders: readonly string[] = SEARCH_FOLDERS): Found<string> {
  for (const candidate of folders) {
    const file = join(candidate, name);
    try {
      accessSync(file, constants.X_OK);
      return { type: "found", value: file };
    } catch {
      // Try the next folder.
    }
  }
  return { type: "missing", reason: `${name} is not installed` };
}

function findEtcd(minor: string, folders: readonly string[], hint: string): Found<EtcdBinaries> {
  const etcd = findProgram("etcd", folders);
  const etcdctl = findProgram("etcdctl", folders);
  if (etcd.type === "missing" || etcdctl.type === "missing")
    return { type: "missing", reason: `etcd ${minor} is not here: ${hint}` };
  const asked = spawnSync(etcd.value, ["--version"], { encoding: "utf8" });
  const version = /^etcd Version: (\S+)/m.exec(asked.stdout)?.[1];
  if (version === undefined)
    return { type: "missing", reason: `${etcd.value} does not run: ${asked.stderr.trim()}` };
  if (!version.startsWith(`${minor}.`))
    return { type: "missing", reason: `${etcd.value} is ${version}, not ${minor}: ${hint}` };
  return { type: "found", value: { version, etcd: etcd.value, etcdctl: etcdctl.value } };
}

/** The Node of Ubuntu 22.04, which is too old for quorate. */
export const oldNode = findProgram("node", [join(CACHE, "old-node/bin")]);

export const etcd31 = findEtcd("3.1", [join(CACHE, "etcd-3.1/bin")], "run .ci/install");
export const etcd33 = findEtcd("3.3", [join(CACHE, "etcd-3.3/bin")], "run .ci/install");
export const etcd34 = findEtcd("3.4", SEARCH_FOLDERS, "apt-get install etcd-server etcd-client");
export const etcd35 = findEtcd(
  "3.5",
  [join(CACHE, "etcd-3.5/bin"), ...SEARCH_FOLDERS],
  "run scripts/fetch-etcd.sh",
);
/** Whether an etcd 3.5 has at least this patch release. Newer releases fix some differences. */
export function hasPatch({ version }: EtcdBinaries, patch: number): boolean {
  return Number(version.split(".")[2]) >= patch;
}
/** etcdutl ships with etcd. It does not run on machines where etcd needs its own C library. */
export const etcdutl = findProgram("etcdutl", [join(CACHE, "etcd-3.5/root/usr/bin"), ...SEARCH_FOLDERS]);

/** Debian does not have these releases yet, so CI skips their tests. */
function findNewEtcd(minor: string, variable: string): Found<EtcdBinaries> {
  const path = process.env[variable] ?? process.env[`TEST_${variable}`] ?? join(CACHE, `etcd-${minor}/bin`);
  const folder = findProgram("etcd", [path]).type === "found" ? path : dirname(path);
  const hint = `set ${variable} to its etcd binary, with etcdctl next to it`;
  const found = findEtcd(minor, [folder, ...SEARCH_FOLDERS], hint);
  return found.type === "found" ? found : { ...found, isOptional: true };
}
export const etcd35Patched = findNewEtcd("3.5", "ETCD_35_PATCHED");
export const etcd36 = findNewEtcd("3.6", "ETCD_36");
export const etcd37 = findNewEtcd("3.7", "ETCD_37");

/** This checkout's node as a stand-in for etcd, paired with etcdctl 3.4. */
export const quorateNode: Found<EtcdBinaries> =
  etcd34.type === "missing"
    ? etcd34
    : {
        type: "found",
        value: {
          version: "quorate",
          etcd: QUORATE,
          command: ["node"],
          etcdctl: etcd34.value.etcdctl,
        },
      };

const PREVIOUS = findProgram("quorate", [join(CACHE, "previous-release/bin")]);
/** The node of quorate's previous release. */
export const previousNode: Found<EtcdBinaries> =
  quorateNode.type === "found" && PREVIOUS.type === "found"
    ? { type: "found", value: { ...quorateNode.value, version: "previous", etcd: PREVIOUS.value } }
    : { type: "missing", reason: "run scripts/build-previous-release.sh", isOptional: true };

/** Every etcd version that the service is tested with. */
export const ETCDS: readonly (readonly [name: string, found: Found<EtcdBinaries>])[] = [
  ["etcd 3.4", etcd34],
  ["etcd 3.5", etcd35],
];

/** This checkout's node, pinned to a version of etcd. */
export function pinQuorateTo(minor: string): Found<EtcdBinaries> {
  if (quorateNode.type === "missing") return quorateNode;
  const command = ["node", `--cluster-version=${minor}`];
  return { type: "found", value: { ...quorateNode.value, version: `${minor}.quorate`, command } };
}

/** Replaces a real etcd's version in its output with the one that a node presents, so that any patch release compares. */
export function withPresentedVersion(output: string, { version }: EtcdBinaries): string {
  const presented = Object.entries(ETCD_RELEASES).find(([minor]) => version.startsWith(`${minor}.`));
  return output.replaceAll(version, presented?.[1] ?? version);
}

/** Combines two requirements. */
export function requireBoth<A, B>(a: Found<A>, b: Found<B>): Found<readonly [A, B]> {
  if (a.type === "missing") return a;
  if (b.type === "missing") return b;
  return { type: "found", value: [a.value, b.value] };
}

/** Returns a Python that has grpcio. Only Debian's own Python sees Debian's packages. */
export function findGrpcio(): Found<string> {
  const python = "/usr/bin/python3";
  return spawnSync(python, ["-c", "import grpc"]).status === 0
    ? { type: "found", value: python }
    : { type: "missing", reason: "grpcio is not here: apt-get install python3-grpcio" };
}
