/**
 * Serves `/new`, which creates a token and returns its URL as plain text without a newline, like discovery.etcd.io.
 * `createCluster` in ../rules/cluster-rules.ts applies the rules.
 */

import { copyStrings } from "#lib/bytes/copy-strings.ts";
import { RefusedError } from "#lib/errors.ts";
import { IDEMPOTENCY_HEADER, LIFETIME_HEADER, REPLAYED_HEADER } from "#wire/discovery/protocol.ts";
import { negotiateResponseKind } from "#wire/web/accept.ts";
import { parseAuthorizationKey, SEND_KEY } from "../access/access.ts";
import { parseKeyField } from "../access/key-file.ts";
import { deriveIdempotency } from "../rules/idempotency.ts";
import { describeLifetime } from "../rules/lifetime.ts";
import type { Caller, CreateRequest, ListedMember } from "../rules/requests.ts";
import { listTokenWarnings } from "../rules/warnings.ts";
import {
  getRequestCredentials,
  type HttpContext,
  type HttpHandler,
  type HttpServices,
  isFromOtherSite,
  OWNER_KEY_HEADER,
} from "./context.ts";
import {
  getAllParameters,
  getFormParameters,
  getQueryString,
  quote,
  requireSingleValue,
} from "./parameters.ts";
import { buildWarningHeader } from "./warning-header.ts";

const DEFAULT_SIZE = 3;
const PORT_MAX = 65_535;

/** Every parameter that `parseCreateRequest` can read, with its JSON Schema for `/openapi.json`. */
export const NEW_PARAMETERS = {
  size: {
    type: "integer",
    minimum: 1,
    description: `number of voting members; by default ${DEFAULT_SIZE}, or the number of \`member\` parameters`,
  },
  label: { type: "string", description: "label that helps the operator find the token" },
  domain: {
    type: "string",
    description: "domain for the SRV records, which makes the token permanent; needs --dns-allow-domain",
  },
  "client-port": {
    type: "integer",
    minimum: 1,
    maximum: PORT_MAX,
    description: "port in client SRV records",
  },
  "srv-name": { type: "string", description: "name that members and clients pass as --discovery-srv-name" },
  member: {
    type: "array",
    items: { type: "string" },
    description: "each member of a DNS token, as `NAME=PEER_URL`; such a token is permanent",
  },
} as const;

type Parameter = keyof typeof NEW_PARAMETERS;

/** Nearly every request has this query, so it gets a fast path. */
const ONLY_SIZE = /^size=([1-9]\d{0,8})$/;

/** Returns the handler of `/new`, which also applies `--rate-limit` and `--new-key`. */
export function handleCreateToken(services: HttpServices): HttpHandler {
  const { access, clients, discovery, rateLimit, urls } = services;
  return async (c) => {
    const from = clients.getAddress(c);
    const authorization = c.req.header("authorization");
    rateLimit.admit(from, access.isStrongCreator(parseAuthorizationKey(authorization)));
    const isAnonymous = access.newKeys === undefined && authorization === undefined;
    const caller: Caller = isAnonymous ? { from } : await identifyCreator(services, c);
    const baseUrl = urls.getBaseUrl(c);
    const request = await parseCreateRequest(c);
    checkNotFromOtherSite(c, request);
    const key = c.req.header(IDEMPOTENCY_HEADER);
    const idempotency = key === undefined ? undefined : deriveIdempotency(key, request, caller.keyName);
    const owner = access.generateOwnerKey(idempotency?.ownerKey);
    const wanted = { caller, ownerKeyHash: owner?.hash, ...request };
    const once = idempotency && (await discovery.createOnce({ ...wanted, ...idempotency.hashes }));
    const cluster = once?.cluster ?? (await discovery.create(wanted));
    // Return an owner key only if the stored token has one, because `--require-owner-key` may have changed since the
    // first request.
    const ownerKey = cluster.ownerKeyHash && (idempotency?.ownerKey ?? owner?.key);
    const headers = {
      "Content-Type": "text/plain; charset=utf-8",
      "Cache-Control": "no-store",
      [LIFETIME_HEADER]: describeLifetime(cluster),
      ...buildWarningHeader(listTokenWarnings(cluster)),
      ...(ownerKey && { [OWNER_KEY_HEADER]: ownerKey }),
      ...(once && { [REPLAYED_HEADER]: String(!once.created) }),
    };
    return new Response(`${baseUrl}/${cluster.token}`, { headers });
  };
}

