/** The pages with the forms that create a token: the home page and the page for a missing token. */

import { html } from "hono/html";
import { nanoid } from "nanoid";
import type { ServeOptions } from "#discovery/config/serve-flags.ts";
import type { Tombstone } from "#discovery/rules/cluster.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { RefusedError } from "#lib/errors.ts";
import { getQuorum } from "#lib/quorum.ts";
import {
  banner,
  copyable,
  formatMessageHtml,
  guideLinks,
  hiddenFields,
  type Markup,
  verdict,
} from "#net/web/components.ts";
import type { PageContent } from "#net/web/page.ts";
import { ParameterError } from "../parameters.ts";
import { DNS_IS_OFF } from "./command-sections.ts";
import { formatListedMember, listExampleMembers } from "./planned-members.ts";
import { formatNewTokenCommand, HEADERS_FILE } from "./shell-commands.ts";
import { isLocalService } from "./start-commands.ts";
import { formatExactDuration, renderDate } from "./time-text.ts";

export interface FilledForm {
  readonly input: URLSearchParams;
  /** Why the form was rejected. Without it, the form only waits for its confirmation. */
  readonly message?: string;
  readonly error?: unknown;
}

/** The hidden field by which the service recognizes a form that is sent twice. */
export const FORM_ID_FIELD = "form-id";
/** The parameters of `/new` that have no field. A link may set them, and they must survive a correction. */
const CARRIED_PARAMETERS = ["srv-name", "follow", "owner-key"];

/** A cluster starts from its size, with an open token, or from its members, with a DNS token. */
export type StartFrom = "size" | "members";

const FIELDS = [
  "size",
  "key",
  "label",
  "domain",
  "member",
  "client-port",
  "client-scheme",
  "client-host",
] as const;
type Field = (typeof FIELDS)[number];

const FIELD_BY_CODE: Partial<Record<ErrorCode, Field>> = {
  size_out_of_range: "size",
  key_required: "key",
  bad_label: "label",
  bad_domain: "domain",
  domain_not_allowed: "domain",
  domain_taken: "domain",
  bad_member: "member",
  value_malformed: "member",
  name_taken: "member",
  url_taken: "member",
  loopback_url: "member",
};

const SIZES = [1, 3, 5, 7];
const USUAL_SIZE = 3;

/**
 * Renders the home page.
 * @param base The service's URL, without a trailing slash.
 */
export function renderHomePage(
  options: ServeOptions,
  base: string,
  root: string,
  from: StartFrom,
  filled?: FilledForm,
): PageContent {
  const title = "Start an etcd cluster";
  return {
    title: filled?.message === undefined ? title : "Token not created",
    main: html`<h1>${title}</h1>
${renderTokenForm(root, options, from, filled)}
<section aria-labelledby="shell">
<h2 id="shell">Or use a shell</h2>
${renderShellCommand(options, base, from)}
</section>
${guideLinks(root, [
  ["Bootstrap etcd", "With a token or DNS SRV", "bootstrap/token"],
  ["Host this service", "On a LAN, with DNS and backups", "host/lan"],
  ["Troubleshoot", "When a cluster does not form", "troubleshoot"],
])}
${renderAboutSection(options)}`,
  };
}

function renderShellCommand({ access, maxSize }: ServeOptions, base: string, from: StartFrom): Markup {
  const size = Math.min(USUAL_SIZE, maxSize);
  const isLocal = isLocalService({ base });
  const members = from === "members" ? listExampleMembers(size, isLocal) : [];
  const example = from === "members" && !isLocal ? "Fill in your own names and addresses. " : "";
  const service = { base, needsKey: access.newKeyFile !== undefined, isProtected: access.requireOwnerKey };
  const ownerKey = service.isProtected
    ? html` Keep <code>${HEADERS_FILE}</code>, which has the owner key.`
    : "";
  return html`${copyable(formatNewTokenCommand(service, size, members), "Copy the command that creates a token")}
<p class="hint">${example}The command prints a URL, which you open in a browser to get the start commands.${ownerKey}</p>
<p class="hint">For a cluster that replaces its dead members, create a signed token with <code>quorate new --signed</code>.</p>`;
}

