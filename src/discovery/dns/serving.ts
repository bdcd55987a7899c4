/** The error handling and UDP rate limiting that every DNS thread puts around its responder. */
import { answerNotify } from "./notify.ts";
import { FLAG, RCODE } from "./protocol.ts";
import { questionLabels, readQuery } from "./query.ts";
import { type RateTable, ResponseRateLimiter } from "./rate-limit.ts";
import { bareReply } from "./reply.ts";
import {
  createResponder,
  type QueryContext,
  type Reply,
  type Responder,
  type ResponderOptions,
} from "./responder.ts";
import type { AnswerDatagram } from "./server-udp.ts";

/** What decides what the zones hold; plain values, which may be sent to another thread. */
export type ZoneSettings = Pick<
  ResponderOptions,
  "zones" | "allowedDomains" | "clientPort" | "nameServers" | "nameServerAddresses" | "scopes"
>;

export interface RateSettings {
  /** UDP replies per second for each client network. 0 disables the limit. */
  readonly perSecond: number;
  readonly table: RateTable;
}

/** The counters of one thread. */
export interface DatagramCounts {
  queries: number;
  rateLimited: number;
}

/** Answers a message, with SERVFAIL on any error. Never throws or rejects. */
export type Respond = (query: Uint8Array, context: QueryContext) => Reply | Promise<Reply>;

export function createServingResponder(
  settings: ZoneSettings,
  discovery: ResponderOptions["discovery"],
): Responder {
  const responder: Responder = createResponder({
    ...settings,
    discovery,
    onNotify: (message) => {
      const query = readQuery(message);
      const ours = responder.zoneNamed(questionLabels(message).join(".")) !== undefined;
      return query === undefined ? undefined : answerNotify(query, message, ours);
    },
  });
  return responder;
}

/** @param onError Called with the exception behind each SERVFAIL. */
export function respondAlways(
  responder: Pick<Responder, "respond">,
  onError: (error: unknown) => void,
): Respond {
  const fail = (message: Uint8Array, error: unknown): Reply => {
    onError(error);
    return serverFailure(message);
  };
  return (message, context) => {
    try {
      const reply = responder.respond(message, context);
      return reply instanceof Promise ? reply.catch((error: unknown) => fail(message, error)) : reply;
    } catch (error) {
      return fail(message, error);
    }
  };
}

/** Returns SERVFAIL for a query, and nothing for any other message. */
export function serverFailure(message: Uint8Array): Reply {
  const query = readQuery(message);
  return query === undefined ? undefined : bareReply(query, message, RCODE.SERVFAIL);
}

const UDP: QueryContext = { transport: "udp" };

export function createDatagramAnswer(
  respond: Respond,
  rate: RateSettings,
  counts: DatagramCounts,
): AnswerDatagram {
  if (rate.perSecond === 0) {
    return (query) => {
      counts.queries++;
      return respond(query, UDP);
    };
  }
  const limiter = new ResponseRateLimiter(rate.perSecond, rate.table);
  return (query, from) => {
    counts.queries++;
    // Only the wall clock is the same in all threads.
    if (limiter.allow(from, Date.now())) return respond(query, UDP);
    counts.rateLimited++;
    return truncated(query);
  };
}

/** Builds an empty truncated reply. It makes the client retry over TCP, where addresses cannot be forged. */
function truncated(message: Uint8Array): Reply {
  const query = readQuery(message);
  if (query === undefined) return undefined;
  return query.problem === RCODE.NOERROR
    ? bareReply(query, message, RCODE.NOERROR, FLAG.TC)
    : bareReply(query, message, query.problem);
}
