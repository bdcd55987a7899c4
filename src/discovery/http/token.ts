/**
 * Serves `/TOKEN`, `/TOKEN/MEMBER` and `/TOKEN/_config/size`, and the same paths for custom tokens below `/v2/keys`.
 * This is the subset of etcd's v2 keys API that its discovery client uses.
 */

import { copyStrings } from "#lib/bytes/copy-strings.ts";
import { RefusedError } from "#lib/errors.ts";
import { parseGoBool } from "#lib/go/bool.ts";
import { identifyClient } from "#lib/limits/client.ts";
import { InFlightLimit } from "#lib/limits/in-flight-limit.ts";
import { LIFETIME_HEADER } from "#wire/discovery/protocol.ts";
import { negotiateResponseKind } from "#wire/web/accept.ts";
import { SEND_KEY } from "../access/access.ts";
import { isDnsToken, type TokenCluster } from "../rules/cluster.ts";
import { rejectMissingToken } from "../rules/cluster-rules.ts";
import { checkNotDnsToken } from "../rules/dns-token.ts";
import { describeLifetime } from "../rules/lifetime.ts";
import type { RegisterRequest } from "../rules/requests.ts";
import { checkNotSigned } from "../rules/signed/signed-only.ts";
import { NO_DNS_NAME } from "../rules/warnings.ts";
import type { BrowserPages, KeyLookup } from "./browser/pages.ts";
import {
  getRequestCredentials,
  getRequestLane,
  type HttpContext,
  type HttpHandler,
  type HttpServices,
  OWNER_KEY_HEADER,
} from "./context.ts";
import { toPlainErrorResponse, toV2Rejection } from "./error-response.ts";
import { findCustomNameProblem, type KeyName, parseKeyNames } from "./key-path.ts";
import { serveOwnKeyPoll, servePoll } from "./long-poll.ts";
import {
  getFormParameters,
  getQueryParameters,
  getQueryString,
  parseBooleanParameter,
  quote,
} from "./parameters.ts";
import { serveSigned, wantsSigned } from "./signed.ts";
import { respondWithStatus, wantsStatus } from "./status.ts";
import { plainTextError, V2Rejection, v2Error, v2Response } from "./v2-error.ts";
import { configNode, directoryNode, formatEventBody, memberNode, sizeNode, type V2Node } from "./v2-node.ts";
import { buildWarningHeader } from "./warning-header.ts";

/**
 * A longer list of members waits for its turn in the client's lane before it is rendered. For a short list, waiting
 * would cost more than rendering.
 */
const SHORT_LIST_MEMBERS = 7;
/** Parameters of etcd's v2 API that would change what a registration means, and are not part of discovery. */
const UNSUPPORTED = ["ttl", "prevValue", "prevIndex", "dir", "refresh"] as const;

/** A requested key, its live cluster and the registry index at which the cluster was read. */
interface LocatedKey {
  readonly key: KeyName;
  readonly cluster: TokenCluster;
  readonly index: number;
}

// ---- GET

/** Rejects excess reads with 503, which etcd retries. After a 429, etcd would exit. Long polls are not counted. */
export function limitReads(services: HttpServices, read: HttpHandler): HttpHandler {
  const { clients, discovery, metrics } = services;
  const inFlight = new InFlightLimit(services.options.memory.readsMax);
  const readWithinLimit = async (c: HttpContext): Promise<Response> => {
    const { network } = identifyClient(clients.getAddress(c));
    if (!inFlight.take(network)) {
      metrics.shedReads.inc();
      const headers = { "Retry-After": "1" };
      return v2Error("unavailable", "too many requests at once; try again", discovery.baseIndex, headers);
    }
    try {
      return await read(c);
    } catch (error) {
      // Handle the error here, because that may read the token again, and this read must count against the limit too.
      return await handleKeyError(services, c, error);
    } finally {
      inFlight.release(network);
    }
  };
  return (c) => (isLongPoll(c) ? read(c) : readWithinLimit(c));
}

