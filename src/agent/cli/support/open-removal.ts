/** Prepares `quorate leave` or a shrink for a cluster whose members are known. */

import type { LocalAgent } from "#agent/api/local-agent.ts";
import { listClientUrls } from "#agent/api/locate-cluster.ts";
import { explainCertificates, openMemberAccess } from "#agent/api/operator-access.ts";
import { LeaderCluster, type Removal } from "#agent/membership/remove-members.ts";
import { createAbortableClock } from "#agent/system/abort.ts";
import { printLine, printNote } from "#cli/support/command.ts";
import type { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import { type MemberCredentials, openOperatorAccess } from "#etcd-api/client/member-credentials.ts";
import { isSecure } from "#etcd-api/peers/member.ts";

/** Opens the access to the members. @throws UsageError, or EnvironmentError for an unusable file. */
export async function openRemoval(
  target: Pick<Removal, "cluster" | "signal" | "skipsReport"> & { readonly token: SignedToken },
  values: MemberCredentials & { readonly timeout: number },
  local?: LocalAgent,
): Promise<Removal> {
  const access = await openMemberAccess(target.token.key, values, local);
  // Members without TLS cannot be verified with the derived CA, so sending them a password needs the operator's consent.
  const hasTls = listClientUrls(target.cluster).some(isSecure);
  return {
    ...target,
    leader: new LeaderCluster(target.cluster, hasTls ? access : openOperatorAccess(values)),
    certificateAdvice: explainCertificates(access),
    timeoutMs: values.timeout,
    clock: createAbortableClock(target.signal),
    print: printLine,
    note: printNote,
  };
}
