/** Turns an unexpected exception in a v3 method into the status Internal of that call, on any transport. */
import { INTERNAL_ERROR, logBug } from "../../../lib/log-bug.ts";
import type { Logger } from "../../../lib/logger.ts";
import type { Call, Method, Methods, ServerStream } from "../../../wire/grpc/service.ts";
import { Code, RpcError } from "../../../wire/proto/rpc-error.ts";

type ByteStream = ServerStream<Uint8Array, Uint8Array>;
type ToStatus = (error: unknown) => RpcError;

const INTERNAL = new RpcError(Code.internal, INTERNAL_ERROR);

/** @returns The error itself if it is an RpcError. Any other error is logged and becomes Internal. */
export function statusOfError(logger: Logger, path: string, error: unknown): RpcError {
  if (error instanceof RpcError) return error;
  logBug(logger, path, error);
  return INTERNAL;
}

/** @returns The same methods, which throw only RpcError. */
export function guardMethods(methods: Methods, logger: Logger): Methods {
  return new Map(
    [...methods].map(([path, method]) => [
      path,
      guard(method, (error) => statusOfError(logger, path, error)),
    ]),
  );
}

function guard(method: Method, toStatus: ToStatus): Method {
  const reject = (error: unknown): never => {
    throw toStatus(error);
  };
  switch (method.type) {
    case "unary":
      return {
        type: method.type,
        answer(message, call) {
          try {
            const answer = method.answer(message, call);
            return answer instanceof Promise ? answer.catch(reject) : answer;
          } catch (error) {
            return reject(error);
          }
        },
      };
    case "server_stream":
      return {
        type: method.type,
        open(message, stream) {
          try {
            method.open(message, guardStream(stream, toStatus));
          } catch (error) {
            reject(error);
          }
        },
      };
    default:
      return {
        type: method.type,
        open(stream) {
          try {
            method.open(guardStream(stream, toStatus));
          } catch (error) {
            reject(error);
          }
        },
      };
  }
}

/** An exception in a listener or a write fails the stream. The handler sees a cancellation, and releases its watches. */
function guardStream(stream: ByteStream, toStatus: ToStatus): ByteStream {
  const cancelListeners: ((reason: RpcError) => void)[] = [];
  let cancelReason: RpcError | undefined;
  const cancel = (reason: RpcError): void => {
    cancelReason ??= reason;
    for (const listener of cancelListeners.splice(0)) attempt(listener, cancelReason);
  };
  const attempt = <Argument, Result>(
    run: (argument: Argument) => Result,
    argument: Argument,
  ): Result | undefined => {
    try {
      return run(argument);
    } catch (error) {
      const status = toStatus(error);
      stream.fail(status);
      cancel(status);
      return undefined;
    }
  };
  const send = (message: Uint8Array): boolean => stream.writeEncoded(message);
  const write = (message: Uint8Array): boolean => attempt(send, message) ?? true;
  stream.call.onCancel(cancel);
  return {
    call: withOnCancel(stream.call, (listener) => {
      if (cancelReason === undefined) cancelListeners.push(listener);
      else listener(cancelReason);
    }),
    onMessage: (listener) => stream.onMessage((message) => attempt(listener, message)),
    onEnd: (listener) => stream.onEnd(() => attempt(listener, undefined)),
    onDrain: (listener) => stream.onDrain(() => attempt(listener, undefined)),
    write,
    writeEncoded: write,
    pause: () => stream.pause(),
    resume: () => stream.resume(),
    sendHeaders: () => stream.sendHeaders(),
    end: () => stream.end(),
    fail: (error) => stream.fail(error),
  };
}

function withOnCancel(call: Call, onCancel: Call["onCancel"]): Call {
  return new Proxy(call, {
    get(_call, name): unknown {
      const value: unknown = name === "onCancel" ? onCancel : Reflect.get(call, name);
      return typeof value === "function" ? value.bind(call) : value;
    },
  });
}
