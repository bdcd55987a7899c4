/** The part of the home page that names the operator, the lifetime of tokens and the stored data. */
import { html } from "hono/html";
import type { ServeOptions } from "#discovery/config/serve-flags.ts";
import type { Markup } from "#wire/web/page.ts";
import { formatExactDuration } from "./time-text.ts";

/**
 * This text tells users what the service stores and logs. Update it when the data in rules/cluster.ts or the events in
 * service/event-log.ts change.
 */
export function renderAboutSection(options: ServeOptions): Markup {
  const { contact, tokenTtlMs, reportTtlMs, dnsAllowedDomains, listenDns } = options;
  const lifetime = formatExactDuration(tokenTtlMs);
  const signed =
    reportTtlMs === undefined
      ? "does not expire once its cluster has reported"
      : `expires ${formatExactDuration(reportTtlMs)} after its cluster\u2019s last report`;
  return html`<section aria-labelledby="about">
<h2 id="about">About this service</h2>
<dl class="about">
${contact === undefined ? "" : html`<dt>Operator</dt><dd><a href="mailto:${contact}">${contact}</a></dd>`}
<dt>Lifetime</dt>
<dd>A token expires ${lifetime} after its creation. A signed token ${signed}. A token with declared members${dnsAllowedDomains.length > 0 ? " or its own domain" : ""} is kept until somebody deletes it.</dd>
<dt>Stored</dt>
<dd>Each token with its settings, its members&rsquo; names and URLs, its last rejected registrations and a signed token&rsquo;s last report. The time and IP address of each of these requests are stored with them. Your cluster&rsquo;s keys and values never reach this service.</dd>
<dt>Visible to</dt>
<dd>The operator, and anybody who has the discovery URL.${listenDns.length > 0 ? " Anybody who knows a token\u2019s DNS name can look up its members\u2019 addresses." : ""}</dd>
<dt>After expiry</dt>
<dd>An expired or deleted token is remembered with its creator&rsquo;s IP address for ${lifetime}. For a deleted signed token, this can last up to a year.</dd>
<dt>Logs</dt>
<dd>The log has IP addresses, labels, members&rsquo; names and URLs, and a hash of each token. The operator decides how long logs and backups are kept.</dd>
</dl>
</section>`;
}
