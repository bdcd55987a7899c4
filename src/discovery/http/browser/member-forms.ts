/** The forms with which the owner of a DNS token edits its members, and the page that shows the result. */
import { html } from "hono/html";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import type { MemberChange } from "#discovery-api/messages/token-status.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { formatMessageHtml, hiddenFields, type Markup, verdict } from "#net/web/components.ts";
import type { PageContent } from "#net/web/page.ts";
import { getPeerScheme } from "./planned-members.ts";
import type { CommandContext } from "./start-commands.ts";

export interface FormContext extends CommandContext {
  readonly cluster: TokenCluster;
  /** The relative path to the service's root. */
  readonly root: string;
}

type Verb = "Add" | "Move" | "Remove";

interface EditForm {
  /** Unique on the page and stable, so that a live update leaves the form open, with what its user has typed. */
  readonly id: string;
  readonly verb: Verb;
  /** The steps in the cluster that come before the edit. The page with the result gives the later ones. */
  readonly before: Markup;
  /** The member's name and its present URL, which are empty for a new member. */
  readonly name: string;
  readonly from: string;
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
    name: "",
    from: "",
    before: html`<p>First run <code>etcdctl member add NAME --learner --peer-urls URL</code> with the peer URL that you enter below.</p>
<p>But if <code>etcdctl member list</code> shows peer URLs in this token&rsquo;s domain, use this URL instead: <code>${getPeerScheme(cluster)}://NAME.${domain}:PORT</code></p>`,
  });
}

/** Renders the buttons of a member's row, each with its form. */
export function renderMemberForms(
  context: FormContext,
  { id, name, peerUrls: [from = ""] }: ReportedMember,
): Markup {
  const move = renderEditForm(context, {
    id: `move-${id}`,
    verb: "Move",
    name,
    from,
    before: html`<p>First stop the member, and move its data to the new machine.</p>`,
  });
  const remove = renderEditForm(context, {
    id: `remove-${id}`,
    verb: "Remove",
    name,
    from,
    before: html`<p>First run <code>etcdctl member remove ID</code> and stop the member, because the others cannot reach it without its name.</p>`,
  });
  // A token's last member cannot be removed.
  return html`<div class="edits">${move}${context.cluster.members.length > 1 ? remove : ""}</div>`;
}

/** The form is a popover, which opens and closes without JavaScript. */
function renderEditForm(
  { cluster, root, isProtected }: FormContext,
  { id, verb, name, from, before }: EditForm,
): Markup {
  const title = `${verb} ${name || "a member"}`;
  const input = new URLSearchParams({ name, from, ...(isProtected && { key: "" }) });
  const cancel = html`<button type="button" class="secondary" popovertarget="${id}">Cancel</button>`;
  return html`<button class="secondary" popovertarget="${id}" aria-label="${title}">${verb === "Add" ? title : verb}</button><dialog popover id="${id}" class="card" aria-label="${title}"><h3>${title}</h3>
<p class="hint">This only changes DNS. Do not use it while the cluster is forming.</p>${before}
${renderForm(root + cluster.token, verb, input, cancel, getPeerScheme(cluster))}</dialog>`;
}

/** @param input The values of the fields. An owner key is asked for if it has one, but is never filled in. */
function renderForm(
  tokenLink: string,
  verb: Verb,
  input: URLSearchParams,
  cancel: Markup,
  scheme = "http",
): Markup {
  const name = input.get("name") ?? "";
  const fields = [
    hiddenFields([["from", input.get("from") ?? ""]]),
    verb === "Add"
      ? html`<label>Name <input name="name" value="${name}" required autofocus autocapitalize="off" spellcheck="false"></label>`
      : hiddenFields([["name", name]]),
    verb === "Remove"
      ? hiddenFields([["remove", ""]])
      : html`<label>Peer URL <span>With the new machine&rsquo;s IP address.</span>
<input name="url" value="${input.get("url") ?? ""}" required autofocus placeholder="${scheme}://10.0.1.13:2380" autocapitalize="off" spellcheck="false"></label>`,
    input.has("key")
      ? html`<label>Owner key <input name="key" type="password" autocomplete="off" required></label>`
      : "",
  ];
  return html`<form method="post" action="${tokenLink}/members"><div class="fields">${fields}</div>
<div class="actions">${cancel}<button${verb === "Remove" ? html` class="danger"` : ""}>${verb} member</button></div></form>`;
}

/** Shows the form again with what was typed. This needs nothing from the registry, which may be what has failed. */
export function renderEditFailure(input: URLSearchParams, message: string, tokenLink: string): PageContent {
  const title = "The edit failed";
  const urlVerb = input.get("from") ? "Move" : "Add";
  const verb = input.has("remove") ? "Remove" : urlVerb;
  const form = renderForm(tokenLink, verb, input, html`<a href="${tokenLink}">Back to the token</a>`);
  return {
    title,
    main: html`${verdict("bad", title, formatMessageHtml(message))}<div class="card retry"><h2>${verb} ${verb === "Add" ? "a member" : input.get("name")}</h2>${form}</div>`,
  };
}

/** @param tokenLink The relative path to the token's page. */
export function renderEditResult(result: MemberChange, tokenLink: string): PageContent {
  const back = html`<p><a class="button" href="${tokenLink}">Back to the token</a></p>`;
  const title = `Member ${result.name} ${result.change}`;
  const detail =
    result.change === "removed"
      ? "DNS no longer lists it."
      : html`DNS lists <code>${result.published_url}</code>.`;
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
