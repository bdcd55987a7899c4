/** Binds the generated methods to their handlers, and runs the call checks before each handler. */

import {
  bidiStream,
  type Method,
  type ServerCall,
  type ServerStream,
  serverStream,
  unary,
} from "#wire/grpc/service.ts";
import type { ResponseHeader } from "#wire/proto/gen/rpc.ts";
import { type EncodedMessage, Pieces } from "#wire/proto/pieces.ts";
import type { RpcMethod, RpcType } from "#wire/proto/rpc-method.ts";
import type { CallChecks } from "./call-checks.ts";
import type { ResponseHeaders } from "./response-headers.ts";

/** The part of a generated method that a server needs. */
export type ServerMethod<Request, Response, Type extends RpcType = "unary"> = Pick<
  RpcMethod<Request, Response, Type>,
  "path" | "type" | "decodeRequest" | "encodeResponse"
>;

type HandlerResult<Response> = Response | EncodedMessage | Promise<Response | EncodedMessage>;

interface UnaryOptions<Request> {
  /** Selects the requests that a learner may serve. */
  readonly isForLearners?: (request: Request) => boolean;
  /** The bytes to reserve before the handler runs. The default is the size of the method's last response. */
  readonly estimate?: (request: Request) => number;
}

export class MethodTable {
  readonly methods: Map<string, Method> = new Map();
  readonly #checks: CallChecks;
  readonly #headers: ResponseHeaders;

  constructor(checks: CallChecks, headers: ResponseHeaders) {
    this.#checks = checks;
    this.#headers = headers;
  }

  /**
   * Wraps a method so that its response header is filled in during encoding. Doing that in the handler would cost a
   * promise per call.
   */
  withHeader<Q, R extends { readonly header: ResponseHeader | undefined }>(
    method: ServerMethod<Q, R>,
  ): ServerMethod<Q, R> {
    return {
      ...method,
      encodeResponse: (response) =>
        method.encodeResponse({ ...response, header: this.#headers.fill(response.header) }),
    };
  }

  /** Adds a unary method. @param handler Should encode the response itself if it may be long. */
  unary<Request, Response>(
    { path, decodeRequest, encodeResponse }: ServerMethod<Request, Response>,
    handler: (request: Request, call: ServerCall) => HandlerResult<NoInfer<Response>>,
    { isForLearners, estimate }: UnaryOptions<Request> = {},
  ): void {
    const encode = (response: Response | EncodedMessage): EncodedMessage =>
      response instanceof Uint8Array || response instanceof Pieces ? response : encodeResponse(response);
    const checkAndHandle = (request: Request, call: ServerCall): HandlerResult<Response> => {
      this.#checks.check(call, "unary", isForLearners?.(request) ?? false);
      return handler(request, call);
    };
    this.methods.set(path, unary(decodeRequest, encode, checkAndHandle, estimate));
  }

  serverStream<Request, Response>(
    { path, decodeRequest, encodeResponse }: ServerMethod<Request, Response, "server_stream">,
    handler: (request: Request, stream: ServerStream<never, Response>) => void,
    isForLearners = false,
  ): void {
    const method = serverStream(decodeRequest, encodeResponse, (request, stream) => {
      this.#checks.check(stream.call, "stream", isForLearners);
      handler(request, stream);
    });
    this.methods.set(path, method);
  }

  bidiStream<Request, Response>(
    { path, decodeRequest, encodeResponse }: ServerMethod<Request, Response, "bidi_stream">,
    handler: (stream: ServerStream<Request, Response>) => void,
  ): void {
    const method = bidiStream(decodeRequest, encodeResponse, (stream) => {
      this.#checks.check(stream.call, "stream", false);
      handler(stream);
    });
    this.methods.set(path, method);
  }
}
