/** The messages of the report protocol (docs/reference/protocol.md, "Reports"). */

/** Carries the signature of a report's body. */
export const SIGNATURE_HEADER = "quorate-signature";
/** Carries the public half of a founder key with a registration, over HTTP or gRPC. */
export const FOUNDER_HEADER = "quorate-founder";

export interface ReportedMember {
  /** Lower-case hex, as etcd prints it. */
  readonly id: string;
  /** Empty for a member that was added and has not started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** Empty until the member has started and was reported. */
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface Report {
  readonly challenge: string;
  readonly publicKey: string;
  readonly clusterId: string;
  readonly members: readonly ReportedMember[];
  /** A new wanted size. */
  readonly size?: number | undefined;
  /** Confirms that the token should follow another cluster ID or key from now on. */
  readonly takeOver?: boolean | undefined;
}

export function encodeReport(report: Report): string {
  return JSON.stringify({
    challenge: report.challenge,
    public_key: report.publicKey,
    cluster_id: report.clusterId,
    members: report.members.map(({ id, name, peerUrls, clientUrls, isLearner }) => ({
      id,
      name,
      peer_urls: peerUrls,
      client_urls: clientUrls,
      role: isLearner ? "learner" : "member",
    })),
    size: report.size,
    take_over: report.takeOver,
  });
}

/** Ignores the order of the members. */
export function sameMembers(a: readonly ReportedMember[], b: readonly ReportedMember[]): boolean {
  return fingerprint(a) === fingerprint(b);
}

function fingerprint(members: readonly ReportedMember[]): string {
  return members
    .map((each) => JSON.stringify([each.id, each.name, each.peerUrls, each.clientUrls, each.isLearner]))
    .toSorted()
    .join();
}
