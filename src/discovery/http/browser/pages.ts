/** Serves browsers: the home page, live cluster pages and error pages. */
import { html } from "hono/html";
import { wantedBy } from "../../../wire/web/accept.ts";
import { EventStreams, type View } from "../../../wire/web/event-stream.ts";
import { type Link, type PageContent, pageResponse } from "../../../wire/web/page.ts";
import type { TokenLookup } from "../../discovery-port.ts";
import { logFailure } from "../../log-failure.ts";
import { pacer } from "../../pacer.ts";
import type { HttpContext, HttpHandler } from "../context.ts";
import type { KeyName } from "../key-path.ts";
import type { HttpServices } from "../services.ts";
import { statusOf, type V2Refusal } from "../v2-error.ts";
import { clusterPage } from "./cluster-page.ts";
import { gonePage, homePage } from "./home-page.ts";

/** The most live pages, in total and per cluster. Beyond either limit, the oldest page has to reconnect. */
const STREAMS_MAX = 2000;
const CLUSTER_STREAMS_MAX = 200;
/**
 * How often an idle page is refreshed. This updates relative times and keeps load balancers from closing the stream.
 */
const REFRESH_MS = 20_000;
/** A page at a deeper path uses absolute links, because every relative link would grow with the path. */
const RELATIVE_DEPTH_MAX = 16;

const LINKS: readonly Link[] = [
  ["quorate", ""],
  ["Documentation", "docs/README.md"],
];

/** `key` is undefined if the path cannot refer to a token. */
export interface KeyLookup {
  readonly key: KeyName | undefined;
  readonly found: TokenLookup;
}

export class BrowserPages {
  readonly #services: HttpServices;
  readonly #streams: EventStreams;

  constructor(services: HttpServices) {
    this.#services = services;
    this.#streams = new EventStreams({
      streamsMax: STREAMS_MAX,
      topicStreamsMax: CLUSTER_STREAMS_MAX,
      refreshMs: REFRESH_MS,
      onError: (error) => logFailure(services.logger, "update of an open page", error),
    });
    services.discovery.onChange(({ token }) => this.#streams.changed(token));
  }

  home(c: HttpContext, status = 200, refusal?: string): Promise<Response> {
    const { tokenLimits, urls } = this.#services;
    return pageResponse({
      links: LINKS,
      ...homePage(tokenLimits, urls.baseOf(c), refusal),
      root: "",
      status,
    });
  }

  /** Wraps the handler of `/new`. A browser is redirected to the new cluster, or gets the form again with the error. */
  async create(c: HttpContext, handler: HttpHandler): Promise<Response> {
    if (wantedBy(c.req.header("accept")) !== "page") return handler(c);
    const response = await handler(c);
    const text = await response.text();
    if (!response.ok) return this.home(c, response.status, text.trim());
    // The redirect is relative, because the browser may use a different address than the members.
    const token = text.slice(text.lastIndexOf("/") + 1);
    return new Response(null, { status: 303, headers: { Location: token, "Cache-Control": "no-store" } });
  }

  /** Serves a cluster's page, or the reason why its token is missing. */
  async cluster(c: HttpContext, lookup: KeyLookup): Promise<Response> {
    const { clients, urls } = this.#services;
    const root = rootOf(c);
    const isLive = lookup.found.type === "live";
    if (isLive) await pacer.turn(clients.addressOf(c));
    const page = { links: LINKS, ...this.#render(urls.baseOf(c), root, lookup), root };
    return pageResponse(isLive ? { ...page, live: "open" } : { ...page, status: 404 });
  }

  /** Streams the live updates of a cluster's page. */
  events(c: HttpContext, lookup: KeyLookup): Response {
    const { discovery, clients, urls, polls, metrics } = this.#services;
    const [base, root, token] = [urls.baseOf(c), rootOf(c), lookup.key?.token];
    const address = clients.addressOf(c);
    const render = async (): Promise<View> => {
      await pacer.turn(address);
      const found = token === undefined ? lookup.found : await discovery.find(token);
      const { main } = this.#render(base, root, { key: lookup.key, found });
      return { content: String(await main), over: found.type !== "live" };
    };
    return this.#streams.open(token ?? "", `${base} ${root}`, render, (end) => {
      const forget = polls.add(address, end);
      // The client has reached its limit. The browser reconnects shortly after the stream ends.
      if (forget === undefined) queueMicrotask(end);
      metrics.openPages.inc();
      return () => {
        forget?.();
        metrics.openPages.dec();
      };
    });
  }

  refusal(c: HttpContext, { reason, message, headers }: V2Refusal): Promise<Response> {
    const title = "This cannot be shown";
    const main = html`<h1>${title}</h1><p class="refusal">${message}</p>`;
    return pageResponse({ links: LINKS, title, main, root: rootOf(c), status: statusOf(reason), headers });
  }

  #render(base: string, root: string, { key, found }: KeyLookup): PageContent {
    const { tokenLimits, recordsOf } = this.#services;
    if (key === undefined || found.type !== "live") {
      return gonePage(found.type === "gone" ? found.tombstone : undefined, root, tokenLimits);
    }
    const { cluster } = found;
    const own = `${base}${key.kind === "custom" ? "/v2/keys" : ""}${encodeURI(key.key)}`;
    // New members must spell the URL exactly as the registered members did.
    const discoveryUrl =
      cluster.members.find((member) => member.discoveryUrl !== undefined)?.discoveryUrl ?? own;
    return clusterPage({ cluster, base, discoveryUrl, records: recordsOf(cluster), now: Date.now() });
  }
}

/** Returns the relative path to the service's root. Relative links keep working under a proxy's path prefix. */
function rootOf(c: HttpContext): string {
  const { pathname } = new URL(c.req.raw.url);
  const depth = pathname.split("/").length - 2;
  return depth > RELATIVE_DEPTH_MAX ? "/" : "../".repeat(depth);
}