/** The page for an unknown, expired or deleted token. */
export function renderMissingTokenPage(
  tombstone: Tombstone | undefined,
  root: string,
  options: ServeOptions,
  isSigned: boolean,
): PageContent {
  const title = `Token ${tombstone?.reason ?? "not found"}`;
  const detail =
    tombstone === undefined
      ? `It was not created here, or it expired long ago.${isSigned ? "" : " Check that the URL is complete: a generated token has 32 characters."}`
      : html`This token ${describeEnd(tombstone)} on ${renderDate(tombstone.at)}.`;
  if (isSigned)
    return {
      title,
      main: html`${verdict("neutral", title, detail)}
<p>A running cluster brings this signed token back ${tombstone?.reason === "deleted" ? "only" : "with its next report, or"} with <code>quorate adopt</code>. For a new cluster, use <code>quorate new --signed</code>.</p>`,
    };
  return {
    title,
    main: html`${verdict("neutral", title, detail)}
${tombstone?.contents && html`<p>Until ${renderDate(tombstone.forgetAt)}, the operator can bring it back with <code>quorate token restore URL</code>.</p>`}
<p>A running cluster is not affected, unless it uses this token&rsquo;s DNS names. If it booted with <code>--discovery-srv</code>, its members can no longer find each other, and you have to <a href="${root}docs/troubleshoot/repair#the-members-dns-names-are-gone">repair it</a>.</p>
<p>If a member of a running cluster has lost its data, <a href="${root}docs/bootstrap/members#replace-a-failed-member">replace that member</a>, because a new token would start an empty cluster.</p>
<p>For a new cluster, create a new token and start every member with it.</p>
${renderTokenForm(root, options, "size")}`,
  };
}

function describeEnd({ isEvicted, reason }: Tombstone): string {
  if (isEvicted) return "was evicted to make room";
  return reason === "expired" ? "expired" : "was deleted";
}

function renderTokenForm(root: string, options: ServeOptions, from: StartFrom, filled?: FilledForm): Markup {
  const settings = listSettingFields(options);
  const settingNames = [...settings, ...CHOICE_FIELDS].map(({ name }) => name);
  const shown = [from === "size" ? "size" : "member", "key", ...settingNames];
  const isInline = shown.includes(findInvalidField(filled) ?? "");
  const hasSettings = settingNames.some((name) => filled?.input.get(name));
  const carried = [...(filled?.input ?? [])].filter(([name]) => CARRIED_PARAMETERS.includes(name));
  const renderChoice = (choice: StartFrom, text: string): Markup =>
    html`<a href="${root || "./"}?by=${choice}"${choice === from ? html` aria-current="true"` : ""}><b>By its ${choice}</b> ${text}</a>`;
  return html`<nav class="guides" aria-label="Ways to start a cluster">
${renderChoice("size", "You do not know the addresses yet. Each member registers with a discovery URL.")}
${renderChoice("members", "You know the addresses. The members find each other in DNS SRV records.")}
</nav>
<form method="post" action="${root}new" class="card">
${hiddenFields([[FORM_ID_FIELD, filled?.input.get(FORM_ID_FIELD) || nanoid()], ...carried])}
${filled?.message === undefined || isInline ? "" : banner("bad", "Token not created", formatMessageHtml(filled.message))}
${from === "size" ? renderSizeField(options, filled) : renderMembersField(options, filled)}
${options.access.newKeyFile ? renderKeyField(filled) : ""}
<details class="fields"${hasSettings ? html` open` : ""}>
<summary>More options</summary>
${settings.map((field) => renderSettingField(field, filled))}
${CHOICE_FIELDS.map((field) => renderChoiceField(field, filled))}
</details>
<button>Create token</button>
</form>`;
}

