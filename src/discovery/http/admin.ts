/** The admin API, whose results are JSON and whose errors are plain text. All other paths below `/admin` are the console. */
import { Hono } from "hono";
import {
  NETWORKS_MAX,
  PAGE_TOKENS_MAX,
  type PurgeResult,
  type StorageUse,
  type TokenDetails,
  type TokenList,
} from "#discovery-api/messages/admin-api.ts";
import { boolean, integer, text } from "#lib/flags/flags.ts";
import { createOwnerKey } from "../access/access.ts";
import { EXTENSION, PURGE_FILTERS, TOKEN_FILTERS, withoutDefault } from "../rules/admin/admin-parameters.ts";
import type { Token, TokenCluster } from "../rules/cluster.ts";
import { rejectMissingToken } from "../rules/token-state.ts";
import { createConsole } from "./console/console.ts";
import {
  type App,
  type HttpContext,
  type HttpEnv,
  type HttpMiddleware,
  type HttpServices,
  OWNER_KEY_HEADER,
} from "./context.ts";
import { allowOnly } from "./middleware.ts";
import { readCreateRequest } from "./new.ts";
import {
  defineFromFlags,
  getAllParameters,
  getQueryParameters,
  ParameterError,
  parseParameters,
} from "./parameters.ts";
import { decodePath, getDiscoveryUrl } from "./paths.ts";
import { serveTargets } from "./prometheus-targets.ts";
import { JSON_TYPE, NO_STORE } from "./responses.ts";
import { buildTokenStatus } from "./status.ts";
import { requireLive } from "./token.ts";
import { summarizeToken } from "./token-summary.ts";

const CURSOR = text("the `next` of the previous response");

export const LIST_PARAMETERS = defineFromFlags({
  ...TOKEN_FILTERS,
  hash: withoutDefault(text("only the token with this hash")),
  limit: integer("maximum number of tokens", 100, 1, PAGE_TOKENS_MAX),
  cursor: CURSOR,
});
export const EXTEND_PARAMETERS = defineFromFlags({ extend: EXTENSION });
export const OWNER_KEY_PARAMETERS = defineFromFlags({
  replace: boolean("replace the token's owner key, which then stops working"),
});
export const STORAGE_PARAMETERS = defineFromFlags({
  limit: integer("maximum number of networks", 100, 1, NETWORKS_MAX),
});
export const PURGE_PARAMETERS = defineFromFlags({
  ...PURGE_FILTERS,
  confirm: boolean("delete the tokens, instead of only counting them"),
  cursor: CURSOR,
});

export function adminRoutes(services: HttpServices): App {
  const requireKey: HttpMiddleware = (c, next) => {
    c.set("caller", services.access.authenticateAdmin(c.get("credentials")));
    return next();
  };
  const consoleApp = createConsole(services);
  return new Hono<HttpEnv>()
    .get("/tokens", requireKey, (c) => listTokens(services, c))
    .all(allowOnly("GET, HEAD"))
    .get("/tokens/:token{.+}", requireKey, (c) => showToken(services, c))
    .put(requireKey, (c) => restoreToken(services, c))
    .patch(requireKey, (c) => extendToken(services, c))
    .delete(requireKey, (c) => deleteToken(services, c))
    .all(allowOnly("GET, PUT, PATCH, DELETE, HEAD"))
    .post("/owner-keys/:token{.+}", requireKey, (c) => issueOwnerKey(services, c))
    .all(allowOnly("POST"))
    .get("/targets", requireKey, (c) => serveTargets(services, c))
    .all(allowOnly("GET, HEAD"))
    .get("/storage", requireKey, (c) => showStorage(services, c))
    .all(allowOnly("GET, HEAD"))
    .post("/storage/purge", requireKey, (c) => purgeTokens(services, c))
    .all(allowOnly("POST"))
    .all("/*", (c) => consoleApp.fetch(c.req.raw, c.env));
}

/** Responds with one step of a search. */
async function listTokens({ discovery, follower }: HttpServices, c: HttpContext): Promise<Response> {
  const given = parseParameters(LIST_PARAMETERS, getQueryParameters(c));
  const { clusters, next } = await discovery.tokens.list({
    ...given,
    createdBy: given["created-by"],
    olderThanMs: given["older-than"],
    newerThanMs: given["newer-than"],
    cursor: decodeCursor(given.cursor),
    watcher: follower,
  });
  const tokens = clusters.map((cluster) => summarizeToken(cluster, discovery.systemNow(), follower));
  return respond({ tokens, next: encodeCursor(next) });
}

