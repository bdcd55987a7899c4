/** Translates the model's calls to requests, and classifies errors. */

import { buildCall, type RpcCall } from "#test/e2e/node/v3/differential/rpcs.ts";
import type { RpcReply, Server } from "#test/e2e/node/v3/differential/server.ts";
import type { Outcome } from "#test/support/linearizability/v3/check.ts";
import type { Call } from "#test/support/linearizability/v3/keyspace.ts";
import { type Message, responseToOutcome, toV3Request } from "#test/support/linearizability/v3/requests.ts";

/** These errors prove that the request will never be applied. Other errors leave the outcome unknown. */
const NEVER_SENT = /No connection established|ECONNREFUSED/;
const REJECTION_CODES: ReadonlySet<number> = new Set([3, 5, 7, 9, 11, 12, 13, 15, 16]);
/** grpc-js reports some broken connections with the code Internal, although the request may have been applied. */
const BROKEN = /Received RST_STREAM|Write error/;
/** The member does not recognise the user, or permissions have just changed. */
const UNAUTHENTICATED = /user name is empty|invalid auth token|revision of auth store is old/;

export type Reply =
  | Extract<RpcReply, { type: "answered" }>
  /** A definite rejection without any effect. */
  | Extract<RpcReply, { type: "refused" }>
  /** The request had no effect, but a retry may succeed. */
  | { readonly type: "notDone" }
  | { readonly type: "unknown" };

/**
 * Sends a request as a user whose password equals the user name. If a login turns out to be needed, the new token is
 * only used from the next request on.
 */
export async function sendAs(server: Server, user: string, request: RpcCall): Promise<Reply> {
  const answer = await server.call({ ...request, user });
  if (answer.type === "answered") return answer;
  if (UNAUTHENTICATED.test(answer.text)) {
    await server.logIn(user, user);
    return { type: "notDone" };
  }
  if (REJECTION_CODES.has(answer.code) && !BROKEN.test(answer.text)) return answer;
  return { type: NEVER_SENT.test(answer.text) ? "notDone" : "unknown" };
}

/**
 * Translates a call of the model to a request.
 * @param lease The lease for puts, or 0 for no lease.
 */
export function toRequest(
  call: Call,
  isSerializable: boolean,
  lease: bigint,
): RpcCall & { rpc: Message["kind"] } {
  const { kind, request } = toV3Request(call, isSerializable, lease);
  return { ...buildCall(kind, request), rpc: kind };
}

/**
 * Translates a reply to the model's outcome. Returns undefined if the request had no effect.
 * @throws Error for an unexpected response.
 */
export function toOutcome({ rpc, text }: ReturnType<typeof toRequest>, reply: Reply): Outcome | undefined {
  if (reply.type === "answered") return responseToOutcome(rpc, reply.message);
  if (reply.type === "refused") throw new Error(`${text} was refused with ${reply.code}: ${reply.text}`);
  return reply.type === "notDone" ? undefined : { type: "unknown" };
}
