/** Names the reason why a machine cannot use a cluster's member API, because each has another remedy. Pure. */
import type { ReportedMember } from "#wire/signed/messages.ts";

const LOCAL_URL = /^https?:\/\/(?:localhost|127\.[\d.]+|0\.0\.0\.0|\[::1?\]):/;
export const ADVERTISE_ADVICE = "set --advertise-client-urls on each member to its own address";

/** The first match counts. The failures of all members are in one text, and any of them may be a stranger's. */
const CAUSES = [
  {
    code: "no_leader",
    pattern: /no leader|voting members answers?/,
    problem: "the cluster has no leader",
    advice: "start its stopped members, or see `quorate docs cluster/lost-quorum`",
  },
  {
    code: "bad_certificate",
    pattern: /\/members: [^;]*(?:x509|tls): /,
    problem: "a peer certificate is not accepted",
    advice: "check --peer-trusted-ca-file and --peer-cert-file, which must be from the cluster's CA",
  },
  {
    code: "bad_certificate",
    pattern: /(?:x509|tls): | certificate/,
    problem: "a certificate for the member API is missing or not accepted",
    advice: "set ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY on every machine, as for etcdctl",
  },
  {
    code: "other_cluster",
    pattern: /belongs to cluster/,
    problem: "another cluster runs at the reported addresses",
    advice:
      'check the join URL, or run `quorate adopt --discovery "$JOIN_URL" --endpoints URL --yes` if that cluster has replaced the token\'s',
  },
  {
    code: "wrong_address",
    pattern: /it answers as|\/\/(?:0\.0\.0\.0|\[::\]):/,
    problem: "the members' client URLs do not lead to them",
    advice: ADVERTISE_ADVICE,
  },
] as const;

export type FailureCause = (typeof CAUSES)[number]["code"] | "unreachable";

/** @param failure The message of a failed verification or survey. */
export function explainFailure(failure: string): { readonly cause: FailureCause; readonly message: string } {
  const found = CAUSES.find(({ pattern }) => pattern.test(failure));
  if (found === undefined) return { cause: "unreachable", message: `cannot reach the cluster: ${failure}` };
  return { cause: found.code, message: `${found.problem}: ${failure}; ${found.advice}` };
}

/** Whether a member that other machines reach as a peer offers them no client URL. */
export function hidesClientUrls({
  peerUrls,
  clientUrls,
}: Pick<ReportedMember, "peerUrls" | "clientUrls">): boolean {
  const isLocal = (url: string): boolean => LOCAL_URL.test(url) || !url.startsWith("http");
  return clientUrls.every(isLocal) && !peerUrls.every(isLocal);
}
