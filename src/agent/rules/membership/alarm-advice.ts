/**
 * Explains why an alarm blocks member changes: it stops all writes, so nobody can take the lock that each change needs.
 * Pure.
 */
import { REPAIR_CORRUPTION } from "#wire/health/check-space.ts";

/**
 * Describes the alarm and how to clear it, or returns undefined if there is none.
 * @param errors The errors in a member's status, such as `memberID:8630161756594109333 alarm:NOSPACE `.
 */
export function getAlarmAdvice(errors: readonly string[]): string | undefined {
  const has = (alarm: string): boolean => errors.some((text) => text.includes(`alarm:${alarm}`));
  if (has("CORRUPT"))
    return `the alarm CORRUPT blocks all writes, and therefore this machine; ${REPAIR_CORRUPTION}`;
  if (!has("NOSPACE")) return undefined;
  return "the alarm NOSPACE blocks all writes, and therefore this machine; if this lasts, `quorate status` says how to make room";
}
