/**
 * Serves `/:token`, `/:token/_config/size` and `/:token/:member`. This is the subset of etcd's v2 keys API that its
 * discovery client uses. Custom tokens use the same handlers, on the paths of custom-token.ts.
 */
import { Hono } from "hono";
import * as v from "valibot";
import { LIFETIME_HEADER } from "#discovery-api/messages/protocol.ts";
import { SYNC_PATH } from "#discovery-api/messages/sync.ts";
import { negotiateResponseKind } from "#net/web/accept.ts";
import {
  isComplete,
  isMemberId,
  type OpenCluster,
  type Token,
  type TokenCluster,
  type TokenMember,
} from "../rules/cluster.ts";
import { describeLifetime } from "../rules/lifetime.ts";
import type { Caller, RegisterRequest } from "../rules/requests.ts";
import { checkNotSigned } from "../rules/signed/signed-only.ts";
import { rejectMissingToken, requireOpen } from "../rules/token-state.ts";
import { listTokenWarnings, NO_DNS_NAME } from "../rules/warnings.ts";
import type { TokenLookup } from "../service/live-tokens.ts";
import { listUnstartedWarnings, registerOrAdvise } from "../service/unstarted-founders.ts";
import type { BrowserPages } from "./browser/pages.ts";
import type { App, HttpContext, HttpEnv, HttpHandler, HttpServices } from "./context.ts";
import { serveOwnKeyPoll, servePoll } from "./long-poll.ts";
import { allowOnly } from "./middleware.ts";
import { setSettings } from "./owner-edits.ts";
import {
  defineBoolean,
  defineSwitch,
  defineText,
  getAllParameters,
  getQueryParameters,
  getQueryString,
  parseEtcdParameters,
  quote,
  requireDecodedPath,
} from "./parameters.ts";
import { buildWarningHeader, plainText, V2Rejection, v2Response } from "./responses.ts";
import { acceptSignedMessage, readSignedMessages } from "./signed.ts";
import { respondWithStatus, STATUS_TYPE } from "./status.ts";
import { syncToken } from "./sync.ts";
import {
  configNode,
  directory,
  directoryNode,
  formatEventBody,
  memberNode,
  sizeNode,
  type V2Node,
} from "./v2-node.ts";

export const rejectOtherMethod: HttpHandler = allowOnly("GET, PUT, PATCH, DELETE, HEAD");

export function tokenRoutes(services: HttpServices, pages: BrowserPages): App {
  return new Hono<HttpEnv>()
    .use((c, next) => {
      c.set("token", c.req.param("token") as Token);
      requireDecodedPath(c);
      return next();
    })
    .get("/", (c) => readToken(services, c, pages))
    .put("/", rejectDirectoryWrite)
    .post("/", (c, next) => (getQueryParameters(c).has("signed") ? acceptSignedMessage(services, c) : next()))
    .patch("/", (c) => setSettings(services, c))
    .delete("/", (c) => deleteToken(services, c))
    .get("/_config", (c) => readConfig(services, c, configNode))
    .get("/_config/size", (c) => readConfig(services, c, sizeNode))
    .on(["PUT", "DELETE"], ["/_config", "/_config/size"], rejectSizeChange)
    .post(`/${SYNC_PATH}`, (c) => syncToken(services, c))
    .all(allowOnly("POST"))
    .get("/:member{.+}", (c) => readMember(services, c, c.req.param("member")))
    .put("/:member{.+}", (c) => putMember(services, c, c.req.param("member")))
    .delete("/:member{.+}", (c) => deleteMember(services, c, c.req.param("member")))
    .all("/*", rejectOtherMethod);
}

// ---- /:token

const WAIT_PARAMETERS = v.object({
  wait: defineBoolean("waits for one registration; the body is empty after --wait-timeout"),
  waitIndex: v.optional(
    v.pipe(
      v.string(),
      v.description("index to start waiting from; by default, only new registrations are returned"),
      v.metadata({ type: "integer" }),
      v.regex(/^\d{1,20}$/, "expected a whole number"),
      v.transform((text) => Math.min(Number(text), Number.MAX_SAFE_INTEGER)),
    ),
  ),
});

export const READ_TOKEN_PARAMETERS = v.object({
  status: defineSwitch("returns the progress, warnings and refusals"),
  domain: defineSwitch("returns the DNS domain; its errors are plain text"),
  zone: defineText(
    "returns the DNS records below this domain, as the lines of a zone file; its errors are plain text",
  ),
  signed: defineSwitch("returns the messages of a signed token"),
  ...WAIT_PARAMETERS.entries,
  sorted: defineBoolean("sorts by member ID instead of arrival"),
});