function isLongPoll(c: HttpContext): boolean {
  if (c.req.method !== "GET" || !c.req.url.includes("wait=") || wantsSigned(c)) return false;
  const parameters = getQueryParameters(c);
  return parseGoBool(parameters.get("wait") ?? "") === true && !wantsDomain(c, parameters);
}

function wantsDomain(c: HttpContext, parameters: URLSearchParams): boolean {
  return c.req.url.includes("domain") && parameters.has("domain");
}

/**
 * Handles a GET, and chooses the form of its response. Errors from this handler and the others go to `handleKeyError`.
 */
export function handleReadKey(
  services: HttpServices,
  browser: BrowserPages,
  c: HttpContext,
): Promise<Response> {
  if (wantsSigned(c)) return serveSigned(services, c);
  const parameters = getQueryParameters(c);
  if (wantsDomain(c, parameters)) return getDomain(services, c);
  const isForBrowser =
    negotiateResponseKind(c.req.header("accept")) !== "data" &&
    !parameters.has("wait") &&
    !wantsStatus(c, parameters);
  return isForBrowser ? getKeyAsPage(services, browser, c) : getKey(services, c, parameters);
}

/** Serves browsers the page of a cluster or a missing token. The keys below a token have no page, and get JSON. */
async function getKeyAsPage(
  services: HttpServices,
  browser: BrowserPages,
  c: HttpContext,
): Promise<Response> {
  try {
    const wantsEvents = negotiateResponseKind(c.req.header("accept")) === "events" && c.req.method === "GET";
    // Check this first, so that nothing waits between the read and the rendering.
    const failure = wantsEvents ? undefined : await browser.checkHealth();
    const lookup = await lookUp(services, c, undefined, () => !wantsEvents);
    if (lookup.found.type !== "live" || lookup.key?.node.type === "directory")
      return wantsEvents ? browser.serveEvents(c, lookup) : await browser.serveCluster(c, lookup, failure);
  } catch (error) {
    return browser.serveError(c, toV2Rejection(services, c, error));
  }
  return getKey(services, c, getQueryParameters(c));
}

/** Answers `?domain` in plain text, also for errors and browsers. */
async function getDomain(services: HttpServices, c: HttpContext): Promise<Response> {
  try {
    const { key, cluster } = requireLive(await lookUp(services, c));
    if (key.node.type !== "directory") return plainTextError(404, "add ?domain to the discovery URL itself");
    if (services.dns === undefined)
      return plainTextError(404, "this service does not serve DNS; start it with --listen-dns");
    const domain = services.dns.getDomain(cluster);
    if (domain === undefined) return plainTextError(404, NO_DNS_NAME);
    const headers = { "Cache-Control": "no-store", [LIFETIME_HEADER]: describeLifetime(cluster) };
    return c.text(`${domain}\n`, 200, headers);
  } catch (error) {
    return toPlainErrorResponse(services, c, toV2Rejection(services, c, error));
  }
}

/** Responds with a v2 node, a long poll or the status. */
async function getKey(
  services: HttpServices,
  c: HttpContext,
  parameters: URLSearchParams,
): Promise<Response> {
  const names = parseRequestKeys(services, c);
  const isStatus = wantsStatus(c, parameters);
  if (!isStatus || parameters.has("wait")) checkNotSigned(names[0]?.token ?? "");
  const isPoll = isLongPoll(c);
  // A founder watches the path of its PUT, so interpret that path as `handlePutKey` does.
  const own = isPoll ? await serveOwnKeyPoll(services, names.at(-1), parameters) : undefined;
  if (own !== undefined) return own;
  const needsTurn = (read: TokenCluster): boolean =>
    (isStatus || read.members.length > SHORT_LIST_MEMBERS) && !isPoll;
  const { key, cluster, index } = requireLive(await lookUp(services, c, names, needsTurn));
  const isDirectory = key.node.type === "directory";
  if (!isDirectory || !isStatus || isPoll) checkNotDnsToken(cluster, services.dns);
  if (parseBooleanParameter(parameters, "wait") && c.req.method === "GET") {
    if (key.node.type === "none") throw new V2Rejection("keyNotFound", formatFullKey(key));
    return servePoll(services, c, key, parameters, { cluster, index });
  }
  if (isDirectory && isStatus) return respondWithStatus(services, cluster, index);
  checkNotSigned(key.token);
  // Report the index of the read, not the current one. etcd polls from the next index and must not miss an event.
  const node = buildNode(key, cluster, parseBooleanParameter(parameters, "sorted"));
  return v2Response(200, formatEventBody("get", node), index, isDirectory ? { Vary: "Accept" } : undefined);
}

