/** The page of a cluster: registered and missing members, warnings and the next commands to run. */
import { html } from "hono/html";
import { plural } from "../../../lib/plural.ts";
import { truncate } from "../../../lib/truncate.ts";
import { copyable } from "../../../wire/web/copyable.ts";
import type { Markup, PageContent } from "../../../wire/web/page.ts";
import {
  type Cluster,
  hasRegistered,
  initialCluster,
  isSealed,
  type Member,
  votersOf,
} from "../../cluster.ts";
import type { RRset } from "../../dns/records.ts";
import { warningsOf } from "../../warnings.ts";
import { summaryOf } from "../status.ts";
import { type CommandContext, type StartCommand, shellQuoted, startCommands } from "./start-commands.ts";

export interface ClusterView extends CommandContext {
  readonly cluster: Cluster;
  /** Milliseconds since 1970. */
  readonly now: number;
}

/** The most rows per list. `?status` returns the complete data. */
const ROWS_MAX = 50;
/** Characters of members' text in one list. The list ends with the row that exceeds this number. */
const LIST_LENGTH_MAX = 4096;
/** Characters of one warning, or of one member's URLs. Longer text is cut. */
const TEXT_LENGTH_MAX = 600;

export function clusterPage(view: ClusterView): PageContent {
  const { cluster } = view;
  const title = titleOf(cluster);
  const main = html`<h1>${title}</h1>
${section("members", undefined, membersOf(view))}
${section("late", "Came too late", lateOf(view))}
${section("warnings", "Warnings", warningsList(warningsOf(cluster)))}
${section("start", "Start the members", startOf(startCommands(cluster, view), cluster))}
${section("result", "All members in one line", resultOf(cluster))}
${section("address", "Discovery URL", addressOf(view))}
${section("trouble", "When a member does not come", troubleOf(view))}
${section("dns", "Names in the DNS", namesOf(view.records))}`;
  return { title, main };
}

/** Returns the leading items that fit in one list. */
function fitting<T>(items: readonly T[], textOf: (item: T) => string): readonly T[] {
  let length = 0;
  return items.slice(0, ROWS_MAX).filter((item) => {
    if (length > LIST_LENGTH_MAX) return false;
    length += textOf(item).length;
    return true;
  });
}

function urlsOf(member: Member): string {
  return truncate(member.peerUrls.join(" "), TEXT_LENGTH_MAX);
}

function rowTextOf(member: Member): string {
  return member.name + urlsOf(member);
}

/** An empty section is hidden instead of omitted, so that a live update does not shift the other sections. */
function section(id: string, heading: string | undefined, content: Markup | undefined): Markup {
  if (content === undefined) return html`<section id="${id}" hidden></section>`;
  return heading === undefined
    ? html`<section id="${id}" aria-label="Members">${content}</section>`
    : html`<section id="${id}" aria-labelledby="${id}-heading"><h2 id="${id}-heading">${heading}</h2>${content}</section>`;
}

function titleOf(cluster: Cluster): string {
  const { size } = cluster;
  const isDeclared = isSealed(cluster) && !votersOf(cluster).every(hasRegistered);
  if (isDeclared) return size === 1 ? "The member is declared" : `All ${size} members are declared`;
  const summary = summaryOf(cluster);
  return summary.charAt(0).toUpperCase() + summary.slice(1);
}

function membersOf({ cluster, now }: ClusterView): Markup {
  const shown = fitting(votersOf(cluster), rowTextOf);
  const missing = cluster.size - Math.min(cluster.members.length, cluster.size);
  const empty = Math.min(missing, ROWS_MAX - shown.length);
  return html`<ol class="members">${shown.map((member) => rowOf(member, now))}${Array.from(
    { length: empty },
    () => html`<li class="missing"><b>Missing</b></li>`,
  )}</ol>${more(cluster.size - shown.length - empty)}`;
}

function rowOf(member: Member, now: number): Markup {
  const at = new Date(member.registeredAt).toISOString();
  const when = hasRegistered(member)
    ? html`<time datetime="${at}">${spanText(now - member.registeredAt)} ago</time>`
    : "declared";
  return html`<li class="${hasRegistered(member) ? "here" : "missing"}"><b>${member.name}</b><span class="url">${urlsOf(member)}</span><span class="when">${when}</span></li>`;
}

function more(count: number): Markup | "" {
  return count > 0
    ? html`<p class="more">And ${count} more: <a href="?status">all of them as JSON</a></p>`
    : "";
}

function lateOf({ cluster, now }: ClusterView): Markup | undefined {
  const extras = cluster.members.slice(cluster.size);
  if (extras.length === 0) return undefined;
  const shown = fitting(extras, rowTextOf);
  return html`<p>The cluster was full. They serve as proxies, or have ended: their logs say which.</p>
<ol class="members">${shown.map((member) => rowOf(member, now))}</ol>${more(extras.length - shown.length)}`;
}