/** Lists the registrations, unless the query or the Accept header asks for another view of the token. */
export async function readToken(
  services: HttpServices,
  c: HttpContext,
  pages: BrowserPages,
): Promise<Response> {
  const query = parseEtcdParameters(READ_TOKEN_PARAMETERS, getQueryParameters(c));
  const accept = c.req.header("accept");
  if (query.signed) return readSignedMessages(services, c);
  if (query.domain) return readDomain(services, c);
  if (query.zone !== undefined) return readZoneFile(services, c, query.zone);
  if (isPoll(c, query)) return servePoll(services, c, await findOpenToken(services, c, "poll"), query);
  if (query.status || accept?.includes(STATUS_TYPE)) {
    const found = await findLiveToken(c);
    return respondWithStatus(
      services,
      found,
      await listUnstartedWarnings(services, found.cluster, c.get("slot")),
    );
  }
  const kind = query.wait === undefined ? negotiateResponseKind(accept) : "data";
  if (kind === "events" && c.req.method === "GET") return pages.serveEvents(c);
  if (kind !== "data") return pages.serveCluster(c);
  const { cluster, index } = await findOpenToken(services, c);
  // Report the index of the read, not the current one. etcd polls from the next index and must not miss an event.
  return v2Response(200, formatEventBody("get", directoryNode(cluster, query.sorted)), index, {
    Vary: "Accept",
  });
}

async function readDomain({ discovery, dns }: HttpServices, c: HttpContext): Promise<Response> {
  c.set("errorFormat", "text");
  const { cluster } = await findLiveToken(c);
  if (dns === undefined)
    throw new V2Rejection("keyNotFound", "this service does not serve DNS; start it with --listen-dns");
  const domain = dns.getDomain(cluster);
  if (domain === undefined) throw new V2Rejection("keyNotFound", NO_DNS_NAME);
  return plainText(`${domain}\n`, { [LIFETIME_HEADER]: describeLifetime(discovery.rules, cluster) });
}

async function readZoneFile(
  { formatZoneFile, options }: HttpServices,
  c: HttpContext,
  domain: string,
): Promise<Response> {
  c.set("errorFormat", "text");
  const { cluster } = await findLiveToken(c);
  return plainText(formatZoneFile(cluster, domain, options.clientPort));
}

export async function deleteToken(services: HttpServices, c: HttpContext): Promise<Response> {
  const { caller } = await authenticateOwner(services, c);
  const { cluster, index } = await services.discovery.deleteToken(c.get("token"), caller);
  // etcd omits the children of a deleted directory.
  return respondDeleted(directory(`/${cluster.token}`, [], cluster.createdIndex), index);
}

export function rejectDirectoryWrite(c: HttpContext): never {
  checkNotSigned(c.get("token"));
  throw new V2Rejection("readOnly", `/${c.get("token")} is a directory; register below it: PUT …/MEMBERID`);
}

// ---- /:token/_config/size

export async function readConfig(
  services: HttpServices,
  c: HttpContext,
  toNode: (cluster: OpenCluster) => V2Node,
): Promise<Response> {
  const { cluster, index } = await findOpenToken(services, c);
  if (isPoll(c, parseEtcdParameters(WAIT_PARAMETERS, getQueryParameters(c))))
    throw new V2Rejection(
      "invalidField",
      "cannot wait for the size of a token, which never changes; remove wait=true",
    );
  services.discovery.use.recordStart(cluster, services.discovery.tokens.now());
  if (isComplete(cluster)) services.follower?.noteRead(cluster.token);
  return v2Response(200, formatEventBody("get", toNode(cluster)), index);
}

export function rejectSizeChange(c: HttpContext): never {
  checkNotSigned(c.get("token"));
  const advice = "grow a running cluster with `etcdctl member add`, or get a new token for a new cluster";
  throw new V2Rejection("readOnly", `the size of a token cannot be changed; ${advice}`);
}

// ---- /:token/:member

export const REGISTER_PARAMETERS = v.object({
  value: defineText("the member, as `NAME=PEER_URL[,NAME=PEER_URL…]`"),
  prevExist: defineBoolean("if true, the member must be registered already"),
});

export async function putMember(services: HttpServices, c: HttpContext, id: string): Promise<Response> {
  const { clients, discovery, metrics, urls } = services;
  const token = c.get("token");
  checkNotSigned(token);
  const { value = "", prevExist } = parseEtcdParameters(REGISTER_PARAMETERS, getPutParameters(c));
  if (!isMemberId(id))
    throw new V2Rejection(
      "invalidField",
      `${quote(id)} is not a valid member ID: expected 1 to 16 lower-case hex digits`,
    );
  if (prevExist) requireMember(requireLive(await discovery.tokens.find(token)).cluster, id);
  const tokenPath = c.req.path.slice(0, c.req.path.lastIndexOf("/"));
  const request: RegisterRequest = {
    token,
    protocol: "v2",
    id,
    value,
    from: c.get("credentials").from,
    isRelayed: clients.isRelayed(c),
    discoveryUrls: urls.listCandidates(c, tokenPath, getDiscoveryUrlQuery(c)),
    publicUrl: urls.publicUrl,
  };
  const registration = await registerOrAdvise(services, request, c.get("slot"), c.req.raw.signal);
  const { cluster, member, role, created, index } = registration;
  metrics.countRegistration(role, created);
  return v2Response(
    201,
    formatEventBody("create", memberNode(token, member)),
    index,
    buildWarningHeader(listTokenWarnings(discovery.rules, cluster)),
  );
}

