/** Reads the body of a report. Unknown fields are ignored, so that reporters can be upgraded before the service. */
import { isJsonObject, parseJsonObject } from "#lib/json-object.ts";
import { truncate } from "#lib/truncate.ts";
import type { Report, ReportedMember } from "#wire/report/report.ts";
import { isKey } from "#wire/report/report-key.ts";
import { isMemberId } from "../cluster.ts";
import { MEMBER_URLS_MAX, NAME_LENGTH_MAX } from "../member-value.ts";
import { parsePeerUrl } from "../peer-url.ts";
import { refuse } from "../refusal.ts";

/** A report with more members is refused. */
const MEMBERS_MAX = 256;
/** A longer URL is refused. Any host name fits. */
const URL_LENGTH_MAX = 300;
const QUOTED_LENGTH_MAX = 80;

/** @throws RefusedError value_malformed. */
export function parseReport(body: string): Report {
  const json = parseJsonObject(body) ?? malformed("body", body, "a JSON object");
  const { challenge, public_key: publicKey, size, take_over: takeOver } = json;
  if (typeof challenge !== "string") return malformed("challenge", challenge, "the text from ?status");
  if (!isKey(publicKey)) return malformed("public_key", publicKey, "64 lower-case hex digits");
  if (size !== undefined && typeof size !== "number") return malformed("size", size, "a number");
  if (takeOver !== undefined && typeof takeOver !== "boolean")
    return malformed("take_over", takeOver, "true or false");
  const members = listOf("members", json["members"], 1, MEMBERS_MAX).map(memberOf);
  const twin = members.find((member, at) => members.findIndex(({ id }) => id === member.id) < at);
  if (twin !== undefined) malformed("id", twin.id, "a different one for each member");
  if (members.every(({ isLearner }) => isLearner)) malformed("role", "learner", "at least one voting member");
  return { challenge, publicKey, clusterId: idOf("cluster_id", json["cluster_id"]), members, size, takeOver };
}

function memberOf(member: unknown): ReportedMember {
  if (!isJsonObject(member)) return malformed("member", member, "an object");
  const { name, role } = member;
  if (typeof name !== "string" || name.length > NAME_LENGTH_MAX || /\p{C}/u.test(name))
    return malformed("name", name, `at most ${NAME_LENGTH_MAX} printable characters`);
  if (role !== "member" && role !== "learner") malformed("role", role, '"member" or "learner"');
  return {
    id: idOf("id", member["id"]),
    name,
    peerUrls: urlsOf("peer_urls", member["peer_urls"], 1),
    clientUrls: urlsOf("client_urls", member["client_urls"], 0),
    isLearner: role === "learner",
  };
}

function urlsOf(field: string, urls: unknown, least: number): string[] {
  return listOf(field, urls, least, MEMBER_URLS_MAX).map((url) =>
    typeof url === "string" && url.length <= URL_LENGTH_MAX && !/[\p{C}\s,]/u.test(url)
      ? parsePeerUrl(url, field === "client_urls" ? "client" : "peer").text
      : malformed(field, url, "a URL such as http://10.0.1.10:2380"),
  );
}

function idOf(field: string, id: unknown): string {
  return typeof id === "string" && isMemberId(id)
    ? id
    : malformed(field, id, "1 to 16 lower-case hex digits");
}

function listOf(field: string, list: unknown, least: number, most: number): readonly unknown[] {
  if (Array.isArray(list) && list.length >= least && list.length <= most) return list;
  return malformed(field, list, `a list of ${least} to ${most}`);
}

function malformed(field: string, value: unknown, expected: string): never {
  return refuse("value_malformed", `the report's ${field} is ${describe(value)}: expected ${expected}`);
}

/** Does not serialize lists and objects, whose depth could overflow the stack. */
function describe(value: unknown): string {
  if (Array.isArray(value)) return `a list of ${value.length}`;
  if (isJsonObject(value)) return "an object";
  return value === undefined ? "missing" : truncate(JSON.stringify(value), QUOTED_LENGTH_MAX);
}
