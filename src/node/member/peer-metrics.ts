/**
 * Exports the peer counters (`src/node/peer/counters.ts`) to Prometheus. They are read on each scrape, which keeps
 * metrics off the transport's hot path. Source: etcd `server/etcdserver/api/rafthttp/metrics.go`.
 */

import type { PlainHistogram } from "../../lib/plain-histogram.ts";
import { Counter, Gauge, Histogram, type Registry } from "../../lib/prom-client.ts";
import { formatId } from "../../wire/proto/member-id.ts";
import type { PeerCounters } from "../peer/counters.ts";
import { NONE, type NodeId } from "../raft/message.ts";

export interface CountedPeers {
  allCounters(): ReadonlyMap<NodeId, PeerCounters>;
}

/** A metric, the label that holds the peer's id, and how to read the value. */
interface Row<T> {
  readonly name: string;
  readonly help: string;
  readonly label: "To" | "From";
  readonly read: (counters: PeerCounters) => T;
}

const to = <T>(name: string, help: string, read: Row<T>["read"]): Row<T> => ({
  name,
  help,
  label: "To",
  read,
});
const from = <T>(name: string, help: string, read: Row<T>["read"]): Row<T> => ({
  name,
  help,
  label: "From",
  read,
});

const PREFIX = "etcd_network_";

const COUNTERS: readonly Row<number>[] = [
  to("peer_sent_bytes_total", "The total number of bytes sent to peers.", ({ sentBytes }) => sentBytes),
  from(
    "peer_received_bytes_total",
    "The total number of bytes received from peers.",
    ({ receivedBytes }) => receivedBytes,
  ),
  to(
    "peer_sent_failures_total",
    "The total number of send failures from peers.",
    ({ sentFailures }) => sentFailures,
  ),
  from(
    "peer_received_failures_total",
    "The total number of receive failures from peers.",
    ({ receivedFailures }) => receivedFailures,
  ),
  to(
    "snapshot_send_success",
    "Total number of successful snapshot sends",
    ({ snapshotSendSuccess }) => snapshotSendSuccess,
  ),
  to(
    "snapshot_send_failures",
    "Total number of snapshot send failures",
    ({ snapshotSendFailures }) => snapshotSendFailures,
  ),
  from(
    "snapshot_receive_success",
    "Total number of successful snapshot receives",
    ({ snapshotReceiveSuccess }) => snapshotReceiveSuccess,
  ),
  from(
    "snapshot_receive_failures",
    "Total number of snapshot receive failures",
    ({ snapshotReceiveFailures }) => snapshotReceiveFailures,
  ),
];

const GAUGES: readonly Row<number>[] = [
  to(
    "snapshot_send_inflights_total",
    "Total number of inflight snapshot sends",
    ({ snapshotSendInflights }) => snapshotSendInflights,
  ),
  from(
    "snapshot_receive_inflights_total",
    "Total number of inflight snapshot receives",
    ({ snapshotReceiveInflights }) => snapshotReceiveInflights,
  ),
];

const DISTRIBUTIONS: readonly Row<PlainHistogram>[] = [
  to(
    "peer_round_trip_time_seconds",
    "Round-Trip-Time histogram between peers",
    ({ roundTripSeconds }) => roundTripSeconds,
  ),
  to(
    "snapshot_send_total_duration_seconds",
    "Total latency distributions of v3 snapshot sends",
    ({ snapshotSendSeconds }) => snapshotSendSeconds,
  ),
  from(
    "snapshot_receive_total_duration_seconds",
    "Total latency distributions of v3 snapshot receives",
    ({ snapshotReceiveSeconds }) => snapshotReceiveSeconds,
  ),
];

export function registerPeerMetrics(registry: Registry, memberId: NodeId, peers: CountedPeers): void {
  // Without this option prom-client would use its global registry.
  const registers: Registry[] = [];
  const all = (): readonly (readonly [string, PeerCounters])[] =>
    [...peers.allCounters()].map(([id, counters]) => [formatId(id), counters]);
  for (const { name, help, label, read } of COUNTERS) {
    registry.registerMetric(
      new Counter({
        name: `${PREFIX}${name}`,
        help,
        labelNames: [label],
        registers,
        collect() {
          this.reset();
          for (const [id, counters] of all()) this.inc({ [label]: id }, read(counters));
        },
      }),
    );
  }
  for (const { name, help, label, read } of GAUGES) {
    registry.registerMetric(
      new Gauge({
        name: `${PREFIX}${name}`,
        help,
        labelNames: [label],
        registers,
        collect() {
          this.reset();
          for (const [id, counters] of all()) this.set({ [label]: id }, read(counters));
        },
      }),
    );
  }
  const Local = formatId(memberId);
  const unknownPeer = formatId(NONE);
  const known = (): ReturnType<typeof all> => all().filter(([id]) => id !== unknownPeer);
  registry.registerMetric(
    new Gauge({
      name: `${PREFIX}active_peers`,
      help: "The current number of active peer connections.",
      labelNames: ["Local", "Remote"],
      registers,
      collect() {
        this.reset();
        for (const [Remote, { active }] of known()) this.set({ Local, Remote }, active ? 1 : 0);
      },
    }),
  );
  registry.registerMetric(
    new Counter({
      name: `${PREFIX}disconnected_peers_total`,
      help: "The total number of disconnected peers.",
      labelNames: ["Local", "Remote"],
      registers,
      collect() {
        this.reset();
        for (const [Remote, { disconnected }] of known()) this.inc({ Local, Remote }, disconnected);
      },
    }),
  );
  for (const distribution of DISTRIBUTIONS) registry.registerMetric(new PeerHistogram(distribution, all));
}

/**
 * A histogram that was counted elsewhere. prom-client's histogram cannot be given bucket counts, so this is a gauge
 * that describes itself as a histogram.
 */
class PeerHistogram extends Gauge<"To" | "From" | "le"> {
  readonly #description: Histogram;
  readonly #distribution: Row<PlainHistogram>;
  readonly #all: () => readonly (readonly [string, PeerCounters])[];

  constructor(distribution: Row<PlainHistogram>, all: () => readonly (readonly [string, PeerCounters])[]) {
    const name = `${PREFIX}${distribution.name}`;
    const { help } = distribution;
    super({ name, help, registers: [] });
    this.#description = new Histogram({ name, help, registers: [] });
    this.#distribution = distribution;
    this.#all = all;
  }

  override async get(): ReturnType<Gauge<"To" | "From" | "le">["get"]> {
    const { label, read } = this.#distribution;
    const described = await this.#description.get();
    const { name } = described;
    const values = this.#all().flatMap(([id, counters]) => {
      const { bounds, counts, sum, count } = read(counters);
      let cumulative = 0;
      const buckets = bounds.map((bound, at) => ({ bound, count: (cumulative += counts[at] ?? 0) }));
      const labels = { [label]: id };
      const rows = [...buckets, { bound: "+Inf" as const, count }];
      return [
        ...rows.map((row) => ({
          metricName: `${name}_bucket`,
          labels: { le: row.bound, ...labels },
          value: row.count,
        })),
        { metricName: `${name}_sum`, labels, value: sum },
        { metricName: `${name}_count`, labels, value: count },
      ];
    });
    return { ...described, values };
  }
}
