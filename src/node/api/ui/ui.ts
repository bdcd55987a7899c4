/** The routes under `/ui/`: URLs, forms and sign-in. The APIs perform and authorize every access to keys. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { unescape } from "node:querystring";
import { getRequestListener, type HttpBindings } from "@hono/node-server";
import { type Context, Hono } from "hono";
import { html } from "hono/html";
import type { Logger } from "pino";
import { type Permission, Permission_Type } from "#etcd-api/proto/gen/auth_pb.ts";
import { Auth } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import { formatRemoteAddress } from "#lib/host-port.ts";
import { getLane } from "#lib/limits/scheduler.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { forgetRequest } from "#net/server/held-request.ts";
import { negotiateResponseKind } from "#net/web/accept.ts";
import { findAsset } from "#net/web/assets.ts";
import { banner, FORM_HEADERS, seeOther, signOutForm, verdict } from "#net/web/components.ts";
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
import { parseForm } from "#net/web/parse-form.ts";
import { isSameOrigin } from "../http/browser-policy.ts";
import { IncomingRequest, isEncrypted } from "../http/request.ts";
import { type HeaderList, plainError } from "../http/response.ts";
import { sendResponse } from "../http/send.ts";
import type { V2Node } from "../v2/v2-node.ts";
import { InProcessClient, type InProcessClientOptions } from "../v3/in-process-client.ts";
import type { V3Node } from "../v3/v3-node.ts";
import { History, SAMPLE_INTERVAL_MS } from "./history.ts";
import { KEY_LENGTH_MAX, type KeyAccess, KeyAccessError } from "./key-access.ts";
import { formatKeyText } from "./key-text.ts";
import {
  buildQueryLink,
  renderFolderPage,
  renderKeyPage,
  renderMissingKeyPage,
  type UiPageContent,
} from "./keys-page.ts";
import { renderNodeStatusPage, type StatusView } from "./status-page.ts";
import { type V2Access, V2Keys } from "./v2-keys.ts";
import { V3Keys } from "./v3-keys.ts";

export interface UiOptions extends InProcessClientOptions {
  readonly node: V2Node;
  readonly v3: V3Node;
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
/** An editable value has up to 16,000 characters, and URL encoding can turn each into nine bytes. */
const FORM_BYTES_MAX = 160_000;

const KEY_TOO_LONG = `These pages handle keys of up to ${KEY_LENGTH_MAX} characters. Use quorate ctl for longer keys.`;

const TIMEOUT = /^(?:context deadline exceeded|etcdserver: request timed out)/;
const TIMED_OUT = "The request timed out. A change may still be applied, so check the key before you retry.";

const STATUS = "status";

