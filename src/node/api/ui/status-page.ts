/** The status page: each member's role, lag and version, and alarms and load as this member sees them. */

import { html } from "hono/html";
import type { Member } from "#etcd-api/peers/member.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { plural } from "#lib/plural.ts";
import { getQuorum } from "#lib/quorum.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { type Chart, chart } from "#net/web/chart.ts";
import { badge, copyable, type Markup, type Tone, verdict } from "#net/web/components.ts";
import { sortByName } from "#net/web/sort-by-name.ts";
import type { PeerReport } from "#node/peer/interfaces.ts";
import type { V2Node } from "../v2/v2-node.ts";
import type { V3Node } from "../v3/v3-node.ts";
import { type Rates, SAMPLES_MAX } from "./history.ts";

export interface StatusView {
  readonly node: V2Node;
  readonly v3: V3Node;
  /** The backend quota, or infinity if it is disabled. */
  readonly quotaBytes: number;
  readonly rates: Rates;
  readonly reports: ReadonlyMap<bigint, PeerReport>;
}

/** A lag of fewer entries is normal under load and is not highlighted. */
const BEHIND_MIN = 100;

const ALARMS: Readonly<Record<string, { readonly title: string; readonly remedy: Markup }>> = {
  NOSPACE: {
    title: "Alarm: the database is full",
    remedy: html`<p>Delete the keys that you do not need. Then compact, defragment and disarm the alarm. See <a href="docs/cluster/space">how to free space</a>.</p>${copyable(
      `REVISION=$(etcdctl endpoint status -w json |
  grep -o '"revision":[0-9]*' | head -1 | cut -d: -f2)
etcdctl compaction $REVISION
etcdctl defrag --cluster
etcdctl alarm disarm`,
      "Copy the commands that free space",
    )}`,
  },
  CORRUPT: {
    title: "Alarm: a member’s data is corrupt",
    remedy: html`<p>Find the member with <code>etcdctl alarm list</code> and <a href="docs/bootstrap/members#replace-a-failed-member">replace it</a>. Then run <code>etcdctl alarm disarm</code>.</p>`,
  },
};

export function renderNodeStatusPage(view: StatusView): { readonly title: string; readonly main: Markup } {
  const { node, v3, quotaBytes, rates } = view;
  const [tone, title, detail] = summarizeHealth(node);
  const { term, commit, applied } = node.raftStatus();
  const quota = Number.isFinite(quotaBytes) ? formatHumanBytes(quotaBytes) : "Unlimited";
  const steps = [
    ...renderRepairSteps(node),
    ...[...new Set(node.alarms)].map((alarm) => ALARMS[alarm]?.remedy ?? alarm),
  ];
  return {
    title,
    main: html`${verdict(tone, title, detail)}
<section id="trouble" aria-label="What to do"${steps.length === 0 ? html` hidden` : ""}>${steps.length === 0 ? "" : html`<h2>What to do</h2>${steps}`}</section>
<section id="members" aria-label="Members"><h2>Members</h2><ol class="members nodes">${sortByName(node.members).map((member) => renderMemberRow(member, view))}</ol></section>
<section id="load" aria-label="Activity"><h2>Activity <span class="hint">up to the last 3 minutes</span></h2><div id="charts">
${renderRecentChart("Database", rates.size, formatHumanBytes, quotaBytes)}
${renderRecentChart("Writes", rates.changes, formatPerSecond)}
${renderRecentChart("Reads", rates.reads, formatPerSecond)}
</div></section>
<section id="numbers" aria-label="Details"><h2>Details</h2><dl class="pairs card">
${pair("Keys", String(v3.machine.kv.keyCount))}${pair("Revision", String(v3.machine.kv.revision))}
${pair("Space in use", formatHumanBytes(v3.machine.backend.sizeInUse))}${pair("Quota", quota)}
${pair("Cluster version", node.clusterVersion ?? "Not set yet")}
${pair("Raft term", String(term))}${pair("Entries applied", `${applied} of ${commit}`)}
${pair("Member ID", formatId(node.memberId))}${pair("Cluster ID", formatId(node.clusterId))}
</dl></section>`,
  };
}

/** Counts the voting members: all of them, the reachable ones, and the size of a quorum. */
function countVoters(node: V2Node): { total: number; reachable: number; needed: number } {
  const voters = node.members.filter(({ isLearner }) => !isLearner);
  const reachable = voters.filter(({ id }) => node.isConnected(id)).length;
  return { total: voters.length, reachable, needed: getQuorum(voters.length) };
}

