/** Lists the protection that a signed token's members have reported for their ports. Pure. */
import type { Protection, ProtectionLevel, Side } from "#wire/signed/protection.ts";
import type { Cluster } from "../cluster.ts";
import { currentMembers } from "./current-members.ts";
import { messageIn, reportOf } from "./stored-messages.ts";

/**
 * Returns the protection levels that other machines encounter on these ports. A member without an agent counts only if
 * it advertises a plain HTTP URL.
 */
export function listProtection(cluster: Cluster, side: Side): ReadonlySet<ProtectionLevel> {
  const report = reportOf(cluster);
  const machines: readonly { readonly protection?: Protection | undefined }[] | undefined =
    report === undefined
      ? cluster.signed?.registrations.map((each) => messageIn("registration", each))
      : report.health?.members;
  const levels = new Set(
    machines?.flatMap(({ protection }) => (protection?.remote ?? protection)?.[side] ?? []),
  );
  const urls = currentMembers(cluster).flatMap((member) => member[`${side}Urls`]);
  if (urls.some((url) => /^http:/i.test(url))) levels.add("plain");
  return levels;
}
