/** The type of the generated method table, which servers and clients share. Pure. */

/** The names that grpc-go's Prometheus metrics use. */
export type RpcType = "unary" | "server_stream" | "bidi_stream";

/** The properties of a method that do not depend on its message types. */
export interface RpcMethodInfo {
  /** For example `/etcdserverpb.KV/Range`. */
  readonly path: string;
  readonly type: RpcType;
  /** Full name of the request message, for example `etcdserverpb.RangeRequest`. */
  readonly requestName: string;
  readonly responseName: string;
  /** Whether a client may retry a call whose outcome is unknown. True if the method has an `idempotency_level`. */
  readonly isRepeatable: boolean;
}

/** A method with its codecs, for example `KV.Put` in `gen/rpc.ts`. */
export interface RpcMethod<Request, Response, Type extends RpcType = RpcType> extends RpcMethodInfo {
  readonly type: Type;
  readonly encodeRequest: (request: Request) => Uint8Array;
  readonly decodeRequest: (bytes: Uint8Array) => Request;
  readonly encodeResponse: (response: Response) => Uint8Array;
  readonly decodeResponse: (bytes: Uint8Array) => Response;
}
