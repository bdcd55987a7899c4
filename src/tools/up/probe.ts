/**
 * Probes a process of the cluster through its public API. Each probe returns undefined if the process does not respond.
 */
import { EnvironmentError } from "#lib/errors.ts";
import { type HttpResponse, type MemberRequest, requestMember } from "#wire/client/http-client.ts";
import type { ProcessState } from "./process-state.ts";

const TIMEOUT_MS = 1000;

/** The response of `/v3/maintenance/status`. 64-bit numbers are strings, and zero values may be omitted. */
interface Status {
  readonly header?: { readonly member_id?: string; readonly raft_term?: string };
  readonly leader?: string;
  readonly raftIndex?: string;
  readonly raftAppliedIndex?: string;
}

export async function probeMember(url: string): Promise<ProcessState | undefined> {
  const path = "/v3/maintenance/status";
  const answer = await answerOf(url, { method: "POST", path, body: new TextEncoder().encode("{}") });
  if (answer === undefined) return undefined;
  const {
    header = {},
    leader = "0",
    raftIndex = "0",
    raftAppliedIndex = "0",
  } = JSON.parse(answer.body) as Status;
  return {
    type: "member",
    id: header.member_id ?? "",
    leader,
    term: Number(header.raft_term ?? 0),
    committed: Number(raftIndex),
    applied: Number(raftAppliedIndex),
  };
}

/** A proxy forwards the request, so this tests whether it reaches a member. */
export async function probeProxy(url: string): Promise<ProcessState | undefined> {
  return (await answerOf(url, { method: "GET", path: "/version" })) && { type: "proxy" };
}

export async function probeService(url: string): Promise<ProcessState | undefined> {
  return (await answerOf(url, { method: "GET", path: "/health" })) && { type: "service" };
}

async function answerOf(url: string, question: MemberRequest): Promise<HttpResponse | undefined> {
  try {
    const answer = await requestMember(url, question, { tls: undefined, timeoutMs: TIMEOUT_MS });
    return answer.status === 200 ? answer : undefined;
  } catch (failure) {
    if (failure instanceof EnvironmentError) return undefined;
    throw failure;
  }
}
