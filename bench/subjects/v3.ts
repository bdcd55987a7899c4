/** Compares the v3 API with the newest installed etcd, on one node and three. Also measures compactions, and memory and restart time with many keys. */
import { must } from "#lib/assert.ts";
import { plural } from "#lib/plural.ts";
import { compare } from "../compare.ts";
import type { Work } from "../load/main.ts";
import { runLoad } from "../load/run-load.ts";
import type { Load, Result } from "../load/work.ts";
import { readCpuSeconds } from "../processes.ts";
import type { Comparison, Report } from "../report.ts";
import { alternate, type Measured } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import {
  findLeader,
  listV3Kinds,
  type Node,
  type NodeKind,
  readResidentMebibytes,
  startCluster,
} from "../servers/nodes.ts";

const KEYS = 10_000;
const VALUE_BYTES = 256;
const MANY_CONNECTIONS = 100;
const WARM_UP_SECONDS = 1;
const WARM_UP_CLIENTS = 1000;
const COMPACTION_CLIENTS = 100;
/** The history grows with `--seconds`, so that a compaction takes roughly as long as another measurement. */
const HISTORY_PER_SECOND = 40_000;
const QUOTA = ["--quota-backend-bytes", String(8 * 2 ** 30)];

interface Step {
  readonly work: Work;
  readonly what: string;
  readonly clients: readonly number[];
}

const STEPS: readonly Step[] = [
  { work: "put", what: `put of ${VALUE_BYTES} B`, clients: [1, 100, 1000] },
  { work: "range", what: "linearizable range", clients: [1, 1000] },
  { work: "serializable", what: "serializable range", clients: [1, 1000] },
  { work: "txn", what: "txn (compare, put, range)", clients: [1000] },
  { work: "watch", what: "events of one key to its watchers", clients: [1000] },
  { work: "keepAlive", what: "lease keepalives", clients: [1000] },
];

interface Row {
  readonly title: string;
  readonly work: Work;
  readonly clients: number;
}

interface Contender {
  readonly kind: NodeKind;
  readonly nodes: readonly Node[];
  readonly leader: Node;
}

export async function measureV3(run: Run): Promise<Report> {
  const { kinds, missing } = listV3Kinds(run, "v3");
  const comparisons: Comparison[] = [];
  for (const size of [1, 3]) {
    const rows = listRows(size).filter(({ title }) => run.rows.test(title));
    if (rows.length === 0) continue;
    const contenders = await startContenders(run, kinds, "v3", size);
    for (const row of rows) comparisons.push(await measureRow(run, contenders, row));
    for (const { nodes } of contenders) await Promise.all(nodes.map((node) => node.stop()));
  }
  return { comparisons, missing };
}

function listRows(size: number): readonly Row[] {
  return STEPS.flatMap(({ work, what, clients: counts }) =>
    counts.map((clients) => ({
      work,
      clients,
      title: `v3 ${what}, ${plural(size, "node")}, ${plural(clients, "client")}`,
    })),
  );
}

/** Starts a cluster of each kind, fills it and warms it up. */
async function startContenders(
  run: Run,
  kinds: readonly NodeKind[],
  name: string,
  size: number,
): Promise<readonly Contender[]> {
  const contenders: Contender[] = [];
  for (const [at, kind] of kinds.entries()) {
    const nodes = await startCluster(run, kind, `${name}-${at}-of-${size}`, size, QUOTA);
    contenders.push({ kind, nodes, leader: await findLeader(nodes) });
  }
  // Filling first gives reads something to find and keeps the number of keys constant.
  for (const { leader } of contenders) await applyLoad(run, leader, { work: "fill", keys: KEYS });
  for (const { leader } of contenders) await warmUp(run, leader);
  return contenders;
}

async function measureRow(
  run: Run,
  contenders: readonly Contender[],
  { work, clients, title }: Row,
): Promise<Comparison> {
  const rounds = await alternate(contenders, run.rounds, async ({ kind, nodes, leader }) => {
    const pids = nodes.map(({ pid }) => pid);
    const before = readCpuSeconds(pids);
    const result = await applyLoad(run, leader, { work, clients });
    const cpuMicros = ((readCpuSeconds(pids) - before) / result.answers) * 1e6;
    printProgress(
      `  ${title}: ${kind.name} ${Math.round(result.perSecond)}/s, p99 ${result.p99.toFixed(1)} ms`,
    );
    return { value: result.perSecond, cpuMicros, p50Ms: result.p50, p99Ms: result.p99 };
  });
  const kinds = contenders.map(({ kind }) => kind);
  return compare(title, "/s", "more", kinds, rounds);
}

