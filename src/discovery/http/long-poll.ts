/**
 * Serves `?wait=true`, which returns one event. Headers are sent at once, so that proxies and clients see that the poll
 * is alive. A poll that times out ends with an empty body, and the client polls again immediately.
 */
import { setTimeout as delay, setImmediate as nextTurn } from "node:timers/promises";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import type { TokenCluster } from "../rules/cluster.ts";
import { findPollResult } from "../rules/poll-result.ts";
import { logFailure } from "../service/log-failure.ts";
import type { WaitOutcome, WaitRequest } from "../service/long-polls.ts";
import { getNodeBindings, type HttpContext, type HttpServices } from "./context.ts";
import type { KeyName } from "./key-path.ts";
import { parseBooleanParameter, quote } from "./parameters.ts";
import { V2Rejection, v2Response } from "./v2-error.ts";
import { formatEventBody, memberNode } from "./v2-node.ts";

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
  key: KeyName | undefined,
  parameters: URLSearchParams,
): Promise<Response | undefined> {
  if (key?.node.type !== "member" || parseBooleanParameter(parameters, "recursive")) return undefined;
  const waitIndex = parseWaitIndex(parameters);
  if (waitIndex === 0) return undefined;
  const { promise, resolve } = Promise.withResolvers<Response | undefined>();
  const timer = setTimeout(() => resolve(v2Response(200, "", discovery.baseIndex)), CONFIRMATION_WAIT_MS);
  discovery.confirm(key.token, key.node.id, waitIndex).then(
    ({ result: member, index }) =>
      resolve(member && v2Response(200, formatPollBody(key, { type: "event", member, index }), index)),
    // Leave the response to the timer, so that etcd does not retry in a busy loop.
    (error: unknown) => logFailure(logger, "GET /TOKEN/MEMBER?wait=true", error),
  );
  return promise.finally(() => clearTimeout(timer));
}

/**
 * Serves a long poll on a live token.
 * @throws V2Rejection for an invalid waitIndex or a key that never changes.
 */
export async function servePoll(
  services: HttpServices,
  c: HttpContext,
  key: KeyName,
  parameters: URLSearchParams,
  read: { readonly cluster: TokenCluster; readonly index: number },
): Promise<Response> {
  if (key.node.type === "size" || key.node.type === "config") {
    throw new V2Rejection(
      "invalidField",
      "cannot wait for the size of a token, which never changes; remove wait=true",
    );
  }
  const id = key.node.type === "member" ? key.node.id : undefined;
  const waitIndex = parseWaitIndex(parameters) || read.index + 1;
  // A poll for a past event needs no waiter.
  const past = findPollResult(read.cluster, id, waitIndex);
  if (past.type === "event")
    return v2Response(200, formatPollBody(key, { ...past, index: read.index }), read.index);

  const ended = new AbortController();
  const outgoing = getNodeBindings(c)?.outgoing;
  const address = services.clients.getAddress(c);
  const waited = waitForOutcome(services, {
    token: key.token,
    id,
    waitIndex,
    timeoutMs: services.options.waitTimeoutMs,
    from: address,
    signal: ended.signal,
  });
  // Only a poll that has to wait needs a stream.
  const settled = await Promise.race([waited, nextTurn(undefined)]);
  const index = settled?.type === "event" ? settled.index : read.index;
  if (settled !== undefined) {
    if (settled.type === "stale") outgoing?.destroy();
    return v2Response(200, formatPollBody(key, settled), index);
  }

  // A poll that is still reading an unreachable store must also end at shutdown.
  const finished = Promise.withResolvers<WaitOutcome>();
  void waited.then(finished.resolve);
  const stop = (): void => {
    ended.abort();
    finished.resolve({ type: "quiet" });
  };
  const forget = services.polls.add(address, stop);
  if (forget === undefined) {
    ended.abort();
    // A registered etcd retries after a 5xx, but exits on any other error.
    throw new V2Rejection("unavailable", services.polls.describeLimit(address), { "Retry-After": "2" });
  }
  c.set("isLongLived", true);
  let cancelled = false;
  const body = new ReadableStream<Uint8Array>({
    async start(controller) {
      const outcome = await finished.promise;
      forget();
      if (cancelled) return;
      // The headers are already sent, so only an aborted response makes etcd reread the token.
      if (outcome.type === "stale") outgoing?.destroy();
      const text = formatPollBody(key, outcome);
      if (text !== "") controller.enqueue(utf8Encode(text));
      controller.close();
    },
    cancel() {
      cancelled = true;
      forget();
      stop();
    },
  });
  return v2Response(200, body, index);
}

/** Returns the event as JSON, or an empty body. If the token was deleted, the client's next request gets the 404. */
function formatPollBody(key: KeyName, outcome: WaitOutcome): string {
  return outcome.type === "event" ? formatEventBody("create", memberNode(key, outcome.member)) : "";
}

/** Waits for an event. A registry failure is treated as a timeout instead of causing a 5xx. */
async function waitForOutcome(
  { discovery, logger }: HttpServices,
  request: WaitRequest,
): Promise<WaitOutcome> {
  try {
    return await discovery.wait(request);
  } catch (error) {
    logFailure(logger, "GET /TOKEN?wait=true", error);
    await delay(UNREADABLE_PAUSE_MS, undefined, { signal: request.signal }).catch(() => undefined);
    return { type: "quiet" };
  }
}

/** Returns the index of the first wanted event. The default, 0, means the next event. */
function parseWaitIndex(parameters: URLSearchParams): number {
  const given = parameters.get("waitIndex") ?? "0";
  if (!/^\d{1,20}$/.test(given)) {
    throw new V2Rejection("invalidField", `waitIndex is ${quote(given)}; expected a whole number`);
  }
  return Math.min(Number(given), Number.MAX_SAFE_INTEGER);
}
