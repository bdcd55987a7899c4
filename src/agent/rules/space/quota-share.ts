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

/** Returns 0 for a member that has no quota, or does not reveal it. */
export function getQuotaShare({ dbBytes = 0, quotaBytes }: MemberStatus): number {
  return quotaBytes === undefined ? 0 : dbBytes / quotaBytes;
}

export function hasQuotaRoom(member: MemberStatus): boolean {
  return getQuotaShare(member) < QUOTA_SHARES.full;
}

/** Returns a phrase such as `75% of its quota (1.6 GB of 2.1 GB)`. */
export function formatQuotaShare(member: MemberStatus): string {
  const { dbBytes = 0, quotaBytes = 0 } = member;
  const percent = Math.floor(100 * getQuotaShare(member));
  return `${percent}% of its quota (${formatHumanBytes(dbBytes)} of ${formatHumanBytes(quotaBytes)})`;
}
