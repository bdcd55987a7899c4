/** Clients of a cluster under faults. Each sends requests to changing members and records the outcomes. */

import { Agent } from "node:http";
import { sendRequest } from "#test/support/lab/rig/http.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import type { Recorder } from "#test/support/linearizability/recorder.ts";
import type { Call, Outcome } from "#test/support/linearizability/register.ts";
import { createSeededRandom, type Random } from "#test/support/random.ts";

/**
 * A member takes at most 7 s to respond. Only a few requests wait that long, because otherwise the clients would be
 * idle after each loss of a leader.
 */
const LONG_TIMEOUT_MS = 9000;
const SHORT_TIMEOUT_MS = 1500;
const LONG_TIMEOUT_CHANCE = 0.2;
/** The longest pause between a client's calls. More calls would only slow down the check. */
const THINK_MS = 12;

interface Body {
  readonly errorCode?: number;
  readonly cause?: string;
  readonly node?: { readonly value?: string; readonly modifiedIndex: number };
}

export class Client {
  readonly #name: string;
  readonly #urls: readonly string[];
  readonly #recorder: Recorder;
  readonly #random: Random;
  readonly #agent: Agent = new Agent({ keepAlive: true, maxSockets: 1 });
  /** The last observed state of each key. */
  readonly #seen = new Map<string, { readonly value: string; readonly index: number }>();
  #numbers = 0;

  /** @param urls The members' client URLs. */
  constructor(name: string, urls: readonly string[], recorder: Recorder, seed: number) {
    this.#name = name;
    this.#urls = urls;
    this.#recorder = recorder;
    this.#random = createSeededRandom(seed);
  }

  /**
   * Sends requests until the signal aborts.
   * @param pickKey Picks the key for each request.
   */
  async run(pickKey: (random: Random) => string, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.call(pickKey(this.#random), this.#drawCall());
      await pause(this.#random.below(THINK_MS));
    }
  }

  /**
   * Sends one call and records its outcome.
   * @param call Builds the call for the key, such as a swap of its last observed value.
   */
  async call(
    key: string,
    callFor: (seen: { value: string; index: number }) => Call,
    url = this.#random.pick(this.#urls),
  ): Promise<Outcome | undefined> {
    const call = callFor(this.#seen.get(key) ?? { value: "nothing", index: 1 });
    const outcome = await this.#recorder.record(this.#name, key, call, () => this.#request(url, key, call));
    if (outcome?.type === "read") this.#seen.set(key, outcome);
    if (outcome?.type === "done" && "value" in call)
      this.#seen.set(key, { value: call.value, index: outcome.index });
    return outcome;
  }

  close(): void {
    this.#agent.destroy();
  }

  #drawCall(): (seen: { value: string; index: number }) => Call {
    const value = `${this.#name}-${this.#numbers++}`;
    const kind = this.#random.below(20);
    if (kind < 8) return () => ({ type: "read" });
    if (kind < 11) return () => ({ type: "write", value });
    if (kind < 14)
      return (seen) => ({ type: "compareAndSwap", prevValue: seen.value, prevIndex: undefined, value });
    if (kind < 17)
      return (seen) => ({ type: "compareAndSwap", prevValue: undefined, prevIndex: seen.index, value });
    if (kind < 19) return () => ({ type: "create", value });
    return () => ({ type: "delete" });
  }

  /** Sends a call to one member. Returns undefined if the request was never sent. */
  async #request(url: string, key: string, call: Call): Promise<Outcome | undefined> {
    const [method, query] = toRequest(call);
    const timeoutMs = this.#random.chance(LONG_TIMEOUT_CHANCE) ? LONG_TIMEOUT_MS : SHORT_TIMEOUT_MS;
    const options = { method, agent: this.#agent, signal: AbortSignal.timeout(timeoutMs) };
    try {
      const { status, body } = await sendRequest(`${url}/v2/keys${key}?${query.toString()}`, options);
      // A proposal that timed out or was dropped may still be applied.
      if (status >= 500) return { type: "unknown" };
      return toOutcome(call, JSON.parse(body) as Body);
    } catch (error) {
      const isUnsent = error instanceof Error && "code" in error && error.code === "ECONNREFUSED";
      return isUnsent ? undefined : { type: "unknown" };
    }
  }
}

function toRequest(call: Call): readonly [method: string, query: URLSearchParams] {
  const query = new URLSearchParams();
  if (call.type === "read") query.set("quorum", "true");
  if ("value" in call) query.set("value", call.value);
  if (call.type === "create") query.set("prevExist", "false");
  if (call.type === "compareAndSwap") {
    if (call.prevValue !== undefined) query.set("prevValue", call.prevValue);
    if (call.prevIndex !== undefined) query.set("prevIndex", String(call.prevIndex));
  }
  return [call.type === "read" ? "GET" : call.type === "delete" ? "DELETE" : "PUT", query];
}

/**
 * Translates a response to the model's outcome.
 * @throws Error for an unexpected response.
 */
function toOutcome(call: Call, body: Body): Outcome {
  const { errorCode, cause = "", node } = body;
  if (node !== undefined) {
    const { value = "", modifiedIndex: index } = node;
    return call.type === "read" ? { type: "read", value, index } : { type: "done", index };
  }
  if (errorCode === 100) return { type: "absent" };
  if (errorCode === 105) return { type: "refused", value: undefined, index: undefined };
  const actual = /^\[.* != (.*)\]$/.exec(cause)?.[1];
  if (errorCode !== 101 || actual === undefined || call.type !== "compareAndSwap")
    throw new TypeError(`${call.type} was answered with ${JSON.stringify(body)}`);
  return call.prevValue === undefined
    ? { type: "refused", value: undefined, index: Number(actual) }
    : { type: "refused", value: actual, index: undefined };
}
