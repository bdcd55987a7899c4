/**
 * Serves `/TOKEN/members` and `/TOKEN/members/NAME`, where the owner of a DNS token edits its list, and the forms of the
 * token's page. An edit only changes DNS, so each response says which `etcdctl` steps go with it. ../rules/dns-token.ts
 * has the rules.
 */
import { Hono } from "hono";
import * as v from "valibot";
import { DNS_TOKEN_TTL_SECONDS } from "#discovery-api/messages/protocol.ts";
import type { ListChange, MemberChange } from "#discovery-api/messages/token-status.ts";
import { unreachable } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import type { RequestCredentials } from "../access/access.ts";
import { parseKeyField } from "../access/key-file.ts";
import type { DnsCluster, Token } from "../rules/cluster.ts";
import { rejectMissingToken } from "../rules/cluster-rules.ts";
import {
  type EditedMember,
  getHostLabel,
  getPublishedUrl,
  type ReplacedList,
  requireEditable,
} from "../rules/dns-token.ts";
import type { Caller, MemberEdit } from "../rules/requests.ts";
import { listTokenWarnings } from "../rules/warnings.ts";
import type { BrowserPages } from "./browser/pages.ts";
import {
  type App,
  type HttpContext,
  type HttpEnv,
  type HttpServices,
  mayBeFromOtherSite,
} from "./context.ts";
import { toV2Rejection } from "./error-response.ts";
import { allowOnly } from "./middleware.ts";
import { readCreateRequest } from "./new.ts";
import { getAllParameters, getFormParameters, parseParameters, requireDecodedPath } from "./parameters.ts";
import { JSON_TYPE, NO_STORE } from "./responses.ts";

const WAIT_FOR_TTL = `wait ${DNS_TOKEN_TTL_SECONDS} seconds, until resolvers have dropped the old records`;

const EXPECTED_URL = "give the member's peer URL, such as url=http://10.0.1.13:2380";

export const EDIT_PARAMETERS = v.object({
  url: v.pipe(
    v.string(EXPECTED_URL),
    v.description("the member's peer URL, such as `http://10.0.1.13:2380`; required"),
    v.nonEmpty(EXPECTED_URL),
  ),
});

/** These routes also match open and signed tokens, so that their owners learn why those cannot be edited. */
export function dnsMemberRoutes(services: HttpServices, pages: BrowserPages): App {
  return new Hono<HttpEnv>()
    .post("/", async (c) => {
      try {
        return await pages.serveEditResult(c, await applyForm(services, c));
      } catch (error) {
        return pages.serveEditResult(c, toV2Rejection(services, c, error));
      }
    })
    .put("/", async (c) => respond(c, await replaceList(services, c)))
    .all(allowOnly("PUT, POST"))
    .on(["PUT", "DELETE"], "/:name", async (c) => {
      requireDecodedPath(c);
      const name = c.req.param("name");
      const peerUrl = c.req.method === "PUT" ? parseUrl(getAllParameters(c)) : undefined;
      const result = await applyEdit(services, c, c.get("credentials"), { name, peerUrl });
      return respond(c, result, result.change === "added" ? 201 : 200);
    })
    .all(allowOnly("PUT, DELETE"));
}

/** The forms on the token's page need their own route, because a form cannot send PUT or DELETE. */
function applyForm(services: HttpServices, c: HttpContext): Promise<MemberChange> {
  if (mayBeFromOtherSite(services, c))
    throw new RefusedError("bad_parameter", "another website cannot edit a token", {
      advice: "use the token's own page",
    });
  const form = getFormParameters(c);
  const edit = { name: form.get("name") ?? "", peerUrl: form.has("remove") ? undefined : parseUrl(form) };
  const credentials = { ...c.get("credentials"), key: parseKeyField(form.get("key")) || undefined };
  return applyEdit(services, c, credentials, edit);
}

function parseUrl(given: URLSearchParams): string {
  return parseParameters(EDIT_PARAMETERS, given).url;
}

async function applyEdit(
  services: HttpServices,
  c: HttpContext,
  credentials: RequestCredentials,
  edit: MemberEdit,
): Promise<MemberChange> {
  const caller = await admitOwner(services, c, credentials);
  const edited = await services.discovery.editMember(c.get("token"), edit, caller);
  return describeChange(services, edited.cluster, edited);
}

async function replaceList(services: HttpServices, c: HttpContext): Promise<ListChange> {
  const { discovery } = services;
  const caller = await admitOwner(services, c, c.get("credentials"));
  const replaced = await discovery.replaceMembers(c.get("token"), readCreateRequest(c), caller);
  const { cluster, members, settings } = replaced;
  return {
    changed: members.length + settings.length > 0,
    members: members.map((edited) => describeChange(services, cluster, edited)),
    settings,
    steps: listOverallSteps(replaced),
    warnings: listTokenWarnings(discovery.rules, cluster),
  };
}

