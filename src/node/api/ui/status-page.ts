/** The status page: leader, lagging members, alarms and load, as this member sees them. */
import { html } from "hono/html";
import { humanBytes } from "../../../lib/human-bytes.ts";
import { formatId } from "../../../wire/proto/member-id.ts";
import { copyable } from "../../../wire/web/copyable.ts";
import type { Markup } from "../../../wire/web/page.ts";
import type { Member } from "../../membership/member.ts";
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
    title: "The database is full: writes are refused",
    remedy: html`<p>Delete what is not needed, then make room, on each member, and let writes in again:</p>${copyable(
      `REVISION=$(etcdctl endpoint status -w json | grep -o '"revision":[0-9]*' | head -1 | cut -d: -f2)
etcdctl compaction $REVISION
etcdctl defrag --cluster
etcdctl alarm disarm`,
      "Copy the commands that make room",
    )}`,
  },
  CORRUPT: {
    title: "The data of a member differ from the others’",
    remedy: html`<p>Find out which one it is (<code>etcdctl alarm list</code>), replace that member, then <code>etcdctl alarm disarm</code>.</p>`,
  },
};

export function statusPage(view: StatusView): { readonly title: string; readonly main: Markup } {
  const { node, v3, quotaBytes, rates } = view;
  const title = titleOf(node);
  const { term, commit, applied } = node.raftStatus();
  const quota = Number.isFinite(quotaBytes) ? humanBytes(quotaBytes) : "as much as there is";
  const trouble = troubleOf(node);
  return {
    title,
    main: html`<h1>${title}</h1>
<section id="alarms"${node.alarms.length === 0 ? html` hidden` : ""}>${[...new Set(node.alarms)].map((alarm) => ALARMS[alarm]?.remedy ?? alarm)}</section>
<section id="members" aria-label="Members"><ol class="members">${membersOf(node).map((member) => rowOf(member, node))}</ol></section>
<section id="trouble" aria-label="What to do"${trouble === undefined ? html` hidden` : ""}>${trouble}</section>
<section id="load" aria-label="Load of this member"><div id="charts">
${chart("Database", rates.size, (bytes) => humanBytes(bytes))}
${chart("Changes", rates.changes, perSecond)}
${chart("Reads", rates.reads, perSecond)}
</div><p class="more">What this member did while the page was open, for up to three minutes.</p></section>
<section id="numbers" aria-label="Numbers"><dl class="pairs">
${pair("Keys", String(v3.machine.kv.keyCount))}${pair("Revision", String(v3.machine.kv.revision))}
${pair("Space in use", humanBytes(v3.machine.backend.sizeInUse))}${pair("Space allowed", quota)}
${pair("Term", String(term))}${pair("Log", `applied ${applied} of ${commit}`)}
${pair("Version", node.clusterVersion ?? "not decided yet")}
${pair("Member", formatId(node.memberId))}${pair("Cluster", formatId(node.clusterId))}
</dl></section>`,
  };
}

function titleOf(node: NodePort): string {
  const [alarm] = node.alarms;
  if (node.leader === 0n) return "There is no leader: nothing can be written";
  if (alarm !== undefined) return ALARMS[alarm]?.title ?? `Alarm ${alarm}`;
  const unreachable = node.members.filter(({ id, name }) => name !== "" && !node.isConnected(id));
  if (unreachable.length > 0) return `${unreachable.map(({ name }) => name).join(", ")} cannot be reached`;
  const own = nameOf(node, node.memberId);
  if (node.leader !== node.memberId) return `${own} follows ${nameOf(node, node.leader)}`;
  const { length } = node.members;
  return length === 1 ? `${own} is the only member` : `${own} leads ${length} members`;
}

/** Explains missing members or a missing leader. Returns undefined if the cluster is healthy. */
function troubleOf(node: NodePort): Markup | undefined {
  const voters = node.members.filter(({ isLearner }) => !isLearner);
  const here = voters.filter(({ id }) => node.isConnected(id)).length;
  const needed = Math.floor(voters.length / 2) + 1;
  if (here === voters.length && node.leader !== 0n) return undefined;
  const guide = (section: string): Markup => html`“${section}” in <a href="docs/operating.md">the guide</a>`;
  const [own] = node.members.find(({ id }) => id === node.memberId)?.clientUrls ?? [];
  const command =
    own === undefined
      ? ""
      : html`<p>This looks for the reason:</p>${copyable(`quorate doctor ${own}`, "Copy the command that looks for the reason")}`;
  if (here < needed)
    return html`<p>${here} of ${voters.length} members ${here === 1 ? "is" : "are"} here, and ${needed} are needed. Start others again. If they are gone for good: ${guide("The majority is lost")}.</p>${command}`;
  if (node.leader === 0n)
    return html`<p>Enough members are here: they elect a leader within seconds, or something is in their way.</p>${command}`;
  const spare = here - needed;
  return html`<p>The others go on, and ${spare === 0 ? "none" : spare} of them may fail. Start again what is missing. If it is gone for good: ${guide("Replace a dead member")}.</p>${command}`;
}

function nameOf(node: NodePort, id: bigint): string {
  const name = node.members.find((member) => member.id === id)?.name ?? "";
  return name === "" ? formatId(id) : name;
}

function membersOf(node: NodePort): readonly Member[] {
  return node.members.toSorted((a, b) => a.name.localeCompare(b.name));
}

function rowOf({ id, name, clientUrls, isLearner }: Member, node: NodePort): Markup {
  const lag = lagOf(id, node);
  const [url] = clientUrls;
  const isOwn = id === node.memberId;
  const isConnected = node.isConnected(id);
  const isBehind = lag !== undefined && lag >= BEHIND_MIN;
  const notes = [
    ...(id === node.leader ? ["leader"] : []),
    ...(isLearner ? ["learner"] : []),
    ...(isConnected ? [] : [name === "" ? "has not started yet" : "cannot be reached"]),
    ...(isBehind ? [`${lag} entries behind`] : []),
  ].join(", ");
  const shown = name === "" ? formatId(id) : name;
  return html`<li class="${isConnected && !isBehind ? "here" : "missing"}"><b>${isOwn || url?.startsWith("http") !== true ? shown : html`<a href="${url}/ui/">${shown}</a>`}</b><span class="url">${clientUrls.join(" ")}</span><span class="when">${notes}</span></li>`;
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
  const points = shown.map((value, at) => {
    const height = top === 0 ? 0 : (value / top) * (CHART_HEIGHT - 2);
    return `${CHART_WIDTH - shown.length + 1 + at},${(CHART_HEIGHT - 1 - height).toFixed(1)}`;
  });
  const summary = last === undefined ? "no value yet" : `now ${format(last)}, at most ${format(top)}`;
  return html`<figure><figcaption>${name} <b>${last === undefined ? "…" : format(last)}</b></figcaption><svg viewBox="0 0 ${CHART_WIDTH} ${CHART_HEIGHT}" preserveAspectRatio="none" role="img" aria-label="${name} of the last minutes: ${summary}"><polyline points="${points.join(" ")}"/></svg></figure>`;
}
