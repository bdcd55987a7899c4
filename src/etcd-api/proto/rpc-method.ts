/** The facts about a generated method, such as `KV.method.put`, that servers and clients share. Pure. */
import type { DescMessage, DescMethod } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";

/** A method of any kind, with the schemas of its request and its response. */
export type RpcMethod<I extends DescMessage, O extends DescMessage> = Omit<DescMethod, "input" | "output"> & {
  readonly input: I;
  readonly output: O;
};

/** The names that grpc-go's Prometheus metrics use. */
export type RpcType = "unary" | "server_stream" | "bidi_stream";

/** Returns the HTTP/2 path, for example `/etcdserverpb.KV/Range`. */
export function getMethodPath({ parent, name }: DescMethod): string {
  return `/${parent.typeName}/${name}`;
}

/** Whether a client may retry a call whose outcome is unknown. */
export function isRepeatable({ idempotency }: DescMethod): boolean {
  return idempotency !== MethodOptions_IdempotencyLevel.IDEMPOTENCY_UNKNOWN;
}