function buildNode(key: KeyName, cluster: TokenCluster, sorted = false): V2Node {
  const { node } = key;
  if (node.type === "directory") return directoryNode(key, cluster, sorted);
  if (node.type === "size") return sizeNode(key, cluster);
  if (node.type === "config") return configNode(key, cluster);
  const member = node.type === "member" ? cluster.members.find(({ id }) => id === node.id) : undefined;
  if (member === undefined) throw new V2Rejection("keyNotFound", formatFullKey(key));
  return memberNode(key, member);
}

// ---- PUT

/** Registers a member, or creates a custom token. */
export async function handlePutKey(services: HttpServices, c: HttpContext): Promise<Response> {
  const key = parseRequestKeys(services, c).at(-1);
  if (key === undefined) return rejectMissingToken(undefined);
  checkNotSigned(key.token);
  const query = getQueryParameters(c);
  const form = await getFormParameters(c);
  const parameter = (name: string): string | null => form.get(name) ?? query.get(name);
  const unsupported = UNSUPPORTED.find((name) => parameter(name) !== null);
  if (unsupported !== undefined) {
    throw new V2Rejection(
      "invalidField",
      `${unsupported} is not supported here: registrations are permanent`,
    );
  }
  const prevExist = parseBooleanParameter(form, "prevExist") ?? parseBooleanParameter(query, "prevExist");
  const value = parameter("value");

  switch (key.node.type) {
    case "size":
      return putSize(services, c, key, value, prevExist, parameter("label") ?? undefined);
    case "member":
      return register(services, c, { ...key, node: key.node }, value ?? "", prevExist);
    case "directory":
    case "config":
      throw new V2Rejection("readOnly", `${key.key} is a directory; register below it: PUT …/MEMBERID`);
    case "none":
      throw new V2Rejection(
        "invalidField",
        `${quote(key.node.name)} is not a valid member ID: expected 1 to 16 lower-case hex digits`,
      );
    default:
      return key.node satisfies never;
  }
}

type MemberKey = KeyName & { readonly node: { readonly type: "member" } };

async function register(
  services: HttpServices,
  c: HttpContext,
  key: MemberKey,
  value: string,
  prevExist: boolean | undefined,
): Promise<Response> {
  const { discovery, metrics } = services;
  const { id } = key.node;
  if (prevExist === true) {
    const found = await discovery.find(key.token);
    if (found.type !== "live") rejectMissingToken(found.tombstone);
    if (!found.cluster.members.some((member) => member.id === id))
      throw new V2Rejection("keyNotFound", formatFullKey(key));
  }
  const { path } = c.req;
  const request: RegisterRequest = {
    token: key.token,
    protocol: "v2",
    id,
    value,
    from: services.clients.getAddress(c),
    discoveryUrls: services.urls.listCandidates(
      c,
      path.slice(0, path.lastIndexOf("/")),
      getDiscoveryUrlQuery(c),
    ),
    publicUrl: services.urls.publicUrl,
  };
  const registration = await discovery.register(request, c.req.raw.signal);
  metrics.countRegistration(registration.role, registration.created);
  const node = memberNode(key, registration.member);
  return v2Response(
    201,
    formatEventBody("create", node),
    registration.index,
    buildWarningHeader(registration.warnings),
  );
}

