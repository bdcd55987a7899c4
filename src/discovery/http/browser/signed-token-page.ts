/** A signed token's page. It has the same sections before and after the first report, so that a live update can replace them. */

import { html } from "hono/html";
import { isComplete, listRegisteredVoters, type SignedCluster } from "#discovery/rules/cluster.ts";
import {
  countVacancies,
  getWantedSize,
  hasReported,
  listCurrentMembers,
  listCurrentVoters,
} from "#discovery/rules/current-members.ts";
import { assessTokenHealth, getPhase } from "#discovery/rules/phase.ts";
import { getStoredDescriptor } from "#discovery/rules/signed/stored-messages.ts";
import type { ReportedVerdict } from "#discovery-api/signed/reported-health.ts";
import { plural } from "#lib/plural.ts";
import { type Guide, guideLinks, type Markup, verdict } from "#net/web/components.ts";
import type { PageContent } from "#net/web/page.ts";
import { renderAnnouncementList } from "./announcement-list.ts";
import {
  CLIENTS_GUIDE,
  type ClusterPageData,
  describeRegistered,
  fold,
  renderCurrentMembers,
  renderDnsRecords,
  renderMembers,
  renderRefusalHistory,
  renderRefusals,
  renderTokenFacts,
  renderTroubleshooting,
  renderWarnings,
  section,
  withLabel,
} from "./cluster-parts.ts";
import {
  describeHealth,
  renderBackupSection,
  renderMemberHealth,
  renderProblemsBanner,
  renderReportAge,
} from "./health-view.ts";
import { quoteJoinVariable, renderClientCommands, renderJoinCommand } from "./signed-commands.ts";
import { formatQuorateCommand } from "./start-commands.ts";
import { renderDate } from "./time-text.ts";

const GUIDES: readonly Guide[] = [
  CLIENTS_GUIDE,
  ["Monitor the cluster", "Health, metrics and alerts", "cluster/monitor"],
  ["Back it up", "Backups and restores", "cluster/backup"],
];

type View = ClusterPageData<SignedCluster>;

export function renderSignedTokenPage(view: View): PageContent {
  const health = assessTokenHealth(view.cluster, view.now);
  return health === undefined ? renderFoundingPage(view) : renderRunningPage(view, health);
}

function renderFoundingPage(view: View): PageContent {
  const { cluster, base, root, now } = view;
  const registered = describeRegistered(cluster);
  const isAbandoned = getPhase(cluster, now) === "abandoned";
  const [tone, title, detail] = isAbandoned
    ? (["bad", registered, "The founding window has ended, and no cluster has reported."] as const)
    : (["pending", "Waiting for founders", `${registered}.`] as const);
  const doctor = `${quoteJoinVariable(base)} ${formatQuorateCommand(view)} doctor`;
  const main = html`${verdict(tone, title, withLabel(cluster, detail))}
<progress class="${tone}" max="${cluster.size}" value="${listRegisteredVoters(cluster).length}" aria-label="${title}"></progress>
<div id="notices">${renderRefusals(view, false)}${renderWarnings(view)}</div>
${section("members", "Members", renderMembers(cluster, now))}
${section("announced", "Announced machines", renderAnnouncementList(cluster, now))}
${section("backups", "", undefined)}
${section("start", "Start the members", isAbandoned ? undefined : renderJoinCommand(cluster, view, root))}
${section("use", "", undefined)}
${renderEnd(view, fold("trouble", "Troubleshoot a missing member", renderTroubleshooting(view, doctor)))}`;
  return { title, main };
}

function renderRunningPage(view: View, health: ReportedVerdict): PageContent {
  const { cluster } = view;
  const voters = listCurrentVoters(cluster).length;
  const size = getWantedSize(cluster);
  const [tone, title] = describeHealth(health, view.now);
  const detail = html`${voters} of ${plural(size, "member")} ${hasReported(cluster) ? "joined" : "registered"}. ${renderReportAge(health, view.now)}`;
  const join = renderJoinCommand(cluster, view, view.root);
  const needsMachines = countVacancies(cluster) > 0;
  const main = html`${verdict(tone, title, withLabel(cluster, detail))}
<progress class="${tone}" max="${size}" value="${voters}" aria-label="Voting members"></progress>
<div id="notices">${renderProblemsBanner(view.problems, tone, view.root)}${renderRefusals(view, true)}${renderWarnings(view)}</div>
${section(
  "members",
  "Members",
  renderCurrentMembers(listCurrentMembers(cluster), ({ id }) => renderMemberHealth(cluster, health, id)),
)}
${section("announced", "Announced machines", renderAnnouncementList(cluster, view.now))}
${renderBackupSection(cluster, health, view.root, view.now)}
${section("start", "Add a machine", needsMachines ? join : undefined)}
${section("use", "Use the cluster", isComplete(cluster) ? renderClientCommands(cluster, view) : undefined)}
${renderEnd(view, fold("join", "Add or replace a machine", needsMachines ? undefined : join))}`;
  return { title, main };
}

/** Renders the folded sections and the guides. */
function renderEnd(view: View, firstFold: Markup | ""): Markup {
  const { cluster, root } = view;
  const until = isComplete(cluster) ? 0 : getStoredDescriptor(cluster)?.foundUntil;
  const founding = until ? html` The founding window ends ${renderDate(until)}.` : "";
  const aboutUrl = html`<p>This is a signed token, so the URL of this page holds no secret. Machines need the join URL instead, which you should never enter in a browser.${founding}</p>`;
  return html`<div class="folds" id="folds">${[
    firstFold,
    renderRefusalHistory(view),
    fold("dns", "DNS records", renderDnsRecords(view)),
    renderTokenFacts(view, aboutUrl),
  ]}</div>
${guideLinks(root, GUIDES)}`;
}
