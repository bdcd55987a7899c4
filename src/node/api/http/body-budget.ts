/** Bounds how much of all clients' bodies is held at one time. */
import type { BodyLostError, Exchange } from "./exchange.ts";

/** Bytes of one urlencoded body, Go's own bound on forms (`net/http` maxFormSize). */
export const FORM_BYTES_MAX: number = 10 * 1024 * 1024;

/** Bytes of one body of JSON: members, users and roles are small. */
export const JSON_BYTES_MAX: number = 1024 * 1024;

/** Bytes that bodies which are being read may take together; a request beyond is refused. */
const TOTAL_BYTES_MAX = 256 * 1024 * 1024;

export interface BodyBudget {
  /** @returns `busy` when too much is being read already; undefined when the body is longer than `bytesMax`. @throws BodyLostError */
  read(exchange: Exchange, bytesMax: number): Promise<ReadBody>;
  /** The same without a promise. @param lost Instead of `done`. */
  take(
    exchange: Exchange,
    bytesMax: number,
    done: (body: ReadBody) => void,
    lost: (error: BodyLostError) => void,
  ): void;
}

type ReadBody = Buffer | undefined | "busy";

export function createBodyBudget(totalBytesMax: number = TOTAL_BYTES_MAX): BodyBudget {
  let used = 0;
  const take: BodyBudget["take"] = (exchange, bytesMax, done, lost) => {
    const reserved = Math.min(Number(exchange.header("content-length") || bytesMax), bytesMax);
    if (used + reserved > totalBytesMax) {
      done("busy");
      return;
    }
    used += reserved;
    exchange.readBody(
      bytesMax,
      (body) => {
        used -= reserved;
        done(body);
      },
      (error) => {
        used -= reserved;
        lost(error);
      },
    );
  };
  return {
    take,
    read: (exchange, bytesMax) =>
      new Promise((resolve, reject) => {
        take(exchange, bytesMax, resolve, reject);
      }),
  };
}
