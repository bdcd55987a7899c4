/**
 * Streams a snapshot to a client: the database in blobs, followed by its SHA-256. Source: etcd
 * `server/etcdserver/api/v3rpc/maintenance.go` (Snapshot).
 */

import { createHash } from "node:crypto";
import { concatBytes } from "#lib/bytes/bytes.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { runRareWork } from "#lib/limits/one-at-a-time.ts";
import type { SnapshotResponse } from "#wire/proto/gen/rpc.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";
import type { V3Context } from "./context.ts";
import type { PacedWriter } from "./paced-writer.ts";

/** The size of every blob except the last. */
const BLOB_BYTES = 32 * 1024;

/**
 * Sends the database and its checksum.
 * @param version The storage version to send, or empty.
 * @throws RpcError
 */
export async function sendSnapshot(
  { database, logger }: V3Context,
  writer: PacedWriter<SnapshotResponse>,
  version: string,
): Promise<void> {
  const { call } = writer;
  try {
    const { size, chunks } = await runRareWork(call, () => database.snapshot(call.signal));
    logger.info("sending database snapshot to client", { "total-bytes": size });
    const hash = createHash("sha256");
    let sent = 0;
    for await (const blob of splitIntoBlobs(chunks)) {
      if (!call.lane.takeTurn()) await call.lane.nextTurn();
      sent += blob.length;
      hash.update(blob);
      if (!(await writer.send({ header: undefined, remainingBytes: size - sent, blob, version }))) return;
    }
    const digest = hash.digest();
    logger.info("sending database sha256 checksum to client", {
      "total-bytes": size,
      "checksum-size": digest.length,
    });
    if (!(await writer.send({ header: undefined, remainingBytes: 0, blob: digest, version }))) return;
    logger.info("successfully sent database snapshot to client", { "total-bytes": size });
  } catch (error) {
    logger.warn("failed to send database snapshot to client", { error });
    throw error instanceof RpcError
      ? error
      : new RpcError(Code.unknown, getErrorMessage(error), { cause: error });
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
