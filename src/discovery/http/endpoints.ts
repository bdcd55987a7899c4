/** The small endpoints: health, metrics, version, about, robots.txt, security.txt, static files and the home page. */
import { parseJsonObject } from "#lib/json-object.ts";
import { renderMetrics } from "#lib/metrics.ts";
import { VERSION } from "#lib/version.ts";
import type { About } from "#wire/discovery/about.ts";
import { negotiateResponseKind } from "#wire/web/accept.ts";
import { findAsset, getAssetName } from "#wire/web/assets.ts";
import { listServedZones } from "../config/zones.ts";
import { describeForClient } from "../registry/store.ts";
import type { Discovery } from "../service/service.ts";
import type { BrowserPages, HealthCheck } from "./browser/pages.ts";
import { listTokenFlags } from "./browser/start-commands.ts";
import { formatExactDuration } from "./browser/time-text.ts";
import { getRequestCredentials, type HttpHandler, type HttpServices } from "./context.ts";
import { plainTextError } from "./v2-error.ts";
import { buildWarningHeader } from "./warning-header.ts";

const PLAIN = { "Content-Type": "text/plain; charset=utf-8", "Cache-Control": "no-store" };
const SECURITY_TEXT_VALID_MS = 30 * 86_400_000;

/** Responds with `OK`, like discovery.etcd.io, or with 503 and the reason. */
export function handleHealth(check: HealthCheck, discovery: Pick<Discovery, "storage">): HttpHandler {
  return async () => {
    const reason = await check();
    if (reason !== undefined) return plainTextError(503, `registrations cannot be stored: ${reason}`);
    // Existing tokens still work in a full registry, so a container must not be restarted for it.
    return new Response("OK", {
      headers: { ...PLAIN, ...buildWarningHeader([discovery.storage.state.problem ?? []].flat()) },
    });
  };
}

/** Tells a load balancer whether to send traffic. A full store is still ready, because waiting members need their reads. */
export function handleReadiness(discovery: Pick<Discovery, "checkReady">): HttpHandler {
  return () => {
    try {
      discovery.checkReady();
      return new Response("OK", { headers: PLAIN });
    } catch (error) {
      return plainTextError(503, `not ready: ${describeForClient(error)}`);
    }
  };
}

/**
 * Serves the Prometheus metrics. With `--private-metrics`, a request from another machine or through a proxy needs an
 * admin key.
 */
export function handleMetrics(services: HttpServices): HttpHandler {
  const { registry } = services.metrics;
  return async (c) => {
    if (services.options.privateMetrics && !services.clients.isLocal(c))
      services.access.authenticateAdmin(getRequestCredentials(services, c));
    return new Response(await renderMetrics(registry), {
      headers: { "Content-Type": registry.contentType, "Cache-Control": "no-store" },
    });
  };
}

export const handleVersion: HttpHandler = () =>
  new Response(JSON.stringify({ quorate: VERSION, node: process.version }), {
    headers: { "Content-Type": "application/json", "Cache-Control": "no-store" },
  });

/** Serves public/openapi.json, which scripts/reference/openapi generates. */
export function handleOpenApi({ urls }: HttpServices): HttpHandler {
  return (c) => {
    const document = parseJsonObject(new TextDecoder().decode(findAsset(getAssetName("openapi.json"))?.body));
    return c.json({ ...document, servers: [{ url: urls.getBaseUrl(c) }] }, 200, {
      "Cache-Control": "no-store",
    });
  };
}

export function handleAbout({ options, urls }: HttpServices): HttpHandler {
  const isPublic = options.publicHost !== undefined;
  const acme = options.acme !== undefined;
  const settings = { public: isPublic, acme, contact: options.contact, zones: listServedZones(options) };
  return (c) => {
    const body: About = { url: urls.getBaseUrl(c), ...settings };
    return Response.json(body, { headers: { "Cache-Control": "no-store" } });
  };
}

/**
 * Serves security.txt (RFC 9116). The file is generated from the current settings, so its expiry is always 30 days
 * ahead.
 */
export function handleSecurityTxt({ options: { contact } }: HttpServices): HttpHandler {
  return () => {
    if (contact === undefined) return plainTextError(404, "the operator has not set --contact");
    const day = new Date(Date.now() + SECURITY_TEXT_VALID_MS).toISOString().slice(0, 10);
    return new Response(`Contact: mailto:${contact}\nExpires: ${day}T00:00:00Z\n`, { headers: PLAIN });
  };
}

/** Disallows all crawling, because links contain tokens, which are secret. */
export const handleRobotsTxt: HttpHandler = () =>
  new Response("User-agent: *\nDisallow: /", { headers: { "Content-Type": "text/plain; charset=utf-8" } });

/** Responds with the home page for a browser, and with a usage text for other clients. */
export function handleHome(services: HttpServices, browser: BrowserPages): HttpHandler {
  return (c) =>
    negotiateResponseKind(c.req.header("accept")) === "page"
      ? browser.serveHome(c)
      : respondWithUsage(services.urls.getBaseUrl(c), services);
}

const respondWithUsage = (
  baseUrl: string,
  { options: { contact, tokenTtlMs, privateMetrics } }: HttpServices,
): Response =>
  new Response(
    `quorate ${VERSION}: discovery and bootstrap for etcd clusters

GET /new?size=3     create a token and return its discovery URL
GET /TOKEN?status   list the members that have registered
GET /TOKEN?domain   print the domain of the token's SRV records
GET /health         check that registrations can be stored
${privateMetrics ? "" : "GET /metrics        Prometheus metrics\n"}GET /openapi.json   describe the whole API

Start each member with one of:
  etcd --discovery ${baseUrl}/TOKEN   (etcd 3.5 and older)
  etcd ${listTokenFlags("TOKEN", baseUrl).join(" ")}   (etcd 3.6 and newer)

etcd 3.7 ignores ETCD_DISCOVERY and needs --discovery-token.

A token and its DNS names expire after ${formatExactDuration(tokenTtlMs)}. Members that boot with --discovery-srv need
those names for life, so list all of them with /new?member=NAME=URL&member=… Such a DNS token never expires.
Edit it with PUT /TOKEN/members/NAME?url=URL and DELETE /TOKEN/members/NAME.

Open this page in a browser to see what the service stores.
${contact === undefined ? "" : `Operator: ${contact}\n`}`,
    { headers: PLAIN },
  );

export const handleAsset: HttpHandler = (c) => {
  const found = findAsset(c.req.path.slice(c.req.path.lastIndexOf("/") + 1));
  return found === undefined
    ? plainTextError(404, "no such file in this version; reload the page")
    : new Response(found.body, { headers: found.headers });
};