export class Ui {
  readonly #options: UiOptions;
  readonly #node: V2Node;
  readonly #v2: V2Access | undefined;
  readonly #links: readonly Link[];
  readonly #listener: ReturnType<typeof getRequestListener>;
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
    this.#listener = getRequestListener(this.#createApp().fetch);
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
      app.get(`/ui/${api}`, (c) =>
        this.#show(c, this.#createKeyAccess(c, api)).catch((error: unknown) =>
          this.#handleAccessError(c, api, error),
        ),
      );
      app.post(`/ui/${api}`, (c) =>
        this.#change(c, this.#createKeyAccess(c, api)).catch((error: unknown) =>
          this.#handleAccessError(c, api, error),
        ),
      );
    }
    app.post("/ui/sign-in", (c) => this.#signIn(c));
    app.post("/ui/sign-out", (c) =>
      seeOther("./", buildUiSessionCookie(c.env.incoming, this.#node.clusterId, "", "")),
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

  async #signIn(c: UiContext): Promise<Response> {
    const form = await readForm(c);
    const name = form.get("name") ?? "";
    const returnTo = form.get("place") ?? "";
    try {
      const session = readUiSession(c.env.incoming, this.#node.clusterId);
      const password = form.get("password") ?? "";
      const { token } = await this.#createClient(c, session).call(Auth.method.authenticate, {
        name,
        password,
      });
      const cookie = buildUiSessionCookie(c.env.incoming, this.#node.clusterId, name, token);
      return seeOther(/^keys(\?|$)/.test(returnTo) ? returnTo : "keys", cookie);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      return this.#sendPage(c, renderUiSignInPage(returnTo, error.message, name), { status: 401 });
    }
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
      headers: { ...FORM_HEADERS, ...more.headers },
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

  #createKeyAccess(c: UiContext, api: "keys" | "v2"): KeyAccess {
    return api === "v2" && this.#v2 !== undefined
      ? new V2Keys(this.#node, this.#v2, new IncomingRequest(c.env.incoming))
      : new V3Keys(
          this.#createClient(c, readUiSession(c.env.incoming, this.#node.clusterId)),
          this.#node.leader !== 0n,
        );
  }

  async #show(c: UiContext, keys: KeyAccess): Promise<Response> {
    const { mayWrite } = this.#options;
    const { key = "", folder = "", from = "", raw } = c.req.query();
    if ([key, folder, from].some(({ length }) => length > KEY_LENGTH_MAX))
      return this.#sendErrorPage(c, 414, KEY_TOO_LONG);
    if (key === "")
      return this.#sendPage(
        c,
        this.#withLeaderBanner(renderFolderPage(folder, await keys.listFolder(folder, from), mayWrite)),
      );
    const found = await keys.find(key);
    return found === undefined
      ? this.#sendPage(c, this.#withLeaderBanner(renderMissingKeyPage(key, mayWrite)), { status: 404 })
      : this.#sendPage(c, this.#withLeaderBanner(renderKeyPage(found, mayWrite, raw !== undefined)));
  }

  #withLeaderBanner(content: UiPageContent): UiPageContent {
    if (this.#node.leader !== 0n) return content;
    const text = html`Writes are unavailable, and keys may be out of date. See <a href="./">the status</a>.`;
    return { ...content, main: html`${banner("bad", "No leader", text)}${content.main}` };
  }

  async #change(c: UiContext, keys: KeyAccess): Promise<Response> {
    const { mayWrite } = this.#options;
    if (!mayWrite)
      return this.#sendErrorPage(
        c,
        403,
        "These pages are read-only. Start the member with --ui-write to edit keys.",
      );
    const form = await readForm(c);
    const key = form.get("key") ?? "";
    const revision = Number(form.get("revision"));
    if (!Number.isSafeInteger(revision) || revision < 0)
      return this.#sendErrorPage(c, 400, "The form has no valid revision. Reload the key and try again.");
    if (key.length > KEY_LENGTH_MAX) return this.#sendErrorPage(c, 400, KEY_TOO_LONG);
    const isDeletion = form.has("delete");
    const value = (form.get("value") ?? "").replaceAll("\r\n", "\n");
    if (await keys.change(key, revision, isDeletion ? undefined : value)) {
      const folder = key.slice(0, key.lastIndexOf("/") + 1);
      return seeOther(buildQueryLink(isDeletion ? { folder } : { key }));
    }
    const found = await keys.find(key);
    const note = "Another client changed this key first. Review its current value below and try again.";
    const content =
      found === undefined ? renderMissingKeyPage(key, mayWrite) : renderKeyPage(found, mayWrite, true, note);
    return this.#sendPage(c, content, { status: 409 });
  }

  #sendErrorPage(c: UiContext, code: number, message: string): Promise<Response> {
    const content = errorPage(code, message, getRelativeRoot(c.req.url, UI_PREFIX));
    return this.#sendPage(c, this.#withLeaderBanner(content), { status: code });
  }

  /** Turns a `KeyAccessError` into an error page, a sign-in prompt, or a list of the keys that the user may read. */
  async #handleAccessError(c: UiContext, api: "keys" | "v2", error: unknown): Promise<Response> {
    if (!(error instanceof KeyAccessError)) throw error;
    if (error.reason === "failed")
      return this.#sendErrorPage(c, 503, TIMEOUT.test(error.message) ? TIMED_OUT : error.message);
    if (api === "v2") {
      // The browser then prompts for name and password, and sends them with each request.
      const headers = { "WWW-Authenticate": 'Basic realm="v2 keys", charset="UTF-8"' };
      const title = "Sign in";
      return this.#sendPage(
        c,
        { title, main: html`<h1>${title}</h1><p>${error.message}</p>` },
        { status: 401, headers },
      );
    }
    const returnTo = `keys${new URL(c.req.url).search}`;
    if (error.reason === "signIn") return this.#sendPage(c, renderUiSignInPage(returnTo), { status: 401 });
    const session = readUiSession(c.env.incoming, this.#node.clusterId);
    const permissions = await listPermissions(this.#createClient(c, session), session.user).catch(
      ignoreRpcError,
    );
    return this.#sendPage(c, renderDeniedPage(session.user, permissions), { status: 403 });
  }
}

