/** Describes a failed call in etcdctl's wording and suggests a fix. */
import { grpcTarget } from "../../../wire/net/grpc-target.ts";
import { Code, RPC_ERRORS, RpcError } from "../../../wire/proto/rpc-error.ts";
import { CallFailure } from "../exit.ts";
import { RESTORE_QUORUM } from "../quorum-advice.ts";
import { openTls } from "../tls.ts";
import { usesTls } from "./connect.ts";
import type { V3Session } from "./session.ts";

const TEXTS: ReadonlySet<string> = new Set(
  Object.values(RPC_ERRORS)
    .map(({ message }) => message)
    .filter((message) => message.startsWith("etcdserver: ")),
);
const CONTEXT = /^context (?:canceled|deadline exceeded)$/;
const NO_ANSWER = /^context deadline exceeded$|^rpc error: code = (?:DeadlineExceeded|Unavailable) /;

/** Returns etcdctl's message for a failed call. Rethrows any other error. */
export function textOf(error: unknown): string {
  const failure = error instanceof CallFailure ? error.cause : error;
  if (failure instanceof RpcError) return goText(failure);
  throw error;
}

/** Go's client recognizes etcd's errors by their text, and prints other errors with their code. */
function goText({ code, message }: RpcError): string {
  if (TEXTS.has(message) || CONTEXT.test(message)) return message;
  const [name = ""] = Object.entries(Code).find(([, each]) => each === code) ?? [];
  return `rpc error: code = ${name.slice(0, 1).toUpperCase()}${name.slice(1)} desc = ${message}`;
}

const NO_MAJORITY = `a cluster needs more than half of its members: 'member list' shows them, and 'endpoint status --cluster' shows which ones answer. ${RESTORE_QUORUM}`;
const WRONG_USER = "is it the right --user=NAME:PASSWORD (or ETCDCTL_USER)?";
const MEMBERS = "'member list' prints the members and their ids";

const HINTS: Partial<Record<keyof typeof RPC_ERRORS, string>> = {
  noLeader: NO_MAJORITY,
  timeout: NO_MAJORITY,
  timeoutLeaderFailure: NO_MAJORITY,
  timeoutConnectionLost: NO_MAJORITY,
  leaderChanged: "try again: another member leads now",
  authFailed: WRONG_USER,
  userEmpty: "users must log in here: --user=NAME:PASSWORD (or ETCDCTL_USER)",
  invalidAuthToken: WRONG_USER,
  permissionDenied: "'user get NAME --detail', asked as root, says what a user may do",
  authNotEnabled: "'user add root', then 'auth enable'",
  rootUserNotExist: "'user add root' first",
  noSpace:
    "the database is full: 'compaction REVISION' (the newest: get x -w json), 'defrag --cluster', then 'alarm disarm'",
  compacted: "that revision is forgotten: leave --rev out, or take a later one",
  futureRevision: "the cluster has not come as far: leave --rev out",
  leaseNotFound: "it has run out, or was revoked: 'lease list' prints those that there are",
  memberNotFound: MEMBERS,
  memberNotLearner: MEMBERS,
  learnerNotReady: "it has not caught up with the leader yet: try again in a while",
  learnerUnsupported: "that member is a learner: ask another one (--endpoints)",
  notEnoughStarted: "the cluster would have no majority: start the members that are down first",
  unhealthy:
    "a member was not connected for long enough: 'endpoint health --cluster', and try again in some seconds",
  tooManyOps: "a transaction may have 128 operations (--max-txn-ops of the members)",
  requestTooLarge: "a request may have 1.5 MiB (--max-request-bytes of the members)",
  tooManyLearners: "promote or remove the learner that there is first: 'member list'",
};

/** @param text The result of `textOf`. @param endpoints The endpoints of the call, by default all. */
export async function hintFor(
  session: V3Session,
  text: string,
  endpoints?: readonly string[],
): Promise<string | undefined> {
  for (const [name, hint] of Object.entries(HINTS))
    if (RPC_ERRORS[name as keyof typeof RPC_ERRORS].message === text) return hint;
  if (!NO_ANSWER.test(text)) return undefined;
  const { diagnoseAll } = await import("../diagnose.ts");
  const cluster = await session.cluster();
  const urls = (endpoints ?? cluster.endpoints).map((each) => grpcTarget(each, usesTls(cluster)).text);
  const flags = { authority: "--cacert=FILE", certificate: "--cert=FILE --key=FILE" };
  const { environment } = session;
  return diagnoseAll(urls, { tls: await openTls(cluster), flags, environment }, NO_MAJORITY);
}
