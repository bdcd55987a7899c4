/**
 * Serves `/TOKEN/members/NAME`, where the owner of a DNS token edits its list, and the forms of the token's page. An edit
 * only changes DNS, so each response says which `etcdctl` steps go with it. ../rules/dns-token.ts has the rules.
 */
import { Hono } from "hono";
import * as v from "valibot";
import { DNS_TOKEN_TTL_SECONDS } from "#discovery-api/messages/protocol.ts";
import type { MemberChange } from "#discovery-api/messages/token-status.ts";
import { unreachable } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import type { RequestCredentials } from "../access/access.ts";
import { parseKeyField } from "../access/key-file.ts";
import type { Token } from "../rules/cluster.ts";
import { rejectMissingToken } from "../rules/cluster-rules.ts";
import { type EditedList, getHostLabel, getPublishedUrl, requireEditable } from "../rules/dns-token.ts";
import type { MemberEdit } from "../rules/requests.ts";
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
import { getAllParameters, getFormParameters, parseParameters, requireDecodedPath } from "./parameters.ts";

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
    .on(["PUT", "DELETE"], "/:name", async (c) => {
      requireDecodedPath(c);
      const name = c.req.param("name");
      const peerUrl = c.req.method === "PUT" ? parseUrl(getAllParameters(c)) : undefined;
      const result = await applyEdit(services, c, c.get("credentials"), { name, peerUrl });
      const headers = { "Content-Type": "application/json", "Cache-Control": "no-store" };
      const status = result.change === "added" ? 201 : 200;
      return c.body(`${JSON.stringify(result, undefined, 2)}\n`, status, headers);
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
  { access, discovery, dns, rateLimit }: HttpServices,
  c: HttpContext,
  credentials: RequestCredentials,
  edit: MemberEdit,
): Promise<MemberChange> {
  // Like a new token, each edit costs a write, and a transfer to every secondary.
  rateLimit.admit(credentials.from, access.isStrongCreator(credentials.key));
  const token = c.req.param("token") as Token;
  c.set("token", token);
  const found = await discovery.tokens.find(token);
  if (found.type !== "live") return rejectMissingToken(found.tombstone);
  // Do not ask for a key that would not help.
  requireEditable(found.cluster);
  const caller = access.authenticateOwner(credentials, found.cluster);
  const edited = await discovery.editMember(token, edit, caller);
  const { change, cluster, member } = edited;
  const domain = dns?.getDomain(cluster) ?? cluster.settings.domain;
  return {
    change,
    name: member.name,
    published_url: getPublishedUrl(cluster, member, domain),
    steps: listSteps(edited, domain),
  };
}

function listSteps(
  { change, cluster, member, previous = member }: EditedList,
  domain: string | undefined,
): string[] {
  const { name } = member;
  const url = getPublishedUrl(cluster, member, domain);
  const oldUrl = getPublishedUrl(cluster, previous, domain);
  const add = `\`etcdctl member add ${name} --learner --peer-urls ${url}\``;
  const start = `start ${name} with --discovery-srv ${domain ?? "DOMAIN"} --initial-advertise-peer-urls ${url} --initial-cluster-state existing`;
  const promote = "run `etcdctl member promote ID`, with the ID that `member add` printed";
  switch (change) {
    case "added":
      return [`unless you have done so already, run ${add}`, WAIT_FOR_TTL, start, promote];
    case "moved":
      return [
        // Members that started with --name-server know each other by their addresses.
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
