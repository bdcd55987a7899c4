/**
 * Probes a process of the cluster through its public API. Each probe returns undefined if the process does not respond,
 * and tells `observe` why.
 */
import { once } from "node:events";
import { connect, type NetConnectOpts } from "node:net";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { type HttpResponse, type MemberRequest, requestMember } from "#net/client/http-client.ts";
import type { ProcessState } from "./process-state.ts";

const TIMEOUT_MS = 1000;
/** An unexpected response is quoted up to this length. */
const BODY_LENGTH_MAX = 200;

/** Records what a poll has seen, for the error message in case the wait times out. */
export type Observe = (seen: string) => void;

/** The response of `/v3/maintenance/status`. 64-bit numbers are strings, and zero values may be omitted. */
interface Status {
  readonly header?: { readonly member_id?: string; readonly raft_term?: string };
  readonly leader?: string;
  readonly raftIndex?: string;
  readonly raftAppliedIndex?: string;
}

/** Returns a member's Raft status, or undefined if it does not respond. */
export async function probeMember(url: string, observe?: Observe): Promise<ProcessState | undefined> {
  const path = "/v3/maintenance/status";
  const response = await tryRequest(url, { method: "POST", path, body: "{}" }, observe);
  if (response === undefined) return undefined;
  const {
    header = {},
    leader = "0",
    raftIndex = "0",
    raftAppliedIndex = "0",
  } = JSON.parse(response.body) as Status;
  return {
    type: "member",
    id: header.member_id ?? "",
    leader,
    term: Number(header.raft_term ?? 0),
    committed: Number(raftIndex),
    applied: Number(raftAppliedIndex),
  };
}

/**
 * Tries a linearizable read, which succeeds only on a member that has a quorum and has caught up. A rejection by
 * authentication also counts as success.
 */
export async function probeRead(url: string, observe?: Observe): Promise<true | undefined> {
  const read = { method: "POST", path: "/v3/kv/range", body: '{"key":"AA=="}' } as const;
  return (await tryRequest(url, read, observe, [200, 400, 401, 403])) && true;
}

/** Reads a token's `?status`. The response comes from our own service, so it is not validated. */
export async function probeToken(discoveryUrl: string, observe?: Observe): Promise<TokenStatus | undefined> {
  const { origin, pathname } = new URL(discoveryUrl);
  const response = await tryRequest(origin, { method: "GET", path: `${pathname}?status` }, observe);
  return response && (JSON.parse(response.body) as TokenStatus);
}

/** Tests whether a proxy reaches a member, by sending a request that the proxy forwards. */
export async function probeProxy(url: string, observe?: Observe): Promise<ProcessState | undefined> {
  return (await tryRequest(url, { method: "GET", path: "/version" }, observe)) && { type: "proxy" };
}

/** Tests whether the discovery service is healthy. */
export async function probeService(url: string, observe?: Observe): Promise<ProcessState | undefined> {
  return (await tryRequest(url, { method: "GET", path: "/health" }, observe)) && { type: "service" };
}

/** Whether anything accepts connections at an address. */
export async function canConnect(address: NetConnectOpts): Promise<boolean> {
  const socket = connect(address);
  try {
    await once(socket, "connect");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

async function tryRequest(
  url: string,
  request: MemberRequest,
  observe: Observe | undefined,
  statuses = [200],
): Promise<HttpResponse | undefined> {
  // Unlike `timeoutMs`, this signal also works under a test's fake timers.
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  try {
    const response = await requestMember(url, request, { tls: undefined, timeoutMs: TIMEOUT_MS, signal });
    if (statuses.includes(response.status)) return response;
    observe?.(`${url} responded with ${response.status} ${response.body.trim().slice(0, BODY_LENGTH_MAX)}`);
  } catch (failure) {
    if (!(failure instanceof EnvironmentError)) throw failure;
    observe?.(signal.aborted ? `${url} did not respond within ${TIMEOUT_MS / 1000} s` : failure.problem);
  }
  return undefined;
}