function renderSizeField({ maxSize }: ServeOptions, filled: FilledForm | undefined): Markup {
  const given = Number(filled?.input.get("size"));
  const chosen =
    Number.isInteger(given) && given >= 1 && given <= maxSize ? given : Math.min(USUAL_SIZE, maxSize);
  const sizes = [...new Set([...SIZES, chosen])].filter((size) => size <= maxSize).toSorted((a, b) => a - b);
  return html`<fieldset class="sizes"><legend>Number of members</legend>${sizes.map((size) => {
    const failures = size - getQuorum(size);
    return html`<label><input type="radio" name="size" value="${size}"${size === chosen ? html` checked` : ""}> <b>${size}</b> <span>${failures === 0 ? "For testing" : `${failures} can fail`}</span></label>`;
  })}</fieldset>${renderFieldError("size", filled)}`;
}

/**
 * Renders the field for an access key. The key is never filled in again after an error. The hidden user name is there
 * for password managers, which expect one.
 */
function renderKeyField(filled: FilledForm | undefined): Markup {
  return html`<div class="fields">
<input autocomplete="username" value="quorate" hidden>
<label>Key <span>The operator of this service gives each team a key.</span>
<input name="key" type="password" autocomplete="current-password" required${renderInvalidAttributes("key", filled)}></label>
${renderFieldError("key", filled)}
</div>`;
}

function renderMembersField({ listenDns }: ServeOptions, filled: FilledForm | undefined): Markup {
  const given = filled?.input.getAll("member").join("\n") ?? "";
  const example = listExampleMembers(USUAL_SIZE, false).map(formatListedMember).join("\n");
  return html`<div class="fields">
${listenDns.length === 0 ? html`<p>${DNS_IS_OFF}</p>` : ""}
<label>Members <span>One per line, as <code>NAME=PEER_URL</code>. You can change the list later, and the token never expires.</span>
<textarea name="member" rows="4" required autocapitalize="off" spellcheck="false" placeholder="${example}"${renderInvalidAttributes("member", filled)}>${given}</textarea></label>
${renderFieldError("member", filled)}
</div>`;
}

interface SettingField {
  readonly name: Field;
  readonly label: string;
  readonly hint: string;
  readonly placeholder: string;
}

function listSettingFields({ dnsAllowedDomains, dnsClientPort }: ServeOptions): readonly SettingField[] {
  const fields: SettingField[] = [
    { name: "label", label: "Label", hint: "Helps the operator find this token.", placeholder: "team-a" },
    {
      name: "client-port",
      label: "Client port",
      hint: "Used in the start commands and the client SRV records.",
      placeholder: String(dnsClientPort),
    },
  ];
  const [placeholder] = dnsAllowedDomains;
  if (placeholder !== undefined) {
    const hint = `Use ${dnsAllowedDomains.join(", ")} or a subdomain. The token then never expires.`;
    fields.unshift({ name: "domain", label: "Domain", hint, placeholder });
  }
  return fields;
}

function renderSettingField(
  { name, label, hint, placeholder }: SettingField,
  filled: FilledForm | undefined,
): Markup {
  return html`<label>${label} <span>${hint}</span>
<input name="${name}" value="${filled?.input.get(name) ?? ""}" placeholder="${placeholder}" autocapitalize="off" spellcheck="false"${renderInvalidAttributes(name, filled)}></label>
${renderFieldError(name, filled)}`;
}

interface ChoiceField extends SettingField {
  /** The values besides the default, which `placeholder` describes. */
  readonly choices: readonly string[];
}

const CHOICE_FIELDS: readonly ChoiceField[] = [
  {
    name: "client-scheme",
    label: "Client scheme",
    hint: "Choose one if clients use TLS and peers do not, or the reverse.",
    placeholder: "Same as the peer URLs",
    choices: ["http", "https"],
  },
  {
    name: "client-host",
    label: "Client host",
    hint: "Choose advertised if clients and peers use different networks.",
    placeholder: "Same as the peer URLs",
    choices: ["advertised"],
  },
];

