/** The admin API: `/admin/tokens` and `/admin/tokens/TOKEN`. Results are JSON, and errors are plain text. */

import { type AdviceOptions, messageOf, RefusedError } from "#lib/errors.ts";
import { type FlagTable, type FlagValues, integer, text } from "#lib/flags/flags.ts";
import { valuesOf } from "#lib/flags/parse.ts";
import {
  PAGE_TOKENS_MAX,
  type PurgeResult,
  type StorageUse,
  type TokenDetails,
  type TokenList,
} from "#wire/discovery/admin-api.ts";
import { EXTENSION, optional, TOKEN_FILTERS } from "../rules/admin-parameters.ts";
import type { Cluster, Token } from "../rules/cluster.ts";
import { refuseGone } from "../rules/cluster-rules.ts";
import { type HttpContext, type HttpHandler, type HttpMiddleware, requestLane } from "./context.ts";
import { credentialsOf } from "./credentials.ts";
import { decodePath, discoveryUrlOf } from "./key-path.ts";
import { parametersOf, queryOf, quote } from "./parameters.ts";
import type { HttpServices } from "./services.ts";
import { tokenStatus } from "./status.ts";
import { tokenSummary } from "./token-summary.ts";
import { JSON_TYPE } from "./v2-error.ts";

const ROOT = "/admin/tokens";
/** Enough for a cursor after the longest custom token. */
const VALUE_LENGTH_MAX = 2048;
const HEADERS = { "Content-Type": JSON_TYPE, "Cache-Control": "no-store" };

export const LIST_PARAMETERS = {
  ...TOKEN_FILTERS,
  hash: optional(text("only the token with this hash")),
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
    c.set("caller", services.access.admin(credentialsOf(services, c)));
    return next();
  };
}

/** Responds with one step of a search. The cursor is the registry's cursor, encoded as base64url. */
export function listTokens({ discovery }: HttpServices): HttpHandler {
  return async (c) => {
    const { olderThan, newerThan, cursor, ...filters } = readParameters(LIST_PARAMETERS, queryOf(c));
    const { clusters, next } = await discovery.list({
      ...filters,
      olderThanMs: olderThan,
      newerThanMs: newerThan,
      cursor: cursor === "" ? undefined : Buffer.from(cursor, "base64url").toString(),
    });
    return json({
      tokens: clusters.map((cluster) => tokenSummary(cluster, discovery.systemNow())),
      next: next && Buffer.from(next).toString("base64url"),
    });
  };
}

export function showToken(services: HttpServices): HttpHandler {
  return async (c) => {
    const found = await services.discovery.find(tokenOf(c));
    return details(services, c, found.type === "live" ? found.cluster : refuseGone(found.tombstone));
  };
}

export function extendToken(services: HttpServices): HttpHandler {
  return async (c) => {
    const token = tokenOf(c);
    const given = await parametersOf(c);
    const { extend } = readParameters(EXTEND_PARAMETERS, given);
    if (given.size === 0) refuseParameter("the request changes nothing", { advice: "send extend=DURATION" });
    return details(services, c, await services.discovery.extend(token, extend, c.get("caller")));
  };
}

export function deleteToken(services: HttpServices): HttpHandler {
  return async (c) => {
    const { cluster } = await services.discovery.retire(tokenOf(c), c.get("caller"));
    return details(services, c, cluster);
  };
}

function tokenOf(c: HttpContext): Token {
  return (decodePath(c.req.path.slice(ROOT.length + 1)) as Token | undefined) ?? refuseGone(undefined);
}

async function details(services: HttpServices, c: HttpContext, cluster: Cluster): Promise<Response> {
  // Yield first: one commit completes many requests at once, and describing a large token is slow.
  await requestLane(c).nextTurn();
  const url = discoveryUrlOf(cluster, services.urls.baseOf(c));
  const summary = tokenSummary(cluster, services.discovery.systemNow());
  return json({ ...summary, url, ...tokenStatus(services, cluster) });
}

export function json(result: TokenList | TokenDetails | StorageUse | PurgeResult): Response {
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
      refuseParameter(`unknown parameter ${quote(name)}`, {
        advice: `expected ${Object.keys(table).join(", ")}`,
      });
    if (given.has(name)) refuseParameter(`${name} is repeated`, { advice: "give it once" });
    if (value.length > VALUE_LENGTH_MAX)
      refuseParameter(`${name} is longer than ${VALUE_LENGTH_MAX} characters`);
    try {
      given.set(name, flag.parse(value));
    } catch (error) {
      refuseParameter(`${name} is ${quote(value)}`, { advice: messageOf(error) });
    }
  }
  return valuesOf(table, given);
}

function refuseParameter(problem: string, options?: AdviceOptions): never {
  throw new RefusedError("bad_parameter", problem, options);
}
