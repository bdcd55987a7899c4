/** Lists the protection that a signed token's members have reported for their ports. Pure. */
import type { Protection, ProtectionLevel, Side } from "#discovery-api/signed/protection.ts";
import type { TokenCluster } from "../cluster.ts";
import { listCurrentMembers } from "../current-members.ts";
import { getSignedMessages, getStoredReport, readStoredMessage } from "./stored-messages.ts";

/**
 * Returns the protection levels that other machines encounter on these ports. A member without an agent counts only if
 * it advertises a plain HTTP URL.
 */
export function listProtection(cluster: TokenCluster, side: Side): ReadonlySet<ProtectionLevel> {
  const report = getStoredReport(cluster);
  const machines: readonly { readonly protection?: Protection | undefined }[] | undefined =
    report === undefined
      ? getSignedMessages(cluster)?.registrations.map((each) => readStoredMessage("registration", each))
      : report.health?.members;
  const levels = new Set(
    machines?.flatMap(({ protection }) => (protection?.remote ?? protection)?.[side] ?? []),
  );
  const urls = listCurrentMembers(cluster).flatMap((member) => member[`${side}Urls`]);
  if (urls.some((url) => /^http:/i.test(url))) levels.add("plain");
  return levels;
}