function renderChoiceField(
  { name, label, hint, placeholder, choices }: ChoiceField,
  filled: FilledForm | undefined,
): Markup {
  const given = filled?.input.get(name);
  return html`<label>${label} <span>${hint}</span>
<select name="${name}"${renderInvalidAttributes(name, filled)}><option value="">${placeholder}</option>${choices.map((choice) => html`<option${choice === given ? html` selected` : ""}>${choice}</option>`)}</select></label>
${renderFieldError(name, filled)}`;
}

function renderInvalidAttributes(field: Field, filled: FilledForm | undefined): Markup | "" {
  return findInvalidField(filled) === field
    ? html` aria-invalid="true" aria-describedby="error" autofocus`
    : "";
}

function findInvalidField(filled: FilledForm | undefined): Field | undefined {
  const error = filled?.error;
  if (error instanceof ParameterError) return FIELDS.find((field) => field === error.parameter);
  return error instanceof RefusedError ? FIELD_BY_CODE[error.code] : undefined;
}

function renderFieldError(field: Field, filled: FilledForm | undefined): Markup | "" {
  if (filled?.message === undefined || findInvalidField(filled) !== field) return "";
  return html`<p class="error" id="error" role="alert">${formatMessageHtml(filled.message)}</p>`;
}

/**
 * The part of the home page that names the operator, the lifetime of tokens and the stored data.
 * This text tells users what the service stores and logs. Update it when the data in rules/cluster.ts or the events in
 * service/event-log.ts change.
 */
function renderAboutSection(options: ServeOptions): Markup {
  const { contact, tokenTtlMs, clusterTtlMs, publicHost, dnsAllowedDomains, listenDns } = options;
  const lifetime = formatExactDuration(tokenTtlMs);
  const clusterTtl = clusterTtlMs === undefined ? undefined : formatExactDuration(clusterTtlMs);
  const afterCompletion =
    clusterTtl === undefined ? "until somebody deletes it" : `for at least ${clusterTtl}`;
  const renewal =
    clusterTtl === undefined
      ? ""
      : " That time starts again when its cluster is seen, synced or reports, or a proxy starts from its URL.";
  return html`<section aria-labelledby="about">
<h2 id="about">About this service</h2>
<p>Once its cluster is complete, a token lasts ${afterCompletion}. Your cluster&rsquo;s keys and values never reach this service.${contact === undefined ? "" : html` Its operator is <a href="mailto:${contact}">${contact}</a>.`}</p>
<details>
<summary>What is stored, and for how long</summary>
<dl class="about">
<dt>Lifetime</dt>
<dd>A token may wait ${lifetime} for its members, and then lasts ${afterCompletion}.${renewal} A token with a member list${dnsAllowedDomains.length > 0 ? " or its own domain" : ""} is kept until somebody deletes it.</dd>
<dt>Stored</dt>
<dd>Each token with its settings, its members&rsquo; names and URLs, its last rejected registrations and a signed token&rsquo;s last report. The time and IP address of each of these requests are stored with them.</dd>
<dt>Visible to</dt>
<dd>The operator, and anybody who has the discovery URL.${listenDns.length > 0 ? " Anybody who knows a token\u2019s DNS name can look up its members\u2019 addresses." : ""}</dd>
<dt>After expiry</dt>
<dd>An expired or deleted token is remembered with its creator&rsquo;s IP address for ${lifetime}. For a deleted signed token, this can last up to a year.${publicHost === undefined ? " A complete token that was deleted is kept whole for that time, so that the operator can bring it back." : ""}</dd>
<dt>Logs</dt>
<dd>The log has IP addresses, labels, members&rsquo; names and URLs, and a hash of each token. The operator decides how long logs and backups are kept.</dd>
</dl>
</details>
</section>`;
}