function warningsList(warnings: readonly string[]): Markup | undefined {
  if (warnings.length === 0) return undefined;
  const shown = fitting(warnings, (warning) => warning).map((warning) => truncate(warning, TEXT_LENGTH_MAX));
  return html`<ul>${shown.map((warning) => html`<li>${warning.charAt(0).toUpperCase() + warning.slice(1)}.</li>`)}</ul>${more(warnings.length - shown.length)}`;
}

function startOf(offers: readonly StartCommand[], cluster: Cluster): Markup | undefined {
  if (offers.length === 0) return undefined;
  const isDeclared = offers.some(({ commands }) => commands.some(({ name }) => name !== undefined));
  const isOpen = offers.length > 1 && !cluster.members.some(hasRegistered);
  return html`<p>${
    isDeclared
      ? "Each on its own machine. Those that start by DNS are not heard of here."
      : "Paste this on every machine that is missing. It takes the machine’s own name and first address."
  }${isOpen ? " Choose one way for all of them." : ""}</p>
${offers.map(({ program, note, commands }, at) => {
  const id = program.toLowerCase().replaceAll(/[^a-z0-9]+/g, "-");
  return html`<details name="start" id="${id}"${at === 0 ? html` open` : ""}><summary>${program}</summary>${
    note === undefined ? "" : html`<p>${note}</p>`
  }${commands.map(({ name, text }) => copyable(text, `Copy the command for ${name ?? program}`))}</details>`;
})}`;
}

function resultOf(cluster: Cluster): Markup | undefined {
  const members = initialCluster(cluster);
  if (members === undefined) return undefined;
  if (members.length > LIST_LENGTH_MAX)
    return html`<p>The line is too long for this page. See <code>initial_cluster</code> in <a href="?status">the status</a>.</p>`;
  const text = shellQuoted(members);
  // The spans make the line wrap between URLs.
  const line = text.split(",").map((url, at) => html`${at === 0 ? "" : ","}<span>${url}</span>`);
  return html`<p>For <code>--initial-cluster</code>.</p>${copyable(html`${line}`, "Copy all members")}`;
}

function addressOf({ cluster, discoveryUrl, now }: ClusterView): Markup {
  const made = html`<time datetime="${new Date(cluster.createdAt).toISOString()}">${spanText(now - cluster.createdAt)} ago</time>`;
  const kept =
    cluster.expiresAt === undefined ? "" : `, kept for another ${spanText(cluster.expiresAt - now)}`;
  return html`${copyable(discoveryUrl, "Copy the discovery URL")}<p>Made ${made}${kept}. ${
    isSealed(cluster)
      ? "Members need it for their first start only."
      : "Whoever has it can join this cluster, and delete members from it."
  }</p>`;
}

function troubleOf({ cluster, discoveryUrl }: ClusterView): Markup {
  // `removeMember` refuses deletions once a v3 member is waiting.
  const isFixed = isSealed(cluster) || cluster.members.some(({ protocol }) => protocol === "v3");
  const removable = isFixed ? [] : fitting(cluster.members, ({ name }) => name + discoveryUrl);
  // The member's path must not include the query of the discovery URL.
  const [address] = discoveryUrl.split("?", 1);
  const removal = html`<details id="removal"><summary>It has registered before, and lost its data since</summary><p>Delete it here, and start it again.</p>${removable.map(
    ({ id, name }) =>
      copyable(`curl -X DELETE ${shellQuoted(`${address}/${id}`)}`, `Copy the command that deletes ${name}`),
  )}</details>`;
  return html`<p>This finds the reason, on the machine where it should run.</p>${copyable(
    `quorate doctor ${shellQuoted(discoveryUrl)}`,
    "Copy the command that finds the reason",
  )}${removable.length === 0 ? "" : removal}`;
}

function namesOf(records: readonly RRset[]): Markup | undefined {
  const services = records.flatMap((set) => (set.type === "SRV" ? [set] : []));
  if (services.length === 0) return undefined;
  return html`<dl>${services.map(
    ({ name, data }) =>
      html`<dt>${name}</dt>${fitting(data, ({ target }) => target).map(({ target, port }) => html`<dd>${target}:${port}</dd>`)}`,
  )}</dl>`;
}

const UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
] as const;

/** Formats a duration, for example as `2 days`, `4 minutes`, `less than a minute`. */
function spanText(ms: number): string {
  for (const [unit, length] of UNITS) {
    const count = Math.floor(ms / length);
    if (count > 0) return plural(count, unit);
  }
  return "less than a minute";
}
