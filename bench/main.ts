/**
 * `npm run bench`: measures quorate and the installed competitors in one run. docs/internals/benchmarks.md explains the report.
 */

import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { EnvironmentError, UsageError } from "#lib/errors.ts";
import { boolean, describeFlags, integer, list, text } from "#lib/flags/flags.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { formatRatios, hasFailed } from "./breadth/ratios.ts";
import { describeMachine, formatMachine } from "./machine.ts";
import { captureOutput, findProgram, Processes } from "./processes.ts";
import { formatComparison, formatTable, type Report } from "./report.ts";
import { printProgress, type Run } from "./run.ts";
import { saveOverview, saveSubject } from "./save.ts";
import { findBaseline } from "./servers/checkout.ts";
import { measureBootstraps } from "./subjects/bootstrap.ts";
import { BREADTH_SUBJECTS } from "./subjects/breadth.ts";
import { measureDns } from "./subjects/dns.ts";
import { measureFollowing } from "./subjects/follow.ts";
import { measureFootprint } from "./subjects/footprint.ts";
import { measureNewOverEtcd } from "./subjects/front-ends.ts";
import { measureKubernetes } from "./subjects/kubernetes.ts";
import { measureNew } from "./subjects/new.ts";
import { measureOverload } from "./subjects/overload.ts";
import { measureProxy } from "./subjects/proxy.ts";
import { measureScaleOut } from "./subjects/scale-out.ts";
import { measureTokens } from "./subjects/tokens.ts";
import { measureTransfer } from "./subjects/transfer.ts";
import { measureCompaction, measureManyKeys, measureV3 } from "./subjects/v3.ts";
import { measureWaiters } from "./subjects/waiters.ts";

interface Subject {
  readonly heading: string;
  readonly measure: (run: Run) => Promise<Report>;
  /** The external load generator that this subject requires. */
  readonly load?: string;
  readonly needsAllCores?: boolean;
}

/** Selecting `new` also selects its part `new/etcd`. */
const SUBJECTS: Readonly<Record<string, Subject>> = {
  bootstrap: { heading: "Whole bootstraps", measure: (run) => measureBootstraps(run, "sqlite") },
  "bootstrap/etcd": {
    heading: "Whole bootstraps, with the registry in etcd",
    measure: (run) => measureBootstraps(run, "etcd"),
  },
  new: { heading: "New tokens", measure: measureNew, load: "wrk" },
  "new/etcd": { heading: "New tokens, with the registry in etcd", measure: measureNewOverEtcd, load: "wrk" },
  "scale-out": { heading: "The cost of more front ends", measure: measureScaleOut },
  tokens: { heading: "Growth with tokens", measure: measureTokens, load: "h2load" },
  waiters: { heading: "Growth with waiting members", measure: measureWaiters },
  follow: { heading: "Following live clusters", measure: measureFollowing },
  dns: { heading: "DNS", measure: measureDns, load: "dnsperf" },
  transfer: { heading: "Zone transfers", measure: measureTransfer, load: "h2load" },
  footprint: { heading: "Nodes at their start and at rest", measure: measureFootprint },
  proxy: { heading: "Writes through the proxy", measure: measureProxy },
  v3: { heading: "The v3 API", measure: measureV3 },
  "v3/compaction": { heading: "The v3 API during a compaction", measure: measureCompaction },
  "v3/keys": { heading: "The v3 API with many keys", measure: measureManyKeys },
  kubernetes: { heading: "A Kubernetes-like load", measure: measureKubernetes },
  overload: { heading: "Three nodes beside busy loops", measure: measureOverload, needsAllCores: true },
  ...BREADTH_SUBJECTS,
};

/** This name is not a subject of its own, and stands for all of its parts. */
const BREADTH = "breadth";

const subject = (name: string): string => {
  const names = [...Object.keys(SUBJECTS), BREADTH];
  if (!names.includes(name)) throw new Error(`expected ${names.join(", ")}`);
  return name;
};

const FLAGS = {
  "What to measure": {
    only: list(
      "Only these subjects, from the list below; new and breadth also select their parts, such as new/etcd",
      {
        placeholder: "SUBJECT",
        each: subject,
      },
    ),
    skip: list("Leave out these subjects, such as v3/keys", { placeholder: "SUBJECT", each: subject }),
    rows: text("Only the rows of v3 and breadth whose title matches, such as 'txn.*3 nodes'", "", "REGEXP"),
    scale: integer(
      "Size of the large inputs of breadth, and number of clusters of follow, in percent",
      100,
      1,
      1000,
    ),
    clusters: integer("Clusters in the larger DNS zone", 300, 2, 60_000),
    keys: integer("Keys of the v3 keyspace that is restarted", 1_000_000, 1000, 10_000_000),
    megabytes: integer("Size of the data in the Kubernetes-like load", 2000, 20, 6000),
    tokens: integer(
      "Tokens that the registry grows to, in powers of ten, and the most for transfer",
      1_000_000,
      1000,
      1_000_000,
    ),
    prefill: integer(
      "Tokens to create in quorate's registry before bootstrap, new and dns; needs h2load",
      0,
      0,
      1_000_000,
    ),
    waiters: integer("Waiting members that one process grows to, in powers of ten", 100_000, 100, 100_000),
  },
  "Beside what": {
    baseline: text("Another checkout of quorate, which most subjects measure beside this one", "", "DIR"),
  },
  "How long": {
    quick: boolean("Two rounds of two seconds, unless --rounds or --seconds say otherwise"),
    seconds: integer("Length of one measurement; breadth takes a twentieth of it", 5, 1, 600),
    rounds: integer("Measurements of each server; the median counts", 3, 1, 100),
  },
  "Where and how": {
    pin: boolean("Servers on core 1, load on core 0, where there are two cores and taskset", true),
    data: text("Folder for everything the servers write; emptied at the end", ".cache/bench", "DIR"),
    out: text(
      "Folder for each subject's figures as JSON and its chart as SVG",
      ".cache/bench-results",
      "DIR",
    ),
  },
} as const;

