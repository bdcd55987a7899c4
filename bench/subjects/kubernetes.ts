/** Compares one node with etcd under a load like that of Kubernetes, and then adds a second member. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { must } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { compare } from "../compare.ts";
import { type Latencies, NAMESPACES, OBJECT_BYTES, WRITES_PER_SECOND } from "../load/kubernetes.ts";
import { runLoad } from "../load/run-load.ts";
import { readCpuSeconds } from "../processes.ts";
import type { Report } from "../report.ts";
import type { Measured } from "../rounds.ts";
import { createServerFolder, printProgress, type Run } from "../run.ts";
import {
  addLearner,
  listV3Kinds,
  type Node,
  type NodeKind,
  post,
  readResidentMebibytes,
  startCluster,
} from "../servers/nodes.ts";

const QUOTA = ["--quota-backend-bytes", String(8 * 2 ** 30)];
const SAMPLE_MS = 50;
const HEARTBEAT_MS = 200;
/** A node that needs less of a core than this for a second has finished its background work. */
const IDLE_SHARE_MAX = 0.1;
const IDLE_WAIT_SECONDS_MAX = 120;
const CATCH_UP_MS_MAX = 600_000;

/** The title and unit of each figure. */
const FIGURES = {
  writes: [`p99 of ${WRITES_PER_SECOND} compare-and-swap writes a second`, "ms"],
  events: [`p99 of their events at ${(NAMESPACES + 1).toLocaleString("en-US")} watches`, "ms"],
  pages: ["p99 of a list's pages", "ms"],
  cpu: ["CPU time under that load", "ms/s"],
  resident: ["peak memory with mapped files", "MiB"],
  anonymous: ["peak memory without mapped files", "MiB"],
  fill: ["time to store the data", "s"],
  catchUp: ["time for a new member to catch up", "s"],
  catchUpCpu: ["the leader's CPU time for that", "s"],
  newcomer: ["new member's memory without mapped files", "MiB"],
} as const;

type Figures = Readonly<Record<keyof typeof FIGURES, Measured>>;

/** The kinds run one after another, and only once, because storing the data takes most of the time. */
export async function measureKubernetes(run: Run): Promise<Report> {
  const { kinds, missing } = listV3Kinds(run, "kubernetes");
  const results: Figures[] = [];
  for (const [at, kind] of kinds.entries()) results.push(await measureKind(run, kind, `kubernetes-${at}`));
  const comparisons = Object.entries(FIGURES).map(([name, [title, unit]]) => {
    const rounds = results.map((figures) => [figures[name as keyof Figures]]);
    return compare(`Kubernetes-like, ${run.megabytes} MB: ${title}`, unit, "less", kinds, rounds);
  });
  return { comparisons, missing };
}

async function measureKind(parent: Run, kind: NodeKind, name: string): Promise<Figures> {
  const run = { ...parent, folder: createServerFolder(parent, name) };
  const [started] = await startCluster(run, kind, name, 1, QUOTA);
  const node = must(started, () => "a cluster of one has a node");
  const load = {
    url: node.url,
    objects: Math.round((run.megabytes * 1e6) / OBJECT_BYTES),
    seconds: 2 * run.seconds * run.rounds,
    cacheFile: join(run.folder, "revisions.json"),
  };
  const peak = new PeakMemory(node);
  const step = async <T>(
    what: string,
    work: () => Promise<T>,
  ): Promise<readonly [T, seconds: number, cpu: number]> => {
    const start = performance.now();
    const cpuBefore = readCpuSeconds([node.pid]);
    const result = await work();
    const seconds = (performance.now() - start) / 1000;
    const cpu = readCpuSeconds([node.pid]) - cpuBefore;
    const costs = `${cpu.toFixed(1)} s of CPU time; peak so far ${peak.anonymous.toFixed(0)} MiB`;
    printProgress(`  ${kind.name}: ${what} in ${seconds.toFixed(1)} s, with ${costs}`);
    return [result, seconds, cpu];
  };
  const [, fill] = await step("stored the data", () => runLoad(run, "fillObjects", load));
  const [latencies, seconds, cpu] = await step("served the load", () => runLoad(run, "kubernetes", load));
  printProgress(`  ${kind.name}: median, p99 and worst ms: ${JSON.stringify(latencies, roundNumbers)}`);
  await step("finished its last compaction", () => awaitIdle(node));
  const [newcomer, catchUp, catchUpCpu] = await step("a new member caught up", () =>
    addMember(run, kind, node),
  );
  peak.stop();
  await run.processes.stopAll();
  rmSync(run.folder, { recursive: true });
  const p99 = ([p50Ms, p99Ms]: Latencies): Measured => ({ value: p99Ms, p50Ms, p99Ms });
  return {
    writes: p99(latencies.writes),
    events: p99(latencies.events),
    pages: p99(latencies.pages),
    cpu: { value: (cpu * 1000) / seconds },
    resident: { value: peak.resident },
    anonymous: { value: peak.anonymous },
    fill: { value: fill },
    catchUp: { value: catchUp },
    catchUpCpu: { value: catchUpCpu },
    newcomer: { value: newcomer.anonymous },
  };
}

