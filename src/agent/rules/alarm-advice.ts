/** An alarm stops all writes, and therefore the lock that every member change needs. Pure. */

/** @param errors From a member's status, such as `memberID:8630161756594109333 alarm:NOSPACE `. */
export function alarmAdvice(errors: readonly string[]): string | undefined {
  const has = (alarm: string): boolean => errors.some((text) => text.includes(`alarm:${alarm}`));
  if (has("CORRUPT"))
    return (
      "the alarm CORRUPT blocks all writes, and therefore this machine; find the member that differs with " +
      "`etcdctl endpoint hashkv --cluster`, stop it, and then run `etcdctl alarm disarm`"
    );
  if (!has("NOSPACE")) return undefined;
  return "the alarm NOSPACE blocks all writes, and therefore this machine; if this lasts, `quorate status` says how to make room";
}
