/**
 * Serves `/TOKEN/members` and `/TOKEN/members/NAME`, where the owner of a DNS token edits its list, and the forms of the
 * token's page. An edit only changes DNS, so each response says which `etcdctl` steps go with it (edit-steps.ts).
 * ../rules/dns/dns-token.ts has the rules.
 */

import { Hono } from "hono";
import * as v from "valibot";
import type { ListChange, MemberChange } from "#discovery-api/messages/token-status.ts";
import { hasCode, RefusedError } from "#lib/errors.ts";
import { seeOther } from "#net/web/components.ts";
import { getRelativeRoot } from "#net/web/page.ts";
import type { RequestCredentials } from "../access/access.ts";
import { parseKeyField } from "../access/key-file.ts";
import type { DnsCluster, Token } from "../rules/cluster.ts";
import { compareWithShown, requireEditable } from "../rules/dns/dns-token.ts";
import type { Caller, MemberEdit } from "../rules/requests.ts";
import { listTokenWarnings } from "../rules/warnings.ts";
import type { BrowserPages } from "./browser/pages.ts";
import {
  type App,
  type HttpContext,
  type HttpEnv,
  type HttpServices,
  mayBeFromOtherSite,
  wantsPage,
} from "./context.ts";
import { describeChange, listOverallSteps } from "./edit-steps.ts";
import { toV2Rejection } from "./error-response.ts";
import { allowOnly } from "./middleware.ts";
import { checkSpelling, NEW_PARAMETERS, readCreateRequest } from "./new.ts";
import { admitEdit, respondToEdit } from "./owner-edits.ts";
import {
  getAllParameters,
  getFormParameters,
  getQueryParameters,
  ParameterError,
  parseParameters,
  requireDecodedPath,
} from "./parameters.ts";
import { requireLive } from "./token.ts";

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
    .post("/", (c) => serveForm(services, c, pages))
    .get("/", (c, next) => (wantsPage(c) ? serveFormResult(services, c, pages) : next()))
    .put("/", async (c) => respondToEdit(c, await replaceList(services, c)))
    .all(allowOnly("PUT, POST"))
    .on(["PUT", "DELETE"], "/:name", async (c) => {
      requireDecodedPath(c);
      const name = c.req.param("name");
      const peerUrl = c.req.method === "PUT" ? parseUrl(getAllParameters(c)) : undefined;
      const result = await applyEdit(services, c, c.get("credentials"), { name, peerUrl });
      return respondToEdit(c, result, result.change === "added" ? 201 : 200);
    })
    .all(allowOnly("PUT, DELETE"));
}

/** The forms on the token's page need their own route, because a form cannot send PUT or DELETE. */
async function serveForm(services: HttpServices, c: HttpContext, pages: BrowserPages): Promise<Response> {
  const form = getFormParameters(c);
  try {
    const { name } = await applyForm(services, c, form);
    // The result has an address of its own, so that a reload does not repeat the edit after somebody has reverted it.
    const query = new URLSearchParams({ name, from: form.get("from") ?? "" });
    return seeOther(`${getRelativeRoot(c.req.url)}${c.get("token")}/members?${query.toString()}`);
  } catch (error) {
    if (!wantsPage(c)) throw error;
    // The error shows the other edit, so the next attempt may replace it.
    if (hasCode(error, "member_moved")) {
      const { members } = await findDnsCluster(c);
      form.set("from", members.find(({ name }) => name === form.get("name"))?.peerUrl ?? "");
    }
    return pages.serveEditFailure(c, form, toV2Rejection(services, c, error));
  }
}

async function serveFormResult(
  services: HttpServices,
  c: HttpContext,
  pages: BrowserPages,
): Promise<Response> {
  c.set("token", c.req.param("token") as Token);
  const query = getQueryParameters(c);
  const cluster = await findDnsCluster(c);
  const edited = compareWithShown(cluster, query.get("name") ?? "", query.get("from") ?? "");
  if (edited === undefined) return seeOther(getRelativeRoot(c.req.url) + cluster.token);
  const warnings = listTokenWarnings(services.discovery.rules, cluster);
  return pages.serveEditResult(c, { ...describeChange(services, cluster, edited), warnings });
}

async function findDnsCluster(c: HttpContext): Promise<DnsCluster> {
  return requireEditable(requireLive(await c.get("findToken")(c.get("token"))).cluster);
}

function applyForm(services: HttpServices, c: HttpContext, form: URLSearchParams): Promise<MemberChange> {
  if (mayBeFromOtherSite(services, c))
    throw new RefusedError("bad_parameter", "another website cannot edit a token", {
      advice: "use the token's own page",
    });
  if (form.has("member"))
    throw new RefusedError("bad_parameter", "the list of members was sent with POST", {
      advice: "send it with PUT, as in `curl -X PUT`",
    });
  const peerUrl = form.has("remove") ? undefined : parseUrl(form);
  const edit = { name: form.get("name") ?? "", peerUrl, shownUrl: form.get("from") ?? undefined };
  const credentials = { ...c.get("credentials"), key: parseKeyField(form.get("key")) || undefined };
  return applyEdit(services, c, credentials, edit);
}

function parseUrl(given: URLSearchParams): string {
  checkSpelling(given);
  const setting = Object.keys(NEW_PARAMETERS.entries).find((name) => given.has(name));
  if (setting !== undefined)
    throw new ParameterError(
      setting,
      `${setting} belongs to the whole token, so the edit of one member cannot set it`,
      "leave it out here, and use `quorate token set` or PUT /TOKEN/members",
    );
  return parseParameters(EDIT_PARAMETERS, given).url;
}

async function applyEdit(
  services: HttpServices,
  c: HttpContext,
  credentials: RequestCredentials,
  edit: MemberEdit,
): Promise<MemberChange> {
  const caller = await admitOwner(services, c, credentials);
  const edited = await services.discovery.edits.editMember(c.get("token"), edit, caller);
  const warnings = listTokenWarnings(services.discovery.rules, edited.cluster);
  return { ...describeChange(services, edited.cluster, edited), warnings };
}

async function replaceList(services: HttpServices, c: HttpContext): Promise<ListChange> {
  const { discovery } = services;
  const caller = await admitOwner(services, c, c.get("credentials"));
  const replaced = await discovery.edits.replaceMembers(c.get("token"), readCreateRequest(c), caller);
  const { cluster, members, settings } = replaced;
  return {
    changed: members.length + settings.length > 0,
    members: members.map((edited) => describeChange(services, cluster, edited)),
    settings,
    steps: listOverallSteps(replaced),
    warnings: listTokenWarnings(discovery.rules, cluster),
  };
}

/** Identifies the client that wants to edit the list. */
async function admitOwner(
  services: HttpServices,
  c: HttpContext,
  credentials: RequestCredentials,
): Promise<Caller> {
  c.set("token", c.req.param("token") as Token);
  // Do not ask for a key that would not help.
  const cluster = requireEditable(await admitEdit(services, c, credentials));
  return services.access.authenticateOwner(credentials, cluster);
}
