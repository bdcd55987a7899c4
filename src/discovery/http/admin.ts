/** The admin API: `/admin/tokens` and `/admin/tokens/TOKEN`. Results are JSON, and errors are plain text. */

import { messageOf, RefusedError } from "#lib/errors.ts";
import { type FlagTable, type FlagValues, integer, text } from "#lib/flags/flags.ts";
import { valuesOf } from "#lib/flags/parse.ts";
import { PAGE_TOKENS_MAX, type TokenDetails, type TokenList } from "#wire/discovery/admin-api.ts";
import { EXTENSION, optional, TOKEN_FILTERS } from "../rules/admin-parameters.ts";
import type { Cluster, Token } from "../rules/cluster.ts";
import { refuseGone } from "../rules/cluster-rules.ts";
import type { Caller } from "../rules/requests.ts";
import { methods, refuseMethod } from "./allowed-methods.ts";
import type { HttpContext, HttpHandler } from "./context.ts";
import { credentialsOf } from "./credentials.ts";
import { plainFailure } from "./error-response.ts";
import { decodePath, discoveryUrlOf } from "./key-path.ts";
import { parametersOf } from "./new.ts";
import { queryOf, quote } from "./parameters.ts";
import type { HttpServices } from "./services.ts";
import { statusOf } from "./status.ts";
import { tokenSummary } from "./token-summary.ts";
import { JSON_TYPE } from "./v2-error.ts";

const ROOT = "/admin/tokens";
/** Enough for a cursor after the longest custom token. */
const VALUE_LENGTH_MAX = 2048;
const HEADERS = { "Content-Type": JSON_TYPE, "Cache-Control": "no-store" };

const LIST_PARAMETERS = {
  ...TOKEN_FILTERS,
  hash: optional(text("only the token with this hash")),
  limit: integer("maximum number of tokens", 100, 1, PAGE_TOKENS_MAX),
  cursor: text("the `next` of the previous response"),
};

export function createAdminRoutes(services: HttpServices): HttpHandler {
  const { access, discovery } = services;
  const authorized =
    (act: (c: HttpContext, caller: Caller) => Promise<TokenList | TokenDetails>): HttpHandler =>
    async (c) => {
      try {
        const result = await act(c, access.admin(credentialsOf(services, c)));
        return new Response(`${JSON.stringify(result)}\n`, { headers: HEADERS });
      } catch (error) {
        return plainFailure(services, c, error, ROOT);
      }
    };
  const onToken = (act: (token: Token, caller: Caller, c: HttpContext) => Promise<Cluster>): HttpHandler =>
    authorized(async (c, caller) => detailsOf(services, c, await act(tokenOf(c), caller, c)));

  const all = methods({ GET: authorized((c) => list(services, c)) }, refuseMethod);
  const one = methods(
    {
      GET: onToken(async (token) => {
        const found = await discovery.find(token);
        return found.type === "live" ? found.cluster : refuseGone(found.tombstone);
      }),
      PATCH: onToken(async (token, caller, c) => {
        const given = await parametersOf(c);
        const { extend } = readParameters({ extend: EXTENSION }, given);
        if (given.size === 0) refuseParameter("the request changes nothing; send extend=DURATION");
        return discovery.extend(token, extend, caller);
      }),
      DELETE: onToken(async (token, caller) => (await discovery.retire(token, caller)).cluster),
    },
    refuseMethod,
  );
  return (c) => (c.req.path === ROOT ? all(c) : one(c));
}

async function list({ discovery }: HttpServices, c: HttpContext): Promise<TokenList> {
  const { olderThan, newerThan, cursor, ...filters } = readParameters(LIST_PARAMETERS, queryOf(c));
  const { clusters, next } = await discovery.list({
    ...filters,
    olderThanMs: olderThan,
    newerThanMs: newerThan,
    cursor: cursor === "" ? undefined : Buffer.from(cursor, "base64url").toString(),
  });
  return { tokens: clusters.map(tokenSummary), next: next && Buffer.from(next).toString("base64url") };
}

function tokenOf(c: HttpContext): Token {
  return (decodePath(c.req.path.slice(ROOT.length + 1)) as Token | undefined) ?? refuseGone(undefined);
}

function detailsOf(services: HttpServices, c: HttpContext, cluster: Cluster): TokenDetails {
  return {
    ...tokenSummary(cluster),
    url: discoveryUrlOf(cluster, services.urls.baseOf(c)),
    ...statusOf(services, cluster),
  };
}

/** Rejects unknown names, because a script with a mistyped filter would otherwise act on every token. */
function readParameters<F extends FlagTable>(table: F, parameters: URLSearchParams): FlagValues<F> {
  const given = new Map<string, unknown>();
  for (const [name, value] of parameters) {
    const flag = Object.hasOwn(table, name) ? table[name] : undefined;
    if (flag === undefined)
      refuseParameter(`unknown parameter ${quote(name)}; expected ${Object.keys(table).join(", ")}`);
    if (given.has(name)) refuseParameter(`${name} is repeated; give it once`);
    if (value.length > VALUE_LENGTH_MAX)
      refuseParameter(`${name} is longer than ${VALUE_LENGTH_MAX} characters`);
    try {
      given.set(name, flag.parse(value));
    } catch (error) {
      refuseParameter(`${name} is ${quote(value)}; ${messageOf(error)}`);
    }
  }
  return valuesOf(table, given);
}

function refuseParameter(message: string): never {
  throw new RefusedError("bad_parameter", message);
}
