/** Every error of a single member has the code and text of the presented etcd, and the surrounding responses also match. */
import { expect, test } from "vitest";
import {
  type EtcdBinaries,
  etcd35,
  etcd36,
  etcd37,
  hasPatch,
  pinQuorateTo,
  quorateNode,
  requireBoth,
  withPresentedVersion,
} from "#test/support/lab/binaries.ts";
import { startSingleMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { RawClient } from "./client.ts";
import * as script from "./script.ts";

const PARTS: readonly ((session: script.Session) => Promise<void>)[] = [
  script.exerciseKeys,
  script.exerciseTransactions,
  script.exerciseLeases,
  script.exerciseWatches,
  script.exerciseMembers,
  script.exerciseMaintenance,
  script.exerciseAlarms,
  script.exerciseConcurrency,
  script.exerciseUsers,
  script.exerciseNewerChecks,
  script.exerciseAuth,
];

interface Played {
  readonly lines: readonly string[];
  /** The names of the metrics that have a value at the end. */
  readonly metrics: ReadonlySet<string>;
}

async function play(lab: Lab, server: EtcdBinaries, parts = PARTS, usesGateway = false): Promise<Played> {
  const { clientPort, clientUrl } = await startSingleMember(lab, server, "m");
  const client = new RawClient(`127.0.0.1:${clientPort}`);
  lab.onClose(() => client.close());
  const session = new script.Session(client, usesGateway);
  for (const part of parts) await part(session);
  const metrics = await (await fetch(`${clientUrl}/metrics`)).text();
  return { lines: session.lines, metrics: new Set(metrics.match(/^(?:etcd|grpc|os)_\w+/gm)) };
}

const extraMetrics = (more: Played, fewer: Played): readonly string[] =>
  [...more.metrics].filter((name) => !fewer.metrics.has(name)).toSorted();

/** The metrics of Go, bbolt and the gRPC proxy. */
const FOREIGN_METRICS = /go_version|backend_commit_(?:rebalance|spill|write)|grpc_proxy/;

test.for([
  ["3.5", etcd35, quorateNode],
  ["3.6", etcd36, pinQuorateTo("3.6")],
  ["3.7", etcd37, pinQuorateTo("3.7")],
] as const)(
  "etcd %s and quorate return the same errors and metric names",
  async ([minor, real, node], context) => {
    const [lab, [etcd, quorate]] = openLab(context, requireBoth(real, node));
    // Debian builds etcd 3.5 with the gateway of 3.6, so its JSON differs from that of etcd's own releases.
    const isNew = minor !== "3.5";
    const parts = PARTS.filter((part) => part !== script.exerciseNewerChecks || isNew || hasPatch(etcd, 30));
    const [theirs, ours] = await Promise.all([
      play(lab, etcd, parts, isNew),
      play(lab, quorate, parts, isNew),
    ]);
    expect(ours.lines).toEqual(theirs.lines.map((line) => withPresentedVersion(line, etcd)));
    const rejections = new Set(ours.lines.flatMap((exchange) => exchange.match(/^ {2}\d+ .*/gm) ?? []));
    // This guards against one mistake in the test causing all the errors.
    expect(rejections.size).toBeGreaterThan(50);
    expect(extraMetrics(theirs, ours).filter((name) => !FOREIGN_METRICS.test(name))).toEqual([]);
  },
);

/** Lists the distinct changes between two transcripts in which an error is involved. */
function listChanges(before: Played, after: Played): readonly string[] {
  const outcome = (exchange = ""): string => /^ {2}(\d+ .*)/m.exec(exchange)?.[1] ?? "OK";
  const changed = after.lines.flatMap((exchange, at) => {
    const from = outcome(before.lines[at]);
    const to = outcome(exchange);
    return from === to ? [] : [`${/\/(\w+)/.exec(exchange)?.[1]}: ${from} -> ${to}`];
  });
  return [...new Set(changed)].toSorted();
}

/** The test above shows that these are the changes between etcd's releases. This one needs neither 3.6 nor 3.7. */
test("a node changes the listed errors when it presents 3.6 and 3.7", async (context) => {
  const [lab, [as35, [as36, as37]]] = openLab(
    context,
    requireBoth(quorateNode, requireBoth(pinQuorateTo("3.6"), pinQuorateTo("3.7"))),
  );
  const parts = [script.exerciseKeys, script.exerciseMaintenance, script.exerciseUsers, script.exerciseAuth];
  const [v35, v36, v37] = await Promise.all([
    play(lab, as35, parts),
    play(lab, as36, parts),
    play(lab, as37, parts),
  ]);
  expect(listChanges(v35, v36)).toMatchInlineSnapshot(`
    [
      "Defragment: 2 auth: invalid auth token -> 16 etcdserver: invalid auth token",
      "Defragment: 2 auth: permission denied -> 7 etcdserver: permission denied",
      "Defragment: 2 auth: user name is empty -> 3 etcdserver: user name is empty",
      "Downgrade: 3 etcdserver: invalid downgrade target version -> OK",
      "Downgrade: 9 etcdserver: no inflight downgrade job -> OK",
      "Downgrade: OK -> 3 etcdserver: invalid downgrade target version",
      "Hash: 2 auth: invalid auth token -> 16 etcdserver: invalid auth token",
      "Hash: 2 auth: permission denied -> 7 etcdserver: permission denied",
      "Hash: 2 auth: user name is empty -> 3 etcdserver: user name is empty",
      "HashKV: 2 auth: invalid auth token -> 16 etcdserver: invalid auth token",
      "HashKV: 2 auth: permission denied -> 7 etcdserver: permission denied",
      "HashKV: 2 auth: user name is empty -> 3 etcdserver: user name is empty",
      "Range: OK -> 3 etcdserver: invalid sort option",
      "Snapshot: 2 auth: invalid auth token -> 16 etcdserver: invalid auth token",
      "Snapshot: 2 auth: permission denied -> 7 etcdserver: permission denied",
      "Snapshot: 2 auth: user name is empty -> 3 etcdserver: user name is empty",
    ]
  `);
  expect(listChanges(v36, v37)).toMatchInlineSnapshot(`
    [
      "AuthStatus: 3 etcdserver: user name is empty -> OK",
      "AuthStatus: 7 etcdserver: permission denied -> OK",
      "Downgrade: OK -> 3 etcdserver: invalid downgrade target version",
    ]
  `);
  expect(extraMetrics(v36, v35)).toMatchInlineSnapshot(`
    [
      "etcd_debugging_server_alarms",
      "etcd_network_known_peers",
      "etcd_server_range_duration_seconds_bucket",
      "etcd_server_range_duration_seconds_count",
      "etcd_server_range_duration_seconds_sum",
    ]
  `);
});
