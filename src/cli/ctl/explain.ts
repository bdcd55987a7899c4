/** Suggests a fix for a failed call. */

import { DISCOVERY_ONLY } from "#discovery-api/messages/protocol.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { parseGrpcTarget } from "#net/client/dial-target.ts";
import type { CtlSession } from "./session.ts";

const NO_RESPONSE = /^context deadline exceeded$|^rpc error: code = (?:DeadlineExceeded|Unavailable) /;
/** Matches the failures that occur if the endpoint is some other server and not a member. */
const WRONG_SERVER = /code = Unimplemented |unexpected HTTP status|^Unable to fetch the alarm/;

/** A timeout looks the same for a slow disk, a partition and lost members, so this hint only suggests what to check. */
const NO_MAJORITY =
  "the cluster is overloaded or has no quorum (more than half of its members): 'member list' shows the members, " +
  "'endpoint status --cluster' shows which ones answer, and 'quorate doctor ENDPOINT' looks for the cause";
const WRONG_USER = "check --user=NAME:PASSWORD (or ETCDCTL_USER)";
const MEMBERS = "'member list' shows the member IDs";

const HINTS: Partial<Record<keyof typeof RPC_ERRORS, string>> = {
  noLeader: NO_MAJORITY,
  timeout: NO_MAJORITY,
  timeoutLeaderFailure: NO_MAJORITY,
  timeoutConnectionLost: NO_MAJORITY,
  leaderChanged: "the leader changed; try again",
  authFailed: WRONG_USER,
  userEmpty: "authentication is enabled: set --user=NAME:PASSWORD (or ETCDCTL_USER)",
  invalidAuthToken: WRONG_USER,
  permissionDenied: "run 'user get NAME --detail' as root to see the user's permissions",
  userNotFound:
    "either the user that you named or your own does not exist; with --cert or ETCDCTL_CERT, your user name is the certificate's common name",
  authNotEnabled: "run 'user add root', then 'auth enable'",
  rootUserNotExist: "run 'user add root' first",
  noSpace:
    "the database is full: run 'compaction REVISION', 'defrag --cluster', then 'alarm disarm'. 'get x " +
    "-w json' shows the current revision",
  compacted: "that revision is compacted: omit --rev, or use a later revision",
  futureRevision: "that revision does not exist yet: omit --rev, or use an earlier revision",
  leaseNotFound: "the lease expired or was revoked: 'lease list' shows the active leases",
  memberNotFound: MEMBERS,
  memberNotLearner: MEMBERS,
  learnerNotReady: "the learner has not caught up with the leader yet: try again later",
  learnerUnsupported: "that member is a learner: set --endpoints to a voting member",
  notEnoughStarted: "the cluster would lose quorum: start the stopped members first",
  unhealthy:
    "a member is down or has only just connected: check 'endpoint health --cluster', and try again in " +
    "a few seconds",
  tooManyOps: "split the transaction, or raise --max-txn-ops on the members (default 128)",
  requestTooLarge: "send less data, or raise --max-request-bytes on the members (default 1.5 MiB)",
  tooManyLearners: "promote or remove the existing learner first: 'member list' shows it",
};

/**
 * Returns a hint for a failed call, if there is one.
 * @param text The result of `formatCtlError`.
 * @param endpoints The endpoints of the call, by default all.
 */
export async function findHint(
  session: CtlSession,
  text: string,
  endpoints?: readonly string[],
): Promise<string | undefined> {
  for (const [name, hint] of Object.entries(HINTS))
    if (RPC_ERRORS[name as keyof typeof RPC_ERRORS].message === text) return hint;
  const otherwise = NO_RESPONSE.test(text) ? NO_MAJORITY : undefined;
  if (otherwise === undefined && !WRONG_SERVER.test(text) && !text.includes(DISCOVERY_ONLY)) return undefined;
  const { diagnoseEndpoint } = await import("./connection/diagnose-endpoint.ts");
  const { endpoints: all, isSecure, tls } = await session.clientOptions();
  const hints = (endpoints ?? all).map(async (each) => {
    const url = parseGrpcTarget(each, isSecure).text;
    return (await diagnoseEndpoint(url, tls, session.environment, session.values.cert)) ?? otherwise;
  });
  return joinHints(await Promise.all(hints));
}

/** Puts each distinct hint on its own line. The result is empty if there are no hints. */
export function joinHints(hints: readonly (string | undefined)[]): string {
  return [...new Set(hints.filter(Boolean))].join("\nhint: ");
}
