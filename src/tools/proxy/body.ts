/** Whole bodies, since a request may have to be sent again to another member; with a bound on each and on all. */
import type { IncomingMessage } from "node:http";
import { messageOf } from "../../lib/errors.ts";

/** Of one request. etcd takes 1.5 MiB (`--max-request-bytes`); through its JSON gateway that is a third more. */
export const BODY_BYTES_MAX: number = 32 * 1024 * 1024;
/** Of all requests under way. */
const TOTAL_BYTES_MAX = 256 * 1024 * 1024;

export type Body =
  | { readonly type: "body"; readonly bytes: Buffer; readonly release: () => void }
  | { readonly type: "tooLong" }
  /** All bodies together would be more than may be held. */
  | { readonly type: "busy" }
  /** It broke off. */
  | { readonly type: "failed"; readonly message: string };

export interface Bodies {
  /** @returns what has to be released when it is needed no more. */
  read(incoming: IncomingMessage): Promise<Body>;
}

export function createBodies(
  bytesMax: number = BODY_BYTES_MAX,
  totalBytesMax: number = TOTAL_BYTES_MAX,
): Bodies {
  let held = 0;
  return {
    async read(incoming) {
      const chunks: Buffer[] = [];
      let bytes = 0;
      const release = (): void => {
        held -= bytes;
        bytes = 0;
      };
      try {
        // Not destroyed when it is too much: there is an answer to give.
        for await (const chunk of incoming.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
          bytes += chunk.length;
          held += chunk.length;
          if (bytes <= bytesMax && held <= totalBytesMax) {
            chunks.push(chunk);
            continue;
          }
          const type = bytes > bytesMax ? "tooLong" : "busy";
          release();
          return { type };
        }
        return { type: "body", bytes: Buffer.concat(chunks, bytes), release };
      } catch (error) {
        release();
        return { type: "failed", message: messageOf(error) };
      }
    },
  };
}
