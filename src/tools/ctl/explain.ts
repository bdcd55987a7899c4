/** Describes a failed call in etcdctl's wording and suggests a fix. */

import { grpcTarget } from "#wire/client/grpc-target.ts";
import { goErrorText } from "#wire/proto/go-error-text.ts";
import { RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import { usesTls } from "./connection/connect.ts";
import { openTls } from "./connection/tls.ts";
import { CallFailure } from "./exit.ts";
import type { Session } from "./session.ts";

const TEXTS: ReadonlySet<string> = new Set(
  Object.values(RPC_ERRORS)
    .map(({ message }) => message)
    .filter((message) => message.startsWith("etcdserver: ")),
);
const CONTEXT = /^context (?:canceled|deadline exceeded)$/;
const NO_ANSWER = /^context deadline exceeded$|^rpc error: code = (?:DeadlineExceeded|Unavailable) /;
/** The failures that a server other than a member can cause. */
const WRONG_SERVER =
  /code = Unimplemented |unexpected HTTP status|this is a discovery service|^Unable to fetch the alarm/;

/** Returns etcdctl's message for a failed call. Rethrows any other error. */
export function textOf(error: unknown): string {
  const failure = error instanceof CallFailure ? error.cause : error;
  if (failure instanceof RpcError) return goText(failure);
  throw error;
}

/** Go's client recognizes etcd's errors by their text, and prints other errors with their code. */
function goText(error: RpcError): string {
  return TEXTS.has(error.message) || CONTEXT.test(error.message) ? error.message : goErrorText(error);
}

/** A timeout looks the same for a slow disk, a partition and lost members, so this names only checks. */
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

/** @param text The result of `textOf`. @param endpoints The endpoints of the call, by default all. */
export async function hintFor(
  session: Session,
  text: string,
  endpoints?: readonly string[],
): Promise<string | undefined> {
  for (const [name, hint] of Object.entries(HINTS))
    if (RPC_ERRORS[name as keyof typeof RPC_ERRORS].message === text) return hint;
  const otherwise = NO_ANSWER.test(text) ? NO_MAJORITY : undefined;
  if (otherwise === undefined && !WRONG_SERVER.test(text)) return undefined;
  const { diagnoseAll } = await import("./connection/diagnose.ts");
  const cluster = await session.cluster();
  const urls = (endpoints ?? cluster.endpoints).map((each) => grpcTarget(each, usesTls(cluster)).text);
  const { environment } = session;
  return (await diagnoseAll(urls, { tls: await openTls(cluster), environment }, otherwise)) || undefined;
}