/**
 * Waits until the node is idle. Otherwise the catch-up time would include the remaining work of the last compaction.
 */
async function awaitIdle({ pid }: Node): Promise<void> {
  for (let second = 0; second < IDLE_WAIT_SECONDS_MAX; second++) {
    const before = readCpuSeconds([pid]);
    await delay(1000);
    if (readCpuSeconds([pid]) - before < IDLE_SHARE_MAX) return;
  }
  throw new EnvironmentError(
    "benchmark_failed",
    `a node is still busy ${IDLE_WAIT_SECONDS_MAX} s after the load`,
  );
}

const roundNumbers = (_: string, value: unknown): unknown =>
  typeof value === "number" ? Math.round(value) : value;

/** Resolves when the new member serves reads at the leader's revision. */
async function addMember(run: Run, kind: NodeKind, leader: Node): Promise<PeakMemory> {
  const fetchRevision = async ({ url }: Node): Promise<number> => {
    const response = await post(url, "/v3/kv/range", { key: btoa("none"), serializable: true });
    return Number((response as { header: { revision: string } }).header.revision);
  };
  const wanted = await fetchRevision(leader);
  const learner = await addLearner(run, kind, "newcomer", leader, QUOTA);
  const peak = new PeakMemory(learner);
  const deadline = performance.now() + CATCH_UP_MS_MAX;
  const caughtUp = new AbortController();
  let lastSeen: number | string = 0;
  const waitForRevision = async (): Promise<void> => {
    for (; performance.now() < deadline; await delay(SAMPLE_MS)) {
      lastSeen = await fetchRevision(learner).catch(String);
      if (typeof lastSeen === "number" && lastSeen >= wanted) break;
    }
    caughtUp.abort();
  };
  await Promise.all([waitForRevision(), keepWriting(leader, caughtUp.signal)]);
  peak.stop();
  printProgress(
    `  ${kind.name}: the new member used ${readCpuSeconds([learner.pid]).toFixed(1)} s of CPU time`,
  );
  if (performance.now() < deadline) return peak;
  throw new EnvironmentError(
    "benchmark_failed",
    `a new member of ${kind.name} did not reach revision ${wanted} in ten minutes; last seen: ${lastSeen}`,
  );
}

/**
 * Writes until aborted. A real cluster is never idle, and a new etcd 3.7 member may not start until an entry follows
 * its snapshot.
 */
async function keepWriting({ url }: Node, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await post(url, "/v3/kv/put", { key: btoa("heartbeat") });
    await delay(HEARTBEAT_MS);
  }
}

/** Samples a process, because the kernel keeps no peak of the memory without mapped files. */
class PeakMemory {
  resident = 0;
  anonymous = 0;
  readonly #timer: NodeJS.Timeout;

  constructor({ pid }: Node) {
    this.#timer = setInterval(() => {
      try {
        this.resident = Math.max(this.resident, readResidentMebibytes(pid));
        this.anonymous = Math.max(this.anonymous, readResidentMebibytes(pid, "RssAnon"));
      } catch {
        // The process has ended, which the load reports.
        this.stop();
      }
    }, SAMPLE_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}
