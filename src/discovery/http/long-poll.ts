/**
 * Serves `?wait=true`, which returns one event. Headers are sent at once, so that proxies and clients see that the poll
 * is alive. A poll that times out ends with an empty body, and the client polls again immediately.
 */
import { setTimeout as delay } from "node:timers/promises";
import { stream } from "hono/streaming";
import type { MemberId, OpenCluster, Token, TokenMember } from "../rules/cluster.ts";
import { findPollResult } from "../rules/registration/poll-result.ts";
import { logFailure } from "../service/log-failure.ts";
import type { WaitOutcome, WaitRequest } from "../service/long-polls.ts";
import { getNodeBindings, type HttpContext, type HttpServices } from "./context.ts";
import { buildV2Headers, V2Rejection, v2Response } from "./responses.ts";
import { formatEventBody, memberNode } from "./v2-node.ts";

interface Poll {
  /** The member to wait for. By default, any member will do. */
  readonly id?: MemberId;
  /** The index of the first wanted event. The default, like 0, means the next event. */
  readonly waitIndex?: number | undefined;
  readonly recursive?: boolean | undefined;
}

/** Delays the end of a poll if the registry is unreadable, so that the client does not retry in a busy loop. */
const UNREADABLE_PAUSE_MS = 2000;
/**
 * How long a founder's poll for its own key waits for the store. It must be shorter than the 1.5 s after which the load
 * balancers in deploy/ give up on that poll.
 */
const CONFIRMATION_WAIT_MS = 1000;

/**
 * Serves a founder's poll for its own registration, which confirms the founder. Returns undefined for any other poll.
 *
 * etcd exits if this poll fails, although the confirmation may be stored, and the founder would then be locked out. So
 * no limit applies, and if the store is slow or down, the poll ends with an empty body, after which etcd polls again for
 * as long as it takes. Anybody can send such a poll, but it never stays open longer than CONFIRMATION_WAIT_MS.
 */
export async function serveOwnKeyPoll(
  { discovery, logger }: HttpServices,
  c: HttpContext,
  token: Token,
  { id, waitIndex, recursive }: Poll,
): Promise<Response | undefined> {
  if (id === undefined || !waitIndex || recursive) return undefined;
  const { promise, resolve } = Promise.withResolvers<Response | undefined>();
  const timer = setTimeout(
    () => resolve(v2Response(200, "", discovery.tokens.baseIndex)),
    CONFIRMATION_WAIT_MS,
  );
  discovery.confirm(token, id, waitIndex).then(
    ({ result: member, index }) => resolve(member && v2Response(200, formatEvent(token, member), index)),
    // The store has failed. If we responded now, etcd would poll again at once, in a busy loop. So let the timer respond, and
    // free the slot for other requests in the meantime.
    (error: unknown) => {
      logFailure(logger, "GET /:token/:member?wait=true", error);
      c.get("slot").release();
    },
  );
  return promise.finally(() => clearTimeout(timer));
}

/**
 * Serves a long poll on a live token.
 * @throws V2Rejection unavailable if the client has too many polls.
 */
export function servePoll(
  services: HttpServices,
  c: HttpContext,
  { cluster, index }: { readonly cluster: OpenCluster; readonly index: number },
  poll: Poll,
): Response {
  const { token } = cluster;
  const { id } = poll;
  const waitIndex = poll.waitIndex || index + 1;
  const past = findPollResult(cluster, id, waitIndex);
  if (past.type === "event") return v2Response(200, formatEvent(token, past.member), index);

  const { polls, options } = services;
  const { from } = c.get("credentials");
  const stopped = new AbortController();
  const ended = Promise.withResolvers<WaitOutcome>();
  // A poll that is still reading an unreachable store must also end at shutdown, so this does not wait for the service.
  const stop = (): void => {
    stopped.abort();
    ended.resolve({ type: "quiet" });
  };
  const forget = polls.add(from, stop);
  // A registered etcd retries after a 5xx, but exits on any other error.
  if (forget === undefined)
    throw new V2Rejection("unavailable", polls.describeLimit(from), { "Retry-After": "2" });
  const request = { token, id, waitIndex, from, timeoutMs: options.waitTimeoutMs, signal: stopped.signal };
  void waitForOutcome(services, request).then(ended.resolve);

  for (const [name, value] of Object.entries(buildV2Headers(index))) c.header(name, value);
  return stream(c, async (body) => {
    body.onAbort(stop);
    const outcome = await ended.promise;
    forget();
    // The headers are already sent, so only an aborted response makes etcd reread the token.
    if (outcome.type === "stale") getNodeBindings(c)?.outgoing.destroy();
    // If the token was deleted, the body stays empty, and the client's next request gets the 404.
    if (outcome.type === "event") await body.write(formatEvent(token, outcome.member));
  });
}

function formatEvent(token: Token, member: TokenMember): string {
  return formatEventBody("create", memberNode(token, member));
}

/** Waits for an event. A registry failure is treated as a timeout instead of causing a 5xx. */
async function waitForOutcome(
  { discovery, logger }: HttpServices,
  request: WaitRequest,
): Promise<WaitOutcome> {
  try {
    return await discovery.wait(request);
  } catch (error) {
    logFailure(logger, "GET /:token?wait=true", error);
    await delay(UNREADABLE_PAUSE_MS, undefined, { signal: request.signal }).catch(() => undefined);
    return { type: "quiet" };
  }
}
