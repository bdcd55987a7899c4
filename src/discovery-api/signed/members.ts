/** Compares, selects and names the entries of a member list. Pure. */
import type { ReportedMember } from "./messages.ts";

/** Created on first use, because it loads the tables of its language, which takes several milliseconds. */
let collator: Intl.Collator | undefined;

export function listVoters<M extends { readonly isLearner: boolean }>(
  members: readonly M[] = [],
): readonly M[] {
  return members.filter(({ isLearner }) => !isLearner);
}

/** Returns `NAME (ID)`. A member that has never started has no name, so its peer URLs are used instead. */
export function formatMemberLabel({ id, name, peerUrls }: ReportedMember): string {
  return `${name || peerUrls.join(",")} (${id})`;
}

export function sharesUrl(a: Pick<ReportedMember, "peerUrls">, b: Pick<ReportedMember, "peerUrls">): boolean {
  return a.peerUrls.some((url) => b.peerUrls.includes(url));
}

/** Whether the peer URLs differ, in any order. */
export function hasMoved(
  listed: Pick<ReportedMember, "peerUrls">,
  { peerUrls }: Pick<ReportedMember, "peerUrls">,
): boolean {
  return listed.peerUrls.toSorted().join() !== peerUrls.toSorted().join();
}

export function listMemberPeerUrls(members: readonly Pick<ReportedMember, "peerUrls">[]): readonly string[] {
  return members.flatMap(({ peerUrls }) => peerUrls);
}

/** Sorts names as a person would, so that `infra2` comes before `infra10`. */
export function compareNames(a: string, b: string): number {
  collator ??= new Intl.Collator("en", { numeric: true });
  return collator.compare(a, b);
}

/** Returns a text that is equal for two lists with the same IDs and URLs, in any order. */
export function fingerprintMembers(members: readonly ReportedMember[]): string {
  const each = members.map(({ id, peerUrls, clientUrls }) => [
    id,
    peerUrls.toSorted(),
    clientUrls.toSorted(),
  ]);
  return each
    .map((fields) => JSON.stringify(fields))
    .toSorted()
    .join();
}