/** Recovers the query of the member's discovery URL, which etcd repeats next to its own parameters. */
function getDiscoveryUrlQuery(c: HttpContext): string {
  const rest = getQueryString(c.req.raw.url)
    .split("&")
    .filter((part) => part !== "" && !part.startsWith("prevExist="));
  return rest.length === 0 ? "" : `?${rest.join("&")}`;
}

// ---- DELETE

/** Deletes a token, or a member of an incomplete one. */
export async function handleDeleteKey(services: HttpServices, c: HttpContext): Promise<Response> {
  const { key, cluster } = requireLive(await lookUp(services, c));
  const { node } = key;
  const caller = services.access.authenticateOwner(getRequestCredentials(services, c), cluster);
  if (node.type === "directory") {
    const deletion = await services.discovery.deleteToken(key.token, caller);
    // etcd omits the children of a deleted directory.
    return respondDeleted(directoryNode(key, { ...deletion.cluster, members: [] }, false), deletion.index);
  }
  checkNotSigned(key.token);
  if (isDnsToken(cluster))
    throw new V2Rejection("readOnly", "this is a DNS token; remove a member with DELETE …/members/NAME");
  if (node.type === "member") {
    const removed = await services.discovery.deleteMember(key.token, node.id, caller);
    return respondDeleted(memberNode(key, removed.member), removed.index);
  }
  // This throws "Key not found" unless the key is `_config` or its size.
  buildNode(key, cluster);
  throw new V2Rejection("readOnly", "the size of a token cannot be changed; get a new token instead");
}

function respondDeleted(before: V2Node, atIndex: number): Response {
  const { key, dir, createdIndex } = before;
  const node = { key, ...(dir === true ? { dir } : {}), modifiedIndex: atIndex, createdIndex };
  return v2Response(200, formatEventBody("delete", node, before), atIndex);
}

// ---- errors

/** Turns any error into etcd's JSON. */
export async function handleKeyError(
  services: HttpServices,
  c: HttpContext,
  error: unknown,
): Promise<Response> {
  // Every error response carries its token's index. If the token cannot be read, the lowest index is still safe.
  if ((error instanceof RefusedError || error instanceof V2Rejection) && c.get("readIndex") === undefined)
    await lookUp(services, c).catch(() => undefined);
  const { reason, message, headers } =
    toCustomTokenError(services, c, error) ?? toV2Rejection(services, c, error);
  return v2Error(reason, message, c.get("readIndex") ?? services.discovery.baseIndex, headers);
}

/** Replaces the advice to call `/new` when the unknown token is a custom one, which `/new` cannot create. */
function toCustomTokenError(services: HttpServices, c: HttpContext, error: unknown): V2Rejection | undefined {
  if (!(error instanceof RefusedError) || error.code !== "token_unknown" || c.req.method === "POST")
    return undefined;
  const key = parseRequestKeys(services, c).at(c.req.method === "PUT" ? -1 : 0);
  return key?.kind === "custom" ? createUnknownCustomTokenError(key, services.urls.getBaseUrl(c)) : undefined;
}

// ---- looking up tokens

function parseRequestKeys(services: HttpServices, c: HttpContext): readonly KeyName[] {
  const { path } = c.req;
  const names = parseKeyNames(path);
  if (names === undefined) throw new V2Rejection("invalidField", "the path has a % that cannot be decoded");
  if (names[0]?.kind === "custom" && !services.options.allowCustomTokens)
    throw new V2Rejection(
      "keyNotFound",
      "custom tokens are disabled (--allow-custom-tokens); get a token from /new",
    );
  const problem = names.length === 0 ? findCustomNameProblem(path) : undefined;
  if (problem !== undefined) throw new V2Rejection("invalidField", problem);
  return names;
}

