/** Reads the small JSON bodies of the v2 API: members, users, roles and the log level. */
import type { Exchange } from "./exchange.ts";

export const JSON_BYTES_MAX: number = 1024 * 1024;

/** @returns undefined if the body is longer than `JSON_BYTES_MAX`. @throws BodyLostError */
export function readJsonBody(exchange: Exchange): Promise<Buffer | undefined> {
  return new Promise((resolve, reject) => {
    exchange.readBody(JSON_BYTES_MAX, resolve, reject);
  });
}
