/** The routes that describe the service: its home page, its documentation, and the files for browsers and crawlers. */

import { Hono } from "hono";
import { parseJsonObject } from "#lib/json-object.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { VERSION } from "#lib/version.ts";
import { findAsset, readAssets } from "#net/web/assets.ts";
import { limitWaiting } from "#net/web/limit-waiting.ts";
import { releaseSlot } from "./admit.ts";
import type { BrowserPages } from "./browser/pages.ts";
import { listTokenFlags } from "./browser/start-commands.ts";
import { formatExactDuration } from "./browser/time-text.ts";
import { type App, type HttpEnv, type HttpServices, wantsPage } from "./context.ts";
import { allowOnlyReads } from "./middleware.ts";
import { NO_STORE, plainText, plainTextError } from "./responses.ts";

const SECURITY_TEXT_VALID_MS = 30 * 86_400_000;

export function siteRoutes({ options, urls }: HttpServices, pages: BrowserPages): App {
  const app = new Hono<HttpEnv>();

  app.get("/", (c) =>
    wantsPage(c) ? pages.serveHome(c) : plainText(formatUsage(urls.getBaseUrl(c), options)),
  );
  app.get("/status", limitWaiting(), releaseSlot, (c) => pages.serveStatus(c));
  app.get("/docs/*", limitWaiting(), releaseSlot, (c) => pages.serveDocumentation(c));

  app.get("/assets/*", (c) => {
    const asset = findAsset(c.req.path.slice(c.req.path.lastIndexOf("/") + 1));
    if (asset === undefined) return plainTextError(404, "no such file in this version; reload the page");
    return new Response(asset.body, { headers: asset.headers });
  });

  // `npm run generate` writes this file from the routes' schemas.
  app.get("/openapi.json", (c) => {
    const document = parseJsonObject(new TextDecoder().decode(readAssets().get("openapi.json")?.body));
    return c.json({ ...document, servers: [{ url: urls.getBaseUrl(c) }] }, 200, NO_STORE);
  });

  // Links contain tokens, which are secret, so nothing may be crawled.
  app.get("/robots.txt", () => plainText("User-agent: *\nDisallow: /"));

  // RFC 9116. The file is generated from the current settings, so its expiry is always 30 days ahead.
  app.get("/.well-known/security.txt", () => {
    if (options.contact === undefined) return plainTextError(404, "the operator has not set --contact");
    const day = new Date(Date.now() + SECURITY_TEXT_VALID_MS).toISOString().slice(0, 10);
    return plainText(`Contact: mailto:${options.contact}\nExpires: ${day}T00:00:00Z\n`);
  });

  return allowOnlyReads(app);
}

function formatUsage(
  baseUrl: string,
  { contact, tokenTtlMs, clusterTtlMs, privateMetrics }: HttpServices["options"],
): string {
  const afterCompletion =
    clusterTtlMs === undefined ? "until you delete it" : `for at least ${formatExactDuration(clusterTtlMs)}`;
  return `quorate ${VERSION}: discovery and bootstrap for etcd clusters

GET /new?size=3     create a token and return its discovery URL
GET /TOKEN?status   list the members that have registered
GET /TOKEN?domain   print the domain of the token's SRV records
GET /health         check that registrations can be stored
${privateMetrics ? "" : "GET /metrics        Prometheus metrics\n"}GET /openapi.json   describe the whole API

Start each member with one of:
  etcd --discovery ${quoteForShell(baseUrl)}/TOKEN   (etcd 3.5 and older)
  etcd ${listTokenFlags("TOKEN", baseUrl).join(" ")}   (etcd 3.6 and newer)

etcd 3.7 ignores ETCD_DISCOVERY and needs --discovery-token.

A token may wait ${formatExactDuration(tokenTtlMs)} for its members, and then lasts ${afterCompletion}, with its DNS names.
To boot with --discovery-srv, list all members with /new?member=NAME=URL&member=… Such a DNS token never expires.
Edit it with PUT /TOKEN/members/NAME?url=URL and DELETE /TOKEN/members/NAME.

Open this page in a browser to see what the service stores.
${contact === undefined ? "" : `Operator: ${contact}\n`}`;
}