/** Reports the compaction's duration beside the rate of puts, because a server could keep that rate by compacting slowly. */
export async function measureCompaction(run: Run): Promise<Report> {
  const { kinds, missing } = listV3Kinds(run, "v3/compaction");
  const history = run.seconds * HISTORY_PER_SECOND;
  const comparisons: Comparison[] = [];
  for (const size of [1, 3]) {
    const contenders = await startContenders(run, kinds, "v3-compaction", size);
    const what = `compaction of ${history.toLocaleString("en-US")} revisions, ${plural(size, "node")}`;
    const rounds = await alternate(contenders, run.rounds, async ({ kind, leader }) => {
      const result = await runLoad(run, "compact", {
        ...describeLoad(run, leader, COMPACTION_CLIENTS, KEYS),
        history,
      });
      const { perSecond, compactionSeconds } = result;
      printProgress(
        `  ${what}: ${kind.name} ${compactionSeconds.toFixed(2)} s, ${Math.round(perSecond)} puts/s`,
      );
      return result;
    });
    const rates = rounds.map((results) =>
      results.map(({ perSecond, p50, p99 }) => ({ value: perSecond, p50Ms: p50, p99Ms: p99 })),
    );
    const durations = rounds.map((results) =>
      results.map(({ compactionSeconds }) => ({ value: compactionSeconds })),
    );
    comparisons.push(
      compare(`v3 put during a ${what}, ${COMPACTION_CLIENTS} clients`, "/s", "more", kinds, rates),
      compare(`v3 ${what}, beside those puts`, "s", "less", kinds, durations),
    );
    for (const { nodes } of contenders) await Promise.all(nodes.map((node) => node.stop()));
  }
  return { comparisons, missing };
}

/** The kinds run one after another, so that only one large keyspace is in memory. */
export async function measureManyKeys(run: Run): Promise<Report> {
  const { kinds, missing } = listV3Kinds(run, "v3");
  const filled: Measured[][] = [];
  const memory: Measured[][] = [];
  const starts: Measured[][] = [];
  const sizes: Measured[][] = [];
  for (const [at, kind] of kinds.entries()) {
    let [node] = await startCluster(run, kind, `v3-many-${at}`, 1, QUOTA);
    node = must(node, () => "a cluster of one has a node");
    const before = readCpuSeconds([node.pid]);
    const { perSecond } = await applyLoad(run, node, { work: "fill", keys: run.keys });
    filled.push([{ value: perSecond, cpuMicros: ((readCpuSeconds([node.pid]) - before) / run.keys) * 1e6 }]);
    memory.push([{ value: readResidentMebibytes(node.pid) }]);
    const times: number[] = [];
    const resident: number[] = [];
    for (let round = 0; round < run.rounds; round++) {
      await node.stop();
      const start = performance.now();
      node = await node.restart();
      times.push((performance.now() - start) / 1000);
      resident.push(readResidentMebibytes(node.pid));
      printProgress(`  restart: ${kind.name} ${times.at(-1)?.toFixed(2)} s`);
    }
    starts.push(times.map((value) => ({ value })));
    sizes.push(resident.map((value) => ({ value })));
    await node.stop();
  }
  const many = `${run.keys.toLocaleString("en-US")} keys of ${VALUE_BYTES} B`;
  const comparisons = [
    compare(`v3 ${many} by transactions of 50`, "/s", "more", kinds, filled),
    compare(`v3 memory after ${many} were put`, "MiB", "less", kinds, memory),
    compare(`v3 restart with ${many}, to healthy`, "s", "less", kinds, starts),
    compare(`v3 memory after a restart with ${many}`, "MiB", "less", kinds, sizes),
  ];
  return { comparisons, missing };
}

/** The JIT compiler needs thousands of calls of each function. Many clients alone would leave the code of a batch cold. */
export async function warmUp(run: Run, leader: Node): Promise<void> {
  for (const clients of [WARM_UP_CLIENTS, 1]) await applyLoad(run, leader, { work: "put", clients });
}

export function applyLoad(
  run: Run,
  node: Node,
  { work, clients = 1, keys = KEYS }: { work: Work; clients?: number; keys?: number },
): Promise<Result> {
  return runLoad(run, work, describeLoad(run, node, clients, keys));
}

function describeLoad(run: Run, { url }: Node, clients: number, keys: number): Load {
  return {
    url,
    clients,
    connections: MANY_CONNECTIONS,
    seconds: run.seconds,
    warmUpSeconds: WARM_UP_SECONDS,
    keys,
    valueBytes: VALUE_BYTES,
  };
}
