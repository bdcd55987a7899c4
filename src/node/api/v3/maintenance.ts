/** `etcdserverpb.Maintenance`. Source: etcd `server/etcdserver/api/v3rpc/maintenance.go`. */

import { createHash } from "node:crypto";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { exponentialBuckets, type Histogram } from "@prometheus-io/client";
import { toNumber } from "#etcd-api/proto/codec.ts";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import {
  type AlarmMember,
  type AlarmRequest,
  AlarmRequest_AlarmAction,
  AlarmType,
  Maintenance,
  type SnapshotResponseSchema,
  type StatusResponse,
  StatusResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { encodeSnapshotPart } from "#etcd-api/proto/kv/kv-encoders.ts";
import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { ServerCall, ServerStream } from "#etcd-api/server/service.ts";
import { getStorageVersion } from "#etcd-core/cluster/presented-version.ts";
import { concatBytes } from "#lib/bytes/bytes.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { runRareWork } from "#lib/limits/one-at-a-time.ts";
import { Metrics } from "#lib/metrics.ts";
import type { V3Context } from "./context.ts";
import type { MethodTable } from "./method-table.ts";
import { type PacedWriter, servePaced } from "./paced-writer.ts";

type SnapshotPart = MessageInitShape<typeof SnapshotResponseSchema>;

/** The maintenance service of etcd 3.5 and earlier does not translate these errors. */
const UNTRANSLATED: ReadonlyMap<unknown, RpcError> = new Map([
  [RPC_ERRORS.userEmpty, RPC_ERRORS.maintenanceUserEmpty],
  [RPC_ERRORS.permissionDenied, RPC_ERRORS.maintenancePermissionDenied],
  [RPC_ERRORS.invalidAuthToken, RPC_ERRORS.maintenanceInvalidToken],
  [RPC_ERRORS.userNotFound, RPC_ERRORS.maintenanceUserNotFound],
]);

/** Adds the service, and registers histograms for its slow operations. A response has no header where etcd omits it. */
export function addMaintenanceService(table: MethodTable, context: V3Context): void {
  const { node, database, downgrades, leadership, authenticator, headers, quotaBytes } = context;
  const metrics = new Metrics(context.registry, "etcd_");
  const histogram = (name: string, work: string, first: number, count: number): Histogram =>
    metrics.histogram(
      `${name}_duration_seconds`,
      `The latency distribution of ${work}.`,
      [],
      exponentialBuckets(first, 2, count),
    );
  const durations = {
    hash: histogram("mvcc_hash", "storage hash operation", 0.01, 15),
    hashKv: histogram("mvcc_hash_rev", "storage hash by revision operation", 0.01, 15),
    defragment: histogram("disk_backend_defrag", "backend defragmentation", 0.1, 13),
    snapshot: histogram("disk_backend_snapshot", "backend snapshots", 0.01, 17),
  };
  const is36 = (): boolean => isVersionAtLeast(node.serverVersion, "3.6");
  const requireRoot = (call: ServerCall): Promise<void> =>
    authenticator.requireRoot(call).catch((error: unknown) => {
      throw is36() ? error : (UNTRANSLATED.get(error) ?? error);
    });

  table.unaryWithHeader(Maintenance.method.alarm, async (request, call) => {
    checkAlarmRequest(request);
    await authenticator.requireUserSince36(call);
    return context.proposer.propose("alarm", request, call);
  });

  const status = async (_request: unknown, call: ServerCall): Promise<StatusResponse> => {
    await authenticator.requireUserSince36(call);
    const { leader, machine } = node;
    const targetVersion = downgrades.downgradeTarget;
    return create(StatusResponseSchema, {
      header: headers.fill(),
      version: node.serverVersion,
      dbSize: BigInt(machine.backend.size),
      leader,
      raftIndex: BigInt(node.committed),
      raftTerm: BigInt(node.term),
      raftAppliedIndex: BigInt(node.applied),
      errors: [
        ...(leader === 0n ? [RPC_ERRORS.noLeader.message] : []),
        ...machine.alarms.get(AlarmType.NONE).map(formatAlarm),
      ],
      dbSizeInUse: BigInt(machine.backend.sizeInUse),
      isLearner: node.isLearner,
      ...(is36() && {
        storageVersion: getStorageVersion(node.clusterVersion),
        dbSizeQuota: Number.isFinite(quotaBytes)
          ? BigInt(Math.min(quotaBytes, Number.MAX_SAFE_INTEGER))
          : -1n,
        downgradeInfo: { enabled: targetVersion !== "", targetVersion },
      }),
    });
  };
  table.unary(Maintenance.method.status, status, { isForLearners: () => true });

  table.unary(Maintenance.method.defragment, async (_request, call) => {
    await requireRoot(call);
    await recordDuration(durations.defragment, () => database.defragment());
    return {};
  });

  table.unary(Maintenance.method.hash, async (_request, call) => {
    await requireRoot(call);
    const hash = await runRareWork(call, () =>
      recordDuration(durations.hash, () => database.hash(call.signal)),
    );
    return { header: headers.fill(), hash };
  });

  table.unary(Maintenance.method.hashKV, async (request, call) => {
    await requireRoot(call);
    const { hash, compactRevision, revision, hashRevision } = await runRareWork(call, () =>
      recordDuration(durations.hashKv, () => database.hashKv(toNumber(request.revision), call.signal)),
    );
    return {
      header: headers.at(revision),
      hash,
      compactRevision: BigInt(compactRevision),
      hashRevision: is36() ? BigInt(hashRevision) : 0n,
    };
  });

  const snapshot = (_request: unknown, stream: ServerStream<never, SnapshotPart>): void =>
    void servePaced(context, stream, async (writer) => {
      await requireRoot(stream.call);
      const version = is36() ? getStorageVersion(node.clusterVersion) : "";
      await recordDuration(durations.snapshot, () => sendSnapshot(context, writer, version));
    });
  table.serverStream(Maintenance.method.snapshot, snapshot, true);

  table.unary(Maintenance.method.moveLeader, async ({ targetID }, call) => {
    await authenticator.requireRoot(call);
    if (!node.isLeader) throw RPC_ERRORS.notLeader;
    await leadership.transferLeadership(targetID, call.signal);
    return {};
  });

  table.unary(Maintenance.method.downgrade, async ({ action, version }, call) => {
    await authenticator.requireRoot(call);
    const clusterVersion = await downgrades.downgrade(action, version);
    return { header: headers.fill(), version: clusterVersion };
  });
}

/** Records the duration of `run` if it succeeds. */
async function recordDuration<T>(histogram: Histogram, run: () => Promise<T>): Promise<T> {
  const end = histogram.startTimer();
  const result = await run();
  end();
  return result;
}

/**
 * Rejects unknown alarm types and actions. An unknown type in the log crashes every etcd member, and again at each
 * restart. An unknown action crashes the etcd member that receives the request.
 * @throws RpcError invalidAlarm
 */
function checkAlarmRequest({ action, alarm }: AlarmRequest): void {
  const isKnown = alarm >= AlarmType.NONE && alarm <= AlarmType.CORRUPT;
  if (action < AlarmRequest_AlarmAction.GET || action > AlarmRequest_AlarmAction.DEACTIVATE)
    throw RPC_ERRORS.invalidAlarm;
  if (action === AlarmRequest_AlarmAction.ACTIVATE && !isKnown) throw RPC_ERRORS.invalidAlarm;
}

/** Formats an alarm like gogo/protobuf, which omits unset fields and ends each field with a space. */
function formatAlarm({ memberID, alarm }: AlarmMember): string {
  const id = memberID === 0n ? "" : `memberID:${memberID} `;
  const name =
    alarm === AlarmType.NOSPACE ? "NOSPACE" : alarm === AlarmType.CORRUPT ? "CORRUPT" : String(alarm);
  return `${id}alarm:${name} `;
}

/** The size of every blob except the last. */
const BLOB_BYTES = 32 * 1024;

/**
 * Streams a snapshot to a client: the database in blobs, followed by its SHA-256. Source: etcd
 * `server/etcdserver/api/v3rpc/maintenance.go` (Snapshot).
 * @param version The storage version to send, or empty.
 * @throws RpcError
 */
async function sendSnapshot(
  { database, logger }: V3Context,
  writer: PacedWriter<SnapshotPart>,
  version: string,
): Promise<void> {
  const { call } = writer;
  try {
    const { size, chunks } = await runRareWork(call, () => database.snapshot(call.signal));
    logger.info({ "total-bytes": size }, "sending database snapshot to client");
    const hash = createHash("sha256");
    let sent = 0;
    for await (const blob of splitIntoBlobs(freeWhenSent(chunks, writer))) {
      if (!call.lane.takeTurn()) await call.lane.nextTurn();
      sent += blob.length;
      hash.update(blob);
      if (!(await writer.sendEncoded(encodeSnapshotPart(size - sent, blob, version)))) return;
    }
    const digest = hash.digest();
    logger.info(
      { "total-bytes": size, "checksum-size": digest.length },
      "sending database sha256 checksum to client",
    );
    if (!(await writer.sendEncoded(encodeSnapshotPart(0, digest, version)))) return;
    logger.info({ "total-bytes": size }, "successfully sent database snapshot to client");
  } catch (error) {
    logger.warn({ error }, "failed to send database snapshot to client");
    throw error instanceof RpcError
      ? error
      : new RpcError(Code.unknown, getErrorMessage(error), { cause: error });
  }
}

/**
 * Frees each chunk once the stream has sent it. Left to the garbage collector, every dozen megabytes would start a
 * collection of the whole heap.
 */
async function* freeWhenSent(
  chunks: AsyncIterable<Uint8Array>,
  writer: PacedWriter<SnapshotPart>,
): AsyncGenerator<Uint8Array, void> {
  let previous: Uint8Array | undefined;
  for await (const chunk of chunks) {
    yield chunk;
    // All of this chunk has been written after the previous one, except for less than a blob.
    if (writer.unsentBytes <= chunk.length - BLOB_BYTES)
      (previous?.buffer as ArrayBuffer | undefined)?.transfer(0);
    previous = chunk;
  }
}

/** Regroups chunks into blobs of `BLOB_BYTES`. */
async function* splitIntoBlobs(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  let rest: Uint8Array = new Uint8Array(0);
  for await (const chunk of chunks) {
    rest = rest.length === 0 ? chunk : concatBytes([rest, chunk]);
    for (; rest.length >= BLOB_BYTES; rest = rest.subarray(BLOB_BYTES)) yield rest.subarray(0, BLOB_BYTES);
  }
  if (rest.length > 0) yield rest;
}
