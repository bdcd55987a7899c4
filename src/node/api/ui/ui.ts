/** The routes under `/ui/`: URLs, forms and sign-in. The APIs perform and authorize every access to keys. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { createRequire } from "node:module";
import type { HttpBindings } from "@hono/node-server";
import { type Context, Hono } from "hono";
import { html } from "hono/html";
import type { Logger } from "pino";
import { Auth } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import { formatRemoteAddress } from "#lib/host-port.ts";
import { getLane } from "#lib/limits/scheduler.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { forgetRequest } from "#net/server/held-request.ts";
import { negotiateResponseKind } from "#net/web/accept.ts";
import { findAsset } from "#net/web/assets.ts";
import { banner, FORM_HEADERS, seeOther, signOutForm } from "#net/web/components.ts";
import { EventStreams } from "#net/web/event-stream.ts";
import { LazyDocumentation } from "#net/web/lazy-documentation.ts";
import { limitWaiting } from "#net/web/limit-waiting.ts";
import {
  errorPage,
  getRelativeRoot,
  type Link,
  notFoundPage,
  type Page,
  renderPageResponse,
} from "#net/web/page.ts";
import { isSameOrigin } from "../http/browser-policy.ts";
import { IncomingRequest } from "../http/request.ts";
import { type HeaderList, plainError } from "../http/response.ts";
import { runWhenClientHasRoom, sendResponse } from "../http/send.ts";
import type { V2Node } from "../v2/v2-node.ts";
import type { V3Api } from "../v3/api.ts";
import { InProcessClient, type InProcessClientOptions } from "../v3/in-process-client.ts";
import type { V3Node } from "../v3/v3-node.ts";
import { History, SAMPLE_INTERVAL_MS } from "./history.ts";
import { type KeyAccess, KeyAccessError } from "./key-access.ts";
import { changeKey, type KeyBrowser, readForm, showKeys } from "./key-requests.ts";
import type { UiPageContent } from "./keys-page.ts";
import { buildUiSessionCookie, readUiSession, renderUiSignInPage, type UiSession } from "./sign-in.ts";
import { renderNodeStatusPage, type StatusView } from "./status-page.ts";
import { type V2Access, V2Keys } from "./v2-keys.ts";
import { rethrowRpcError, V3Keys } from "./v3-keys.ts";
import { findV3Rights, type V3Rights } from "./v3-rights.ts";

export interface UiOptions extends InProcessClientOptions {
  readonly node: V2Node;
  readonly v3: V3Node;
  readonly identifyCaller: V3Api["identifyCaller"];
  /** Collects the reports of the members that respond, by member ID. Never rejects. */
  readonly reports: () => Promise<StatusView["reports"]>;
  /** `--ui-write`. */
  readonly mayWrite: boolean;
  /** The backend quota, or infinity if it is disabled. */
  readonly quotaBytes: number;
  readonly logger: Logger;
}

type UiContext = Context<{ Bindings: HttpBindings }>;

/** The path under which a node serves its web UI. */
export const UI_PREFIX = "/ui/";

/** A longer URL is rejected before it is parsed. */
const URL_LENGTH_MAX = 40_000;
const STREAMS_MAX = 100;
/** The memory that a download reserves before it reads its value: the largest value under etcd's default limit. */
const DOWNLOAD_BYTES = 1_572_864;

const STATUS = "status";

const require = createRequire(import.meta.url);
/** This library loads Node's whole web client, which a member only needs once somebody opens a page. */
const loadNodeServer = () => require("@hono/node-server") as typeof import("@hono/node-server");

