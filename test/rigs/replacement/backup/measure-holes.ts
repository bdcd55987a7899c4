/** Measures which revisions the backups lack after the recording member has stopped. */
import { deepStrictEqual, ok } from "node:assert/strict";
import { mkdtempSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { must } from "#lib/assert.ts";
import { type EtcdBinaries, etcdutl, findProgram } from "#test/support/lab/binaries.ts";
import { READY, startMember } from "#test/support/lab/etcd.ts";
import type { Fleet } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import {
  awaitStored,
  type BusyCluster,
  listSpans,
  openBusyCluster,
  type Programs,
  printRow,
  runToEnd,
  type Span,
} from "./busy-cluster.ts";

/** Within this time after a fault, the other two members accept writes again. */
const ELECTION_MS = 5000;
/** This long after a piece, the recorder has several seconds of writes that it has not stored. */
const UNSTORED_MS = 5000;
const READ_KEYS = ["get", "--prefix", "", "--write-out=json"];

export async function measureRestartHoles(lab: Lab, programs: Programs): Promise<void> {
  const cluster = await openBusyCluster(lab, programs);
  await runToEnd(cluster.fleet, "restart", "--yes");
  await reportHoles(lab, programs.kind, cluster, "quorate restart");
}

export async function measurePartitionHoles(lab: Lab, programs: Programs): Promise<void> {
  const cluster = await openBusyCluster(lab, programs);
  const recorder = findRecorder(cluster.hosts);
  const hosts = cluster.hosts.filter((host) => host !== recorder);
  await Promise.all([recorder.dropFrom(hosts), ...hosts.map((host) => host.dropFrom([recorder]))]);
  await reportHoles(lab, programs.kind, { ...cluster, hosts }, "a partition of the recorder");
}

export async function measureLossHoles(lab: Lab, programs: Programs): Promise<void> {
  const cluster = await openBusyCluster(lab, programs);
  const recorder = findRecorder(cluster.hosts);
  const hosts = cluster.hosts.filter((host) => host !== recorder);
  await pause(UNSTORED_MS);
  await recorder.destroy();
  await reportHoles(lab, programs.kind, { ...cluster, hosts }, "the loss of the recorder");
}

/** Sends SIGTERM to all agents at once, while the client still writes. */
export async function measureShutdown(lab: Lab, programs: Programs): Promise<void> {
  const { fleet, hosts, writer } = await openBusyCluster(lab, programs);
  await pause(UNSTORED_MS);
  await Promise.all(hosts.map(({ program }) => program.stop()));
  await writer.stopWriting();
  const revision = Math.max(...(await listSpans(fleet)).map(({ last }) => last));
  const restored = await readRestored(lab, programs.kind, fleet, revision);
  const keys = new Set(restored?.map(({ key }) => atob(key)));
  const lost = writer.writes.filter(({ key }) => !keys.has(key));
  printRow("acknowledged writes before a clean shutdown of all machines", writer.writes.length, "", 0);
  printRow("of these, writes that the backups lack", lost.length, "", 0);
}

/** Waits for the next backup. Then tries the first, the middle and the last revision of each hole, and its neighbours. */
async function reportHoles(lab: Lab, kind: EtcdBinaries, cluster: BusyCluster, event: string): Promise<void> {
  const { fleet, hosts } = cluster;
  const canRestore = async (revision: number): Promise<boolean> => {
    const restored = await readRestored(lab, kind, fleet, revision);
    if (restored === undefined) return false;
    const original = await fleet.etcdctl(hosts, ...READ_KEYS, `--rev=${revision}`);
    deepStrictEqual(restored, parseKeys(original), `revision ${revision} is restored with other keys`);
    return true;
  };
  await pause(ELECTION_MS);
  const holes = findHoles(await awaitStored(cluster));
  const lost: Span[] = [];
  for (const { first, last } of holes) {
    for (const beside of [first - 1, last + 1]) ok(await canRestore(beside), `revision ${beside} is lost`);
    const results: boolean[] = [];
    for (const inside of [first, Math.floor((first + last) / 2), last])
      results.push(await canRestore(inside));
    if (results.includes(false)) lost.push({ first, last });
  }
  printRow(`revisions in no piece after ${event}`, countRevisions(holes), "", 0);
  printRow("of these, revisions that cannot be restored", countRevisions(lost), "", 0);
}

/** Returns the revisions between the end of a chain and the next full backup. */
function findHoles(spans: readonly Span[]): readonly Span[] {
  return spans.slice(1).flatMap((next, at) => {
    const reached = Math.max(...spans.slice(0, at + 1).map(({ last }) => last));
    return reached + 1 < next.first ? { first: reached + 1, last: next.first - 1 } : [];
  });
}

function countRevisions(spans: readonly Span[]): number {
  return spans.reduce((sum, { first, last }) => sum + last - first + 1, 0);
}

function findRecorder(hosts: readonly Host[]): Host {
  const isRecorder = (pid: number): boolean =>
    readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("recordChain");
  const recorder = hosts.find((host) => host.listProcesses().some(isRecorder));
  return must(recorder, () => "a machine records a chain");
}

/** Fetches a revision, and returns the keys of a member that starts from it, or undefined if the fetch is rejected. */
async function readRestored(
  lab: Lab,
  kind: EtcdBinaries,
  fleet: Fleet,
  revision: number,
): Promise<readonly { readonly key: string }[] | undefined> {
  const file = join(mkdtempSync(join(lab.dir, "restored-")), "snapshot.db");
  const fetched = await fleet.operate(
    "backup fetch",
    file,
    `--backup-from=${fleet.backups}`,
    `--revision=${revision}`,
  );
  if (fetched.code !== 0) return undefined;
  const tool = [findProgram("etcdutl", [dirname(kind.etcd)]), etcdutl].find((each) => each.type === "found");
  const dataDir = `${file}.etcd`;
  await lab.ok(must(tool, () => "etcdutl is installed").value, [
    "snapshot",
    "restore",
    file,
    `--data-dir=${dataDir}`,
  ]);
  const flags = ["--heartbeat-interval=10", "--election-timeout=100"];
  const { program, clientUrl } = await startMember(lab, kind, { name: "default", dataDir, flags });
  await program.waitForOutput(READY);
  const keys = parseKeys(await lab.ok(kind.etcdctl, [`--endpoints=${clientUrl}`, ...READ_KEYS]));
  await program.stop("SIGKILL");
  return keys;
}

/** Returns the keys with their values, revisions, versions and leases. */
function parseKeys(json: string): readonly { readonly key: string }[] {
  return (JSON.parse(json) as { kvs?: { key: string }[] }).kvs ?? [];
}
