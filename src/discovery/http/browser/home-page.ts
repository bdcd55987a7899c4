/** The pages with the form that creates a token: the home page and the page for a missing token. */
import { html } from "hono/html";
import { copyable } from "../../../wire/web/copyable.ts";
import type { Markup, PageContent } from "../../../wire/web/page.ts";
import type { Tombstone } from "../../store.ts";

/** The operator's limits on new tokens, which determine the choices in the form. */
export interface TokenLimits {
  readonly maxSize: number;
  /** Domains that clusters may own, including subdomains. */
  readonly allowedDomains: readonly string[];
}

const SIZES = [
  [1, "to try things out"],
  [3, "one may fail"],
  [5, "two may fail"],
  [7, "three may fail"],
] as const;
const USUAL_SIZE = 3;

/**
 * @param base The service's URL, without a trailing slash.
 * @param refusal The reason why the submitted form was rejected.
 */
export function homePage(tokenLimits: TokenLimits, base: string, refusal?: string): PageContent {
  return {
    title: refusal === undefined ? "Start an etcd cluster" : "No token was made",
    main: html`<h1>${refusal === undefined ? "Start an etcd cluster" : "No token was made"}</h1>
${refusal === undefined ? "" : html`<p class="refusal" role="alert">${refusal}</p>`}
<p>The members of a new cluster have to find each other. Make a token here, start every member with it, and watch them arrive.</p>
${newClusterForm("", tokenLimits)}
${tokenLimits.allowedDomains.length === 0 ? "" : domainForm(tokenLimits)}
<section aria-labelledby="shell">
<h2 id="shell">From a shell</h2>
<p>This also makes a token. Start etcd with what it prints: <code>etcd --discovery URL</code>.</p>
${copyable(`curl "${base}/new?size=${Math.min(USUAL_SIZE, tokenLimits.maxSize)}"`, "Copy the command that makes a token")}
<p>The documentation of this version: <a href="docs/discovery.md">ways to start a cluster</a>, <a href="docs/dns.md">its names in the DNS</a>, <a href="docs/troubleshooting.md">what error texts mean</a>, and <a href="docs/README.md">all the rest</a>.</p>
</section>`,
  };
}

/** The page for an unknown, expired or deleted token. */
export function gonePage(
  tombstone: Tombstone | undefined,
  root: string,
  tokenLimits: TokenLimits,
): PageContent {
  const title =
    tombstone === undefined
      ? "There is no such token"
      : tombstone.reason === "expired"
        ? "This token has expired"
        : "This token was deleted";
  const at = tombstone === undefined ? undefined : new Date(tombstone.at).toISOString();
  const reason =
    at === undefined
      ? "It was never made here, or it expired long ago. Look whether the address is complete: a token has 32 characters."
      : html`That was on <time datetime="${at}">${at.slice(0, 16).replace("T", " at ")} UTC</time>.`;
  return {
    title,
    main: html`<h1>${title}</h1>
<p>${reason}</p>
<p>A cluster that has formed is not harmed: its members need the token for their first start only. One that has not formed needs a new token, the same for all its members.</p>
<h2>Make a new one</h2>
${newClusterForm(root, tokenLimits)}`,
  };
}

function newClusterForm(root: string, { maxSize }: TokenLimits): Markup {
  const usual = Math.min(USUAL_SIZE, maxSize);
  return html`<form method="post" action="${root}new">
<fieldset class="sizes">
<legend>Members</legend>
${SIZES.filter(([size]) => size <= maxSize).map(
  ([size, meaning]) =>
    html`<label><input type="radio" name="size" value="${size}"${size === usual ? html` checked` : ""}> <b>${size}</b> <span>${meaning}</span></label>`,
)}
</fieldset>
<button>Make a token</button>
</form>`;
}

function domainForm({ maxSize, allowedDomains }: TokenLimits): Markup {
  const example = allowedDomains[0] ?? "";
  return html`<details>
<summary>With a DNS domain of its own</summary>
<form method="post" action="new" class="fields">
<label>Domain <span>${allowedDomains.join(", ")}, or below</span>
<input name="domain" required placeholder="${example}" autocapitalize="off" spellcheck="false"></label>
<label>Number of members
<input name="size" type="number" min="1" max="${maxSize}" value="${Math.min(USUAL_SIZE, maxSize)}" required></label>
<label>Members that are known already <span>one a line; all of them, if they start with <code>-discovery-srv</code></span>
<textarea name="member" rows="3" spellcheck="false" placeholder="infra0=http://10.0.1.10:2380"></textarea></label>
<button>Make a token</button>
</form>
</details>`;
}
