/** The machines that have announced themselves, for a token's page and for the console. */

import { html } from "hono/html";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import { listAnnouncements } from "#discovery/rules/signed/stored-messages.ts";
import type { Announcement } from "#discovery-api/signed/messages.ts";
import { truncate } from "#lib/truncate.ts";
import { badge, type Markup } from "#net/web/components.ts";
import { renderTimeAgo } from "./time-text.ts";

/** Longer URLs are truncated. `?status` returns them in full. */
const URLS_LENGTH_MAX = 200;
const BADGES: Readonly<Record<Announcement["kind"], Parameters<typeof badge>>> = {
  waiting: ["pending", "Waiting"],
  "no-quorum": ["bad", "No quorum"],
  "other-cluster": ["warning", "Other cluster"],
  split: ["bad", "Split"],
  "cannot-report": ["warning", "Cannot report"],
  "lost-writes": ["bad", "Lost writes"],
  resolved: ["neutral", "Resolved"],
};

/**
 * Renders the list, or returns undefined if there are no announcements.
 * @param now Milliseconds since 1970.
 */
export function renderAnnouncementList(cluster: TokenCluster, now: number): Markup | undefined {
  // A machine that has corrected its name or address no longer recognises its announcement, and so cannot withdraw it.
  const isOutdated = ({ kind, name, peerUrls, time }: Announcement): boolean =>
    kind === "waiting" &&
    cluster.kind === "signed" &&
    cluster.members.some(
      (it) => it.registeredAt > time && (it.name === name) !== (it.peerUrls[0] === peerUrls[0]),
    );
  const rows = listAnnouncements(cluster, now)
    .filter((it) => !isOutdated(it))
    .map(
      ({ name, peerUrls, kind, reason, time }) =>
        html`<li class="here"><b>${name}</b><span class="url">${truncate(peerUrls.join(" "), URLS_LENGTH_MAX)}</span><small class="hint">${reason} · ${renderTimeAgo(time, now)}</small>${badge(...BADGES[kind])}</li>`,
    );
  return rows.length === 0 ? undefined : html`<ol class="members">${rows}</ol>`;
}
