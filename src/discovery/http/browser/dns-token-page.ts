/** A DNS token's page. It leads with the domain, which is all that members and clients should get. */

import { html } from "hono/html";
import { type DnsCluster } from "#discovery/rules/cluster.ts";
import { listCurrentMembers } from "#discovery/rules/current-members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { plural } from "#lib/plural.ts";
import { copyable, type Guide, guideLinks, type Markup, verdict } from "#net/web/components.ts";
import type { PageContent } from "#net/web/page.ts";
import {
  type ClusterPageData,
  fold,
  renderCurrentMembers,
  renderDnsRecords,
  renderStaticMembers,
  renderTokenFacts,
  renderWarnings,
  section,
  withLabel,
} from "./cluster-parts.ts";
import { DNS_IS_OFF, renderProxySection, renderStartSection, renderUseSection } from "./command-sections.ts";
import { renderProblemsBanner } from "./health-view.ts";
import { renderAddForm, renderMemberForms } from "./member-forms.ts";
import { describeObserved, renderObservedLine, renderUnobservedBanner } from "./observed-view.ts";
import { listDnsMethods, listNodeDnsFlags } from "./start-commands.ts";

const GUIDES: readonly Guide[] = [
  ["Change the members", "The steps in the cluster", "bootstrap/dns-members"],
  ["Keep the list as code", "With OpenTofu or Ansible", "bootstrap/dns-as-code"],
  ["Use your own DNS", "Import the records from ?zone=", "host/dns#import-the-records"],
];

export function renderDnsTokenPage(view: ClusterPageData<DnsCluster>): PageContent {
  const { cluster, domain, root, running, observed, now } = view;
  const seen = running && describeObserved(running, view.problems, now);
  const listed = `${plural(cluster.members.length, "member")} listed in DNS`;
  const [tone, title, detail] = seen ?? ["neutral", listed, "The cluster has not been seen yet."];
  // Every member needs its buttons, and each has only a host label and one URL, so all are shown.
  const members = listCurrentMembers(cluster);
  // A DNS token's observed members are those of its list, in the same order.
  const seenById = new Map(members.map(({ id }, at) => [id, seen && observed?.members[at]]));
  const renderEnd = (member: ReportedMember): Markup => {
    const found = seenById.get(member.id);
    return html`${found && renderObservedLine(found)}${renderMemberForms(view, member)}`;
  };
  const powers = view.isProtected ? "anyone with it and the owner key" : "anyone with it";
  const address =
    domain === undefined
      ? html`<p>${DNS_IS_OFF}</p>`
      : html`<div class="primary">${copyable(domain, "Copy the domain")}</div><p class="hint">Members and clients pass this to <code>--discovery-srv</code>. Keep the URL of this page secret, because ${powers} can redirect them.</p>`;
  const aboutUrl = html`<p>You edit the token at this URL. Do not give it to the members.</p>${copyable(view.discoveryUrl, "Copy the token\u2019s URL")}`;
  const main = html`${verdict(tone, title, withLabel(cluster, detail))}
${section("address", "Domain", address)}
<div id="notices">${renderProblemsBanner(view.problems, tone, root)}${renderWarnings(view)}${renderUnobservedBanner(observed)}</div>
<section id="members" aria-labelledby="members-heading"><div class="heading"><h2 id="members-heading">Members</h2>${renderAddForm(view)}</div>
${renderCurrentMembers(members, renderEnd, members)}</section>
${section("start", "Start the members", renderStartSection(cluster, listDnsMethods(cluster, view), root))}
${section("client-url", "Client URL", renderClientUrl(view))}
<div class="folds" id="folds">${[
    fold("use", "Use the cluster", renderUseSection(cluster, view)),
    fold(
      "proxy",
      "Add a proxy",
      domain === undefined
        ? undefined
        : renderProxySection(cluster, view, listNodeDnsFlags(domain, view), root),
    ),
    fold("result", "Static member list", renderStaticMembers(cluster)),
    fold("dns", "DNS records", renderDnsRecords(view)),
    renderTokenFacts(view, aboutUrl),
  ]}</div>
${guideLinks(root, GUIDES)}`;
  return { title, main };
}

function renderClientUrl({ clientName }: ClusterPageData): Markup | undefined {
  if (clientName === undefined) return undefined;
  if (clientName.url === undefined)
    return html`<p class="hint">There is no single name for all members, because ${clientName.problem}.</p>`;
  return html`${copyable(clientName.url, "Copy the client URL")}<p class="hint">A stable name for programs that cannot use SRV records. It does not promise failover.</p>`;
}
