/** Streams the current leader of an election and each change. Source: etcd `client/v3/concurrency/election.go`. */

import { type MessageInitShape } from "@bufbuild/protobuf";
import { toNumber } from "#etcd-api/proto/codec.ts";
import type { LeaderResponseSchema } from "#etcd-api/proto/gen/election_pb.ts";
import { Event_EventType, type KeyValue } from "#etcd-api/proto/gen/kv_pb.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import type { V3Context } from "../context.ts";
import type { PacedWriter } from "../paced-writer.ts";
import { WatchIterator } from "../watch/watch-iterator.ts";
import { buildOldestKeyRequest, getQueueRangeEnd, type LockQueue } from "./lock-queue.ts";

/** A leader's key, and the revision at which it was reported. */
interface Position {
  readonly key: string;
  readonly revision: number;
}

/**
 * Streams the leader, and resolves when the stream has ended. Like etcd, it does not report an RpcError to the client.
 */
export async function observeLeader(
  context: V3Context,
  queue: LockQueue,
  prefix: string,
  writer: PacedWriter<MessageInitShape<typeof LeaderResponseSchema>>,
): Promise<void> {
  const { call } = writer;

  const watch = (key: string, rangeEnd: string, startRevision: number): WatchIterator => {
    const iterator = new WatchIterator(context, call, { key, rangeEnd, startRevision, noPut: false });
    writer.onFail = (error) => iterator.fail(error);
    return iterator;
  };

  const send = async (revision: number, kv: KeyValue): Promise<void> => {
    while (!writer.isClosed && !writer.hasRoom(kv.key.length + kv.value.length)) await writer.waitForDrain();
    await writer.send({ header: context.headers.at(revision), kv });
  };

  const sendLeader = async (revision: number, kv: KeyValue): Promise<Position> => {
    await send(revision, kv);
    return { key: decodeLatin1(kv.key), revision };
  };

  /** Reports the first key that is put in the next batch of events, if there is one. */
  const sendFirstPut = async (iterator: WatchIterator): Promise<Position | undefined> => {
    const { events } = await iterator.next();
    const kv = events.find(({ type }) => type === Event_EventType.PUT)?.kv;
    return kv && sendLeader(toNumber(kv.modRevision), kv);
  };

  /** Reports the current leader, or else waits for the next one. */
  const sendNextLeader = async (): Promise<Position | undefined> => {
    const { header, found } = await queue.findFirst(buildOldestKeyRequest(prefix), call);
    call.reservation?.release();
    if (found !== undefined) return sendLeader(toNumber(header.revision), found);
    const iterator = watch(prefix, getQueueRangeEnd(prefix), toNumber(header.revision) + 1);
    try {
      let leader: Position | undefined;
      while (leader === undefined && !writer.isClosed) leader = await sendFirstPut(iterator);
      return leader;
    } finally {
      iterator.close();
    }
  };

  /** Reports the leader's next batch of updates. @returns false if its key has been deleted. */
  const sendUpdates = async (iterator: WatchIterator): Promise<boolean> => {
    const { revision, events } = await iterator.next();
    for (const { type, kv } of events) {
      if (type !== Event_EventType.PUT || kv === undefined) return false;
      await send(revision, kv);
    }
    return true;
  };

  /**
   * Reports one leader and its updates until its key is deleted. A waiting function keeps all its variables, so only
   * the short-lived functions above see the leader's values.
   */
  const follow = async (): Promise<void> => {
    const leader = await sendNextLeader();
    if (leader === undefined) return;
    const iterator = watch(leader.key, "", leader.revision + 1);
    try {
      let isLeader = true;
      while (isLeader && !writer.isClosed) isLeader = await sendUpdates(iterator);
    } finally {
      iterator.close();
    }
  };

  try {
    while (!writer.isClosed) await follow();
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
  }
}
