/** Serves browsers: the home page, live cluster pages and error pages. */

import { html, raw } from "hono/html";
import { assessCluster, describeRunningCluster } from "#discovery/rules/admin/fleet.ts";
import type { Token, TokenCluster } from "#discovery/rules/cluster.ts";
import { isFollowable } from "#discovery/rules/follow/known-members.ts";
import { isSignedToken } from "#discovery/rules/signed/signed-only.ts";
import { listTokenWarnings } from "#discovery/rules/warnings.ts";
import type { Discovery } from "#discovery/service/service.ts";
import type { MemberChange } from "#discovery-api/messages/token-status.ts";
import { unreachable } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { findProgram } from "#lib/files/find-program.ts";
import { cacheResult } from "#lib/limits/cache-result.ts";
import { readAssets } from "#net/web/assets.ts";
import { banner, copyable, formatMessageHtml, type Markup, seeOther, verdict } from "#net/web/components.ts";
import { EventStreams } from "#net/web/event-stream.ts";
import { LazyDocumentation } from "#net/web/lazy-documentation.ts";
import {
  errorPage,
  getRelativeRoot,
  type Link,
  notFoundPage,
  type Page,
  type PageContent,
  renderPageResponse,
} from "#net/web/page.ts";
import { getNodeBindings, type HttpContext, type HttpServices } from "../context.ts";
import type { HealthCheck } from "../monitoring.ts";
import { buildObservedStatus, listLookWarnings } from "../observed-status.ts";
import { getQueryParameters } from "../parameters.ts";
import { getDiscoveryUrl } from "../paths.ts";
import type { V2Rejection } from "../responses.ts";
import { ActivityView, PERIOD_NAMES } from "./activity-view.ts";
import type { ClusterPageData } from "./cluster-parts.ts";
import { renderDnsTokenPage } from "./dns-token-page.ts";
import { type FilledForm, renderHomePage, renderMissingTokenPage } from "./home-page.ts";
import { renderEditFailure, renderEditResult } from "./member-forms.ts";
import { renderOpenTokenPage } from "./open-token-page.ts";
import { renderSignedTokenPage } from "./signed-token-page.ts";

/** The maximum number of live pages per cluster, which bounds the work for one change. Beyond it, a page reconnects. */
const CLUSTER_STREAMS_MAX = 200;
/**
 * How often an idle page is refreshed. This updates relative times and the health banner, and keeps load
 * balancers from closing the stream.
 */
const REFRESH_MS = 20_000;
/** A path that probably holds an incomplete or mistyped token. */
const LIKE_A_TOKEN = /^\/[0-9a-f]{8}/i;

const LINKS: readonly Link[] = [
  ["Documentation", "docs/"],
  ["Status", "status"],
];

export class BrowserPages {
  readonly #services: HttpServices;
  readonly #streams = new EventStreams({ topicStreamsMax: CLUSTER_STREAMS_MAX, refreshMs: REFRESH_MS });
  readonly #links: readonly Link[];
  readonly #documentation: LazyDocumentation;
  readonly #isInstalled = findProgram("quorate") !== undefined;
  readonly #checkHealth: HealthCheck;
  readonly #statusPage: ReturnType<typeof createStatusPage>;