async function showToken(services: HttpServices, c: HttpContext): Promise<Response> {
  const { cluster } = requireLive(await c.get("findToken")(getToken(c)));
  return respond(buildDetails(services, c, cluster));
}

/** Without parameters, a token comes back as it was. From a list, it gets a new owner key, unless its tombstone has the old one. */
async function restoreToken(services: HttpServices, c: HttpContext): Promise<Response> {
  const token = getToken(c);
  if (getAllParameters(c).size === 0) {
    const restored = await services.discovery.deleted.restore(token, c.get("caller"));
    return respond(buildDetails(services, c, restored), 201);
  }
  if (!/^[0-9a-f]{32}$/.test(token))
    throw new ParameterError(
      "token",
      "only a DNS token can be restored from a list",
      "expected the 32 hex digits at the end of its URL",
    );
  const { wantsOwnerKey, ...list } = readCreateRequest(c);
  const owner = services.access.offerOwnerKey(wantsOwnerKey);
  const request = { ...list, caller: c.get("caller"), ownerKeyHash: owner?.hash };
  const cluster = await services.discovery.deleted.restoreList(token, request);
  const hasNewKey = owner !== undefined && owner.hash === cluster.ownerKeyHash;
  return respond(buildDetails(services, c, cluster), 201, hasNewKey ? { [OWNER_KEY_HEADER]: owner.key } : {});
}

async function issueOwnerKey(services: HttpServices, c: HttpContext): Promise<Response> {
  const { replace } = parseParameters(OWNER_KEY_PARAMETERS, getAllParameters(c));
  const { key, hash } = createOwnerKey();
  const cluster = await services.discovery.edits.setOwnerKey(getToken(c), hash, replace, c.get("caller"));
  return respond(buildDetails(services, c, cluster), 201, { [OWNER_KEY_HEADER]: key });
}

async function extendToken(services: HttpServices, c: HttpContext): Promise<Response> {
  const given = getAllParameters(c);
  if (given.size === 0)
    throw new ParameterError("extend", "the request changes nothing", "send extend=DURATION");
  const { extend } = parseParameters(EXTEND_PARAMETERS, given);
  const cluster = await services.discovery.extend(getToken(c), extend, c.get("caller"));
  return respond(buildDetails(services, c, cluster));
}

async function deleteToken(services: HttpServices, c: HttpContext): Promise<Response> {
  const { cluster } = await services.discovery.deleteToken(getToken(c), c.get("caller"));
  return respond(buildDetails(services, c, cluster));
}

function showStorage({ discovery }: HttpServices, c: HttpContext): Response {
  const { limit } = parseParameters(STORAGE_PARAMETERS, getQueryParameters(c));
  return respond(discovery.storage.describe(limit));
}

/** Responds with one step of a purge. */
async function purgeTokens({ discovery, follower }: HttpServices, c: HttpContext): Promise<Response> {
  const given = parseParameters(PURGE_PARAMETERS, getAllParameters(c));
  const query = {
    networks: given.network,
    label: given.label,
    olderThanMs: given["older-than"],
    newerThanMs: given["newer-than"],
    silentForMs: given["silent-for"],
    watcher: follower,
    includesProtected: given["include-protected"],
  };
  const caller = given.confirm ? c.get("caller") : undefined;
  const { networks, next } = await discovery.evictor.purge(query, decodeCursor(given.cursor), caller);
  return respond({ networks, next: encodeCursor(next) });
}

function getToken(c: HttpContext): Token {
  return decodePath(c.req.path) === undefined
    ? rejectMissingToken(undefined)
    : (c.req.param("token") as Token);
}

function encodeCursor(cursor: string | undefined): string | undefined {
  return cursor && Buffer.from(cursor).toString("base64url");
}

function decodeCursor(given: string): string | undefined {
  return given === "" ? undefined : Buffer.from(given, "base64url").toString();
}

function buildDetails(services: HttpServices, c: HttpContext, cluster: TokenCluster): TokenDetails {
  const url = getDiscoveryUrl(cluster, services.urls.getBaseUrl(c));
  const summary = summarizeToken(cluster, services.discovery.systemNow(), services.follower);
  return { ...summary, url, ...buildTokenStatus(services, cluster) };
}

function respond(
  result: TokenList | TokenDetails | StorageUse | PurgeResult,
  status = 200,
  extra?: Readonly<Record<string, string>>,
): Response {
  const headers = { "Content-Type": JSON_TYPE, ...NO_STORE, ...extra };
  return new Response(`${JSON.stringify(result)}\n`, { status, headers });
}
