/**
 * The admin API: `/admin/tokens`, `/admin/tokens/TOKEN` and `/admin/storage`. Results are JSON, and errors are plain
 * text.
 */
import { type AdviceOptions, getErrorMessage, RefusedError } from "#lib/errors.ts";
import { boolean, type FlagTable, type FlagValues, integer, text } from "#lib/flags/flags.ts";
import { resolveFlagValues } from "#lib/flags/parse.ts";
import {
  NETWORKS_MAX,
  PAGE_TOKENS_MAX,
  type PurgeResult,
  type StorageUse,
  type TokenDetails,
  type TokenList,
} from "#wire/discovery/admin-api.ts";
import { EXTENSION, PURGE_FILTERS, TOKEN_FILTERS, withoutDefault } from "../rules/admin-parameters.ts";
import type { Token, TokenCluster } from "../rules/cluster.ts";
import { rejectMissingToken } from "../rules/cluster-rules.ts";
import {
  getRequestCredentials,
  getRequestLane,
  type HttpContext,
  type HttpHandler,
  type HttpMiddleware,
  type HttpServices,
} from "./context.ts";
import { decodePath, getDiscoveryUrl } from "./key-path.ts";
import { getAllParameters, getQueryParameters, quote } from "./parameters.ts";
import { buildTokenStatus } from "./status.ts";
import { summarizeToken } from "./token-summary.ts";
import { JSON_TYPE } from "./v2-error.ts";

const ROOT = "/admin/tokens";
/** Enough for a cursor after the longest custom token. */
const VALUE_LENGTH_MAX = 2048;
const HEADERS = { "Content-Type": JSON_TYPE, "Cache-Control": "no-store" };

export const LIST_PARAMETERS = {
  ...TOKEN_FILTERS,
  hash: withoutDefault(text("only the token with this hash")),
  limit: integer("maximum number of tokens", 100, 1, PAGE_TOKENS_MAX),
  cursor: text("the `next` of the previous response"),
};

export const EXTEND_PARAMETERS = { extend: EXTENSION };

/**
 * Requires an admin key, and sets the context's `caller`.
 * @throws RefusedError like `Access.authenticateAdmin`.
 */
export function requireAdminKey(services: HttpServices): HttpMiddleware {
  return (c, next) => {
    c.set("caller", services.access.authenticateAdmin(getRequestCredentials(services, c)));
    return next();
  };
}

/** Responds with one step of a search. The cursor is the registry's cursor, encoded as base64url. */
export function handleListTokens({ discovery }: HttpServices): HttpHandler {
  return async (c) => {
    const { olderThan, newerThan, cursor, ...filters } = readParameters(
      LIST_PARAMETERS,
      getQueryParameters(c),
    );
    const { clusters, next } = await discovery.list({
      ...filters,
      olderThanMs: olderThan,
      newerThanMs: newerThan,
      cursor: cursor === "" ? undefined : Buffer.from(cursor, "base64url").toString(),
    });
    return adminJsonResponse({
      tokens: clusters.map((cluster) => summarizeToken(cluster, discovery.systemNow())),
      next: next && Buffer.from(next).toString("base64url"),
    });
  };
}

export function handleShowToken(services: HttpServices): HttpHandler {
  return async (c) => {
    const found = await services.discovery.find(parseTokenFromPath(c));
    return respondWithDetails(
      services,
      c,
      found.type === "live" ? found.cluster : rejectMissingToken(found.tombstone),
    );
  };
}

export function handleExtendToken(services: HttpServices): HttpHandler {
  return async (c) => {
    const token = parseTokenFromPath(c);
    const given = await getAllParameters(c);
    const { extend } = readParameters(EXTEND_PARAMETERS, given);
    if (given.size === 0) rejectParameter("the request changes nothing", { advice: "send extend=DURATION" });
    return respondWithDetails(services, c, await services.discovery.extend(token, extend, c.get("caller")));
  };
}

