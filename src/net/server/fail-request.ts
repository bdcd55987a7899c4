/** Ends an HTTP request whose handler threw an unexpected exception. */
import type { ServerResponse } from "node:http";
import type { Logger } from "pino";
import { INTERNAL_ERROR, logBug } from "#lib/log/log-bug.ts";

/** Logs the exception and responds with status 500. If the response has already begun, it is aborted. */
export function failRequest(logger: Logger, outgoing: ServerResponse, error: unknown): void {
  const { method = "", url = "" } = outgoing.req;
  logBug(logger, `${method} ${url.split("?", 1)[0]}`, error);
  if (outgoing.headersSent) {
    outgoing.destroy();
    return;
  }
  outgoing.statusCode = 500;
  outgoing.setHeader("Content-Type", "text/plain; charset=utf-8");
  outgoing.end(`${INTERNAL_ERROR}\n`);
}
