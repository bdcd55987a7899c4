/**
 * Serves a range that takes more than one step to read. A large range is read only as fast as the client receives it.
 */

import type { OpenRange } from "#etcd/state/mvcc/range.ts";
import { KEY_BYTES, RESPONSE_BYTES_MAX, RESPONSE_TOO_LARGE } from "#etcd/state/mvcc/range-size.ts";
import type { Steps } from "#lib/limits/steps.ts";
import type { ServerCall } from "#wire/grpc/service.ts";
import {
  encodeRangeResponse,
  newRangeResponse,
  type RangeResponse,
  type ResponseHeader,
} from "#wire/proto/gen/rpc.ts";
import type { EncodedMessage } from "#wire/proto/pieces.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";
import { type CompactionHold, KEYSPACE_REPLACED } from "./compaction-hold.ts";
import { encodeRangeInSteps } from "./kv-responses.ts";

/** The size limit for a protobuf message. */
const MESSAGE_BYTES_MAX = 2 ** 31 - 1;

const encodePart = (fields: Partial<RangeResponse>): Uint8Array =>
  encodeRangeResponse(newRangeResponse(fields));

/**
 * Reads the rest of a range, sends it in parts if it is large, and releases `hold`.
 * @returns The whole response, or its last part.
 * @throws RpcError, which is `KEYSPACE_REPLACED` only if nothing has been sent yet.
 */
export async function sendLongRange(
  found: OpenRange,
  header: ResponseHeader,
  call: ServerCall,
  hold: CompactionHold,
): Promise<EncodedMessage> {
  const run = <T>(steps: Steps<T>): T | Promise<T> => call.lane.runInSlices(hold.guard(call, steps));
  let hasStarted = false;
  try {
    const length = call.startParts === undefined ? undefined : await run(measureValues(found));
    if (length === undefined || call.startParts === undefined)
      return await hold.build(call, encodeRangeInSteps(found, header));
    if (length > MESSAGE_BYTES_MAX) throw RESPONSE_TOO_LARGE;
    const first = encodePart({ header });
    const last = encodePart({ more: found.more, count: found.count });
    call.reservation?.settle(Math.min(found.count * KEY_BYTES, RESPONSE_BYTES_MAX));
    hasStarted = true;
    const write = call.startParts(first.length + length + last.length);
    for (let part: Uint8Array | undefined = first; part !== undefined; part = await run(readNextPart(found)))
      await write(part);
    return last;
  } catch (error) {
    throw hasStarted && error === KEYSPACE_REPLACED
      ? new RpcError(Code.unavailable, KEYSPACE_REPLACED.message)
      : error;
  } finally {
    hold.release();
  }
}

/** Finds the keys, and returns the encoded length of their values, or undefined if the values fit into memory. */
function* measureValues(found: OpenRange): Steps<number | undefined> {
  while (found.measure === undefined && found.kvs.length === 0 && found.rest?.next().done === false) yield;
  return found.measure && (yield* found.measure);
}

function* readNextPart({ kvs, rest }: OpenRange): Steps<Uint8Array | undefined> {
  while (kvs.length === 0 && rest?.next().done === false) yield;
  return kvs.length === 0 ? undefined : encodePart({ kvs: kvs.splice(0) });
}
