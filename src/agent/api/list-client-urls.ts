/** Selects the URLs that a client of a cluster uses. */
import { isSecure } from "../member/cluster-access.ts";
import type { ClusterMembers } from "../rules/machine-status.ts";

/**
 * Returns the voters' client URLs. If any URL has TLS, the plain ones are left out, so that an attacker cannot force
 * plain text by blocking a port.
 */
export function listClientUrls({ members }: ClusterMembers): readonly string[] {
  const urls = members.filter(({ isLearner }) => !isLearner).flatMap(({ clientUrls }) => clientUrls);
  return [...new Set(urls.some(isSecure) ? urls.filter(isSecure) : urls)].toSorted();
}
