/** Looks for a quorum without a login, which would itself need one. Pure. */
import { formatId } from "#wire/proto/member-id.ts";
import type { Report } from "#wire/signed/messages.ts";
import type { StandbyPorts, StoredIdentity } from "./standby-ports.ts";

/**
 * Whether a majority of the voters answers on its peer URLs, by any answering member's own list.
 * @param own This machine's member. It counts even while it is stopped, because it could start again.
 */
export async function reachesMajority(
  probe: StandbyPorts["probe"],
  report: Pick<Report, "clusterId" | "members"> | undefined,
  own: (StoredIdentity & { readonly peerUrls: readonly string[] }) | undefined,
): Promise<boolean> {
  type Views = ReturnType<typeof probe.views>;
  const asked = new Map<string, Views>();
  const viewsOf = async ({ peerUrls }: { readonly peerUrls: readonly string[] }): Views => {
    for (const url of peerUrls) if (!asked.has(url)) asked.set(url, probe.views([url]));
    return (await Promise.all(peerUrls.flatMap((url) => asked.get(url) ?? []))).flat();
  };
  const known = [...(own === undefined ? [] : [own]), ...(report?.members ?? [])];
  for (const { clusterId, members } of (await Promise.all(known.map(viewsOf))).flat()) {
    if (formatId(clusterId) !== own?.clusterId && formatId(clusterId) !== report?.clusterId) continue;
    const voters = members.filter(({ isLearner }) => !isLearner);
    // This member may have been given a dead one's address, and must not count twice.
    const elsewhere = voters.map(({ peerUrls }) => ({
      peerUrls: peerUrls.filter((url) => !own?.peerUrls.includes(url)),
    }));
    const answers = await Promise.all(elsewhere.map(viewsOf));
    const up = voters.filter(
      ({ id }, at) =>
        formatId(id) === own?.memberId || answers[at]?.some((view) => view.clusterId === clusterId),
    );
    if (up.length > voters.length / 2) return true;
  }
  return false;
}
