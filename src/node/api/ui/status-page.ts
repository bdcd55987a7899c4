/** The status page: leader, lagging members, alarms and load, as this member sees them. */
import { html } from "hono/html";
import { humanBytes } from "#lib/go/human-bytes.ts";
import { plural } from "#lib/plural.ts";
import type { Member } from "#node/membership/member.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { copyable } from "#wire/web/copyable.ts";
import type { Markup } from "#wire/web/page.ts";
import { badge, type Tone, verdict } from "#wire/web/status.ts";
import type { NodePort } from "../v2/node-port.ts";
import type { V3NodePort } from "../v3/node-port.ts";
import { type Rates, SAMPLES_MAX } from "./history.ts";

export interface StatusView {
  readonly node: NodePort;
  readonly v3: V3NodePort;
  /** The backend quota, or infinity if it is disabled. */
  readonly quotaBytes: number;
  readonly rates: Rates;
}

/** A lag of fewer entries is normal under load and is not shown. */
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
    remedy: html`<p>Find the member with <code>etcdctl alarm list</code> and <a href="docs/cluster/members">replace it</a>. Then run <code>etcdctl alarm disarm</code>.</p>`,
  },
};

export function statusPage(view: StatusView): { readonly title: string; readonly main: Markup } {
  const { node, v3, quotaBytes, rates } = view;
  const [tone, title, detail] = verdictOf(node);
  const { term, commit, applied } = node.raftStatus();
  const quota = Number.isFinite(quotaBytes) ? humanBytes(quotaBytes) : "Unlimited";
  const steps = [
    ...troubleOf(node),
    ...[...new Set(node.alarms)].map((alarm) => ALARMS[alarm]?.remedy ?? alarm),
  ];
  return {
    title,
    main: html`${verdict(tone, title, detail)}
<section id="trouble" aria-label="What to do"${steps.length === 0 ? html` hidden` : ""}>${steps.length === 0 ? "" : html`<h2>What to do</h2>${steps}`}</section>
<section id="members" aria-label="Members"><h2>Members</h2><ol class="members">${membersOf(node).map((member) => rowOf(member, node))}</ol></section>
<section id="load" aria-label="Activity"><h2>Activity <span class="hint">up to the last 3 minutes</span></h2><div id="charts">
${chart("Database", rates.size, (bytes) => humanBytes(bytes))}
${chart("Writes", rates.changes, perSecond)}
${chart("Reads", rates.reads, perSecond)}
</div></section>
<section id="numbers" aria-label="Details"><h2>Details</h2><dl class="pairs card">
${pair("Keys", String(v3.machine.kv.keyCount))}${pair("Revision", String(v3.machine.kv.revision))}
${pair("Space in use", humanBytes(v3.machine.backend.sizeInUse))}${pair("Quota", quota)}
${pair("Cluster version", node.clusterVersion ?? "Not set yet")}
${pair("Raft term", String(term))}${pair("Entries applied", `${applied} of ${commit}`)}
${pair("Member ID", formatId(node.memberId))}${pair("Cluster ID", formatId(node.clusterId))}
</dl></section>`,
  };
}

/** Counts the voting members: all of them, the reachable ones, and the size of a quorum. */
function quorumOf(node: NodePort): { total: number; reachable: number; needed: number } {
  const voters = node.members.filter(({ isLearner }) => !isLearner);
  const reachable = voters.filter(({ id }) => node.isConnected(id)).length;
  return { total: voters.length, reachable, needed: Math.floor(voters.length / 2) + 1 };
}

function verdictOf(node: NodePort): [tone: Tone, title: string, detail: string] {
  const { total, reachable, needed } = quorumOf(node);
  const reach = `${nameOf(node, node.memberId)} reaches ${reachable} of ${plural(total, "voting member")}. A quorum needs ${needed}.`;
  if (node.leader === 0n) return ["bad", "No leader: writes are unavailable", reach];
  const [alarm] = node.alarms;
  if (alarm !== undefined)
    return [
      "bad",
      ALARMS[alarm]?.title ?? `Alarm: ${alarm}`,
      `The cluster rejects writes until you disarm the ${alarm} alarm.`,
    ];
  const connected = node.members.filter(({ id }) => node.isConnected(id)).length;
  const summary = `${connected} of ${plural(node.members.length, "member")}, ${nameOf(node, node.leader)} leads`;
  const spare = reachable - needed;
  if (spare < 0) return ["bad", `Degraded: ${summary}`, reach];
  if (connected < node.members.length) {
    const margin =
      spare === 0 ? "but cannot lose another member" : `and can lose ${plural(spare, "more member")}`;
    return ["warning", `Degraded: ${summary}`, `The cluster still works, ${margin}.`];
  }
  return [
    "good",
    `Healthy: ${summary}`,
    spare === 0
      ? "A cluster of this size tolerates no failures."
      : `The cluster can lose ${plural(spare, "member")} and keep working.`,
  ];
}

