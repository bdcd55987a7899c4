/** An echo service with methods of every type. */

import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import {
  bidiStream,
  type Method,
  type Methods,
  type ServerCall,
  serverStream,
  unary,
} from "#etcd-api/server/service.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";

export const ECHO = "/test.Echo";
/** The number of messages that `Many` sends. */
export const MANY = 1000;

const same = (bytes: Uint8Array): Uint8Array => bytes;

/**
 * Creates the methods of the echo service.
 * @param onNever Called for each call that gets no response. `Never` waits for cancellation, `Stuck` is a stream that
 * reads nothing, and `Ignore` ignores cancellation.
 */
export function createEchoMethods(onNever: (call: ServerCall) => void = () => {}): Methods {
  return new Map<string, Method>([
    [`${ECHO}/Empty`, unary(same, same, () => new Uint8Array(0))],
    [`${ECHO}/Echo`, unary(same, same, (message) => message)],
    [
      `${ECHO}/Metadata`,
      unary(same, encodeLatin1, (_message, call) =>
        [call.metadata("token"), ...call.metadataAll("token")].join("+"),
      ),
    ],
    [`${ECHO}/Later`, unary(same, same, (message) => Promise.resolve().then(() => message))],
    [
      `${ECHO}/Never`,
      unary(same, same, (_message, call) => {
        onNever(call);
        return new Promise<Uint8Array>((_resolve, reject) => {
          call.onCancel(reject);
        });
      }),
    ],
    [
      `${ECHO}/Ignore`,
      unary(same, same, (_message, call) => {
        onNever(call);
        return new Promise<Uint8Array>(() => {});
      }),
    ],
    [`${ECHO}/Stuck`, bidiStream(same, same, (stream) => onNever(stream.call))],
    [
      `${ECHO}/Fail`,
      unary(same, same, (message) => {
        throw new RpcError(Code.notFound, `nothing of ${message.length} bytes: 100 % ü`);
      }),
    ],
    [
      `${ECHO}/Many`,
      serverStream(same, same, (message, stream) => {
        let sent = 0;
        const go = (): void => {
          while (sent < MANY) {
            sent++;
            if (!stream.write(message)) return;
          }
          stream.end();
        };
        stream.onDrain(go);
        go();
      }),
    ],
    [
      `${ECHO}/Count`,
      bidiStream(same, encodeLatin1, (stream) => {
        let bytes = 0;
        stream.onMessage((message) => {
          bytes += message.length;
        });
        stream.onEnd(() => {
          stream.write(String(bytes));
          stream.end();
        });
      }),
    ],
    [
      `${ECHO}/Chat`,
      bidiStream(same, same, (stream) => {
        stream.onDrain(() => stream.resume());
        stream.onMessage((message) => {
          if (!stream.write(message)) stream.pause();
        });
        stream.onEnd(() => stream.end());
      }),
    ],
  ]);
}