async function main(argv: readonly string[]): Promise<number> {
  const { values, given, rest, help } = parseFlags(FLAGS, argv, process.env, "QUORATE_BENCH_");
  if (help) {
    process.stdout.write(
      `npm run bench -- [FLAGS]\n\n${describeFlags(FLAGS, "QUORATE_BENCH_")}\n\nSubjects:\n${describeSubjects()}\n`,
    );
    return 0;
  }
  if (rest.length > 0)
    throw new UsageError(`unexpected argument ${JSON.stringify(rest[0])}; --help lists the flags`);
  const data = resolve(values.data);
  mkdirSync(data, { recursive: true });
  const processes = new Processes(values.pin);
  const unpinned = new Processes(false);
  const run: Run = {
    processes,
    folder: mkdtempSync(join(data, "run-")),
    seconds: values.quick && !given.has("seconds") ? 2 : values.seconds,
    rounds: values.quick && !given.has("rounds") ? 2 : values.rounds,
    rows: new RegExp(values.rows),
    scale: values.scale / 100,
    clusters: values.clusters,
    keys: values.keys,
    megabytes: values.megabytes,
    tokens: values.tokens,
    prefill: values.prefill,
    waiters: values.waiters,
    baseline: values.baseline === "" ? undefined : resolve(values.baseline),
  };
  process.on("exit", () => rmSync(run.folder, { recursive: true, force: true }));
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(130));

  // An unusable baseline ends the run at once, instead of failing one subject after another.
  findBaseline(run);
  // Measure the built code, which is what gets published.
  await import("#scripts/build.ts");
  const machine = describeMachine(run.folder);
  const reports: Report[] = [];
  let failed = false;
  for (const [name, { heading, measure, load, needsAllCores }] of Object.entries(SUBJECTS)) {
    if (values.only.length > 0 && !values.only.some((only) => `${name}/`.startsWith(`${only}/`))) continue;
    if (values.skip.includes(name) || (name.startsWith(BREADTH) && values.skip.includes(BREADTH))) continue;
    printProgress(`== ${name}`);
    if (load !== undefined && findProgram(load) === undefined) {
      reports.push({ comparisons: [], missing: [`${name}: ${load} is not installed`] });
      continue;
    }
    const own = needsAllCores === true ? { ...run, processes: unpinned } : run;
    try {
      const report = await measure(own);
      reports.push(report);
      const { seconds, rounds } = run;
      saveSubject(values.out, name, heading, {
        machine,
        pinned: own.processes.pinned,
        seconds,
        rounds,
        ...report,
      });
    } catch (error) {
      if (!(error instanceof EnvironmentError)) throw error;
      failed = true;
      reports.push({ comparisons: [], missing: [`${name}, because it failed: ${error.message}`] });
    }
    await own.processes.stopAll();
  }
  saveOverview(values.out);
  const report = {
    comparisons: reports.flatMap(({ comparisons }) => comparisons),
    tables: reports.flatMap(({ tables = [] }) => tables),
    missing: reports.flatMap(({ missing }) => missing),
  };
  const ratios = reports.flatMap((each) => each.ratios ?? []);
  const conditions = [
    `load     ${readWrkVersion()}, ${readDnsperfVersion()}, ${readH2loadVersion()}; ${run.rounds} rounds of ${run.seconds} s in turn, the median counts`,
    processes.pinned
      ? "cores    pinned: servers (and what they need behind them) on core 1, load on core 0; overload and breadth use all cores, and breadth has shorter rounds"
      : "cores    not pinned: servers and load share all cores",
  ];
  process.stdout.write(
    [
      "",
      formatMachine(machine),
      ...conditions,
      "",
      ...report.comparisons.map((comparison) => `${formatComparison(comparison)}\n`),
      ...report.tables.map((table) => `${formatTable(table)}\n`),
      ...(ratios.length > 0 ? [`${formatRatios(ratios)}\n`] : []),
      ...report.missing.map((what) => `not compared: ${what}`),
      "",
    ].join("\n"),
  );
  return failed || ratios.some(hasFailed) ? 1 : 0;
}

function describeSubjects(): string {
  const width = Math.max(...Object.keys(SUBJECTS).map((name) => name.length));
  return Object.entries(SUBJECTS)
    .map(([name, { heading }]) => `  ${name.padEnd(width)}  ${heading}`)
    .join("\n");
}

function readWrkVersion(): string {
  return /wrk \S+/.exec(captureOutput("wrk", ["-v"]))?.[0] ?? "wrk absent";
}

function readDnsperfVersion(): string {
  const version = /Version (\S+)/.exec(captureOutput("dnsperf", ["-h"]))?.[1];
  return version === undefined ? "dnsperf absent" : `dnsperf ${version}`;
}

function readH2loadVersion(): string {
  const version = /nghttp2\/(\S+)/.exec(captureOutput("h2load", ["--version"]))?.[1];
  return version === undefined ? "h2load absent" : `h2load ${version}`;
}

try {
  process.exit(await main(process.argv.slice(2)));
} catch (error) {
  if (!(error instanceof EnvironmentError || error instanceof UsageError)) throw error;
  process.stderr.write(`bench: ${error.message}\n`);
  process.exit(error instanceof UsageError ? 2 : 1);
}
