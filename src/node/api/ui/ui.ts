/** The routes under `/ui/`: URLs, forms and sign-in. The APIs perform and authorize every access to keys. */
import type { IncomingMessage } from "node:http";
import type { Http2ServerRequest } from "node:http2";
import { getRequestListener, type HttpBindings } from "@hono/node-server";
import { type Context, Hono } from "hono";
import { html } from "hono/html";
import { logBug } from "../../../lib/log-bug.ts";
import type { Logger } from "../../../lib/logger.ts";
import { RpcError } from "../../../wire/proto/rpc-error.ts";
import { wantedBy } from "../../../wire/web/accept.ts";
import { findAsset } from "../../../wire/web/assets.ts";
import { findDocument } from "../../../wire/web/documents.ts";
import { EventStreams, type View } from "../../../wire/web/event-stream.ts";
import { type Link, type Markup, type Page, pageResponse } from "../../../wire/web/page.ts";
import { NodeExchange } from "../http/exchange.ts";
import type { Outgoing } from "../http/send.ts";
import type { NodePort } from "../v2/node-port.ts";
import type { V3NodePort } from "../v3/node-port.ts";
import { History } from "./history.ts";
import { KEY_LENGTH_MAX, type Keys, KeysRefusal } from "./keys.ts";
import { addressOf, type Content, keyPage, levelPage, missingPage } from "./keys-page.ts";
import { UI_PREFIX } from "./lazy-ui.ts";
import { type CallsOptions, OwnCalls } from "./own-calls.ts";
import { isOwnPage, type Session, sessionCookie, sessionOf } from "./session.ts";
import { deniedPage, signInPage } from "./sign-in-page.ts";
import { statusPage } from "./status-page.ts";
import { type V2Access, v2Keys } from "./v2-keys.ts";
import { v3Keys } from "./v3-keys.ts";

export type { V2Access } from "./v2-keys.ts";

export interface UiOptions extends CallsOptions {
  readonly node: NodePort;
  readonly v3: V3NodePort;
  /** `--ui-write`. */
  readonly mayWrite: boolean;
  /** The backend quota, or infinity if it is disabled. */
  readonly quotaBytes: number;
  readonly logger: Logger;
}

export interface Ui {
  handle(incoming: IncomingMessage | Http2ServerRequest, outgoing: Outgoing): void;
  close(): void;
}

type UiContext = Context<{ Bindings: HttpBindings }>;

/** How often an open status page is refreshed and a sample is taken. */
const REFRESH_MS = 2000;
const STREAMS_MAX = 100;
/** An editable value has up to 16,000 characters, and URL encoding can turn each into nine bytes. */
const FORM_BYTES_MAX = 160_000;

const KEY_TOO_LONG = `These pages handle keys of up to ${KEY_LENGTH_MAX} characters. Use etcdctl for longer keys.`;

const STATUS = "status";