export function handleDeleteToken(services: HttpServices): HttpHandler {
  return async (c) => {
    const { cluster } = await services.discovery.deleteToken(parseTokenFromPath(c), c.get("caller"));
    return respondWithDetails(services, c, cluster);
  };
}

function parseTokenFromPath(c: HttpContext): Token {
  return (
    (decodePath(c.req.path.slice(ROOT.length + 1)) as Token | undefined) ?? rejectMissingToken(undefined)
  );
}

async function respondWithDetails(
  services: HttpServices,
  c: HttpContext,
  cluster: TokenCluster,
): Promise<Response> {
  // Yield first: one commit completes many requests at once, and describing a large token is slow.
  await getRequestLane(c).nextTurn();
  const url = getDiscoveryUrl(cluster, services.urls.getBaseUrl(c));
  const summary = summarizeToken(cluster, services.discovery.systemNow());
  return adminJsonResponse({ ...summary, url, ...buildTokenStatus(services, cluster) });
}

function adminJsonResponse(result: TokenList | TokenDetails | StorageUse | PurgeResult): Response {
  return new Response(`${JSON.stringify(result)}\n`, { headers: HEADERS });
}

/**
 * Parses a request's parameters. Unknown names are rejected, because a script with a mistyped filter would otherwise
 * act on every token.
 */
export function readParameters<F extends FlagTable>(table: F, parameters: URLSearchParams): FlagValues<F> {
  const given = new Map<string, unknown>();
  for (const [name, value] of parameters) {
    const flag = Object.hasOwn(table, name) ? table[name] : undefined;
    if (flag === undefined)
      rejectParameter(`unknown parameter ${quote(name)}`, {
        advice: `expected ${Object.keys(table).join(", ")}`,
      });
    if (given.has(name)) rejectParameter(`${name} is repeated`, { advice: "give it once" });
    if (value.length > VALUE_LENGTH_MAX)
      rejectParameter(`${name} is longer than ${VALUE_LENGTH_MAX} characters`);
    try {
      given.set(name, flag.parse(value));
    } catch (error) {
      rejectParameter(`${name} is ${quote(value)}`, { advice: getErrorMessage(error) });
    }
  }
  return resolveFlagValues(table, given);
}

function rejectParameter(problem: string, options?: AdviceOptions): never {
  throw new RefusedError("bad_parameter", problem, options);
}

// ---- storage: `/admin/storage` lists the networks, and `/admin/storage/purge` deletes tokens in bulk

export const STORAGE_PARAMETERS = { limit: integer("maximum number of networks", 100, 1, NETWORKS_MAX) };

export const PURGE_PARAMETERS = {
  ...PURGE_FILTERS,
  confirm: boolean("delete the tokens, instead of only counting them"),
  cursor: LIST_PARAMETERS.cursor,
};

export function handleShowStorage({ discovery }: HttpServices): HttpHandler {
  return (c) => {
    const { limit } = readParameters(STORAGE_PARAMETERS, getQueryParameters(c));
    return adminJsonResponse(discovery.storage.describe(limit));
  };
}

/** Responds with one step of a purge. The cursor is the registry's cursor, encoded as base64url. */
export function handlePurgeTokens({ discovery }: HttpServices): HttpHandler {
  return async (c) => {
    const given = readParameters(PURGE_PARAMETERS, await getAllParameters(c));
    const { networks, next } = await discovery.evictor.purge(
      {
        networks: given.network,
        label: given.label,
        olderThanMs: given.olderThan,
        newerThanMs: given.newerThan,
        includesProtected: given.includeProtected,
      },
      given.cursor === "" ? undefined : Buffer.from(given.cursor, "base64url").toString(),
      given.confirm ? c.get("caller") : undefined,
    );
    return adminJsonResponse({ networks, next: next && Buffer.from(next).toString("base64url") });
  };
}
