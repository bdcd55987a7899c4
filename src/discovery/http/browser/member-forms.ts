/** The forms with which the owner of a DNS token edits its members, and the page that shows the result. */
import { html } from "hono/html";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import { listCurrentVoters } from "#discovery/rules/signed/current-members.ts";
import { DNS_TOKEN_TTL_SECONDS } from "#discovery-api/messages/protocol.ts";
import type { MemberChange } from "#discovery-api/messages/token-status.ts";
import { formatMessageHtml, type Markup, tabs, verdict } from "#net/web/components.ts";
import type { PageContent } from "#net/web/page.ts";
import { sortByName } from "#net/web/sort-by-name.ts";
import type { CommandContext } from "./start-commands.ts";

/**
 * Renders a form for each kind of edit, between the steps that come before and after it.
 * @param root The relative path to the service's root.
 */
export function renderMemberForms(
  cluster: TokenCluster,
  { domain = "DOMAIN", isProtected }: CommandContext,
  root: string,
): Markup {
  const members = sortByName(listCurrentVoters(cluster));
  const scheme = /^https:/i.test(members[0]?.peerUrls[0] ?? "") ? "https" : "http";
  const newName = html`<label>Name <input name="name" required autocapitalize="off" spellcheck="false"></label>`;
  // An option's ID keeps a live update from turning the selected option into another member.
  const chooseName = (form: string): Markup =>
    html`<label>Member <select name="name" required><option value="">Choose a member</option>${members.map(
      ({ id, name }) => html`<option id="${form}-member-${id}" value="${name}">${name}</option>`,
    )}</select></label>`;
  const url = html`<label>Peer URL <span>With the machine&rsquo;s IP address.</span>
<input name="url" required placeholder="${scheme}://10.0.1.13:2380" autocapitalize="off" spellcheck="false"></label>`;
  const key = isProtected
    ? html`<label>Owner key <input name="key" type="password" autocomplete="off" required></label>`
    : "";
  const renderForm = (fields: readonly Markup[], button: Markup): Markup =>
    html`<form method="post" action="${root}${cluster.token}/members" class="card"><div class="fields">${fields}${key}</div>${button}</form>`;

  const add = html`<p>First run <code>etcdctl member add NAME --learner --peer-urls ${scheme}://NAME.${domain}:2380</code>.</p>
${renderForm([newName, url], html`<button>Add member</button>`)}
<p>After ${DNS_TOKEN_TTL_SECONDS} seconds, start it with <code>--initial-cluster-state existing</code>, and run <code>etcdctl member promote ID</code>.</p>`;
  const move = html`<p>First stop the member, and move its data to the new machine.</p>
${renderForm([chooseName("move"), url], html`<button>Move member</button>`)}
<p>If its port changes, or <code>etcdctl member list</code> shows its IP address instead of a host name, run <code>etcdctl member update</code>. After ${DNS_TOKEN_TTL_SECONDS} seconds, start it on the new machine.</p>`;
  const remove = html`<p>First stop the member, and run <code>etcdctl member remove ID</code>, because the others cannot reach it without its name.</p>
${renderForm([chooseName("remove")], html`<button name="remove">Remove member</button>`)}
<p>To replace a machine, remove its member, and then add the new one.</p>`;
  return html`<p class="hint">These forms only change DNS, so each goes with a step in the cluster. Once the first member has started, wait for all founders before you edit. <a href="${root}docs/discovery/dns-members">Follow the guide</a></p>
${tabs("edit-kind", "Change", [
  { id: "edit-add", label: "Add", content: add },
  { id: "edit-move", label: "Move", content: move },
  { id: "edit-remove", label: "Remove", content: remove },
])}`;
}

/** @param tokenLink The relative path to the token's page. */
export function renderEditResult(result: MemberChange | Error, tokenLink: string): PageContent {
  const back = html`<p><a class="button" href="${tokenLink}">Back to the token</a></p>`;
  if (result instanceof Error) {
    const title = "The edit failed";
    return { title, main: html`${verdict("bad", title, formatMessageHtml(result.message))}${back}` };
  }
  const title = `Member ${result.name} ${result.change}`;
  const detail = html`DNS ${result.change === "removed" ? "no longer lists" : "lists"} <code>${result.published_url}</code>.`;
  const steps = result.steps.map((step) => html`<li>${renderStep(step)}</li>`);
  return { title, main: html`${verdict("good", title, detail)}<ol id="steps">${steps}</ol>${back}` };
}

/** Turns a step into a sentence, with the commands between its backticks as code. */
function renderStep(step: string): Markup {
  const parts = `${step.charAt(0).toUpperCase()}${step.slice(1)}.`.split("`");
  return html`${parts.map((part, at) => (at % 2 === 0 ? part : html`<code>${part}</code>`))}`;
}
