/** The pages with the form that creates a token: the home page and the page for a missing token. */

import { html } from "hono/html";
import type { ServeOptions } from "#discovery/config/serve-flags.ts";
import type { Tombstone } from "#discovery/rules/cluster.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { RefusedError } from "#lib/errors.ts";
import { getQuorum } from "#lib/quorum.ts";
import { banner, copyable, formatMessageHtml, type Markup, verdict } from "#net/web/components.ts";
import type { PageContent } from "#net/web/page.ts";
import { ParameterError } from "../parameters.ts";
import { formatExactDuration, renderDate } from "./time-text.ts";

export interface RejectedForm {
  readonly input: URLSearchParams;
  readonly message: string;
  readonly error: unknown;
}

const FIELDS = ["size", "key", "label", "domain", "member", "client-port"] as const;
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
  rejected?: RejectedForm,
): PageContent {
  const title = "Start an etcd cluster";
  return {
    title: rejected === undefined ? title : "Token not created",
    main: html`<h1>${title}</h1>
<p class="lead">Create a discovery token and start each member with it. The members find each other and form a cluster.</p>
${renderTokenForm(root, options, rejected)}
<section aria-labelledby="shell">
<h2 id="shell">Or use a shell</h2>
${copyable(`curl ${options.access.newKeyFile ? '-H "Authorization: Bearer $KEY" ' : ""}"${base}/new?size=${Math.min(USUAL_SIZE, options.maxSize)}"`, "Copy the command that creates a token")}
<p class="hint">This prints a discovery URL. Open it in a browser to get the start commands.</p>
<p class="hint">For a cluster that replaces its dead members, create a signed token with <code>quorate new --signed</code>.</p>
</section>
<nav class="guides" aria-label="Guides">
<a href="${root}docs/discovery/bootstrap-etcd"><b>Bootstrap etcd</b> With a token or DNS SRV</a>
<a href="${root}docs/discovery/production"><b>Host this service</b> TLS, DNS and backups</a>
<a href="${root}docs/troubleshoot/doctor"><b>Troubleshoot</b> When a cluster does not form</a>
</nav>
${renderAboutSection(options)}`,
  };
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
<p>A running cluster is not affected, unless it uses this token&rsquo;s DNS names. If it booted with <code>--discovery-srv</code>, its members can no longer find each other, and you have to <a href="${root}docs/troubleshoot/doctor#the-members-dns-names-are-gone">repair it</a>.</p>
<p>If your cluster has not formed yet, create a new token and start every member with it.</p>
${renderTokenForm(root, options)}`,
  };
}

function describeEnd({ isEvicted, reason }: Tombstone): string {
  if (isEvicted) return "was evicted to make room";
  return reason === "expired" ? "expired" : "was deleted";
}

function renderTokenForm(root: string, options: ServeOptions, rejected?: RejectedForm): Markup {
  const hasDns = options.dnsAllowedDomains.length > 0;
  const field = findInvalidField(rejected);
  const isInline = field === "domain" || field === "member" ? hasDns : field !== undefined;
  return html`<form method="post" action="${root}new" class="card">
${rejected === undefined || isInline ? "" : banner("bad", "Token not created", formatMessageHtml(rejected.message))}
${renderSizeField(options, rejected)}
${options.access.newKeyFile ? renderKeyField(rejected) : ""}
${renderLabelField(rejected)}
${hasDns ? renderDnsFields(options, rejected) : ""}
${renderClientPortField(options, rejected)}
<button>Create token</button>
</form>`;
}

function renderSizeField({ maxSize }: ServeOptions, rejected: RejectedForm | undefined): Markup {
  const given = Number(rejected?.input.get("size"));
  const chosen =
    Number.isInteger(given) && given >= 1 && given <= maxSize ? given : Math.min(USUAL_SIZE, maxSize);
  const sizes = [...new Set([...SIZES, chosen])].filter((size) => size <= maxSize).toSorted((a, b) => a - b);
  return html`<fieldset class="sizes"><legend>Number of members</legend>${sizes.map((size) => {
    const failures = size - getQuorum(size);
    return html`<label><input type="radio" name="size" value="${size}"${size === chosen ? html` checked` : ""}> <b>${size}</b> <span>${failures === 0 ? "For testing" : `${failures} can fail`}</span></label>`;
  })}</fieldset>${renderFieldError("size", rejected)}`;
}

/**
 * Renders the field for an access key. The key is never filled in again after an error. The hidden user name is there
 * for password managers, which expect one.
 */
function renderKeyField(rejected: RejectedForm | undefined): Markup {
  return html`<div class="fields">
<input autocomplete="username" value="quorate" hidden>
<label>Key <span>The operator of this service gives each team a key.</span>
<input name="key" type="password" autocomplete="current-password" required${renderInvalidAttributes("key", rejected)}></label>
${renderFieldError("key", rejected)}
</div>`;
}

function renderLabelField(rejected: RejectedForm | undefined): Markup {
  const given = rejected?.input.get("label") ?? "";
  return html`<details class="fields"${given === "" ? "" : html` open`}>
<summary>Label (optional)</summary>
<label>Label <span>Helps the operator find this token.</span>
<input name="label" value="${given}" placeholder="team-a" autocapitalize="off" spellcheck="false"${renderInvalidAttributes("label", rejected)}></label>
${renderFieldError("label", rejected)}
</details>`;
}

function renderDnsFields(
  { dnsAllowedDomains: allowedDomains }: ServeOptions,
  rejected: RejectedForm | undefined,
): Markup {
  const domain = rejected?.input.get("domain") ?? "";
  const members = rejected?.input.getAll("member").join("\n") ?? "";
  return html`<details class="fields"${domain === "" && members === "" ? "" : html` open`}>
<summary>DNS discovery (optional)</summary>
<label>Domain <span>Use ${allowedDomains.join(", ")} or a subdomain.</span>
<input name="domain" value="${domain}" placeholder="${allowedDomains[0]}" autocapitalize="off" spellcheck="false"${renderInvalidAttributes("domain", rejected)}></label>
${renderFieldError("domain", rejected)}
<label>Members <span>One per line. List every member to use <code>--discovery-srv</code>. The token then never expires.</span>
<textarea name="member" rows="3" spellcheck="false" placeholder="infra1=http://10.0.1.11:2380"${renderInvalidAttributes("member", rejected)}>${members}</textarea></label>
${renderFieldError("member", rejected)}
</details>`;
}

function renderClientPortField({ dnsClientPort }: ServeOptions, rejected: RejectedForm | undefined): Markup {
  const given = rejected?.input.get("client-port") ?? "";
  return html`<details class="fields"${given === "" ? "" : html` open`}>
<summary>Client port (optional)</summary>
<label>Port <span>Used in the start commands and the client SRV records.</span>
<input name="client-port" value="${given}" placeholder="${dnsClientPort}" inputmode="numeric"${renderInvalidAttributes("client-port", rejected)}></label>
${renderFieldError("client-port", rejected)}
</details>`;
}

function renderInvalidAttributes(field: Field, rejected: RejectedForm | undefined): Markup | "" {
  return findInvalidField(rejected) === field
    ? html` aria-invalid="true" aria-describedby="error" autofocus`
    : "";
}

function findInvalidField(rejected: RejectedForm | undefined): Field | undefined {
  const error = rejected?.error;
  if (error instanceof ParameterError) return FIELDS.find((field) => field === error.parameter);
  return error instanceof RefusedError ? FIELD_BY_CODE[error.code] : undefined;
}

function renderFieldError(field: Field, rejected: RejectedForm | undefined): Markup | "" {
  if (rejected === undefined || findInvalidField(rejected) !== field) return "";
  return html`<p class="error" id="error" role="alert">${formatMessageHtml(rejected.message)}</p>`;
}

/**
 * The part of the home page that names the operator, the lifetime of tokens and the stored data.
 * This text tells users what the service stores and logs. Update it when the data in rules/cluster.ts or the events in
 * service/event-log.ts change.
 */
function renderAboutSection(options: ServeOptions): Markup {
  const { contact, tokenTtlMs, reportTtlMs, dnsAllowedDomains, listenDns } = options;
  const lifetime = formatExactDuration(tokenTtlMs);
  const signed =
    reportTtlMs === undefined
      ? "does not expire once its cluster has reported"
      : `expires ${formatExactDuration(reportTtlMs)} after its cluster\u2019s last report`;
  return html`<section aria-labelledby="about">
<h2 id="about">About this service</h2>
<p>An ordinary token lasts for ${lifetime}, and your cluster&rsquo;s keys and values never reach this service.${contact === undefined ? "" : html` Its operator is <a href="mailto:${contact}">${contact}</a>.`}</p>
<details>
<summary>What is stored, and for how long</summary>
<dl class="about">
<dt>Lifetime</dt>
<dd>A token expires ${lifetime} after its creation. A signed token ${signed}. A token with a member list${dnsAllowedDomains.length > 0 ? " or its own domain" : ""} is kept until somebody deletes it.</dd>
<dt>Stored</dt>
<dd>Each token with its settings, its members&rsquo; names and URLs, its last rejected registrations and a signed token&rsquo;s last report. The time and IP address of each of these requests are stored with them.</dd>
<dt>Visible to</dt>
<dd>The operator, and anybody who has the discovery URL.${listenDns.length > 0 ? " Anybody who knows a token\u2019s DNS name can look up its members\u2019 addresses." : ""}</dd>
<dt>After expiry</dt>
<dd>An expired or deleted token is remembered with its creator&rsquo;s IP address for ${lifetime}. For a deleted signed token, this can last up to a year.</dd>
<dt>Logs</dt>
<dd>The log has IP addresses, labels, members&rsquo; names and URLs, and a hash of each token. The operator decides how long logs and backups are kept.</dd>
</dl>
</details>
</section>`;
}