/** Lists a user's permissions. Every user may read their own roles and the permissions of those roles. */
async function listPermissions(client: InProcessClient, name: string): Promise<readonly Permission[]> {
  const { roles } = await client.call(Auth.method.userGet, { name });
  const permissions: Permission[] = [];
  for (const role of roles) permissions.push(...(await client.call(Auth.method.roleGet, { role })).perm);
  return permissions;
}

async function readForm(c: UiContext): Promise<URLSearchParams> {
  const length = Number(c.req.header("content-length") ?? Number.POSITIVE_INFINITY);
  if (length > FORM_BYTES_MAX)
    throw new KeyAccessError(
      "failed",
      `The form is larger than ${FORM_BYTES_MAX} bytes. Use quorate ctl for large values.`,
    );
  const form = parseForm(await c.req.text());
  if (form === undefined)
    throw new KeyAccessError("failed", "The form has too many fields. Reload the page.");
  return form;
}

function ignoreRpcError(error: unknown): readonly [] {
  if (error instanceof RpcError) return [];
  throw error;
}

interface UiSession {
  /** The user name, or "" for an anonymous user. */
  readonly user: string;
  readonly token: string | undefined;
  /** The common name of the client's certificate. */
  readonly commonName: string | undefined;
}

/**
 * Identifies the user of a page by a v3 auth token in a cookie, or else by the client certificate. The node stores no
 * sessions, and the token expires like any other.
 * @param clusterId Part of the cookie name. Cookies ignore ports, so clusters on one host would otherwise collide.
 */
function readUiSession(incoming: IncomingMessage, clusterId: bigint): UiSession {
  const [commonName] = new IncomingRequest(incoming).getCertificateNames();
  const pairs = (incoming.headers.cookie ?? "").split(/; */);
  const value = pairs.find((pair) => pair.startsWith(`${getCookieName(clusterId)}=`))?.split("=")[1] ?? "";
  const [user = "", token] = value.split(":").map((text) => unescape(text));
  return token === undefined || token === ""
    ? { user: commonName ?? "", token: undefined, commonName }
    : { user, token, commonName };
}

/** Returns the Set-Cookie value. Scripts and other sites cannot use the cookie. An empty token ends the session. */
function buildUiSessionCookie(
  incoming: IncomingMessage,
  clusterId: bigint,
  user: string,
  token: string,
): string {
  const value = [user, token].map(encodeURIComponent).join(":");
  const secure = isEncrypted(incoming.socket) ? "; Secure" : "";
  const end = token === "" ? "; Max-Age=0" : "";
  // Without a Path, the browser sends the cookie to `/ui/` only and not to the API.
  return `${getCookieName(clusterId)}=${value}; HttpOnly; SameSite=Strict${secure}${end}`;
}

const getCookieName = (clusterId: bigint): string => `quorate-${clusterId.toString(16)}`;

/**
 * Renders the sign-in form.
 * @param returnTo The relative URL to open after signing in.
 * @param failure Why the last attempt failed.
 */
function renderUiSignInPage(returnTo: string, failure?: string, name = ""): UiPageContent {
  return {
    title: "Sign in",
    main: html`<div class="card narrow"><h1>Sign in</h1>
${failure === undefined ? html`<p class="hint">Authentication is enabled. Sign in as an etcd user to browse keys.</p>` : banner("bad", "Sign-in failed", html`${failure}`)}
<form method="post" action="sign-in" class="fields"><input type="hidden" name="place" value="${returnTo}"><label>User name<input name="name" value="${name}" required autocomplete="username" autocapitalize="off" spellcheck="false"></label><label>Password<input name="password" type="password" autocomplete="current-password"></label><button>Sign in</button></form></div>`,
  };
}

/**
 * Renders "Permission denied", with links to the keys that the user may read.
 * @param permissions The user's permissions, if they are known.
 */
function renderDeniedPage(user: string, permissions: readonly Permission[] = []): UiPageContent {
  const readable = permissions.filter(({ permType }) => permType !== Permission_Type.WRITE);
  const title = "Permission denied";
  return {
    title,
    main: html`${verdict("bad", title, `${user === "" ? "This user" : user} has no role that allows this request. Ask an administrator for one, or sign in as another user.`)}${
      readable.length === 0
        ? ""
        : html`<h2>Keys that you can read</h2><ul class="keys">${readable.map(({ key, rangeEnd }) => {
            const text = formatKeyText(key);
            const address = buildQueryLink(rangeEnd.length === 0 ? { key: text } : { folder: text });
            return html`<li${rangeEnd.length === 0 ? "" : html` class="folder"`}><a href="${address}">${text}</a></li>`;
          })}</ul>`
    }`,
  };
}
