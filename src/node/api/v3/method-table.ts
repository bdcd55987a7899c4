/** Binds the generated methods to their handlers, and runs the call checks before each handler. */

import {
  create,
  type DescMessage,
  type DescMethodBiDiStreaming,
  type DescMethodServerStreaming,
  type DescMethodUnary,
  type Message,
  type MessageInitShape,
  type MessageShape,
} from "@bufbuild/protobuf";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import type { ResponseHeader } from "#etcd-api/proto/gen/rpc_pb.ts";
import { type EncodedMessage, Pieces } from "#etcd-api/proto/pieces.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import {
  bidiStream,
  type Decode,
  type Method,
  type ServerCall,
  type ServerStream,
  serverStream,
  unary,
} from "#etcd-api/server/service.ts";
import type { CallChecks } from "./call-checks.ts";
import { decodeRequest } from "./decode-request.ts";
import type { ResponseHeaders } from "./response-headers.ts";

type Handler<I extends DescMessage, Response> = (
  request: MessageShape<I>,
  call: ServerCall,
) => Response | EncodedMessage | Promise<Response | EncodedMessage>;

interface UnaryOptions<Request> {
  /** Selects the requests that a learner may serve. */
  readonly isForLearners?: (request: Request) => boolean;
  /** The bytes to reserve before the handler runs. The default is the size of the method's last response. */
  readonly estimate?: (request: Request) => number;
  /** Replaces `decodeRequest` for a request that needs other limits. */
  readonly decode?: Decode<Request>;
}

export class MethodTable {
  readonly methods: Map<string, Method> = new Map();
  readonly #checks: CallChecks;
  readonly #headers: ResponseHeaders;

  constructor(checks: CallChecks, headers: ResponseHeaders) {
    this.#checks = checks;
    this.#headers = headers;
  }

  /** Adds a unary method. @param handler Should encode the response itself if it may be long. */
  unary<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    handler: Handler<I, MessageInitShape<O>>,
    options: UnaryOptions<MessageShape<I>> = {},
  ): void {
    this.#addUnary(method, (response) => encodeMessage(method.output, response), handler, options);
  }

  /**
   * Adds a unary method whose response header is filled in during encoding. Doing that in the handler would cost a
   * promise per call.
   */
  unaryWithHeader<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    handler: Handler<I, MessageInitShape<O>>,
    options: UnaryOptions<MessageShape<I>> = {},
  ): void {
    const encode = (response: MessageInitShape<O>): Uint8Array => {
      const message: Message & { header?: ResponseHeader } = create(method.output, response);
      const header = this.#headers.fill(message.header);
      return encodeMessage<DescMessage>(method.output, { ...message, header });
    };
    this.#addUnary(method, encode, handler, options);
  }

  #addUnary<I extends DescMessage, Response>(
    method: DescMethodUnary<I>,
    encodeResponse: (response: Response) => Uint8Array,
    handler: Handler<I, Response>,
    {
      isForLearners,
      estimate,
      decode = (bytes) => decodeRequest(method.input, bytes),
    }: UnaryOptions<MessageShape<I>>,
  ): void {
    const encode = (response: Response | EncodedMessage): EncodedMessage =>
      response instanceof Uint8Array || response instanceof Pieces ? response : encodeResponse(response);
    const checkAndHandle: Handler<I, Response> = (request, call) => {
      this.#checks.check(call, "unary", isForLearners?.(request) ?? false);
      return handler(request, call);
    };
    this.methods.set(getMethodPath(method), unary(decode, encode, checkAndHandle, estimate));
  }

  serverStream<I extends DescMessage, O extends DescMessage>(
    method: DescMethodServerStreaming<I, O>,
    handler: (request: MessageShape<I>, stream: ServerStream<never, MessageInitShape<O>>) => void,
    isForLearners = false,
  ): void {
    const bound = serverStream(
      (bytes) => decodeRequest(method.input, bytes),
      (response: MessageInitShape<O>) => encodeMessage(method.output, response),
      (request, stream) => {
        this.#checks.check(stream.call, "stream", isForLearners);
        handler(request, stream);
      },
    );
    this.methods.set(getMethodPath(method), bound);
  }

  bidiStream<I extends DescMessage, O extends DescMessage>(
    method: DescMethodBiDiStreaming<I, O>,
    handler: (stream: ServerStream<MessageShape<I>, MessageInitShape<O>>) => void,
  ): void {
    const bound = bidiStream(
      (bytes) => decodeRequest(method.input, bytes),
      (response: MessageInitShape<O>) => encodeMessage(method.output, response),
      (stream) => {
        this.#checks.check(stream.call, "stream", false);
        handler(stream);
      },
    );
    this.methods.set(getMethodPath(method), bound);
  }
}
