/** The methods of the services, each behind the gate. */
import {
  bidiStream,
  type Call,
  type Decode,
  type Encode,
  type Method,
  type Methods,
  type ServerStream,
  serverStream,
  unary,
} from "../../../wire/grpc/service.ts";
import type { Gate } from "./call-checks.ts";

/** Which requests a member that does not vote serves, too. */
type ForLearners<Request> = (request: Request) => boolean;

export class MethodTable {
  readonly #gate: Gate;
  readonly #methods = new Map<string, Method>();

  constructor(gate: Gate) {
    this.#gate = gate;
  }

  get methods(): Methods {
    return this.#methods;
  }

  /** @param path `/etcdserverpb.KV/Range` */
  unary<Request, Response>(
    path: string,
    decode: Decode<Request>,
    encode: Encode<Response>,
    handler: (request: Request, call: Call) => Response | Promise<Response>,
    forLearners: ForLearners<Request> = noRequest,
  ): void {
    const gate = this.#gate;
    this.#methods.set(
      path,
      unary(decode, encode, (request, call) => {
        gate.enter(call, "unary", forLearners(request));
        return handler(request, call);
      }),
    );
  }

  serverStream<Request, Response>(
    path: string,
    decode: Decode<Request>,
    encode: Encode<Response>,
    handler: (request: Request, stream: ServerStream<never, Response>) => void,
    isForLearners = false,
  ): void {
    const gate = this.#gate;
    this.#methods.set(
      path,
      serverStream<Request, Response>(decode, encode, (request, stream) => {
        gate.enter(stream.call, "stream", isForLearners);
        handler(request, stream);
      }),
    );
  }

  bidiStream<Request, Response>(
    path: string,
    decode: Decode<Request>,
    encode: Encode<Response>,
    handler: (stream: ServerStream<Request, Response>) => void,
  ): void {
    const gate = this.#gate;
    this.#methods.set(
      path,
      bidiStream<Request, Response>(decode, encode, (stream) => {
        gate.enter(stream.call, "stream", false);
        handler(stream);
      }),
    );
  }
}

const noRequest = (): boolean => false;