export class Ui {
  readonly #options: UiOptions;
  readonly #node: V2Node;
  readonly #v2: V2Access | undefined;
  readonly #links: readonly Link[];
  readonly #app: Hono<{ Bindings: HttpBindings }>;
  #listener: ((incoming: IncomingMessage, outgoing: ServerResponse) => Promise<void>) | undefined;
  /** Sampled from the start, so that the charts are filled when a page opens. */
  readonly #history = new History();
  readonly #sampler = setInterval(() => this.#sample(), SAMPLE_INTERVAL_MS).unref();
  /** Each function ends the event stream of one open status page. */
  readonly #ends = new Set<() => void>();
  readonly #streams = new EventStreams({
    topicStreamsMax: STREAMS_MAX,
    refreshMs: SAMPLE_INTERVAL_MS,
  });

  /** @param v2 Undefined if the v2 API is disabled. */
  constructor(options: UiOptions, v2: V2Access | undefined) {
    this.#options = options;
    this.#node = options.node;
    this.#v2 = v2;
    this.#links = [
      ["Status", ""],
      ["Keys", "keys"],
      ...(v2 === undefined ? [] : [["v2 keys", "v2"] as const]),
      ["Documentation", "docs/"],
    ];
    this.#app = this.#createApp();
    this.#sample();
  }

  /**
   * Serves a request under `/ui/`.
   * @param extra Headers that are added to every response.
   */
  handle(incoming: IncomingMessage, outgoing: ServerResponse, extra: HeaderList): void {
    if ((incoming.url ?? "").length > URL_LENGTH_MAX) {
      const tooLong = plainError(414, `the URL is too long; the limit is ${URL_LENGTH_MAX} characters`);
      sendResponse(outgoing, tooLong, extra);
      return;
    }
    for (let at = 0; at < extra.length; at += 2) outgoing.setHeader(extra[at] ?? "", extra[at + 1] ?? "");
    this.#listener ??= loadNodeServer().getRequestListener(this.#app.fetch);
    void this.#listener(incoming, outgoing);
  }

  /** Ends the sampling, and the live updates of open pages. */
  close(): void {
    clearInterval(this.#sampler);
    for (const end of this.#ends) end();
  }

  #sample(): void {
    const { kv, backend } = this.#options.v3.machine;
    this.#history.add({
      at: performance.now(),
      size: backend.size,
      changes: kv.revision,
      reads: kv.counts.ranges,
    });
  }

  #createApp(): Hono<{ Bindings: HttpBindings }> {
    const app = new Hono<{ Bindings: HttpBindings }>();
    // Browsers send Origin with every POST. Not even a page that `--cors` allows may use the session's cookie.
    // hono/csrf would let such a page through, because it only checks requests that have the content type of a form.
    app.use(async (c, next) => {
      if (c.req.method === "GET" || c.req.method === "HEAD" || isSameOrigin(c.env.incoming.headers))
        return next();
      return this.#sendErrorPage(
        c,
        403,
        "The request came from another site. Use the form on this member’s own page.",
      );
    });
    app.get("/ui/", (c) => this.#serveStatus(c));
    for (const api of ["keys", ...(this.#v2 === undefined ? [] : ["v2" as const])] as const) {
      app.get(`/ui/${api}`, async (c) => {
        if (c.req.query("download") !== undefined)
          await new Promise<void>((resolve) =>
            runWhenClientHasRoom(c.env.outgoing, DOWNLOAD_BYTES, [], resolve),
          );
        return this.#sendKeys(c, await showKeys(c.req, this.#createBrowser(c, api)));
      });
      app.post(`/ui/${api}`, async (c) =>
        this.#sendKeys(c, await changeKey(c.req, this.#createBrowser(c, api))),
      );
    }
    app.post("/ui/sign-in", (c) => this.#serveSignIn(c));
    app.post("/ui/sign-out", (c) =>
      seeOther("keys?signed-out", buildUiSessionCookie(c.env.incoming, this.#node.clusterId, "", "")),
    );
    app.get("/ui/assets/:name", (c) => {
      const asset = findAsset(c.req.param("name"));
      return asset === undefined ? c.notFound() : new Response(asset.body, { headers: asset.headers });
    });
    const documentation = new LazyDocumentation(this.#links, UI_PREFIX);
    app.get("/ui/docs/*", limitWaiting(), (c) => documentation.respond(c.req.url, c.env.incoming));
    app.notFound((c) =>
      this.#sendPage(c, notFoundPage(getRelativeRoot(c.req.url, UI_PREFIX)), { status: 404 }),
    );
    app.onError((error, c) => {
      if (error instanceof KeyAccessError) return this.#sendErrorPage(c, 400, error.message);
      logBug(this.#options.logger, `${c.req.method} ${c.req.path}`, error);
      return this.#sendErrorPage(c, 500, "An internal error occurred. Check this member’s log.");
    });

    return app;
  }

  async #serveStatus(c: UiContext): Promise<Response> {
    if (negotiateResponseKind(c.req.header("accept")) !== "events" || c.req.method !== "GET")
      return this.#sendPage(c, await this.#renderStatus(), { isLive: true });
    forgetRequest(c.env.incoming);
    return this.#streams.open(c, STATUS, (end) => {
      this.#ends.add(end);
      return () => this.#ends.delete(end);
    });
  }

  async #serveSignIn(c: UiContext): Promise<Response> {
    const form = await readForm(c.req);
    const place = form.get("place") ?? "";
    const returnTo = /^(?:keys|v2)(?:\?[!-~]*)?$/.test(place) ? place : "keys";
    try {
      await this.#signIn(c, form);
      return seeOther(returnTo);
    } catch (error) {
      if (!(error instanceof KeyAccessError)) throw error;
      const failure = banner("bad", "Sign-in failed", html`${error.message}`);
      return this.#sendKeys(c, renderUiSignInPage(returnTo, form.get("name") ?? "", failure));
    }
  }

  /** Checks the name and password in a form, and adds the session's cookie to the response. @throws KeyAccessError */
  async #signIn(c: UiContext, form: URLSearchParams): Promise<UiSession> {
    const { incoming, outgoing } = c.env;
    const name = form.get("name") ?? "";
    const password = form.get("password") ?? "";
    const session = readUiSession(incoming, this.#node.clusterId);
    try {
      const client = this.#createClient(c, { ...session, token: undefined });
      const { token } = await client.call(Auth.method.authenticate, { name, password });
      outgoing.setHeader("Set-Cookie", buildUiSessionCookie(incoming, this.#node.clusterId, name, token));
      return { ...session, user: name, token };
    } catch (error) {
      throw error instanceof RpcError ? new KeyAccessError("signIn", error.message) : error;
    }
  }

  #sendKeys(c: UiContext, content: UiPageContent | Response): Promise<Response> | Response {
    return content instanceof Response ? content : this.#sendPage(c, this.#withLeaderBanner(content));
  }

  #sendPage(c: UiContext, content: UiPageContent, more: Partial<Page> = {}): Promise<Response> {
    const { user, token } = readUiSession(c.env.incoming, this.#node.clusterId);
    const root = getRelativeRoot(c.req.url, UI_PREFIX);
    return renderPageResponse({
      links: this.#links,
      here: c.req.path.slice(UI_PREFIX.length),
      root,
      ...content,
      ...(token === undefined ? {} : { aside: signOutForm(user, `${root}sign-out`) }),
      ...more,
      headers: { ...FORM_HEADERS, ...content.headers },
    });
  }

  async #renderStatus(): Promise<UiPageContent> {
    const reports = await this.#options.reports();
    return renderNodeStatusPage({ ...this.#options, reports, rates: this.#history.computeRates() });
  }

  #createClient(c: UiContext, session: UiSession): InProcessClient {
    return new InProcessClient(this.#options, {
      token: session.token,
      commonName: session.commonName,
      remoteAddress: formatRemoteAddress(c.env.incoming.socket),
      lane: getLane(c.env.incoming),
    });
  }

  #createBrowser(c: UiContext, api: KeyBrowser["api"]): KeyBrowser {
    const session = readUiSession(c.env.incoming, this.#node.clusterId);
    // Enabling v2 users is not enough: it creates the role `guest`, which may still do everything without a password.
    const isGuest = c.req.header("authorization") === undefined && session.commonName === undefined;
    const isV2Open = api === "v2" && (isGuest || this.#v2?.authorizer.isEnabled === false);
    return {
      api,
      user: session.user,
      mayWrite: this.#options.mayWrite,
      hasLeader: this.#node.leader !== 0n,
      isUnprotected: isV2Open && this.#options.v3.machine.auth.isEnabled,
      open: async (form) => this.#openKeys(c, api, form?.has("name") ? await this.#signIn(c, form) : session),
    };
  }

  async #openKeys(c: UiContext, api: KeyBrowser["api"], session: UiSession): Promise<KeyAccess> {
    const rights = await this.#findRights(session).catch(rethrowRpcError);
    if (api === "keys" || this.#v2 === undefined)
      return new V3Keys(this.#createClient(c, session), this.#node.leader !== 0n, rights);
    // etcd's v3 users do not protect the v2 API. But whoever has enabled them expects that no page is open any longer.
    if (!rights.isRoot)
      throw new KeyAccessError("denied", "Only a user with the role root may open the v2 keys here.");
    const request = new IncomingRequest(c.env.incoming);
    const { authorizer } = this.#v2;
    const roles = authorizer.isEnabled ? await authorizer.findRoles(request) : undefined;
    return new V2Keys(this.#node, this.#v2, request, roles);
  }

  async #findRights({ token, commonName }: UiSession): Promise<V3Rights> {
    const metadata = (name: string): string | undefined => (name === "token" ? token : undefined);
    const caller = await this.#options.identifyCaller({ metadata, commonName });
    return findV3Rights(this.#options.v3.machine.auth, caller);
  }

  #withLeaderBanner(content: UiPageContent): UiPageContent {
    if (this.#node.leader !== 0n) return content;
    const text = html`Writes are unavailable, and keys may be out of date. See <a href="./">the status</a>.`;
    return { ...content, main: html`${banner("bad", "No leader", text)}${content.main}` };
  }

  #sendErrorPage(c: UiContext, code: number, message: string): Promise<Response> {
    const content = errorPage(code, message, getRelativeRoot(c.req.url, UI_PREFIX));
    return this.#sendPage(c, this.#withLeaderBanner(content), { status: code });
  }
}
