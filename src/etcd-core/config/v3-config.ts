/** The part of `NodeConfig` for the v3 API and its keyspace. Pure. */

import { parseGoDuration } from "#lib/go/duration.ts";
import { clampTimerMs } from "#lib/time/timer-ms.ts";
import type { Features } from "./feature-gates.ts";
import type { NodeSettings } from "./node-flags.ts";

const QUOTA_DEFAULT_BYTES = 2 * 1024 ** 3;
const BATCH_INTERVAL_DEFAULT_MS = 100;
const BATCH_LIMIT_DEFAULT = 10_000;
const COMPACTION_BATCH_DEFAULT = 1_000;
const COMPACTION_SLEEP_DEFAULT_MS = 10;
const SLOW_CALL_DEFAULT_MS = 300;
const HOUR_MS = 3_600_000;

/** How much history automatic compaction keeps: a period or a number of revisions. */
export type AutoCompaction =
  | { readonly mode: "periodic"; readonly periodMs: number }
  | { readonly mode: "revision"; readonly revisions: number };

export interface V3Config {
  /** The database size at which writes are rejected, or infinity for no quota. */
  readonly quotaBytes: number;
  /** The backend commits after this time, or after `batchLimit` changes. */
  readonly batchIntervalMs: number;
  readonly batchLimit: number;
  readonly maxTxnOps: number;
  readonly autoCompaction: AutoCompaction | undefined;
  /** The maximum number of revisions that one batch removes. */
  readonly compactionBatchLimit: number;
  readonly compactionSleepMs: number;
  readonly enableGrpcGateway: boolean;
  /** Infinity means no limit. */
  readonly maxConcurrentStreams: number;
  /** The minimum time between a client's pings. A faster client is disconnected. */
  readonly grpcKeepaliveMinTimeMs: number;
  /** 0 disables pings. */
  readonly grpcKeepaliveIntervalMs: number;
  readonly grpcKeepaliveTimeoutMs: number;
  /** `simple`, or `jwt,` and its options. */
  readonly authToken: string;
  readonly authTokenTtlSeconds: number;
  readonly bcryptCost: number;
  readonly initialCorruptCheck: boolean;
  /** The interval for comparing hashes with the other members. 0 disables the check. */
  readonly corruptCheckMs: number;
  /** The interval for comparing compaction hashes. 0 disables the check. */
  readonly compactHashCheckMs: number;
  readonly leaseCheckpoint: boolean;
  readonly leaseCheckpointPersist: boolean;
  /** The interval of progress notifications. A watch stream raises it to at least 100 ms and adds up to 10% of jitter. */
  readonly watchProgressMs: number;
  /** The interval for checking whether a downgrade is complete. 0 disables the check. */
  readonly downgradeCheckMs: number;
  readonly warningApplyMs: number;
  /** A unary call that takes longer than this is logged. */
  readonly slowCallMs: number;
  readonly features: Features;
  /** The database is defragmented at start-up if that frees at least this many MiB. 0 disables it. */
  readonly bootstrapDefragThresholdMb: number;
  readonly stopGrpcOnDefrag: boolean;
}

export function buildV3Config(settings: NodeSettings): V3Config {
  const quota = settings.quotaBackendBytes;
  const isHashChecked = settings.features.CompactHashCheck;
  return {
    quotaBytes: quota < 0 ? Number.POSITIVE_INFINITY : quota || QUOTA_DEFAULT_BYTES,
    batchIntervalMs: clampTimerMs(withDefault(settings.backendBatchInterval, BATCH_INTERVAL_DEFAULT_MS)),
    batchLimit: withDefault(settings.backendBatchLimit, BATCH_LIMIT_DEFAULT),
    maxTxnOps: settings.maxTxnOps,
    autoCompaction: parseAutoCompaction(settings),
    compactionBatchLimit: withDefault(settings.compactionBatchLimit, COMPACTION_BATCH_DEFAULT),
    compactionSleepMs: clampTimerMs(
      withDefault(settings.compactionSleepInterval, COMPACTION_SLEEP_DEFAULT_MS),
    ),
    enableGrpcGateway: settings.enableGrpcGateway,
    maxConcurrentStreams: settings.maxConcurrentStreams || Number.POSITIVE_INFINITY,
    grpcKeepaliveMinTimeMs: settings.grpcKeepaliveMinTime,
    grpcKeepaliveIntervalMs: settings.grpcKeepaliveInterval,
    grpcKeepaliveTimeoutMs: settings.grpcKeepaliveTimeout,
    authToken: settings.authToken,
    authTokenTtlSeconds: settings.authTokenTtl,
    bcryptCost: settings.bcryptCost,
    initialCorruptCheck: settings.features.InitialCorruptCheck,
    corruptCheckMs: clampTimerMs(settings.corruptCheckTime),
    compactHashCheckMs: isHashChecked ? clampTimerMs(settings.compactHashCheckTime) : 0,
    leaseCheckpoint: settings.features.LeaseCheckpoint,
    leaseCheckpointPersist: settings.features.LeaseCheckpointPersist,
    watchProgressMs: settings.watchProgressNotifyInterval,
    downgradeCheckMs: clampTimerMs(settings.downgradeCheckTime),
    slowCallMs: withDefault(settings.warningUnaryRequestDuration, SLOW_CALL_DEFAULT_MS),
    features: settings.features,
    warningApplyMs: settings.warningApplyDuration,
    bootstrapDefragThresholdMb: settings.bootstrapDefragThresholdMegabytes,
    stopGrpcOnDefrag: settings.features.StopGRPCServiceOnDefrag,
  };
}

/**
 * Parses the retention. A plain number means hours in periodic mode, and revisions in revision mode. Source: etcd
 * `server/embed/etcd.go` (parseCompactionRetention).
 */
function parseAutoCompaction(settings: NodeSettings): AutoCompaction | undefined {
  const { autoCompactionMode: mode, autoCompactionRetention: retention } = settings;
  const count = /^\+?\d+$/.test(retention) ? Number(retention) : undefined;
  if (mode === "revision") {
    // In this mode etcd takes a duration's nanoseconds as the number of revisions.
    const revisions = count ?? parseGoDuration(retention === "" ? "0" : retention) * 1e6;
    return revisions > 0 ? { mode, revisions } : undefined;
  }
  const periodMs =
    count === undefined ? parseGoDuration(retention === "" ? "0" : retention) : count * HOUR_MS;
  return periodMs > 0 ? { mode: "periodic", periodMs } : undefined;
}

const withDefault = (given: number, fallback: number): number => (given > 0 ? given : fallback);
