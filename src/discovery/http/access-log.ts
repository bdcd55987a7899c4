/** Logs one line per request at debug level. Tokens are secrets, so only their hashes appear. */
import type { Logger } from "#lib/log/logger.ts";
import type { ClientAddresses } from "../access/client-address.ts";
import { tokenHash } from "../rules/token-hash.ts";
import type { HttpContext } from "./context.ts";
import { keyNamesOf, pathOf } from "./key-path.ts";

/** @param ms The time until the response was ready. */
export type AccessLog = (c: HttpContext, status: number, ms: number) => void;

export function createAccessLog(logger: Logger, clients: ClientAddresses): AccessLog {
  return (c, status, ms) => {
    logger.debug("request", {
      method: c.req.method,
      ...nameOf(pathOf(c.req.raw.url)),
      status,
      "took-ms": Math.round(ms * 1000) / 1000,
      "remote-addr": clients.addressOf(c),
    });
  };
}

/** Only well-known paths are logged, because any other path may contain a token. */
function nameOf(path: string): Readonly<Record<string, string>> {
  if (PAGES.has(path)) return { path };
  const name = keyNamesOf(path)?.at(-1);
  return name === undefined
    ? { path: "other" }
    : { "token-hash": tokenHash(name.token), node: name.node.type };
}

const PAGES: ReadonlySet<string> = new Set(["/", "/new", "/health", "/metrics", "/version", "/robots.txt"]);