  constructor(services: HttpServices, health: HealthCheck) {
    readAssets();
    const hasConsole = (services.access.adminKeys ?? services.signInLink) !== undefined;
    this.#links = hasConsole ? [...LINKS, ["Console", "admin"]] : LINKS;
    this.#documentation = new LazyDocumentation(this.#links, "/");
    this.#checkHealth = health;
    this.#statusPage = createStatusPage(services.discovery);
    this.#services = services;
    services.discovery.tokens.onChange(({ token }) => this.#streams.notifyChange(token));
  }

  async serveHome(c: HttpContext, status = 200, filled?: FilledForm): Promise<Response> {
    const { options, urls } = this.#services;
    const hasMembers = filled?.input.has("member") ?? getQueryParameters(c).get("by") === "members";
    const from = hasMembers ? "members" : "size";
    const content = renderHomePage(options, urls.getBaseUrl(c), getRelativeRoot(c.req.url), from, filled);
    return this.#respond(c, withHealth(content, await this.#checkHealth()), { status });
  }

  async serveStatus(c: HttpContext): Promise<Response> {
    return this.#respond(c, await this.#statusPage(await this.#checkHealth()), { here: "status" });
  }

  serveDocumentation(c: HttpContext): Promise<Response> {
    return this.#documentation.respond(c.req.url, getNodeBindings(c)?.incoming);
  }

  /** The redirect is relative, because the browser may use a different address than the members. */
  serveCreated(
    c: HttpContext,
    token: Token,
    ownerKey: string | undefined,
    isRepeat: boolean,
  ): Response | Promise<Response> {
    if (ownerKey === undefined && !isRepeat) return seeOther(token);
    return this.#respond(c, renderCreatedPage(getRelativeRoot(c.req.url), token, ownerKey, isRepeat));
  }

  /** Serves a cluster's page, or the reason why its token is missing. */
  async serveCluster(c: HttpContext): Promise<Response> {
    c.set("errorFormat", "page");
    const { token, findToken } = c.var;
    // Check this first, so that nothing waits between the read and the rendering.
    const failure = await this.#checkHealth();
    const found = await findToken(token);
    if (found.type === "live")
      return this.#respond(c, withHealth(this.#renderCluster(c, found.cluster), failure), { isLive: true });
    const root = getRelativeRoot(c.req.url);
    const content = renderMissingTokenPage(
      found.tombstone,
      root,
      this.#services.options,
      isSignedToken(token),
    );
    return this.#respond(c, withHealth(content, failure), { status: 404 });
  }

  /** Tells a cluster's page when to update itself. */
  serveEvents(c: HttpContext): Response {
    const { polls, metrics } = this.#services;
    return this.#streams.open(c, c.get("token"), (end) => {
      const forget = polls.add(c.get("credentials").from, end);
      // The client has reached its limit. The browser reconnects shortly after the stream ends.
      if (forget === undefined) end();
      metrics.openPages.inc();
      return () => {
        forget?.();
        metrics.openPages.dec();
      };
    });
  }

  serveEditResult(c: HttpContext, result: MemberChange): Promise<Response> {
    return this.#respond(c, renderEditResult(result, getRelativeRoot(c.req.url) + c.get("token")));
  }

  serveEditFailure(
    c: HttpContext,
    input: URLSearchParams,
    { status, message, headers }: V2Rejection,
  ): Promise<Response> {
    const tokenLink = getRelativeRoot(c.req.url) + c.req.param("token");
    return this.#respond(c, renderEditFailure(input, message, tokenLink), { status, headers });
  }

  serveNotFound(c: HttpContext): Promise<Response> {
    const root = getRelativeRoot(c.req.url);
    const content = LIKE_A_TOKEN.test(c.req.path)
      ? renderMissingTokenPage(undefined, root, this.#services.options, false)
      : notFoundPage(root);
    return this.#respond(c, content, { status: 404 });
  }

  serveError(c: HttpContext, { status, message, headers }: V2Rejection): Promise<Response> {
    const content = errorPage(status, message, getRelativeRoot(c.req.url), c.req.method === "POST");
    return this.#respond(c, content, { status, headers });
  }

  #renderCluster(c: HttpContext, cluster: TokenCluster): PageContent {
    const { options, discovery, dns, follower, urls } = this.#services;
    const base = urls.getBaseUrl(c);
    if (isFollowable(cluster)) follower?.noteRead(cluster.token);
    const assessment = assessCluster(cluster, discovery.systemNow(), follower);
    const view: Omit<ClusterPageData, "cluster"> = {
      observed: buildObservedStatus(this.#services, cluster, assessment),
      running: describeRunningCluster(cluster, assessment, discovery.systemNow()),
      problems: assessment?.problems ?? [],
      base,
      root: getRelativeRoot(c.req.url),
      discoveryUrl: getDiscoveryUrl(cluster, base),
      isProtected: options.access.requireOwnerKey || cluster.ownerKeyHash !== undefined,
      defaultClientPort: options.dnsClientPort,
      rules: discovery.rules,
      warnings: [
        ...listLookWarnings(this.#services, cluster),
        ...listTokenWarnings(discovery.rules, cluster),
      ],
      records: dns?.listRecords(cluster) ?? [],
      domain: dns?.getDomain(cluster),
      clientName: dns?.getClientName(cluster),
      dnsAddress: dns?.addresses[0],
      isInstalled: this.#isInstalled,
      now: discovery.systemNow(),
    };
    switch (cluster.kind) {
      case "open":
        return renderOpenTokenPage({ ...view, cluster });
      case "dns":
        return renderDnsTokenPage({ ...view, cluster });
      case "signed":
        return renderSignedTokenPage({ ...view, cluster });
      default:
        return unreachable(cluster);
    }
  }

  #respond(c: HttpContext, content: PageContent, more?: Partial<Page>): Promise<Response> {
    // Without any referrer, browsers would hide the origin of our own forms too. This policy still hides the token.
    const headers = { "Referrer-Policy": "strict-origin", ...more?.headers };
    const root = getRelativeRoot(c.req.url);
    return renderPageResponse({ links: this.#links, ...content, root, ...more, headers });
  }
}

/** Puts a banner above the content if the registry cannot be written. @param failure The health check's result. */
function withHealth({ title, main }: PageContent, failure: string | undefined): PageContent {
  const notice =
    failure === undefined
      ? ""
      : banner(
          "bad",
          "The registry cannot be written",
          html`<p>${formatMessageHtml(failure)}</p><p>New tokens and registrations may fail. Running clusters are not affected. Check the service&rsquo;s log.</p>`,
        );
  return { title, main: html`<div id="health">${notice}</div>${main}` };
}

/**
 * The page for a new token with an owner key, of which the service keeps only a hash. A repeated form gets it too, because
 * somebody who went back for a second token must not start two clusters with the first one.
 */
function renderCreatedPage(
  root: string,
  token: Token,
  ownerKey: string | undefined,
  isRepeat: boolean,
): PageContent {
  const title = "Token created";
  const detail = isRepeat ? "The form was sent more than once, and has created only one token." : "";
  const keySection =
    ownerKey &&
    html`<section aria-labelledby="owner-key">
<h2 id="owner-key">Owner key</h2>
${copyable(ownerKey, "Copy the owner key")}
<p class="hint">You need it to delete the token or a registration, and to edit a DNS token. Members do not need it.</p>
</section>`;
  const another = html`<a href="${root || "./"}"><b>Create another token</b> Each cluster needs its own</a>`;
  return {
    title,
    main: html`${verdict("good", title, html`${detail} ${ownerKey && "Save the owner key now. The token’s page does not show it."}`)}${keySection}
<nav class="guides" aria-label="Next step"><a href="${root + token}"><b>Continue to the token</b> Its URL and the start commands</a>${isRepeat ? another : ""}</nav>`,
  };
}

/** All visitors share the totals, which are read from the registry and rendered at most once in this interval. */
const CACHE_MS = 10_000;

/**
 * Returns a function that renders the public page `/status` from the health check's result. The page shows neither
 * rejected requests nor storage, which would tell an attacker how far a flood has got.
 */
function createStatusPage(discovery: Discovery): (failure: string | undefined) => Promise<PageContent> {
  const figures = cacheResult(CACHE_MS, () => readFigures(discovery));
  return async (failure) => ({
    title: "Status",
    main: html`${renderVerdict(discovery, failure)}${await figures()}`,
  });
}

function renderVerdict(discovery: Discovery, failure: string | undefined): Markup {
  if (failure !== undefined)
    return verdict(
      "bad",
      "The service is failing",
      "New tokens and registrations may fail. Running clusters are not affected.",
    );
  if (discovery.storage.state.problem !== undefined)
    return verdict(
      "warning",
      "The service is full",
      "It is rejecting new tokens for now. Members can still register with existing tokens.",
    );
  return verdict("good", "All systems operational", "You can create tokens, and members can register.");
}

async function readFigures(discovery: Discovery): Promise<Markup> {
  const view = await ActivityView.open(discovery, "month").catch((error: unknown) => {
    if (!(error instanceof EnvironmentError)) throw error;
  });
  if (view === undefined) return html`<p class="empty">The totals are unavailable.</p>`;
  const figures = await html`<section aria-labelledby="totals"><h2 id="totals">Last ${PERIOD_NAMES.month}</h2>
${view.renderCharts([view.buildCountSeries("created"), view.buildCountSeries("completed"), view.buildCountSeries("queries")])}</section>
${view.renderOutages()}`;
  return raw(String(figures));
}
