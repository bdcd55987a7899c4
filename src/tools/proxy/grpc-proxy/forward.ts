/** Forwards calls to a member without decoding their messages. */

import type { CallOptions, GrpcClient } from "#wire/client/grpc-client.ts";
import type { ClientMethod, GrpcClientStream } from "#wire/client/grpc-client-stream.ts";
import type { Call, Method, ServerStream } from "#wire/grpc/service.ts";
import { RpcError } from "#wire/proto/rpc-error.ts";
import type { RpcMethodInfo } from "#wire/proto/rpc-method.ts";

export type RawMethod = ClientMethod<Uint8Array, Uint8Array> & Pick<RpcMethodInfo, "changesData">;

export const identity = (bytes: Uint8Array): Uint8Array => bytes;

/** The same method with messages that stay encoded. */
export function rawMethod({ path, type, isRepeatable, changesData }: RpcMethodInfo): RawMethod {
  return { path, type, isRepeatable, changesData, encodeRequest: identity, decodeResponse: identity };
}

/** The metadata that makes a member treat two callers differently. */
export function callerMetadata(call: Call): CallOptions["metadata"] {
  return {
    token: call.metadata("token"),
    authorization: call.metadata("authorization"),
    hasleader: call.metadata("hasleader"),
  };
}

/** Passes the deadline, cancellation and metadata of a client's call on to the member. */
export function forwardedOptions(call: Call): CallOptions {
  return {
    timeoutMs: call.deadline === undefined ? undefined : call.deadline - performance.now(),
    signal: call.signal,
    metadata: { ...callerMetadata(call), "client-api-version": call.metadata("client-api-version") },
  };
}

export function forward(upstream: GrpcClient, info: RpcMethodInfo): Method {
  const method = rawMethod(info);
  const { type } = method;
  if (type === "unary")
    return { type, answer: (request, call) => upstream.call(method, request, forwardedOptions(call)) };
  if (type === "server_stream") {
    return {
      type,
      open: (request, stream) =>
        void relay(upstream, method, stream, (member) => {
          member.write(request);
          member.end();
        }),
    };
  }
  return {
    type,
    open: (stream) =>
      void relay(upstream, method, stream, (member) => {
        member.on("drain", () => stream.resume());
        stream.onMessage((message) => {
          if (!member.write(message)) stream.pause();
        });
        stream.onEnd(() => member.end());
      }),
  };
}

/** Opens a stream to a member and relays its responses no faster than the client reads them. */
async function relay(
  upstream: GrpcClient,
  method: RawMethod,
  stream: ServerStream<Uint8Array, Uint8Array>,
  sendRequests: (member: GrpcClientStream<Uint8Array, Uint8Array>) => void,
): Promise<void> {
  let drained: PromiseWithResolvers<void> | undefined;
  stream.onDrain(() => drained?.resolve());
  stream.call.onCancel(() => drained?.resolve());
  try {
    const member = await upstream.stream(method, forwardedOptions(stream.call));
    member.on("response", () => stream.sendHeaders());
    sendRequests(member);
    for await (const message of member) {
      if (stream.writeEncoded(message)) continue;
      if (stream.call.isCanceled) return;
      drained = Promise.withResolvers();
      await drained.promise;
    }
    stream.end();
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    stream.fail(error);
  }
}
