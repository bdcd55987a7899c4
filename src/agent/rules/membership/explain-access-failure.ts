/** Explains why a machine cannot use a cluster's member API. Each cause has its own error code and advice. Pure. */

import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { findHttpHost, isLocalHost } from "#lib/local-host.ts";

export const ADVERTISE_ADVICE = "set --advertise-client-urls on each member to its own address";

/** The first match counts. A rejected certificate also makes members look silent, so it comes before `minority`. */
const EXPLANATIONS = [
  {
    cause: "no-leader",
    code: "no_leader",
    problem: "the cluster has no leader",
    advice: "start its stopped members, or see `quorate docs cluster/lost-quorum`",
  },
  {
    cause: "peer-certificate",
    code: "certificate_rejected",
    problem: "a peer certificate is not accepted",
    advice:
      "check --peer-trusted-ca-file and --peer-cert-file, which must be from the cluster's CA and must not have expired",
  },
  {
    cause: "client-certificate",
    code: "certificate_rejected",
    problem: "a certificate for the member API is missing or not accepted",
    advice: "set ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY on every machine, as for etcdctl",
  },
  {
    cause: "minority",
    code: "no_leader",
    problem: "the cluster has no leader that this machine can reach",
    advice: "start its stopped members, or run `quorate status` to see what they need",
  },
  {
    cause: "other-cluster",
    code: "other_cluster",
    problem: "another cluster runs at the reported addresses",
    advice:
      'check the join URL, or run `quorate adopt --join-url "$QUORATE_JOIN_URL" --endpoints URL --yes` if that cluster has replaced the token\'s',
  },
  {
    cause: "wrong-address",
    code: "wrong_address",
    problem: "the members are not reachable at their client URLs",
    advice: ADVERTISE_ADVICE,
  },
] as const;

/** One failed request or check. */
export interface AccessFailure {
  readonly cause: (typeof EXPLANATIONS)[number]["cause"] | "unreachable";
  /** A readable description. It may quote a response from an untrusted server. */
  readonly text: string;
}

/** Builds an error that lists all the failures, with the code and the advice of the most specific cause. */
export function explainAccessFailure(
  failures: readonly AccessFailure[],
  options?: ErrorOptions,
): EnvironmentError {
  const details = failures.map(({ text }) => text).join("; ");
  const found = EXPLANATIONS.find(({ cause }) => failures.some((failure) => failure.cause === cause));
  if (found === undefined)
    return new EnvironmentError("unavailable", `cannot reach the cluster: ${details}`, options);
  return new EnvironmentError(found.code, `${found.problem}: ${details}`, {
    ...options,
    advice: found.advice,
  });
}

/** Whether a member has a peer URL that other machines can reach, but only local client URLs. */
export function hidesClientUrls({
  peerUrls,
  clientUrls,
}: Pick<ReportedMember, "peerUrls" | "clientUrls">): boolean {
  const isLocal = (url: string): boolean => isLocalHost(findHttpHost(url)) || !url.startsWith("http");
  return clientUrls.every(isLocal) && !peerUrls.every(isLocal);
}
