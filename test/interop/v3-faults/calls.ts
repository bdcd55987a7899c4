/** Calls of the model as they are sent, and what is made of refusals. */
import {
  encodeDeleteRangeRequest,
  encodePutRequest,
  encodeRangeRequest,
  encodeTxnRequest,
} from "../../../src/wire/proto/gen/rpc.ts";
import type { Outcome } from "../../linearizability/v3/check.ts";
import type { Call } from "../../linearizability/v3/keyspace.ts";
import { type Message, messageOf, outcomeOf } from "../../linearizability/v3/requests.ts";
import { type Ask, ask } from "../v3-differential/rpcs.ts";
import type { Answer, Server } from "../v3-differential/server.ts";

/** What is refused with one of these was not done, and never will be; with others one does not know. */
const NEVER_SENT = /No connection established|ECONNREFUSED/;
const REFUSALS: ReadonlySet<number> = new Set([3, 5, 7, 9, 11, 12, 13, 15, 16]);
/** The member does not know who asks, or what they may do was changed just now. */
const WHO_ARE_YOU = /user name is empty|invalid auth token|revision of auth store is old/;

export type Reply =
  | Extract<Answer, { type: "answered" }>
  /** For good: it has done nothing. */
  | Extract<Answer, { type: "refused" }>
  /** It was not done, and would be another time. */
  | { readonly type: "notDone" }
  | { readonly type: "unknown" };

/** Asks as a user, whose password is the name; who has to log in does so for the next time. */
export async function askAs(server: Server, user: string, request: Ask): Promise<Reply> {
  const answer = await server.ask({ ...request, user });
  if (answer.type === "answered") return answer;
  if (WHO_ARE_YOU.test(answer.text)) {
    await server.logIn(user, user);
    return { type: "notDone" };
  }
  if (REFUSALS.has(answer.code)) return answer;
  return { type: NEVER_SENT.test(answer.text) ? "notDone" : "unknown" };
}

/** @param lease With which keys are put; 0: none. */
export function requestOf(
  call: Call,
  isSerializable: boolean,
  lease: bigint,
): Ask & { rpc: Message["kind"] } {
  const message = messageOf(call, isSerializable, lease);
  const { kind } = message;
  switch (kind) {
    case "put":
      return { ...ask(kind, encodePutRequest, message.request), rpc: kind };
    case "range":
      return { ...ask(kind, encodeRangeRequest, message.request), rpc: kind };
    case "deleteRange":
      return { ...ask(kind, encodeDeleteRangeRequest, message.request), rpc: kind };
    default:
      return { ...ask(kind, encodeTxnRequest, message.request), rpc: kind };
  }
}

/** @returns Undefined where nothing was done. @throws Error at an answer that nobody should get. */
export function heard({ rpc, text }: ReturnType<typeof requestOf>, reply: Reply): Outcome | undefined {
  if (reply.type === "answered") return outcomeOf(rpc, reply.message);
  if (reply.type === "refused") throw new Error(`${text} was refused with ${reply.code}: ${reply.text}`);
  return reply.type === "notDone" ? undefined : { type: "unknown" };
}
