/** Calls that go to a member and come back as they are: bytes in, bytes out. */
import type {
  DuplexMethod,
  ServerStream,
  ServerStreamMethod,
  UnaryMethod,
} from "../../../wire/grpc/service.ts";
import { rpcErrorOf, type Upstream } from "./upstream.ts";

type Bytes = ServerStream<Uint8Array, Uint8Array>;

/** @param isRepeatable It changes nothing. */
export function forwardUnary(upstream: Upstream, path: string, isRepeatable: boolean): UnaryMethod {
  return { type: "unary", answer: (request, call) => upstream.unary(path, request, call, isRepeatable) };
}

export function forwardServerStream(upstream: Upstream, path: string): ServerStreamMethod {
  return {
    type: "server_stream",
    open(request, stream) {
      const member = answersFrom(upstream, path, stream);
      member.write(request);
      member.end();
    },
  };
}

export function forwardBidiStream(upstream: Upstream, path: string): DuplexMethod {
  return {
    type: "bidi_stream",
    open(stream) {
      const member = answersFrom(upstream, path, stream);
      member.on("drain", () => stream.resume());
      stream.onMessage((message) => {
        if (!member.write(message)) stream.pause();
      });
      stream.onEnd(() => member.end());
    },
  };
}

/** What the member says goes to the client, no faster than it reads. */
function answersFrom(upstream: Upstream, path: string, stream: Bytes): ReturnType<Upstream["stream"]> {
  const member = upstream.stream(path, stream.call);
  member.on("metadata", () => stream.sendHeaders());
  member.on("data", (message: Uint8Array) => {
    if (!stream.writeEncoded(message)) member.pause();
  });
  stream.onDrain(() => member.resume());
  member.on("error", (error) => stream.fail(rpcErrorOf(error)));
  member.on("end", () => stream.end());
  return member;
}
