/** Decides what a machine says about itself at the discovery service. Pure. */

import { hasMoved } from "#discovery-api/signed/members.ts";
import type { Announcement } from "#discovery-api/signed/messages.ts";
import { FAILURE_PREFIX } from "#discovery-api/signed/reported-health.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import { isReplaced } from "./lineage.ts";
import { hasLeader, type MachineStatus } from "./machine-status.ts";
import { listData } from "./machine-survey.ts";

/** An election or a normal start takes less time than this. */
export const ELECTION_MS = 5000;

/** In the error of a trial start, the member's own error follows these words. */
export const TRIAL_FAILED = "does not start with these settings, so the cluster was not changed: ";

export type AnnouncementContent = Pick<Announcement, "kind" | "reason">;

/**
 * Returns the announcement that this machine should make, or undefined if all is well.
 * @param reportedId The cluster that the token follows.
 * @param leaderlessMs How long the member has been running without a leader.
 */
export function chooseAnnouncement(
  status: MachineStatus,
  reportedId: string | undefined,
  leaderlessMs: number,
): AnnouncementContent | undefined {
  const { activity, failure, data, member, lineage, faults } = status;
  const lost = listData(status).find(({ hasLostWrites }) => hasLostWrites);
  if (lost !== undefined)
    return {
      kind: "lost-writes",
      reason: `it has writes that the recovered cluster lacks, in ${lost.folder ?? "member"} in its data directory`,
    };
  // A member that was killed once is back before anybody needs to know, and one that keeps running has another problem.
  const isFailing =
    member === undefined ? activity.type === "failed" : !hasLeader(member) && leaderlessMs < ELECTION_MS;
  if (failure !== undefined && failure.forMs >= ELECTION_MS && isFailing)
    return {
      // Without data or a vote, the member is no loss to the cluster.
      kind: data === undefined || status.isUnpromoted ? "waiting" : "no-quorum",
      reason: FAILURE_PREFIX + toPublicError(failure.problem),
    };
  if (data?.state === "damaged" && member === undefined)
    return { kind: "waiting", reason: "its data is damaged" };
  if (member === undefined)
    return activity.reason === undefined || activity.type === "failed"
      ? undefined
      : { kind: "waiting", reason: toPublicReason(activity.reason) };

  // A report of another cluster is no split if this cluster has replaced that one, because it is about to take over the
  // token.
  if (
    data !== undefined &&
    reportedId !== undefined &&
    reportedId !== data.clusterId &&
    !isReplaced(lineage, reportedId)
  )
    return {
      kind: hasLeader(member) ? "split" : "other-cluster",
      reason: `it belongs to cluster ${data.clusterId}, but the token follows cluster ${reportedId}`,
    };
  if (hasLeader(member) || member.role === "unknown") {
    const fault = faults.find(({ kind }) => kind === "report");
    return fault && { kind: "cannot-report", reason: hidePaths((member.fault ?? fault).problem) };
  }
  // Announce this without waiting for an election, because nobody can find a machine with a new address until it does.
  if (isAtNewAddress(status)) return { kind: "no-quorum", reason: "it has a new address, and no leader" };
  return leaderlessMs < ELECTION_MS ? undefined : { kind: "no-quorum", reason: "it has no leader" };
}

/** Whether the member's own list has other peer URLs for it than the machine has now. */
export function isAtNewAddress(status: MachineStatus): boolean {
  const { data } = status;
  return data?.members.some((each) => each.id === data.memberId && hasMoved(each, status)) === true;
}

/**
 * Makes a member's error fit for the token's page, which is public. We did not write that text, so this keeps only its
 * first line, and removes whatever could be a value: everything in quotes or after `=`, and each word that looks like a
 * path, a key, a URL or a login.
 */
export function toPublicError(error: string): string {
  const [line = ""] = hideSecrets(error).split("\n");
  return line
    .replaceAll(/"(?:[^"\\]|\\.)*"?|(?<!\w)'[^']*'?|`[^`]*`?|\{.*/g, "…")
    .replaceAll(/=\S+/g, "=…")
    .replaceAll(/[^\s(]*[/\\@]\S*?(?=[:,;)]*(?:\s|$))/g, "…");
}

function toPublicReason(reason: string): string {
  const [own = "", error] = reason.split(TRIAL_FAILED);
  return hidePaths(own) + (error === undefined ? "" : TRIAL_FAILED + toPublicError(error));
}

/** Removes file paths from a text, because anybody with the token's URL can read an announcement. */
function hidePaths(text: string): string {
  return text.replaceAll(/(?<=^|[\s("'])(?:\/[^\s/,;:)"']+){2,}/g, "…");
}
