/**
 * Streams a snapshot to a client: the database in blobs, followed by its SHA-256. Source: etcd
 * `server/etcdserver/api/v3rpc/maintenance.go` (Snapshot).
 */
import { createHash } from "node:crypto";
import { rareWork } from "#lib/limits/one-at-a-time.ts";
import type { Logger } from "#lib/log/logger.ts";
import type { ServerStream } from "#wire/grpc/service.ts";
import type { SnapshotResponse } from "#wire/proto/gen/rpc.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";
import { needsLeader } from "./call-checks.ts";
import type { DatabasePort } from "./node-port.ts";
import type { OpenStreams } from "./open-streams.ts";
import { PacedWriter } from "./paced-writer.ts";

/** The size of every blob except the last. */
const BLOB_BYTES = 32 * 1024;

export interface SnapshotOptions {
  readonly database: Pick<DatabasePort, "snapshot">;
  readonly stream: ServerStream<never, SnapshotResponse>;
  readonly streams: OpenStreams;
  /** @throws RpcError */
  readonly mayRead: () => Promise<void>;
  /** The storage version to send, or empty. */
  readonly version: string;
  readonly logger: Logger;
}

/** Resolves when the stream has ended, whether or not it succeeded. */
export async function sendSnapshot({
  database,
  stream,
  streams,
  mayRead,
  version,
  logger,
}: SnapshotOptions): Promise<void> {
  const writer = new PacedWriter(stream);
  streams.add(writer, needsLeader(stream.call));
  try {
    await mayRead();
    const { size, chunks } = await rareWork(stream.call, () => database.snapshot(stream.call.signal));
    logger.info("sending database snapshot to client", { "total-bytes": size });
    const hash = createHash("sha256");
    let sent = 0;
    for await (const blob of blobsOf(chunks)) {
      if (!stream.call.lane.takeTurn()) await stream.call.lane.nextTurn();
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
    stream.end();
    logger.info("successfully sent database snapshot to client", { "total-bytes": size });
  } catch (error) {
    logger.warn("failed to send database snapshot to client", { error });
    stream.fail(error instanceof RpcError ? error : new RpcError(Code.unknown, (error as Error).message));
  } finally {
    streams.delete(writer);
  }
}

/** Regroups chunks into blobs of `BLOB_BYTES`. */
async function* blobsOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  let rest = new Uint8Array(0);
  for await (const chunk of chunks) {
    let from = 0;
    if (rest.length > 0) {
      const taken = Math.min(BLOB_BYTES - rest.length, chunk.length);
      const joined = new Uint8Array(rest.length + taken);
      joined.set(rest);
      joined.set(chunk.subarray(0, taken), rest.length);
      rest = joined;
      from = taken;
      if (rest.length < BLOB_BYTES) continue;
      yield rest;
    }
    for (; chunk.length - from >= BLOB_BYTES; from += BLOB_BYTES)
      yield chunk.subarray(from, from + BLOB_BYTES);
    rest = chunk.slice(from);
  }
  if (rest.length > 0) yield rest;
}