/**
 * Tries each interpretation of the path. Prefers a live token, then a tombstone.
 * @param needsTurn Whether a request for the whole token waits for its turn (see `findInTurn`).
 */
async function lookUp(
  services: HttpServices,
  c: HttpContext,
  names?: readonly KeyName[],
  needsTurn?: (cluster: TokenCluster) => boolean,
): Promise<KeyLookup> {
  let best: KeyLookup = { key: undefined, found: { type: "unknown", index: services.discovery.baseIndex } };
  for (const key of names ?? parseRequestKeys(services, c)) {
    const found =
      needsTurn !== undefined && key.node.type === "directory"
        ? await services.discovery.findInTurn(key.token, getRequestLane(c), needsTurn)
        : await services.discovery.find(key.token);
    if (found.type === "live" || best.found.type === "unknown") best = { key, found };
    if (found.type === "live") break;
  }
  c.set("readIndex", best.found.index);
  return best;
}

/**
 * Returns the live token of a lookup.
 * @throws RefusedError token_unknown, token_expired or token_deleted.
 */
function requireLive({ key, found }: KeyLookup): LocatedKey {
  if (found.type !== "live") return rejectMissingToken(found.tombstone);
  if (key === undefined) return rejectMissingToken(undefined);
  return { key, cluster: found.cluster, index: found.index };
}

/** Returns the full key, which etcd reports as the cause of "Key not found". */
function formatFullKey(key: KeyName): string {
  const { node } = key;
  if (node.type === "member") return `${key.key}/${node.id}`;
  return node.type === "none" ? `${key.key}/${node.name.slice(0, 80)}` : key.key;
}

// ---- custom tokens
// `PUT /v2/keys/ANY/PATH/_config/size` with `value=N` creates one, as etcd's guides do with a real etcd.

/** Builds the error for an unknown custom token, with the command that creates it. */
function createUnknownCustomTokenError({ key }: KeyName, baseUrl: string): V2Rejection {
  const path = key.split("/").map(encodeURIComponent).join("/");
  return new V2Rejection(
    "keyNotFound",
    `this custom token does not exist or has expired; create it: curl -X PUT ${baseUrl}/v2/keys${path}/_config/size -d value=3`,
  );
}

/**
 * Creates a custom token.
 * @param value The size as text, or null if it is missing.
 */
async function putSize(
  services: HttpServices,
  c: HttpContext,
  key: KeyName,
  value: string | null,
  prevExist: boolean | undefined,
  label: string | undefined,
): Promise<Response> {
  const { access, discovery, rateLimit } = services;
  if (key.kind === "minted") {
    throw new V2Rejection("readOnly", "the size of a token cannot be changed; get a new token instead");
  }
  if (value === null || !/^\d+$/.test(value) || !Number.isSafeInteger(Number(value))) {
    const given = value === null ? "is missing" : `is ${quote(value)}`;
    throw new V2Rejection("invalidField", `the size ${given}; expected value=N, the number of members`);
  }
  const credentials = getRequestCredentials(services, c);
  rateLimit.admit(credentials.from, access.isStrongCreator(credentials.key));
  const caller = access.authenticateCreator(credentials, SEND_KEY);
  if (prevExist !== undefined) {
    const exists = (await discovery.find(key.token)).type === "live";
    if (exists !== prevExist)
      throw new V2Rejection(exists ? "alreadyExists" : "keyNotFound", `${key.key}/_config/size`);
  }
  const owner = access.generateOwnerKey();
  const { cluster, created, index } = await discovery.createCustom(key.token, Number(value), {
    caller,
    label: label && copyStrings(label),
    ownerKeyHash: owner?.hash,
  });
  const headers = created && owner !== undefined ? { [OWNER_KEY_HEADER]: owner.key } : undefined;
  return v2Response(created ? 201 : 200, formatEventBody("set", sizeNode(key, cluster)), index, headers);
}
