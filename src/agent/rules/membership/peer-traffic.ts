/**
 * Reads a member's role, and how much it has received from each peer, from its `/metrics`. Pure.
 * docs/internals/replacement.md explains why `etcd_network_active_peers` is not used.
 * Source: etcd `server/etcdserver/api/rafthttp/metrics.go`.
 */
import { isServing, type MemberStatus } from "../machine-status.ts";

/** Extracts all lines of interest in one pass, because a page has up to 200 KB and is read every few seconds. */
const WANTED_LINES =
  /\netcd_(?:server_(?:id|is_leader|has_leader|version|proposals|quota)|mvcc_db|disk_defrag|debugging_(?:auth|mvcc_current|mvcc_compact)|network_peer_(?:received|sent|round_trip_time_seconds_sum)).*/g;

export interface PeerTraffic {
  /** Whether it claims to lead, and serves. A leader whose disk hangs never takes its claim back. */
  readonly isLeader: boolean;
  /** Counted since the member started. A peer that has sent nothing is absent. */
  readonly receivedBytes: ReadonlyMap<string, number>;
  readonly sendFailures: ReadonlyMap<string, number>;
  /** A sum that stays 0 until one of the member's own calls to that peer has succeeded. */
  readonly roundTripSeconds?: ReadonlyMap<string, number> | undefined;
}

/**
 * Parses a member's `/metrics`. Returns undefined unless they belong to the member `id`, because a load balancer may
 * serve another member's.
 */
export function parseMemberMetrics(page: string, id: string): MemberStatus | undefined {
  const metrics = `\n${page}`.match(WANTED_LINES)?.join("") ?? "";
  if (!(id in readSeries(metrics, "etcd_server_id", "server_id"))) return undefined;
  const otherRole = readGauge(metrics, "etcd_server_has_leader") === 1 ? "follower" : "no-leader";
  return {
    role: readGauge(metrics, "etcd_server_is_leader") === 1 ? "leader" : otherRole,
    version: /^etcd_server_version\{server_version="([\w.+-]{1,32})"\} 1$/m.exec(metrics)?.[1],
    dbBytes: readGauge(metrics, "etcd_mvcc_db_total_size_in_bytes"),
    dbInUseBytes: readGauge(metrics, "etcd_mvcc_db_total_size_in_use_in_bytes"),
    quotaBytes: readGauge(metrics, "etcd_server_quota_backend_bytes") || undefined,
    isDefragmenting: readGauge(metrics, "etcd_disk_defrag_inflight") === 1 || undefined,
    compactRevision: readGauge(metrics, "etcd_debugging_mvcc_compact_revision"),
    revision: readGauge(metrics, "etcd_debugging_mvcc_current_revision"),
    authRevision: readGauge(metrics, "etcd_debugging_auth_revision"),
    appliedIndex: readGauge(metrics, "etcd_server_proposals_applied_total"),
    traffic: {
      receivedBytes: readSeries(metrics, "etcd_network_peer_received_bytes_total", "From"),
      sendFailures: readSeries(metrics, "etcd_network_peer_sent_failures_total", "To"),
      roundTripSeconds: readSeries(metrics, "etcd_network_peer_round_trip_time_seconds_sum", "To"),
    },
  };
}

/** Extracts the traffic counters from a status. Returns undefined if it has none. */
export function toPeerTraffic(status: MemberStatus | undefined): PeerTraffic | undefined {
  if (status?.traffic === undefined) return undefined;
  return {
    isLeader: status.role === "leader" && isServing(status),
    receivedBytes: toCounters(status.traffic.receivedBytes),
    sendFailures: toCounters(status.traffic.sendFailures),
    roundTripSeconds: status.traffic.roundTripSeconds && toCounters(status.traffic.roundTripSeconds),
  };
}

function toCounters(series: Readonly<Record<string, number>>): ReadonlyMap<string, number> {
  return new Map(Object.entries(series));
}

function readGauge(metrics: string, name: string): number | undefined {
  const value = Number(new RegExp(`^${name} (\\d\\S*)$`, "m").exec(metrics)?.[1]);
  return Number.isSafeInteger(value) ? value : undefined;
}

/**
 * Reads a metric's values by member ID. It skips the ID 0, under which etcd counts the heartbeats of all its streams.
 */
function readSeries(metrics: string, name: string, label: string): Record<string, number> {
  const lines = metrics.matchAll(
    new RegExp(`^${name}\\{${label}="([1-9a-f][\\da-f]{0,15})"\\} (\\S+)$`, "gm"),
  );
  return Object.fromEntries(lines.map(([, id = "", value]) => [id, Number(value)]));
}
