/**
 * Rejects a joining machine whose quota is too small, because its learner would raise the NOSPACE alarm for the whole
 * cluster. Pure.
 */
import { RefusedError } from "#lib/errors.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { QUOTA_SHARES } from "#wire/health/thresholds.ts";
import type { MemberStatus } from "./machine-status.ts";

/**
 * Throws if the cluster's database does not fit this machine's quota. A machine with the same quota as the voters
 * always passes, because a full cluster must still be able to replace members.
 * @throws RefusedError incompatible
 */
export function checkQuota(quotaBytes: number, voters: readonly MemberStatus[]): void {
  const isTooSmall = ({
    dbBytes = 0,
    quotaBytes: theirs = Number.POSITIVE_INFINITY,
  }: MemberStatus): boolean => quotaBytes < theirs && dbBytes >= QUOTA_SHARES.full * quotaBytes;
  const [smallest] = voters.toSorted((a, b) => (a.dbBytes ?? 0) - (b.dbBytes ?? 0));
  if (smallest === undefined || !voters.every(isTooSmall)) return;
  throw new RefusedError(
    "incompatible",
    `this machine's quota of ${formatHumanBytes(quotaBytes)} is too small for the cluster's database of ${formatHumanBytes(smallest.dbBytes ?? 0)}, so the cluster was not changed`,
    { advice: `set --quota-backend-bytes to ${smallest.quotaBytes ?? -1}, as on the members` },
  );
}
