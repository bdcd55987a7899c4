/** Compares the names, types, labels and buckets at `/metrics` of etcd 3.5 and a node after the same requests. */
import { expect, test } from "vitest";
import { type EtcdBinaries, etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { etcdctl, startSingleMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";

/** Metrics that only etcd has, with reasons. */
const NOT_OURS: readonly (readonly [names: RegExp, why: string])[] = [
  [/^go_|^etcd_server_go_version$/, "Go's runtime; that of Node.js is reported as nodejs_*"],
  [/^promhttp_/, "Go's handler of /metrics"],
  [
    /^process_(network_|virtual_memory_max_bytes)/,
    "a newer Go library of Prometheus; those of the machine are better",
  ],
  [/^etcd_debugging_disk_backend_commit_/, "steps of a commit within bbolt, which SQLite does not have"],
  [/^etcd_grpc_proxy_/, "of etcd's gRPC proxy, which etcd counts nothing for in a member"],
];

/** Metrics that only quorate has, with reasons. */
const NOT_THEIRS: readonly (readonly [names: RegExp, why: string])[] = [
  [/^etcd_server_feature_enabled$/, "etcd has feature gates since 3.6, and a node always has them"],
  [/^nodejs_|^process_cpu_(user|system)_|^process_heap_bytes/, "the runtime"],
  [/^quorate_scheduler_/, "etcd leaves scheduling to Go"],
  [/^etcd_debugging_store_(reads|writes)_failed_total$/, "etcd defines them and never registers them"],
  [/^etcd_network_(peer|snapshot)_/, "etcd counts nothing for a peer before the first; a node begins with 0"],
];

/**
 * Returns each series once as `name{labels} type`, with a histogram's buckets. Label order is kept, because scripts
 * match whole lines.
 */
function parseShapes(text: string): Map<string, string> {
  const found = new Map<string, { type: string; labels: Set<string>; bounds: Set<string> }>();
  for (const line of text.split("\n")) {
    const [, declared, type] = /^# TYPE (\S+) (\S+)/.exec(line) ?? [];
    if (declared !== undefined)
      found.set(declared, { type: type ?? "", labels: new Set(), bounds: new Set() });
    const [, name = "", labels = ""] = /^([a-z_A-Z0-9]+)(?:\{(.*)\})? /.exec(line) ?? [];
    const shape = found.get(name) ?? found.get(name.replace(/_(bucket|sum|count)$/, ""));
    if (shape === undefined) continue;
    for (const [, label = "", value = ""] of labels.matchAll(/([A-Za-z_]+)="([^"]*)"/g)) {
      if (label === "le")
        shape.bounds.add(value === "+Inf" ? value : String(Number(Number(value).toPrecision(12))));
      else shape.labels.add(label);
    }
  }
  return new Map(
    [...found]
      // etcd omits a vector that has no samples.
      .filter(
        ([name, { type, labels, bounds }]) =>
          hasSample(text, name) || (type === "histogram" && bounds.size + labels.size > 0),
      )
      .map(([name, { type, labels, bounds }]) => [
        name,
        `${type} {${[...labels].join(",")}} ${[...bounds].toSorted((a, b) => Number(a) - Number(b)).join(" ")}`,
      ]),
  );
}

const hasSample = (text: string, name: string): boolean =>
  new RegExp(`^${name}(_count)?[ {]`, "m").test(text);

/** Reads the metrics after one request of each kind. */
async function collectMetrics(lab: Lab, binaries: EtcdBinaries): Promise<ReadonlyMap<string, string>> {
  const { clientUrl } = await startSingleMember(lab, binaries, "m");
  const ctl = async (...args: string[]): Promise<string> => etcdctl(lab, binaries, [clientUrl], "3", ...args);
  await ctl("put", "a", "1");
  await ctl("get", "a");
  await ctl("lease", "grant", "100");
  await ctl("del", "a");
  await ctl("compact", "3", "--physical");
  return parseShapes(await (await fetch(`${clientUrl}/metrics`)).text());
}

const isListed = (list: typeof NOT_OURS, name: string): boolean => list.some(([names]) => names.test(name));

test("a node exports etcd 3.5's metrics, with the same names, labels and buckets", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const [theirs, ours] = await Promise.all([collectMetrics(lab, etcd), collectMetrics(lab, node)]);
  const common = [...theirs].filter(([name]) => !isListed(NOT_OURS, name));
  expect(common.length).toBeGreaterThan(80);
  expect(Object.fromEntries([...ours].filter(([name]) => !isListed(NOT_THEIRS, name)))).toEqual(
    Object.fromEntries(common),
  );
  // A difference that no longer exists must be removed from the lists.
  for (const [names] of NOT_OURS) expect([...theirs.keys()].some((name) => names.test(name))).toBe(true);
  for (const [names] of NOT_THEIRS) expect([...ours.keys()].some((name) => names.test(name))).toBe(true);
});