/** Rejects the parameters of etcd's v2 API that would change what a PUT means, and are not part of discovery. */
export function getPutParameters(c: HttpContext): URLSearchParams {
  const given = getAllParameters(c);
  const unsupported = ["ttl", "prevValue", "prevIndex", "dir", "refresh"].find((name) => given.has(name));
  if (unsupported === undefined) return given;
  throw new V2Rejection("invalidField", `${unsupported} is not supported here: registrations are permanent`);
}

/** Recovers the query of the member's discovery URL, which etcd repeats next to its own parameters. */
function getDiscoveryUrlQuery(c: HttpContext): string {
  const rest = getQueryString(c)
    .split("&")
    .filter((part) => part !== "" && !part.startsWith("prevExist="));
  return rest.length === 0 ? "" : `?${rest.join("&")}`;
}

export const READ_MEMBER_PARAMETERS = v.object({
  ...WAIT_PARAMETERS.entries,
  recursive: defineBoolean("if true, the poll does not confirm the founder"),
});

export async function readMember(services: HttpServices, c: HttpContext, id: string): Promise<Response> {
  const query = parseEtcdParameters(READ_MEMBER_PARAMETERS, getQueryParameters(c));
  if (isPoll(c, query) && isMemberId(id)) {
    checkNotSigned(c.get("token"));
    const poll = { ...query, id };
    const confirmation = await serveOwnKeyPoll(services, c, c.get("token"), poll);
    return confirmation ?? servePoll(services, c, await findOpenToken(services, c, "poll"), poll);
  }
  const { cluster, index } = await findOpenToken(services, c);
  return v2Response(
    200,
    formatEventBody("get", memberNode(cluster.token, requireMember(cluster, id))),
    index,
  );
}

/** Deletes a member of an incomplete token. */
export async function deleteMember(services: HttpServices, c: HttpContext, id: string): Promise<Response> {
  const { cluster, caller } = await authenticateOwner(services, c);
  const { token } = cluster;
  checkNotSigned(token);
  if (cluster.kind === "dns")
    throw new V2Rejection("readOnly", "this is a DNS token; remove a member with DELETE …/members/NAME");
  if (!isMemberId(id)) return rejectMissingKey(token, id);
  const { member, index } = await services.discovery.deleteMember(token, id, caller);
  return respondDeleted(memberNode(token, member), index);
}

function requireMember(cluster: TokenCluster, id: string): TokenMember {
  const member = cluster.kind === "open" ? cluster.members.find((each) => each.id === id) : undefined;
  return member ?? rejectMissingKey(cluster.token, id);
}

/** etcd reports the full key as the cause of "Key not found". */
function rejectMissingKey(token: Token, name: string): never {
  throw new V2Rejection("keyNotFound", `/${token}/${name.slice(0, 80)}`);
}

// ---- shared by the routes

/** hono passes HEAD to the GET routes, and HEAD never waits. */
export function isPoll(c: HttpContext, { wait }: v.InferOutput<typeof WAIT_PARAMETERS>): boolean {
  return wait === true && c.req.method === "GET";
}

type LiveLookup = TokenLookup & { readonly type: "live" };

/** @throws RefusedError token_unknown, token_expired or token_deleted. */
export function requireLive(found: TokenLookup): LiveLookup {
  return found.type === "live" ? found : rejectMissingToken(found.tombstone);
}

async function findLiveToken(c: HttpContext): Promise<LiveLookup> {
  return requireLive(await c.get("findToken")(c.get("token")));
}

/** Finds a token that etcd can boot from. The limit on reads does not apply to polls, which have their own. */
async function findOpenToken(
  { discovery, dns }: HttpServices,
  c: HttpContext,
  purpose: "read" | "poll" = "read",
): Promise<{ cluster: OpenCluster; index: number }> {
  const token = c.get("token");
  checkNotSigned(token);
  const found = purpose === "poll" ? requireLive(await discovery.tokens.find(token)) : await findLiveToken(c);
  return { cluster: requireOpen(found.cluster, dns), index: found.index };
}

async function authenticateOwner(
  { access }: HttpServices,
  c: HttpContext,
): Promise<{ cluster: TokenCluster; caller: Caller }> {
  const { cluster } = await findLiveToken(c);
  return { cluster, caller: access.authenticateOwner(c.get("credentials"), cluster) };
}

function respondDeleted(before: V2Node, atIndex: number): Response {
  const { key, dir, createdIndex } = before;
  const node = { key, ...(dir === true ? { dir } : {}), modifiedIndex: atIndex, createdIndex };
  return v2Response(200, formatEventBody("delete", node, before), atIndex);
}