/** Applies `--rate-limit`, and identifies the client that wants to edit the token. */
async function admitOwner(
  { access, discovery, rateLimit }: HttpServices,
  c: HttpContext,
  credentials: RequestCredentials,
): Promise<Caller> {
  // Like a new token, each edit costs a write, and a transfer to every secondary.
  rateLimit.admit(credentials.from, access.isStrongCreator(credentials.key));
  const token = c.req.param("token") as Token;
  c.set("token", token);
  const found = await discovery.tokens.find(token);
  if (found.type !== "live") return rejectMissingToken(found.tombstone);
  // Do not ask for a key that would not help.
  requireEditable(found.cluster);
  return access.authenticateOwner(credentials, found.cluster);
}

function respond(c: HttpContext, result: MemberChange | ListChange, status: 200 | 201 = 200): Response {
  return c.body(`${JSON.stringify(result, undefined, 2)}\n`, status, {
    "Content-Type": JSON_TYPE,
    ...NO_STORE,
  });
}

// ---- the steps in the cluster

function describeChange({ dns }: HttpServices, cluster: DnsCluster, edited: EditedMember): MemberChange {
  const domain = dns?.getDomain(cluster) ?? cluster.settings.domain;
  return {
    change: edited.change,
    name: edited.member.name,
    published_url: getPublishedUrl(cluster, edited.member, domain),
    steps: listSteps(cluster, edited, domain),
  };
}

/** Returns the steps that belong to no single member. */
function listOverallSteps({ members, settings }: ReplacedList): string[] {
  const steps: string[] = [];
  if (members.length > 1)
    steps.push(
      "change one member at a time, in the order of this response, and wait for `etcdctl endpoint health --cluster` to pass before the next",
    );
  if (members.filter(({ change }) => change === "added").length > 1)
    steps.push(
      "--discovery-srv only lets a member join if DNS and the cluster list the same members, so start all but the last new member with the --initial-cluster that `etcdctl member add` prints instead",
    );
  if (settings.some(({ name }) => name === "client-scheme" || name === "client-port"))
    steps.push(
      "check that `etcdctl member list` shows client URLs with the new scheme and port; if not, restart the members one at a time with new --listen-client-urls and --advertise-client-urls",
    );
  if (settings.some(({ name, from }) => name === "srv-name" && from !== undefined))
    steps.push(
      "change --discovery-srv-name for members and clients, because the records with the old name are gone",
    );
  return steps;
}

function listSteps(
  cluster: DnsCluster,
  { change, member, previous = member }: EditedMember,
  domain: string | undefined,
): string[] {
  const { name } = member;
  const url = getPublishedUrl(cluster, member, domain);
  const oldUrl = getPublishedUrl(cluster, previous, domain);
  const add = `\`etcdctl member add ${name} --learner --peer-urls ${url}\``;
  const start = `start ${name} with --discovery-srv ${domain ?? "DOMAIN"} --initial-advertise-peer-urls ${url} --initial-cluster-state existing`;
  const promote = "run `etcdctl member promote ID`, with the ID that `member add` printed";
  // Members that started with --name-server know each other by their addresses, and cannot resolve the host name.
  const addByAddress =
    url === member.peerUrl
      ? ""
      : `; if \`etcdctl member list\` shows IP addresses, use ${member.peerUrl} as the peer URL, here and below`;
  switch (change) {
    case "added":
      return [`unless you have done so already, run ${add}${addByAddress}`, WAIT_FOR_TTL, start, promote];
    case "moved":
      return [
        `check \`etcdctl member list\`: if it shows ${name} at ${oldUrl}, ${url === oldUrl ? "the cluster needs no change" : adviseUpdate(url)}; ` +
          `if it shows an IP address, ${adviseUpdate(member.peerUrl)}`,
        WAIT_FOR_TTL,
        `start ${name} at its new address, with its data`,
        `if its data is lost, replace it instead: run \`etcdctl member remove ID\` and ${add}, start it with an empty data directory and --initial-cluster-state existing, and promote it`,
      ];
    case "removed":
      return [
        `unless you have done so already, stop ${name} and run \`etcdctl member remove ID\`, with the ID from \`etcdctl member list\``,
        `if this was a mistake, bring the records back by adding the member ${getHostLabel(cluster, member, domain)} at ${member.peerUrl}`,
      ];
    case "unchanged":
      return [];
    default:
      return unreachable(change);
  }
}

function adviseUpdate(url: string): string {
  return `run \`etcdctl member update ID --peer-urls ${url}\``;
}
