/** The unary calls of the v3 API that are compared. */
import type { DescMethod, MessageInitShape } from "@bufbuild/protobuf";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { Auth, Cluster, KV, Lease, Maintenance } from "#etcd-api/proto/gen/rpc_pb.ts";

const METHODS = { ...KV.method, ...Lease.method, ...Cluster.method, ...Maintenance.method, ...Auth.method };

export type RpcName = keyof typeof METHODS;
export const RPCS: Readonly<Record<RpcName, DescMethod>> = METHODS;

/** A call, ready to be sent to any server. */
export interface RpcCall {
  readonly rpc: RpcName;
  readonly message: Uint8Array;
  /** A description for the report. */
  readonly text: string;
  /** The calling user, if any. */
  readonly user: string | undefined;
}

/**
 * Builds a call.
 * @param user The user whose token is sent.
 */
export function buildCall<N extends RpcName>(
  name: N,
  message: MessageInitShape<(typeof METHODS)[N]["input"]>,
  user?: string,
): RpcCall {
  const by = user === undefined ? "" : ` by ${user}`;
  return {
    rpc: name,
    message: encodeMessage(RPCS[name].input, message),
    text: `${name}${by} ${formatMessage(message)}`,
    user,
  };
}

/** Formats a message as JSON, with bytes as text and without protobuf's default values. */
export function formatMessage(value: unknown): string {
  return JSON.stringify(value, (name, field: unknown) => {
    if (name === "$typeName") return undefined;
    if (typeof field === "bigint") return field === 0n ? undefined : `${field}n`;
    if (field instanceof Uint8Array)
      return field.length === 0 ? undefined : Buffer.from(field).toString("latin1");
    return field === 0 || field === false || field === "" ? undefined : field;
  });
}
