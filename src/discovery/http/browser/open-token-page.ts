/** An open token's page. It shows the members and the next step. The rest is in folded sections and in links to the guides. */

import { html } from "hono/html";
import { isComplete, listProxies, listRegisteredVoters, type OpenCluster } from "#discovery/rules/cluster.ts";
import { countVacancies } from "#discovery/rules/current-members.ts";
import { describeRoles } from "#discovery-api/messages/describe-roles.ts";
import type { StatusObserved } from "#discovery-api/messages/token-status.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import {
  badge,
  copyable,
  type Guide,
  guideLinks,
  type Markup,
  type Tone,
  tabs,
  verdict,
} from "#net/web/components.ts";
import type { PageContent } from "#net/web/page.ts";
import { sortByName } from "#net/web/sort-by-name.ts";
import {
  CLIENTS_GUIDE,
  type ClusterPageData,
  describeRegistered,
  fold,
  formatRowText,
  renderDnsRecords,
  renderMembers,
  renderMoreLink,
  renderRefusalHistory,
  renderRefusals,
  renderRow,
  renderStaticMembers,
  renderTokenFacts,
  renderTroubleshooting,
  renderWarnings,
  section,
  takeFitting,
  withLabel,
} from "./cluster-parts.ts";
import { renderProxySection, renderStartSection, renderUseSection } from "./command-sections.ts";
import { renderProblemsBanner } from "./health-view.ts";
import {
  describeObserved,
  listMissingFounders,
  renderMissingFounder,
  renderObservedRow,
  renderUnobservedBanner,
} from "./observed-view.ts";
import { listRemovable, renderRemovalCommand } from "./refusal-view.ts";
import { formatQuorateCommand, listUrlMethods } from "./start-commands.ts";

const WAITING_GUIDES: readonly Guide[] = [
  ["Bootstrap etcd", "With each version of etcd", "bootstrap/token"],
  ["Boot from DNS instead", "With a token that lists the members", "bootstrap/dns"],
];
const COMPLETE_GUIDES: readonly Guide[] = [
  CLIENTS_GUIDE,
  ["Add a member", "Grow the running cluster", "bootstrap/members#add-a-member"],
  ["Add a proxy", "A local address for the cluster", "bootstrap/proxy"],
];

export function renderOpenTokenPage(view: ClusterPageData<OpenCluster>): PageContent {
  const { cluster, running, observed, discoveryUrl, root, now } = view;
  const seen = running && describeObserved(running, view.problems, now);
  const isDone = isComplete(cluster);
  const missing = listMissingFounders(observed, listRegisteredVoters(cluster));
  const [tone, title, detail] = seen ?? describeProgress(cluster);
  // A missing founder has a banner of its own.
  const problems = view.problems.filter(
    ({ machines }) =>
      !machines.every((name) => missing.some((it) => it.name === name)) || machines.length === 0,
  );
  const founderUrls = new Set(listRegisteredVoters(cluster).flatMap(({ peerUrls }) => peerUrls));
  const hasChanged = observed?.members.some(
    ({ peer_urls }) => !peer_urls.every((url) => founderUrls.has(url)),
  );
  const quotedDoctor = `${formatQuorateCommand(view)} doctor ${quoteForShell(discoveryUrl)}`;
  const main = html`${verdict(tone, title, withLabel(cluster, detail))}
<progress class="${tone}" max="${running?.size ?? cluster.size}" value="${seen ? (running?.answering ?? 0) : listRegisteredVoters(cluster).length}" aria-label="${title}"></progress>
<div id="notices">${renderProblemsBanner(problems, tone, root)}${renderRefusals(view, isDone)}${missing.map(renderMissingFounder)}${renderWarnings(view)}${renderUnobservedBanner(observed)}</div>
${section("address", "Discovery URL", renderDiscoveryUrl(view))}
${section("members", "Members", seen && observed ? renderObservedMembers(observed) : renderMembers(cluster, now))}
${section("proxies", "Proxies", renderProxies(view))}
${section("start", "Start the members", renderStartSection(cluster, listUrlMethods(cluster, view), root))}
${section("use", "Use the cluster", renderUseSection(cluster, view))}
<div class="folds" id="folds">${[
    isDone
      ? fold("trouble", "If a member does not start", tone === "good" ? undefined : renderStartHelp(view))
      : fold("trouble", "Troubleshoot a missing member", renderTroubleshooting(view, quotedDoctor)),
    fold("proxy", "Add a proxy or a member", renderFurtherMachine(view)),
    renderRefusalHistory(view),
    fold("removal", "Remove a registration", renderRemovalCommands(view)),
    fold("result", "Static member list", hasChanged ? undefined : renderStaticMembers(cluster)),
    fold("dns", "DNS records", renderDnsRecords(view)),
    renderTokenFacts(view),
  ]}</div>
${guideLinks(root, isDone ? COMPLETE_GUIDES : WAITING_GUIDES)}`;
  return { title, main };
}

