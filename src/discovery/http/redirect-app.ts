/**
 * Port 80 of a public service. It answers ACME challenges and redirects browsers. Other clients get an error, because a
 * program that followed the redirect would keep sending its token in clear text, and nobody would notice.
 */

import { Hono } from "hono";
import { NO_CHALLENGE } from "#discovery-api/messages/protocol.ts";
import { negotiateResponseKind } from "#net/web/accept.ts";
import type { App, HttpEnv } from "./context.ts";
import { parseUrlPath } from "./paths.ts";
import { plainTextError, v2Error } from "./responses.ts";

export interface PendingCertificate {
  readonly isIssued: boolean;
  /** The responses to HTTP-01 challenges, by token. */
  readonly challenges: ReadonlyMap<string, string>;
}

/** @param certificate Undefined without ACME. */
export function createRedirectApp(publicUrl: string, certificate: PendingCertificate | undefined): App {
  // The path stays encoded, because hono's decoder catches an exception for each invalid escape.
  const app = new Hono<HttpEnv>({ getPath: (request) => parseUrlPath(request.url) });
  app.get("/.well-known/acme-challenge/:token", (c) => {
    const response = certificate?.challenges.get(c.req.path.slice(c.req.path.lastIndexOf("/") + 1));
    return response === undefined ? plainTextError(404, NO_CHALLENGE) : c.text(response);
  });
  app.get("*", (c, next) => {
    if (negotiateResponseKind(c.req.header("accept")) !== "page") return next();
    if (certificate?.isIssued === false)
      return plainTextError(
        503,
        `${publicUrl} has no certificate yet; the operator finds the reason in the log`,
      );
    const { pathname, search } = new URL(c.req.url);
    return c.redirect(`${publicUrl}${pathname}${search}`, 308);
  });
  // etcd prints the cause of this error and exits.
  app.all("*", () => v2Error("needsHttps", `plain HTTP would expose your token; use ${publicUrl}`, 0));
  return app;
}
