/** Serves browsers: the home page, live cluster pages and error pages. */
import { html } from "hono/html";
import { wantedBy } from "../../../wire/web/accept.ts";
import { EventStreams, type View } from "../../../wire/web/event-stream.ts";
import { type Link, type Markup, pageResponse } from "../../../wire/web/page.ts";
import type { Found } from "../../discovery-port.ts";
import { logFailure } from "../../log-failure.ts";
import { pacer } from "../../pacer.ts";
import type { HttpContext, HttpHandler, HttpServices } from "../context.ts";
import type { KeyName } from "../key-path.ts";
import { statusOf, type V2Refusal } from "../v2-error.ts";
import { clusterPage } from "./cluster-page.ts";
import { gonePage } from "./gone-page.ts";
import { homePage } from "./home-page.ts";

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
export interface Sought {
  readonly key: KeyName | undefined;
  readonly found: Found;
}

export interface BrowserPages {
  readonly home: HttpHandler;
  /** Wraps `/new`: a browser is taken to the new cluster's page, or back to the form with the reason. */
  readonly creating: (create: HttpHandler) => HttpHandler;
  /** A cluster's page, or why there is none. */
  readonly cluster: (c: HttpContext, lookup: Sought) => Promise<Response>;
  /** The same page's news. */
  readonly events: (c: HttpContext, lookup: Sought) => Response;
  readonly refusal: (c: HttpContext, refusal: V2Refusal) => Promise<Response>;
}

export function createBrowserPages(services: HttpServices): BrowserPages {
  const { discovery, clients, urls, offer, recordsOf, polls, metrics, logger } = services;
  const streams = new EventStreams({
    streamsMax: STREAMS_MAX,
    topicStreamsMax: CLUSTER_STREAMS_MAX,
    refreshMs: REFRESH_MS,
    onError: (error) => logFailure(logger, "update of an open page", error),
  });
  discovery.onChange(({ token }) => streams.changed(token));

  const contentOf = (base: string, root: string, { key, found }: Sought): Content => {
    if (key === undefined || found.type !== "live") {
      return gonePage(found.type === "gone" ? found.tombstone : undefined, root, offer);
    }
    const { cluster } = found;
    const own = `${base}${key.kind === "custom" ? "/v2/keys" : ""}${encodeURI(key.key)}`;
    // New members must spell the URL exactly as the registered members did.
    const discoveryUrl =
      cluster.members.find((member) => member.discoveryUrl !== undefined)?.discoveryUrl ?? own;
    return clusterPage({ cluster, base, discoveryUrl, records: recordsOf(cluster), now: Date.now() });
  };

  return {
    home: (c) => pageResponse({ links: LINKS, ...homePage(offer, urls.baseOf(c)), root: "" }),
    creating: (create) => async (c) => {
      if (wantedBy(c.req.header("accept")) !== "page") return create(c);
      const response = await create(c);
      const text = await response.text();
      // The redirect is relative, because the browser may use a different address than the members.
      if (response.ok) {
        return new Response(null, {
          status: 303,
          headers: { Location: text.slice(text.lastIndexOf("/") + 1), "Cache-Control": "no-store" },
        });
      }
      return pageResponse({
        links: LINKS,
        ...homePage(offer, urls.baseOf(c), text.trim()),
        root: "",
        status: response.status,
      });
    },
    async cluster(c, lookup) {
      const root = rootOf(c);
      const isLive = lookup.found.type === "live";
      if (isLive) await pacer.turn(clients.addressOf(c));
      return pageResponse({
        links: LINKS,
        ...contentOf(urls.baseOf(c), root, lookup),
        root,
        ...(isLive ? { live: "open" } : {}),
        status: isLive ? 200 : 404,
      });
    },
    events(c, lookup) {
      const [base, root, token] = [urls.baseOf(c), rootOf(c), lookup.key?.token];
      const address = clients.addressOf(c);
      const render = async (): Promise<View> => {
        await pacer.turn(address);
        const found = token === undefined ? lookup.found : await discovery.find(token);
        const { main } = contentOf(base, root, { key: lookup.key, found });
        return { content: String(await main), over: found.type !== "live" };
      };
      return streams.open(token ?? "", `${base} ${root}`, render, (end) => {
        const forget = polls.add(address, end);
        // The client has reached its limit. The browser reconnects shortly after the stream ends.
        if (forget === undefined) queueMicrotask(end);
        metrics.pageOpened();
        return () => {
          forget?.();
          metrics.pageClosed();
        };
      });
    },
    refusal(c, { reason, message, headers }) {
      const title = "This cannot be shown";
      const main = html`<h1>${title}</h1><p class="refusal">${message}</p>`;
      return pageResponse({ links: LINKS, title, main, root: rootOf(c), status: statusOf(reason), headers });
    },
  };
}

interface Content {
  readonly title: string;
  readonly main: Markup;
}

/** Returns the relative path to the service's root. Relative links keep working under a proxy's path prefix. */
function rootOf(c: HttpContext): string {
  const { pathname } = new URL(c.req.raw.url);
  const depth = pathname.split("/").length - 2;
  return depth > RELATIVE_DEPTH_MAX ? "/" : "../".repeat(depth);
}