function describeProgress(cluster: OpenCluster): [tone: Tone, title: string, detail: string] {
  const registered = describeRegistered(cluster);
  if (!isComplete(cluster)) {
    const missing = countVacancies(cluster);
    const awaited = missing === cluster.size ? "the first member" : plural(missing, "more member");
    return ["pending", registered, `Waiting for ${awaited}.`];
  }
  const proxies = listProxies(cluster).length;
  const machines = proxies > 0 ? describeRoles(cluster.size, proxies) : registered;
  // Green would suggest that the cluster runs.
  return ["neutral", `Complete: ${machines}`, "Discovery is done, but the cluster has not been seen yet."];
}

function renderFurtherMachine(view: ClusterPageData<OpenCluster>): Markup | undefined {
  const { cluster, discoveryUrl, root } = view;
  if (!isComplete(cluster)) return undefined;
  const proxy = renderProxySection(cluster, view, [`--discovery ${quoteForShell(discoveryUrl)}`], root);
  return (
    proxy &&
    html`${proxy}<p class="hint">This page lists neither this proxy nor etcd&rsquo;s own, because both read a complete token without registering. etcd&rsquo;s proxy only forwards the v2 API, and was removed in 3.6.</p>
<p class="hint">Discovery cannot add a member to a running cluster. Use <a href="${root}docs/bootstrap/members#add-a-member"><code>etcdctl member add</code></a> for that.</p>`
  );
}

function renderObservedMembers({ members }: StatusObserved): Markup {
  const shown = sortByName(
    takeFitting(members, (it) => it.name + it.peer_urls.join() + it.client_urls.join()),
  );
  return html`<ol class="members">${shown.map(renderObservedRow)}</ol>${renderMoreLink(members.length - shown.length)}`;
}

function renderProxies({ cluster, now, root }: ClusterPageData): Markup | undefined {
  const extras = listProxies(cluster);
  if (extras.length === 0) return undefined;
  const shown = takeFitting(extras, formatRowText);
  return html`<p class="hint">These machines registered after the cluster was full, so they forward requests to the members, unless they were set to exit or run etcd 3.6 or newer. etcd&rsquo;s own proxy is not listed if it starts later, and <a href="${root}docs/start/how-it-works#why-extra-machines-become-proxies">cannot restart as it is</a>.</p>
<ol class="members">${shown.map((member) => renderRow(member, now, badge("good", "Proxy")))}</ol>${renderMoreLink(extras.length - shown.length)}`;
}

function renderDiscoveryUrl({ cluster, discoveryUrl, isProtected }: ClusterPageData): Markup {
  const powers = isComplete(cluster)
    ? `see the members${isProtected ? "" : " and delete the token"}`
    : `join${isProtected ? "" : " or remove members"}`;
  return html`<div class="primary">${copyable(discoveryUrl, "Copy the discovery URL")}</div><p class="hint">Keep it secret: anyone with this URL can ${powers}.</p>`;
}

function renderStartHelp({ root }: ClusterPageData): Markup {
  return html`<p>Check the peer URLs above, and <a href="${root}docs/troubleshoot/doctor">run doctor</a>. If wrong ones have kept the members from ever forming a majority, <a href="${root}docs/troubleshoot/repair#start-over">start over</a>.</p>`;
}

function renderRemovalCommands(view: ClusterPageData): Markup | undefined {
  const members = listRemovable(view.cluster);
  if (members.length === 0) return undefined;
  const items = sortByName(takeFitting(members, ({ name }) => name + view.discoveryUrl)).map((member) => ({
    id: `remove-${member.createdIndex}`,
    label: member.name,
    content: renderRemovalCommand(view, member),
  }));
  const others =
    members[0]?.protocol === "v3" &&
    " Restart the other waiting members too, because they lose their registrations with it.";
  return html`<p>If a member has registered with the wrong settings, stop it, remove its registration and start it again.${others}</p>${tabs("removed", "Member", items)}`;
}
