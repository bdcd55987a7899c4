import { expect, test } from "vitest";
import { readEtcdFlags } from "#etcd-core/config/etcd-dialect.ts";
import { NODE_FLAGS, resolveNodeSettings } from "#etcd-core/config/node-flags.ts";
import { buildV3Config, type V3Config } from "#etcd-core/config/v3-config.ts";

function read(...argv: string[]): V3Config {
  const found = readEtcdFlags(NODE_FLAGS, argv);
  if (found === "help") throw new Error("help");
  return buildV3Config(resolveNodeSettings(found));
}

test("without flags, the v3 settings have etcd's defaults", () => {
  expect(read()).toEqual({
    quotaBytes: 2_147_483_648,
    batchIntervalMs: 100,
    batchLimit: 10_000,
    maxTxnOps: 128,
    autoCompaction: undefined,
    compactionBatchLimit: 1_000,
    compactionSleepMs: 10,
    enableGrpcGateway: true,
    maxConcurrentStreams: 4_294_967_295,
    grpcKeepaliveMinTimeMs: 5_000,
    grpcKeepaliveIntervalMs: 7_200_000,
    grpcKeepaliveTimeoutMs: 20_000,
    authToken: "simple",
    authTokenTtlSeconds: 300,
    bcryptCost: 10,
    initialCorruptCheck: false,
    corruptCheckMs: 0,
    compactHashCheckMs: 0,
    leaseCheckpoint: false,
    leaseCheckpointPersist: false,
    watchProgressMs: 600_000,
    downgradeCheckMs: 5_000,
    slowCallMs: 300,
    features: expect.objectContaining({ InitialCorruptCheck: false, TxnModeWriteWithSharedBuffer: true }),
    warningApplyMs: 100,
    bootstrapDefragThresholdMb: 0,
    stopGrpcOnDefrag: false,
  });
});

test.for<[string, Partial<V3Config>]>([
  ["--backend-batch-interval=1ms --backend-batch-limit=2", { batchIntervalMs: 1, batchLimit: 2 }],
  ["--compaction-batch-limit=1", { compactionBatchLimit: 1 }],
  ["--grpc-keepalive-min-time=1ms", { grpcKeepaliveMinTimeMs: 1 }],
  ["--grpc-keepalive-interval=1ms", { grpcKeepaliveIntervalMs: 1 }],
  ["--grpc-keepalive-timeout=1ms", { grpcKeepaliveTimeoutMs: 1 }],
  ["--bcrypt-cost=12", { bcryptCost: 12 }],
  ["--watch-progress-notify-interval=1s", { watchProgressMs: 1000 }],
  ["--warning-apply-duration=1ms --warning-unary-request-duration=2ms", { warningApplyMs: 1, slowCallMs: 2 }],
  ["--feature-gates=LeaseCheckpoint=true", { leaseCheckpoint: true }],
  ["--feature-gates=LeaseCheckpointPersist=true", { leaseCheckpointPersist: true }],
  ["--feature-gates=StopGRPCServiceOnDefrag=true", { stopGrpcOnDefrag: true }],
])("%s sets %j and no other v3 setting", ([flags, changed]) => {
  expect(read(...flags.split(" "))).toEqual({ ...read(), features: expect.anything(), ...changed });
});

test("a quota of 0 is 2 GiB, a negative one is unlimited", () => {
  expect(read("--quota-backend-bytes=0").quotaBytes).toBe(2 ** 31);
  expect(read("--quota-backend-bytes=-1").quotaBytes).toBe(Number.POSITIVE_INFINITY);
  expect(read("--quota-backend-bytes=8000000").quotaBytes).toBe(8_000_000);
});

test("--max-concurrent-streams=0 means unlimited", () => {
  expect(read("--max-concurrent-streams=0").maxConcurrentStreams).toBe(Number.POSITIVE_INFINITY);
});

test.each([
  ["2", "periodic", { mode: "periodic", periodMs: 7_200_000 }],
  ["90m", "periodic", { mode: "periodic", periodMs: 5_400_000 }],
  ["1000", "revision", { mode: "revision", revisions: 1_000 }],
  ["1us", "revision", { mode: "revision", revisions: 1_000 }],
  ["0", "revision", undefined],
  ["0s", "periodic", undefined],
  ["", "periodic", undefined],
])("an auto-compaction retention of %j is parsed in %s mode", (retention, mode, expected) => {
  const flags = [`--auto-compaction-retention=${retention}`, `--auto-compaction-mode=${mode}`];
  expect(read(...flags).autoCompaction).toEqual(expected);
});

test("the compact hash check runs only if it is enabled", () => {
  expect(read("--experimental-compact-hash-check-time=3s").compactHashCheckMs).toBe(0);
  const flags = ["--experimental-compact-hash-check-enabled", "--experimental-compact-hash-check-time=3s"];
  expect(read(...flags).compactHashCheckMs).toBe(3_000);
});

test("an interval too long for a Node timer is clamped to the timer's maximum", () => {
  const times = ["corrupt-check-time", "downgrade-check-time", "compaction-sleep-interval"];
  const { corruptCheckMs, downgradeCheckMs, compactionSleepMs } = read(
    ...times.map((time) => `--experimental-${time}=8760h`),
  );
  for (const ms of [corruptCheckMs, downgradeCheckMs, compactionSleepMs]) expect(ms).toBe(2 ** 31 - 1);
});