/** @param v2 Undefined: the v2 API is not served. */
export function createUi(options: UiOptions, v2: V2Access | undefined): Ui {
  const { node, v3, mayWrite, quotaBytes, logger } = options;
  const history = new History();
  const ends = new Set<() => void>();
  const streams = new EventStreams({
    streamsMax: STREAMS_MAX,
    topicStreamsMax: STREAMS_MAX,
    refreshMs: REFRESH_MS,
    onError: (error) => logBug(logger, `GET ${UI_PREFIX}`, error),
  });
  const links: readonly Link[] = [
    ["quorate", ""],
    ["Keys", "keys"],
    ...(v2 === undefined ? [] : [["v2 keys", "v2"] as const]),
    ["Documentation", "docs/operating.md"],
  ];

  const answer = (c: UiContext, content: Content, more: Partial<Page> = {}): Promise<Response> => {
    const { user, token } = sessionOf(c.env.incoming, node.clusterId);
    return pageResponse({
      links,
      here: c.req.path.slice(UI_PREFIX.length),
      root: "",
      ...content,
      ...(token === undefined ? {} : { aside: signedIn(user) }),
      ...more,
      // With a stricter policy, browsers would withhold the Origin that `isOwnPage` checks.
      headers: { "Referrer-Policy": "same-origin", ...more.headers },
    });
  };

  const status = (): Content => {
    const { kv } = v3.machine;
    history.add({
      at: performance.now(),
      size: v3.machine.backend.size,
      changes: kv.revision,
      reads: kv.counts.ranges,
    });
    return statusPage({ node, v3, quotaBytes, rates: history.rates() });
  };

  const callsOf = (c: UiContext, session: Session): OwnCalls => {
    const { remoteAddress = "", remotePort } = c.env.incoming.socket;
    return new OwnCalls(options, {
      token: session.token,
      commonName: session.commonName,
      remoteAddress: `${remoteAddress}:${remotePort}`,
    });
  };

  const keysOf = (c: UiContext, api: "keys" | "v2"): Keys =>
    api === "v2" && v2 !== undefined
      ? v2Keys(node, v2, new NodeExchange(c.env.incoming, "", ""))
      : v3Keys(callsOf(c, sessionOf(c.env.incoming, node.clusterId)));

  const show = async (c: UiContext, keys: Keys): Promise<Response> => {
    const { key, folder = "", from = "" } = c.req.query();
    if ([key ?? "", folder, from].some(({ length }) => length > KEY_LENGTH_MAX))
      return refuse(c, 414, KEY_TOO_LONG);
    if (key === undefined) return answer(c, levelPage(folder, await keys.level(folder, from), mayWrite));
    const found = await keys.find(key);
    return found === undefined
      ? answer(c, missingPage(key, mayWrite), { status: 404 })
      : answer(c, keyPage(found, mayWrite));
  };

  const change = async (c: UiContext, keys: Keys): Promise<Response> => {
    if (!mayWrite)
      return refuse(c, 403, "This node was started without --ui-write: keys can only be read here.");
    const form = await formOf(c);
    const [key, revision] = [form.get("key") ?? "", Number(form.get("revision"))];
    if (!Number.isSafeInteger(revision) || revision < 0)
      return refuse(c, 400, "The form does not say which revision of the key it changes.");
    if (key.length > KEY_LENGTH_MAX) return refuse(c, 400, KEY_TOO_LONG);
    const isDeletion = form.has("delete");
    const value = (form.get("value") ?? "").replaceAll("\r\n", "\n");
    if (await keys.change(key, revision, isDeletion ? undefined : value)) {
      const folder = key.slice(0, key.lastIndexOf("/") + 1);
      return seeOther(addressOf(isDeletion ? { folder } : { key }));
    }
    const found = await keys.find(key);
    return found === undefined
      ? answer(c, missingPage(key, mayWrite), { status: 409 })
      : answer(
          c,
          keyPage(
            found,
            mayWrite,
            "Not saved: somebody has changed this key meanwhile. This is what it is now.",
          ),
          { status: 409 },
        );
  };

  const refuse = (c: UiContext, code: number, sentence: string): Promise<Response> => {
    const title = "This was refused";
    return answer(
      c,
      { title, main: html`<h1>${title}</h1><p class="refusal">${sentence}</p>` },
      { status: code },
    );
  };

  /** Responds to a rejection with a sign-in prompt, or with the list of keys that the user may read. */
  const explain = async (c: UiContext, api: "keys" | "v2", error: unknown): Promise<Response> => {
    if (!(error instanceof KeysRefusal)) throw error;
    if (error.reason === "failed") return refuse(c, 503, error.message);
    if (api === "v2") {
      // The browser then prompts for name and password, and sends them with each request.
      const headers = { "WWW-Authenticate": 'Basic realm="v2 keys", charset="UTF-8"' };
      const title = "Sign in";
      return answer(
        c,
        { title, main: html`<h1>${title}</h1><p>${error.message}</p>` },
        { status: 401, headers },
      );
    }
    const place = `keys${new URL(c.req.url).search}`;
    if (error.reason === "signIn") return answer(c, signInPage(place), { status: 401 });
    const session = sessionOf(c.env.incoming, node.clusterId);
    const permissions = await callsOf(c, session).permissionsOf(session.user).catch(onlyRefusals);
    return answer(c, deniedPage(session.user, permissions), { status: 403 });
  };

  const app = new Hono<{ Bindings: HttpBindings }>();
  app.use(async (c, next) => {
    if (c.req.method === "GET" || c.req.method === "HEAD" || isOwnPage(c.env.incoming)) return next();
    return refuse(c, 403, "This request does not come from a page of this node.");
  });
  app.get("/ui/", (c) => {
    if (wantedBy(c.req.header("accept")) !== "events" || c.req.method !== "GET")
      return answer(c, status(), { live: "seen" });
    const render = async (): Promise<View> => ({ content: String(await status().main), over: false });
    return streams.open(STATUS, "", render, (end) => {
      ends.add(end);
      return () => ends.delete(end);
    });
  });
  for (const api of ["keys", ...(v2 === undefined ? [] : ["v2" as const])] as const) {
    app.get(`/ui/${api}`, (c) => show(c, keysOf(c, api)).catch((error: unknown) => explain(c, api, error)));
    app.post(`/ui/${api}`, (c) =>
      change(c, keysOf(c, api)).catch((error: unknown) => explain(c, api, error)),
    );
  }
  app.post("/ui/sign-in", async (c) => {
    const form = await formOf(c);
    const [name, place] = [form.get("name") ?? "", form.get("place") ?? ""];
    try {
      const session = sessionOf(c.env.incoming, node.clusterId);
      const token = await callsOf(c, session).authenticate(name, form.get("password") ?? "");
      const cookie = sessionCookie(c.env.incoming, node.clusterId, name, token);
      return seeOther(/^keys(\?|$)/.test(place) ? place : "keys", cookie);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      return answer(c, signInPage(place, error.message), { status: 401 });
    }
  });
  app.post("/ui/sign-out", (c) => seeOther("./", sessionCookie(c.env.incoming, node.clusterId, "", "")));
  app.get("/ui/assets/:name", (c) => {
    const asset = findAsset(c.req.param("name"));
    return asset === undefined ? c.notFound() : new Response(asset.body, { headers: asset.headers });
  });
  app.get("/ui/docs/:name", (c) => {
    const text = findDocument(c.req.param("name"));
    return text === undefined
      ? c.notFound()
      : new Response(text, { headers: { "Content-Type": "text/plain; charset=utf-8" } });
  });
  app.notFound((c) => refuse(c, 404, "There is no such page."));
  app.onError((error, c) => {
    if (error instanceof KeysRefusal) return refuse(c, 400, error.message);
    logBug(logger, `${c.req.method} ${c.req.path}`, error);
    return refuse(c, 500, "Something went wrong here; the log of this node says what.");
  });

  const listener = getRequestListener(app.fetch);
  return {
    handle: (incoming, outgoing) => void listener(incoming, outgoing),
    close() {
      for (const end of ends) end();
    },
  };
}

function signedIn(user: string): Markup {
  return html`<form method="post" action="sign-out">${user} <button class="plain">Sign out</button></form>`;
}

function seeOther(place: string, cookie?: string): Response {
  const headers = new Headers({ Location: place, "Cache-Control": "no-store" });
  if (cookie !== undefined) headers.set("Set-Cookie", cookie);
  return new Response(null, { status: 303, headers });
}

async function formOf(c: UiContext): Promise<URLSearchParams> {
  const length = Number(c.req.header("content-length") ?? Number.POSITIVE_INFINITY);
  if (length > FORM_BYTES_MAX) throw new KeysRefusal("failed", "The form is too long.");
  return new URLSearchParams(await c.req.text());
}

function onlyRefusals(error: unknown): readonly [] {
  if (error instanceof RpcError) return [];
  throw error;
}
