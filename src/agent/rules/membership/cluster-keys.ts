/** The keys that joining machines keep in the cluster itself. Pure. */

import { REPAIR_CORRUPTION } from "#discovery-api/health/check-space.ts";

/** The prefix of all these keys. */
export const INTERNAL_PREFIX = "/_quorate/";
/** Held with a lease during each member change. */
export const JOIN_LOCK_KEY = "/_quorate/join/lock";
/** The IDs of the members that were removed on purpose, in hex, separated by spaces and oldest first. */
export const LEFT_KEY = "/_quorate/left";
/**
 * The names of those members, percent-encoded and in the same format. With them, `quorate leave` can tell a repeated
 * command from a typo.
 */
export const LEFT_NAMES_KEY = "/_quorate/left-names";

/**
 * Older IDs are dropped from the list. Such a member then counts as replaced, and no longer as having left on purpose.
 */
const LEFT_MAX = 64;

/** Adds an ID to the value of LEFT_KEY. */
export function withLeft(value: string, id: string): string {
  const others = value.split(" ").filter((each) => each !== "" && each !== id);
  return [...others, id].slice(-LEFT_MAX).join(" ");
}

/** Adds a name to the value of LEFT_NAMES_KEY. */
export function withLeftName(value: string, name: string): string {
  return withLeft(value, encodeURIComponent(name));
}

/** Returns the IDs in the value of LEFT_KEY. An application can write that key too, so anything else is ignored. */
export function parseLeft(value: string): string[] {
  return value
    .split(" ")
    .filter((id) => /^[1-9a-f][0-9a-f]{0,15}$/.test(id))
    .slice(-LEFT_MAX);
}

/**
 * Describes the alarm and how to clear it, or returns undefined if there is none. An alarm blocks member changes,
 * because nobody can write the lock.
 * @param errors The errors in a member's status, such as `memberID:8630161756594109333 alarm:NOSPACE `.
 */
export function getAlarmAdvice(errors: readonly string[]): string | undefined {
  const has = (alarm: string): boolean => errors.some((text) => text.includes(`alarm:${alarm}`));
  if (has("CORRUPT"))
    return `the alarm CORRUPT blocks all writes, and therefore this machine; ${REPAIR_CORRUPTION}`;
  if (!has("NOSPACE")) return undefined;
  return "the alarm NOSPACE blocks all writes, and therefore this machine; if this lasts, `quorate status` says how to make room";
}
