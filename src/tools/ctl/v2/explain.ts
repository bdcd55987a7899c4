/** Describes a failed request and suggests a fix. */
import type { Explanation } from "../command.ts";
import { diagnoseAll } from "../diagnose.ts";
import { RESTORE_QUORUM } from "../quorum-advice.ts";
import { tlsOf } from "./connect.ts";
import { ClusterError, DeadlineError, NetworkError, RequestError } from "./failures.ts";
import type { V2Session } from "./session.ts";

const FLAGS = { authority: "--ca-file=FILE", certificate: "--cert-file=FILE --key-file=FILE" };
const NO_MAJORITY = `a cluster needs more than half of its members: 'cluster-health' shows which ones answer. ${RESTORE_QUORUM}`;

/** @returns undefined if the error does not come from a request. */
export async function explain(session: V2Session, error: unknown): Promise<Explanation | undefined> {
  if (!(error instanceof RequestError)) return undefined;
  const isUnanswered = [ClusterError, DeadlineError, NetworkError].some((kind) => error instanceof kind);
  if (!isUnanswered) return { message: error.message };
  const options = { tls: await tlsOf(session.values), flags: FLAGS, environment: session.environment };
  return { message: error.message, hint: await diagnoseAll(session.endpoints, options, NO_MAJORITY) };
}