function summarizeHealth(node: V2Node): [tone: Tone, title: string, detail: string] {
  const { total, reachable, needed } = countVoters(node);
  const reach = `${getDisplayName(node, node.memberId)} reaches ${reachable} of ${plural(total, "voting member")}. A quorum needs ${needed}.`;
  if (node.leader === 0n) return ["bad", "No leader: writes are unavailable", reach];
  const [alarm] = node.alarms;
  if (alarm !== undefined)
    return [
      "bad",
      ALARMS[alarm]?.title ?? `Alarm: ${alarm}`,
      `The cluster rejects writes until you disarm the ${alarm} alarm.`,
    ];
  const connected = node.members.filter(({ id }) => node.isConnected(id)).length;
  const summary = `${connected} of ${plural(node.members.length, "member")}`;
  const leader = `Leader: ${getDisplayName(node, node.leader)}`;
  const spare = reachable - needed;
  if (spare < 0) return ["bad", `Degraded: ${summary}`, `${leader} · ${reach}`];
  if (connected < node.members.length) {
    const margin =
      spare === 0 ? "but cannot lose another member" : `and can lose ${plural(spare, "more member")}`;
    return ["warning", `Degraded: ${summary}`, `${leader} · The cluster still works, ${margin}.`];
  }
  return [
    "good",
    `Healthy: ${summary}`,
    spare === 0
      ? `${leader} · A cluster of this size tolerates no failures.`
      : `${leader} · The cluster can lose ${plural(spare, "member")} and keep working.`,
  ];
}

/** Returns the steps to take about missing members or a missing leader. */
function renderRepairSteps(node: V2Node): readonly Markup[] {
  if (node.leader !== 0n && node.members.every(({ id }) => node.isConnected(id))) return [];
  const [own] = node.members.find(({ id }) => id === node.memberId)?.clientUrls ?? [];
  if (own === undefined) return [html`<p>${renderAdvice(node)}</p>`];
  return [
    html`<p>${renderAdvice(node)} To find the cause, run:</p>`,
    copyable(`quorate doctor ${quoteForShell(own)}`, "Copy the doctor command"),
  ];
}

function renderAdvice(node: V2Node): Markup {
  const { reachable, needed } = countVoters(node);
  if (reachable < needed)
    return html`Start the unreachable members. If they are permanently lost, <a href="docs/cluster/lost-quorum">recover from lost quorum</a>.`;
  if (node.leader === 0n)
    return html`Enough members are reachable, so an election should end within seconds.`;
  return html`Start each unreachable member, or <a href="docs/bootstrap/members#replace-a-failed-member">replace it</a> if it is permanently lost.`;
}

function getDisplayName(node: V2Node, id: bigint): string {
  const name = node.members.find((member) => member.id === id)?.name ?? "";
  return name === "" ? formatId(id) : name;
}

function renderMemberRow(member: Member, view: StatusView): Markup {
  const { node, reports } = view;
  const { id, clientUrls } = member;
  const [url] = clientUrls;
  const isOwn = id === node.memberId;
  const { etcd, quorate } = reports.get(id) ?? {};
  // A member that runs the real etcd has no web UI to link to.
  const hasPage = url?.startsWith("http") === true && (etcd === undefined || quorate !== undefined);
  const name =
    hasPage && !isOwn ? html`<a href="${url}/ui/">${getDisplayName(node, id)}</a>` : getDisplayName(node, id);
  const note = isOwn ? "this member" : member.isLearner ? "does not vote" : "";
  const version =
    quorate === undefined ? etcd && `etcd ${etcd}` : `quorate ${quorate}${etcd ? ` as etcd ${etcd}` : ""}`;
  return html`<li><span><b>${name}</b> <span class="hint">${note}</span></span>${renderRoleBadge(member, node)}<span class="url">${clientUrls.join(" ")}</span><span class="hint version">${version ?? "Version unknown"}</span>${renderLag(id, view)}</li>`;
}

function renderRoleBadge({ id, name, isLearner }: Member, node: V2Node): Markup {
  if (!node.isConnected(id))
    return name === "" ? badge("pending", "Not started") : badge("bad", "Unreachable");
  if (isLearner) return badge("pending", "Learner");
  if (node.leader === 0n) return badge("warning", "Reachable");
  return id === node.leader ? badge("leader", "Leader") : badge("good", "Follower");
}

/**
 * Renders how many committed entries a member lacks. Only the leader knows this, so the lag is unknown if the leader is
 * a real etcd, which does not report it.
 */
function renderLag(id: bigint, { node, reports }: StatusView): Markup {
  const lag = reports.get(node.leader)?.lags[formatId(id)];
  if (lag === undefined || (lag === 0 && !node.isConnected(id)))
    return html`<span class="hint lag">Lag unknown</span>`;
  const text = lag === 0 ? "No lag" : `${plural(lag, "entry", "entries")} behind`;
  return html`<span class="hint lag${lag < BEHIND_MIN ? "" : " warning"}">${text}</span>`;
}

const formatPerSecond = (value: number): string =>
  `${value > 0 && value < 10 ? value.toFixed(1) : Math.round(value)}/s`;

const pair = (name: string, value: string): Markup => html`<div><dt>${name}</dt><dd>${value}</dd></div>`;

function renderRecentChart(
  name: string,
  all: readonly number[],
  format: Chart["format"],
  limit = Number.POSITIVE_INFINITY,
): Markup {
  const values = all.slice(-SAMPLES_MAX);
  const last = values.at(-1);
  const headline = last === undefined ? "No data" : format(last);
  const summary = `in the last minutes: ${last === undefined ? "no value yet" : `now ${headline}`}`;
  return chart({ name, headline, summary, values, format, limit });
}
