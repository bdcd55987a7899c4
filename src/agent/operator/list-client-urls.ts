/** Selects the URLs that a client of a cluster uses. */
import { isSecure } from "../member/cluster-access.ts";
import type { ClusterMembers } from "../rules/machine-status.ts";

/** Returns the voters' URLs. If one has TLS, the plain ones are left out, so that blocking a port cannot remove the encryption. */
export function listClientUrls({ members }: ClusterMembers): readonly string[] {
  const urls = members.filter(({ isLearner }) => !isLearner).flatMap(({ clientUrls }) => clientUrls);
  return [...new Set(urls.some(isSecure) ? urls.filter(isSecure) : urls)].toSorted();
}
