/** The forms with which the owner of a DNS token edits its members, and the page that shows the result. */
import { html } from "hono/html";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import type { MemberChange } from "#discovery-api/messages/token-status.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { formatMessageHtml, type Markup, verdict } from "#net/web/components.ts";
import type { PageContent } from "#net/web/page.ts";
import { getPeerScheme } from "./planned-members.ts";
import type { CommandContext } from "./start-commands.ts";

export interface FormContext extends CommandContext {
  readonly cluster: TokenCluster;
  /** The relative path to the service's root. */
  readonly root: string;
}

interface EditForm {
  /** Unique on the page and stable, so that a live update leaves the form open, with what its user has typed. */
  readonly id: string;
  readonly verb: "Add" | "Move" | "Remove";
  readonly subject: string;
  /** The steps in the cluster that come before the edit. The page with the result gives the later ones. */
  readonly before: Markup;
  readonly fields: Markup;
}

/**
 * Renders the button and the form that add a member. The service cannot tell whether the members know each other by
 * their names in DNS or by their addresses, as they do with `--name-server`, so the advice covers both.
 */
export function renderAddForm(context: FormContext): Markup {
  const { cluster, domain = "DOMAIN" } = context;
  return renderEditForm(context, {
    id: "add",
    verb: "Add",
    subject: "a member",
    before: html`<p>First run <code>etcdctl member add NAME --learner --peer-urls URL</code> with the peer URL that you enter below.</p>
<p>But if <code>etcdctl member list</code> shows peer URLs in this token&rsquo;s domain, use this URL instead: <code>${getPeerScheme(cluster)}://NAME.${domain}:PORT</code></p>`,
    fields: html`<input type="hidden" name="add"><label>Name <input name="name" required autofocus autocapitalize="off" spellcheck="false"></label>${renderUrlField(cluster)}`,
  });
}

/** Renders the buttons of a member's row, each with its form. */
export function renderMemberForms(context: FormContext, { id, name }: ReportedMember): Markup {
  const nameField = html`<input type="hidden" name="name" value="${name}">`;
  const move = renderEditForm(context, {
    id: `move-${id}`,
    verb: "Move",
    subject: name,
    before: html`<p>First stop the member, and move its data to the new machine.</p>`,
    fields: html`${nameField}${renderUrlField(context.cluster)}`,
  });
  const remove = renderEditForm(context, {
    id: `remove-${id}`,
    verb: "Remove",
    subject: name,
    before: html`<p>First run <code>etcdctl member remove ID</code> and stop the member, because the others cannot reach it without its name.</p>`,
    fields: html`${nameField}<input type="hidden" name="remove">`,
  });
  // A token's last member cannot be removed.
  return html`<div class="edits">${move}${context.cluster.members.length > 1 ? remove : ""}</div>`;
}

function renderUrlField(cluster: TokenCluster): Markup {
  return html`<label>Peer URL <span>With the new machine&rsquo;s IP address.</span>
<input name="url" required autofocus placeholder="${getPeerScheme(cluster)}://10.0.1.13:2380" autocapitalize="off" spellcheck="false"></label>`;
}

/** The form is a popover, which opens and closes without JavaScript. */
function renderEditForm(
  { cluster, root, isProtected }: FormContext,
  { id, verb, subject, before, fields }: EditForm,
): Markup {
  const title = `${verb} ${subject}`;
  const key = isProtected
    ? html`<label>Owner key <input name="key" type="password" autocomplete="off" required></label>`
    : "";
  return html`<button class="secondary" popovertarget="${id}" aria-label="${title}">${verb === "Add" ? title : verb}</button><dialog popover id="${id}" class="card" aria-label="${title}"><h3>${title}</h3>
<p class="hint">This only changes DNS. Do not use it while the cluster is forming.</p>${before}
<form method="post" action="${root}${cluster.token}/members"><div class="fields">${fields}${key}</div>
<div class="actions"><button type="button" class="secondary" popovertarget="${id}">Cancel</button><button${verb === "Remove" ? html` class="danger"` : ""}>${verb} member</button></div></form></dialog>`;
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
  const warnings = (result.warnings ?? []).map((text) => html`<p>Warning: ${formatMessageHtml(text)}</p>`);
  const main = html`${verdict("good", title, detail)}${warnings}<ol id="steps">${steps}</ol>${back}`;
  return { title, main };
}

/** Turns a step into a sentence, with the commands between its backticks as code. */
function renderStep(step: string): Markup {
  const parts = `${step.charAt(0).toUpperCase()}${step.slice(1)}.`.split("`");
  return html`${parts.map((part, at) => (at % 2 === 0 ? part : html`<code>${part}</code>`))}`;
}
