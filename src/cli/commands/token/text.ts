/** Formats the output of `quorate token` for people. */

import type { TokenDetails, TokenSummary } from "#discovery-api/messages/admin-api.ts";
import type { SettingChange } from "#discovery-api/messages/token-status.ts";
import { formatProblem } from "#lib/errors.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { plural } from "#lib/plural.ts";
import { alignColumns } from "#lib/terminal/align-columns.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { formatRoughDuration } from "#lib/time/rough-duration.ts";
import { truncate } from "#lib/truncate.ts";

/** The list truncates a problem to this many characters, and omits its advice. `token show` has the whole text. */
const PROBLEM_LENGTH_MAX = 100;
const VERSIONS_LENGTH_MAX = 30;

/** Formats the table of `token list`. @param now Milliseconds since 1970. */
export function formatTokenList(tokens: readonly TokenSummary[], now: number): string {
  return formatEscapedTable([
    ["HASH", "LABEL", "KEY", "STATE", "MEMBERS", "VERSION", "SEEN", "AGE", "EXPIRES", "PROBLEM"],
    ...tokens.map((token) => [
      token.hash,
      token.label,
      token.created_by,
      token.health ?? token.running?.state ?? token.state,
      formatMemberCount(token),
      truncate(token.running?.versions.join(",") ?? "", VERSIONS_LENGTH_MAX),
      formatLastContact(token, now),
      formatRoughDuration(now - Date.parse(token.created_at), "narrow"),
      token.expires_at === undefined
        ? "never"
        : formatRoughDuration(Date.parse(token.expires_at) - now, "narrow"),
      token.problem && truncate(token.problem, PROBLEM_LENGTH_MAX),
    ]),
  ]);
}

/** Counts the members that have registered until the token is complete, and then those that answer, if that is known. */
function formatMemberCount({ kind, registered, size, proxy_count: proxies, running }: TokenSummary): string {
  const isFollowed = kind !== "signed" && running !== undefined;
  const count = isFollowed ? running.answering : Math.min(registered, size);
  const members = `${count === undefined ? "" : `${count}/`}${isFollowed ? running.size : size}`;
  return proxies > 0 ? `${members}, ${plural(proxies, "proxy", "proxies")}` : members;
}

function formatLastContact({ running }: TokenSummary, now: number): string | undefined {
  if (running?.seen_at === undefined) return undefined;
  return running.contact ?? `${formatRoughDuration(now - Date.parse(running.seen_at), "narrow")} ago`;
}

export function formatTokenDetails(token: TokenDetails): string {
  const facts = [
    ["Hash:", token.hash],
    ["URL:", token.url],
    ["Label:", token.label],
    ["Key:", token.created_by],
    ["Domain:", token.domain],
    ["State:", token.state === "complete" ? token.summary : `${token.state}: ${token.summary}`],
    ["Health:", formatHealth(token, Date.now())],
    ["Last contact:", token.observed && formatLastContact(token, Date.now())],
    ["Problem:", token.running && token.problem && formatProblem({ ...token, problem: token.problem })],
    ...(token.problems ?? []).slice(1).map((problem) => ["Problem:", problem]),
    ["Unobserved:", token.observed?.problem],
    ["Backup:", token.last_backup_at],
    ["Created:", token.created_at],
    ["Reported:", token.reported_at],
    ["Expires:", token.expires_at ?? (token.permanent ? "never (permanent)" : "never")],
    ...token.warnings.map((warning) => ["Warning:", warning]),
  ].filter(([, value]) => value !== undefined);
  const seen = token.observed?.seen_at === undefined ? [] : token.observed.members;
  const present = [
    ["MEMBER", "ID", "ROLE", "CONDITION", "VERSION", "DB SIZE", "PEER URLS", "CLIENT URLS"],
    ...seen.map((member) => [
      member.name,
      member.id,
      member.leader ? "leader" : member.role,
      [member.condition, ...(member.checked === false ? ["unchecked"] : []), ...(member.alarms ?? [])].join(
        ",",
      ),
      member.version,
      member.db_bytes === undefined ? "" : formatHumanBytes(member.db_bytes),
      member.peer_urls.join(","),
      member.client_urls.join(","),
    ]),
  ];
  const members = [
    [seen.length === 0 ? "MEMBER" : "REGISTERED", "ID", "ROLE", "FROM", "PEER URLS"],
    ...token.members.map(({ name, id, role, from, peer_urls }) => [
      name,
      id,
      role,
      from,
      peer_urls.join(","),
    ]),
  ];
  const checked = token.members.filter(({ condition }) => condition !== undefined);
  const conditions = [
    ["MEMBER", "CONDITION", "VERSION", "DB SIZE", "CERTIFICATE EXPIRES"],
    ...checked.map(({ name, condition, version, db_bytes, certificate_expires_at }) => [
      name,
      condition,
      version,
      db_bytes === undefined ? "" : formatHumanBytes(db_bytes),
      certificate_expires_at,
    ]),
  ];
  const refusals = [
    ["REJECTED", "FROM", "TIME", "REASON"],
    ...token.refusals.map(({ name, address, time, reason }) => [name, address, time, reason]),
  ];
  return [facts, present, seen.length > 0 && token.kind === "dns" ? [] : members, conditions, refusals]
    .filter((rows) => rows.length > 1)
    .map(formatEscapedTable)
    .join("\n\n");
}

function formatHealth({ health, checked_at }: TokenSummary, now: number): string | undefined {
  return health && checked_at
    ? `${health} (checked ${formatRoughDuration(now - Date.parse(checked_at), "narrow")} ago)`
    : health;
}

/**
 * Aligns and escapes the cells. Clients choose much of this text, so it must not be able to control the operator's
 * terminal.
 */
export function formatEscapedTable(rows: readonly (readonly (string | undefined)[])[]): string {
  return alignColumns(rows.map((row) => row.map((cell) => toPrintable(cell || "-")))).join("\n");
}

export function formatSettingChange({
  name,
  from = "the default",
  to = "the default",
}: SettingChange): string {
  return `Setting ${name} changed from ${from} to ${to}`;
}
