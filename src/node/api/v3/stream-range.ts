/**
 * `KV.RangeStream`: a range as several messages at one revision. A stream holds at most one message, and reads the next
 * when its client has room. Source: etcd 3.7 `server/etcdserver/v3_server.go`, `server/etcdserver/api/v3rpc/key.go`.
 */

import { type MessageInitShape } from "@bufbuild/protobuf";
import { type RangeStreamResultSchema } from "#etcd-api/proto/gen/results_pb.ts";
import {
  type RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { ServerStream } from "#etcd-api/server/service.ts";
import { isFiltered } from "#etcd-core/state/mvcc/range.ts";
import { PART_BYTES, RangeCursor } from "#etcd-core/state/mvcc/range-cursor.ts";
import { checkRangeRequest } from "#etcd-core/state/mvcc/txn-check.ts";
import { checkProposal } from "#etcd-core/state/permissions.ts";
import { runScheduled } from "#lib/time/run-scheduled.ts";
import type { V3Context } from "./context.ts";
import { servePaced } from "./paced-writer.ts";

const CUSTOM_ORDER = new RpcError(Code.unimplemented, "RangeStream does not support custom sort orders");
const REVISION_FILTERS = new RpcError(Code.unimplemented, "RangeStream does not support revision filters");

/** Serves a call, and resolves when its stream has ended, whether or not it succeeded. */
export function streamRange(
  context: V3Context,
  request: RangeRequest,
  stream: ServerStream<never, MessageInitShape<typeof RangeStreamResultSchema>>,
): Promise<void> {
  const { node, authenticator, headers } = context;
  return servePaced(context, stream, async (writer) => {
    checkStreamRequest(request);
    if (!request.serializable) await node.linearize();
    const caller = await authenticator.identifyCaller(stream.call);
    const cursor = new RangeCursor(request);
    /** Checks for room and writes in one step, so that many streams cannot all claim the same room. */
    const sendPart = (): Promise<unknown> | undefined => {
      if (!writer.hasRoom(PART_BYTES)) return writer.waitForDrain();
      // Check again for each part, because permissions may change while the client reads.
      checkProposal(node.machine, caller, { kind: "range", request });
      const part = node.machine.kv.readNextPart(cursor);
      if (part.header !== undefined)
        writer.end({ rangeResponse: { ...part, header: headers.fill(part.header) } });
      else if (part.kvs.length > 0) return writer.send({ rangeResponse: part });
      return undefined;
    };
    while (!writer.isClosed) await runScheduled((run) => stream.call.lane.runLater(run), sendPart);
  });
}

/** @throws RpcError */
function checkStreamRequest(request: RangeRequest): void {
  const { sortOrder, sortTarget } = request;
  checkRangeRequest(request, () => true);
  // etcd accepts another sort target if no order is set, but then sorts each message separately, which repeats or skips
  // keys. We reject that too.
  if (sortOrder === RangeRequest_SortOrder.DESCEND || sortTarget !== RangeRequest_SortTarget.KEY)
    throw CUSTOM_ORDER;
  if (isFiltered(request)) throw REVISION_FILTERS;
}
