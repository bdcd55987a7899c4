/** Checks which cluster a new connection leads to, before it carries a password or a write. */

import type { DescMessage } from "@bufbuild/protobuf";
import { encodeMessage } from "../proto/codec.ts";
import { Maintenance, Watch } from "../proto/gen/rpc_pb.ts";
import { formatId } from "../proto/member-id.ts";
import { Code, RPC_ERRORS, RpcError } from "../proto/rpc-error.ts";
import type { RpcMethod } from "../proto/rpc-method.ts";
import type { GrpcClientStream } from "./grpc-client-stream.ts";

/** Opens a call on one connection, without an authentication token. */
export type OpenCall = <I extends DescMessage, O extends DescMessage>(
  method: RpcMethod<I, O>,
) => GrpcClientStream<I, O>;

export class WrongClusterError extends RpcError {
  constructor(seen: bigint, expected: bigint) {
    super(Code.unavailable, `it belongs to cluster ${formatId(seen)}, not to ${formatId(expected)}`);
  }
}

/**
 * Checks that the server belongs to the expected cluster. This works without a leader and without a login.
 * @throws WrongClusterError, RpcError
 */
export async function checkClusterId(open: OpenCall, clusterId: bigint): Promise<void> {
  const seen = (await readClusterId(open)) ?? 0n;
  if (seen !== clusterId) throw new WrongClusterError(seen, clusterId);
}

/**
 * Returns the ID of the server's cluster. It tries a watch first, because recent etcd releases deny `Status` to an
 * anonymous client, whereas even a denied watch has a header. A learner serves no watches, so it is asked for its
 * status. @throws RpcError
 */
export async function readClusterId(open: OpenCall): Promise<bigint | undefined> {
  try {
    const watch = open(Watch.method.watch);
    watch.write({ requestUnion: { case: "createRequest", value: { key: Uint8Array.of(0) } } });
    for await (const { header } of watch) return header?.clusterId;
    return undefined;
  } catch (error) {
    if (!(error instanceof RpcError) || error.message !== RPC_ERRORS.learnerUnsupported.message) throw error;
    const { status } = Maintenance.method;
    return (await open(status).exchange(encodeMessage(status.input, {}))).header?.clusterId;
  }
}