/**
 * Any web page can make its visitors' browsers request `/new`. It must not create permanent tokens that way, because
 * nobody would know their URLs, and they would use up the limit of the visitors' network for good.
 */
function checkNotFromOtherSite(c: HttpContext, { domain, members = [] }: CreateRequest): void {
  if ((domain === undefined && members.length === 0) || !isFromOtherSite(c)) return;
  throw new RefusedError(
    "bad_parameter",
    "another website cannot create a token with a member list or a domain",
    {
      advice: "use curl, or open the URL yourself",
    },
  );
}

/**
 * Authenticates the client. The form's key field takes precedence over the Authorization header, because a browser may
 * also send the credentials of a reverse proxy.
 */
async function identifyCreator(services: HttpServices, c: HttpContext): Promise<Caller> {
  const { from, key } = getRequestCredentials(services, c);
  const typed = c.req.method === "GET" ? undefined : parseKeyField((await getFormParameters(c)).get("key"));
  const advice =
    negotiateResponseKind(c.req.header("accept")) === "page"
      ? "enter it here"
      : `${SEND_KEY} or use \`quorate new --access-key-file\``;
  return services.access.authenticateCreator({ from, key: typed || key }, advice);
}

async function parseCreateRequest(c: HttpContext): Promise<CreateRequest> {
  const query = getQueryString(c.req.raw.url);
  if (c.req.method === "GET") {
    if (query === "") return { size: DEFAULT_SIZE };
    const plain = ONLY_SIZE.exec(query);
    if (plain !== null) return { size: Number(plain[1]) };
  }
  const parameters = await getAllParameters(c);
  const all = (name: Parameter): string[] => parameters.getAll(name);
  const one = (name: Parameter): string | undefined => requireSingleValue(name, all(name));

  const given = one("domain");
  // The browser form sends its optional field even if it is empty. From a script, an empty domain is a mistake.
  const domain = given === "" && negotiateResponseKind(c.req.header("accept")) === "page" ? undefined : given;
  // The browser form sends all members in one field, one per line, even if the field is empty.
  const lines = all("member").flatMap((value) => value.split(/\r?\n/));
  const members = lines.filter((line) => line !== "").map(parseListedMember);
  // The token may stay in a cache.
  return copyStrings({
    size: parseSize(one("size")) ?? (members.length || DEFAULT_SIZE),
    label: one("label"),
    clientPort: parseClientPort(one("client-port")),
    srvName: one("srv-name"),
    domain,
    members,
  });
}

function parseSize(given: string | undefined): number | undefined {
  // discovery.etcd.io treats an empty size as the default, and scripts rely on that.
  if (given === undefined || given === "") return undefined;
  // An unsafe integer is rejected here, because the range error would quote a rounded value.
  if (!/^[+-]?\d+$/.test(given) || !Number.isSafeInteger(Number(given))) {
    throw new RefusedError("size_malformed", `size is ${quote(given)}`, {
      advice: "expected a whole number such as 3, 5 or 7",
    });
  }
  return Number(given);
}

function parseClientPort(given: string | undefined): number | undefined {
  if (given === undefined || given === "") return undefined;
  const port = Number(given);
  if (/^\d+$/.test(given) && port >= 1 && port <= PORT_MAX) return port;
  throw new RefusedError("client_port_malformed", `client-port is ${quote(given)}`, {
    advice: `expected a port from 1 to ${PORT_MAX}`,
  });
}

/** Parses a member of a DNS token, such as `infra0=http://10.0.1.10:2380`. */
function parseListedMember(given: string): ListedMember {
  const at = given.indexOf("=");
  if (at < 1 || at === given.length - 1) {
    throw new RefusedError("bad_member", `member is ${quote(given)}`, {
      advice: "expected NAME=URL, such as member=infra0=http://10.0.1.10:2380",
    });
  }
  return { name: given.slice(0, at), peerUrl: given.slice(at + 1) };
}
