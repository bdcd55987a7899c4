/** Streams the current leader of an election and each change. Source: etcd `client/v3/concurrency/election.go`. */

import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import type { LeaderResponse } from "#wire/proto/gen/election.ts";
import { EventType, type KeyValue } from "#wire/proto/gen/kv.ts";
import { RpcError } from "#wire/proto/rpc-error.ts";
import type { V3Context } from "../context.ts";
import type { PacedWriter } from "../paced-writer.ts";
import { WatchIterator } from "../watch/watch-iterator.ts";
import { buildOldestKeyRequest, getQueueRangeEnd, type LockQueue, toDecodedKeyValue } from "./lock-queue.ts";

/**
 * Streams the leader, and resolves when the stream has ended. Like etcd, it does not report an RpcError to the client.
 */
export async function observeLeader(
  context: V3Context,
  queue: LockQueue,
  prefix: string,
  writer: PacedWriter<LeaderResponse>,
): Promise<void> {
  const { call } = writer;

  /** Yields each event from `startRevision` on: a key that was put, or undefined for a deletion. */
  async function* watchChanges(
    key: string,
    rangeEnd: string,
    startRevision: number,
  ): AsyncGenerator<{ revision: number; kv: KeyValue | undefined }> {
    const iterator = new WatchIterator(context, call, { key, rangeEnd, startRevision, noPut: false });
    writer.onFail = (error) => iterator.fail(error);
    try {
      while (!writer.isClosed) {
        const { revision, events } = await iterator.next();
        for (const { type, kv } of events)
          yield { revision, kv: type === EventType.put ? kv && toDecodedKeyValue(kv) : undefined };
      }
    } finally {
      iterator.close();
    }
  }

  const waitForPut = async (startRevision: number): Promise<KeyValue | undefined> => {
    for await (const { kv } of watchChanges(prefix, getQueueRangeEnd(prefix), startRevision))
      if (kv !== undefined) return kv;
    return undefined;
  };

  const send = async (revision: number, kv: KeyValue): Promise<void> => {
    while (!writer.isClosed && !writer.hasRoom(kv.key.length + kv.value.length)) await writer.waitForDrain();
    await writer.send({ header: context.headers.at(revision), kv });
  };

  /** Reports one leader and its updates until its key is deleted. */
  const follow = async (): Promise<void> => {
    const { header, found } = await queue.findFirst(buildOldestKeyRequest(prefix), call);
    call.reservation?.release();
    const leader = found ?? (await waitForPut(header.revision + 1));
    if (leader === undefined) return;
    const from = found === undefined ? leader.modRevision : header.revision;
    await send(from, leader);
    for await (const { revision, kv } of watchChanges(decodeLatin1(leader.key), "", from + 1)) {
      if (kv === undefined) return;
      await send(revision, kv);
    }
  };

  try {
    while (!writer.isClosed) await follow();
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
  }
}
