/** How full a member's database is, and the shares of its quota at which the agent acts. Pure. */
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import type { MemberStatus } from "../machine-status.ts";

export const QUOTA_SHARES = {
  /** From here on, the leader's agent compacts as early as the retention allows. */
  compact: 0.5,
  /** From here on, the agent warns, and a smaller gain is worth a defragmentation. */
  warn: 0.7,
  /** A larger database would raise the NOSPACE alarm again at once. */
  full: 0.9,
} as const;

type DatabaseSize = Pick<MemberStatus, "dbBytes" | "quotaBytes" | "isQuotaLifted">;

/** Returns 0 for a member that has no quota, or does not reveal it. */
export function getQuotaShare({ dbBytes = 0, quotaBytes }: DatabaseSize): number {
  return quotaBytes === undefined ? 0 : dbBytes / quotaBytes;
}

export function hasQuotaRoom(member: DatabaseSize): boolean {
  return getQuotaShare(member) < QUOTA_SHARES.full;
}

/** Whether the member runs without its quota although its database fits, so that its agent is going to restart it. */
export function needsQuotaBack(member: DatabaseSize): boolean {
  return member.isQuotaLifted === true && hasQuotaRoom(member);
}

/** Returns a phrase such as `75% of its quota (1.6 GB of 2.1 GB)`. */
export function formatQuotaShare(member: MemberStatus): string {
  const { dbBytes = 0, quotaBytes = 0 } = member;
  const percent = Math.floor(100 * getQuotaShare(member));
  return `${percent}% of its quota (${formatHumanBytes(dbBytes)} of ${formatHumanBytes(quotaBytes)})`;
}