/** Returns the steps to take about missing members or a missing leader. */
function troubleOf(node: NodePort): readonly Markup[] {
  if (node.leader !== 0n && node.members.every(({ id }) => node.isConnected(id))) return [];
  const [own] = node.members.find(({ id }) => id === node.memberId)?.clientUrls ?? [];
  if (own === undefined) return [html`<p>${adviceOf(node)}</p>`];
  return [
    html`<p>${adviceOf(node)} To find the cause, run:</p>`,
    copyable(`quorate doctor ${own}`, "Copy the doctor command"),
  ];
}

function adviceOf(node: NodePort): Markup {
  const { reachable, needed } = quorumOf(node);
  if (reachable < needed)
    return html`Start the unreachable members. If they are permanently lost, <a href="docs/cluster/lost-quorum">recover from lost quorum</a>.`;
  if (node.leader === 0n)
    return html`Enough members are reachable, so an election should end within seconds.`;
  return html`Start each unreachable member, or <a href="docs/cluster/members">replace it</a> if it is permanently lost.`;
}

function nameOf(node: NodePort, id: bigint): string {
  const name = node.members.find((member) => member.id === id)?.name ?? "";
  return name === "" ? formatId(id) : name;
}

function membersOf(node: NodePort): readonly Member[] {
  return node.members.toSorted((a, b) => a.name.localeCompare(b.name));
}

function rowOf(member: Member, node: NodePort): Markup {
  const { id, clientUrls } = member;
  const [url] = clientUrls;
  const isOwn = id === node.memberId;
  const notes = isOwn ? "this member" : member.isLearner ? "does not vote" : "";
  const name = nameOf(node, id);
  return html`<li><b>${isOwn || url?.startsWith("http") !== true ? name : html`<a href="${url}/ui/">${name}</a>`}</b><span class="url">${clientUrls.join(" ")}</span><span class="when">${notes}</span>${badgeOf(member, node)}</li>`;
}

function badgeOf({ id, name, isLearner }: Member, node: NodePort): Markup {
  if (!node.isConnected(id))
    return name === "" ? badge("pending", "Not started") : badge("bad", "Unreachable");
  if (node.leader === 0n) return badge("warning", "Reachable");
  const lag = lagOf(id, node) ?? 0;
  if (lag >= BEHIND_MIN) return badge("warning", `${lag} entries behind`);
  if (isLearner) return badge("good", "Learner");
  return badge("good", id === node.leader ? "Leader" : "Follower");
}

/** Returns a member's lag in entries. Only the leader knows the lag of other members. */
function lagOf(id: bigint, node: NodePort): number | undefined {
  const { commit, applied, progress } = node.raftStatus();
  if (id === node.memberId) return commit - applied;
  const match = progress.get(id)?.match;
  return node.leader !== node.memberId || match === undefined ? undefined : Math.max(0, commit - match);
}

const perSecond = (value: number): string =>
  `${value > 0 && value < 10 ? value.toFixed(1) : Math.round(value)}/s`;

const pair = (name: string, value: string): Markup => html`<div><dt>${name}</dt><dd>${value}</dd></div>`;

/** The size of a chart in SVG units. The page scales it. */
const CHART_WIDTH = SAMPLES_MAX - 1;
const CHART_HEIGHT = 40;

/** Draws a line chart with a text alternative. The newest value comes last and is drawn at the right edge. */
function chart(name: string, values: readonly number[], format: (value: number) => string): Markup {
  const shown = values.slice(-SAMPLES_MAX);
  const top = Math.max(...shown, 0);
  const last = shown.at(-1);
  const points = shown
    .map((value, at) => {
      const height = top === 0 ? 0 : (value / top) * (CHART_HEIGHT - 2);
      return `${((at * CHART_WIDTH) / Math.max(1, shown.length - 1)).toFixed(1)},${(CHART_HEIGHT - 1 - height).toFixed(1)}`;
    })
    .join(" ");
  const area = shown.length < 2 ? "" : `0,${CHART_HEIGHT} ${points} ${CHART_WIDTH},${CHART_HEIGHT}`;
  const summary = last === undefined ? "no value yet" : `now ${format(last)}, peak ${format(top)}`;
  return html`<figure><figcaption>${name} <b>${last === undefined ? "No data" : format(last)}</b></figcaption><svg viewBox="0 0 ${CHART_WIDTH} ${CHART_HEIGHT}" preserveAspectRatio="none" role="img" aria-label="${name} in the last minutes: ${summary}"><polygon points="${area}"/><polyline points="${points}"/></svg></figure>`;
}
