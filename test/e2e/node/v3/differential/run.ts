/**
 * Sends the same requests to two servers and stops at the first difference. It then shrinks the preceding requests to
 * those that reproduce it.
 */

import { setTimeout as pause } from "node:timers/promises";
import { decodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { CompactionRequestSchema, type HashKVResponse } from "#etcd-api/proto/gen/rpc_pb.ts";
import { unreachable } from "#lib/assert.ts";
import { formatEvents, getResponseRevision, toComparable } from "./compare.ts";
import { Generator, type Step } from "./generator.ts";
import { buildCall, formatMessage } from "./rpcs.ts";
import type { RpcReply, Server, Watches } from "./server.ts";

/** The time for watches to deliver their events. etcd serves lagging watches every 100 ms. */
const WATCH_PATIENCE_MS = 10_000;
/** Compacting these few keys takes only milliseconds. */
const HASH_TRIES = 200;
const HASH_PAUSE_MS = 50;
/** Watches that are open at once. */
const WATCHES_MAX = 12;
/** Each attempt starts two new servers. */
const SHRINKS_MAX = 40;

export interface Pair {
  readonly servers: readonly [reference: Server, subject: Server];
  restartSubject(signal: NodeJS.Signals): Promise<void>;
  close(): Promise<void>;
}

/** Describes a difference and the steps that reproduce it. */
export class DifferenceError extends Error {
  readonly steps: readonly Step[];

  constructor(what: string, steps: readonly Step[]) {
    super(`${what}\nafter:\n${steps.map((step) => `  ${describe(step)}`).join("\n")}`);
    this.name = "DifferenceError";
    this.steps = steps;
  }
}

/**
 * Sends generated requests to both servers.
 * @param pair Two new, empty single-member clusters. The first is the reference.
 * @param tamper Alters the second server's requests, to test the comparison.
 * @returns the number of compared responses.
 * @throws DifferenceError at the first difference.
 */
export async function runGenerated(
  pair: Pair,
  {
    seed,
    requests,
    hasKeysOnly,
  }: { readonly seed: number; readonly requests: number; readonly hasKeysOnly?: boolean },
  tamper: (step: Step) => Step = (step) => step,
): Promise<number> {
  const generator = new Generator(seed, hasKeysOnly);
  const lockstep = new Lockstep(pair, tamper);
  try {
    for (let sent = 0; sent < requests; sent++) {
      const revision = await lockstep.take(generator.next());
      if (revision !== undefined) generator.observe(revision);
    }
    await lockstep.finish();
  } finally {
    lockstep.close();
  }
  return lockstep.compared;
}

/** Retries with fewer and fewer steps on new servers. @returns the smallest failure found. */
export async function shrink(found: DifferenceError, open: () => Promise<Pair>): Promise<DifferenceError> {
  let smallest = found;
  let tries = 0;
  for (let size = Math.ceil(found.steps.length / 2); size >= 1; size = Math.floor(size / 2)) {
    for (let from = 0; from < smallest.steps.length - 1 && tries < SHRINKS_MAX;) {
      const fewer = smallest.steps.filter((_, at) => at < from || at >= from + size);
      tries++;
      const failure = await replay(fewer, open);
      if (failure === undefined) from += size;
      else smallest = failure;
    }
  }
  return smallest;
}

async function replay(
  steps: readonly Step[],
  open: () => Promise<Pair>,
): Promise<DifferenceError | undefined> {
  const pair = await open();
  const lockstep = new Lockstep(pair, (step) => step);
  try {
    for (const step of steps) await lockstep.take(step);
    await lockstep.finish();
    return undefined;
  } catch (error) {
    if (error instanceof DifferenceError) return error;
    throw error;
  } finally {
    lockstep.close();
    await pair.close();
  }
}

type CallStep = Exclude<Step, { type: "watch" | "endWatches" | "restart" }>;

interface OpenWatch {
  readonly text: string;
  readonly pair: readonly [Watches, Watches];
}

class Lockstep {
  readonly #pair: Pair;
  readonly #tampered: (step: Step) => Step;
  readonly #steps: Step[] = [];
  #watches: OpenWatch[] = [];
  #compactRevision = -1;
  /** The compact revision at the subject's last restart. It has forgotten the hashes of the compactions up to there. */
  #restartedAt = -1;
  compared = 0;

  constructor(pair: Pair, tamper: (step: Step) => Step) {
    this.#pair = pair;
    this.#tampered = tamper;
  }

  /** Runs one step on both servers. Returns the first server's revision, if its response has one. */
  async take(step: Step): Promise<number | undefined> {
    this.#steps.push(step);
    switch (step.type) {
      case "ask":
      case "logIn": {
        const rpc = step.type === "ask" ? step.ask.rpc : "authenticate";
        if (rpc === "compact") await this.#waitForStoredHash();
        const [left, right] = await (rpc === "hashKV" ? this.#fetchHashes(step) : this.#sendToBoth(step));
        if (rpc === "hashKV" && this.#isForgotten(left)) return getResponseRevision(left);
        this.#compare(describe(step), toComparable(left, rpc), toComparable(right, rpc));
        if (step.type === "ask" && rpc === "compact" && left.type === "answered")
          this.#compactRevision = toNumber(decodeMessage(CompactionRequestSchema, step.ask.message).revision);
        return getResponseRevision(left);
      }
      case "watch": {
        const [left, right] = this.#pair.servers;
        const pair = [left.watch(step.user), right.watch(step.user)] as const;
        for (const watches of pair)
          watches.send({ requestUnion: { case: "createRequest", value: step.create } });
        this.#watches.push({ text: describe(step), pair });
        await waitUntilEqual(pair, (responses) => responses.some(({ created }) => created));
        if (this.#watches.length >= WATCHES_MAX) await this.#endWatches();
        return undefined;
      }
      case "endWatches":
        await this.#endWatches();
        return undefined;
      case "restart":
        await pause(step.afterMs);
        await this.#pair.restartSubject(step.signal);
        this.#restartedAt = this.#compactRevision;
        return undefined;
      default:
        return unreachable(step);
    }
  }

  async #sendToBoth(step: CallStep): Promise<readonly [RpcReply, RpcReply]> {
    const [left, right] = this.#pair.servers;
    const tamper = this.#tampered(step);
    const send = async (server: Server, one: Step): Promise<RpcReply> => {
      if (one.type === "ask") return server.call(one.ask);
      if (one.type === "logIn") return server.logIn(one.user, one.password);
      throw new Error("a step became one of another kind");
    };
    return Promise.all([send(left, step), send(right, tamper)]);
  }

  /**
   * A compaction stores its hash some time after its response, so this waits until both servers hash the same span of
   * revisions. It never waits for the hashes themselves to agree, because they must not depend on progress.
   */
  async #fetchHashes(step: CallStep): Promise<readonly [RpcReply, RpcReply]> {
    for (let tries = 1; ; tries++) {
      const [left, right] = await this.#sendToBoth(step);
      const isSameSpan = getCompactRevision(left) === getCompactRevision(right);
      if (isSameSpan || this.#isForgotten(left) || tries === HASH_TRIES) return [left, right];
      await pause(HASH_PAUSE_MS);
    }
  }

  /**
   * Waits until the subject has stored the last compaction's hash. On a busy machine, it would otherwise skip the next
   * one, because a node stores no hash while the previous one is still being computed.
   */
  async #waitForStoredHash(): Promise<void> {
    const revision = this.#compactRevision;
    if (revision <= Math.max(0, this.#restartedAt)) return;
    const [, subject] = this.#pair.servers;
    for (let tries = 0; tries < HASH_TRIES; tries++) {
      const reply = await subject.call(buildCall("hashKV", { revision: BigInt(revision) }, "root"));
      // A stored hash names the compaction before its own.
      if (getCompactRevision(reply) !== revision) return;
      await pause(HASH_PAUSE_MS);
    }
  }

  /** Whether this is the stored hash of a compaction before the subject's last restart. etcd forgets those too. */
  #isForgotten(hash: RpcReply): boolean {
    return (getCompactRevision(hash) ?? Number.POSITIVE_INFINITY) < this.#restartedAt;
  }

  /** Compares the watches and the whole history. */
  async finish(): Promise<void> {
    await this.#endWatches();
    await this.take({ type: "logIn", user: "root", password: "p" });
    await this.take({ type: "ask", ask: buildCall("hashKV", {}, "root") });
  }

  close(): void {
    for (const { pair } of this.#watches) for (const watches of pair) watches.close();
  }

  async #endWatches(): Promise<void> {
    const ending = this.#watches;
    this.#watches = [];
    for (const { text, pair } of ending) {
      await waitUntilEqual(pair, () => true);
      for (const watches of pair) watches.close();
      this.#compare(text, formatEvents(pair[0].responses), formatEvents(pair[1].responses));
    }
  }

  #compare(what: string, expected: string, actual: string): void {
    this.compared++;
    if (expected === actual) return;
    const text = `answer ${this.compared} differs: ${what}\n  expected ${expected}\n  but got  ${actual}`;
    throw new DifferenceError(text, [...this.#steps]);
  }
}

/** Returns the compact revision of a response to HashKV, or undefined for an error. */
function getCompactRevision(reply: RpcReply): number | undefined {
  return reply.type === "answered" ? toNumber((reply.message as HashKVResponse).compactRevision) : undefined;
}

/** Waits until both sides are equal and complete, or the time runs out. */
async function waitUntilEqual(
  [left, right]: readonly [Watches, Watches],
  isWhole: (responses: Watches["responses"]) => boolean,
): Promise<void> {
  const deadline = Date.now() + WATCH_PATIENCE_MS;
  while (!isWhole(left.responses) || formatEvents(left.responses) !== formatEvents(right.responses)) {
    if (Date.now() > deadline) return;
    await pause(5);
  }
}

function describe(step: Step): string {
  switch (step.type) {
    case "ask":
      return step.ask.text;
    case "logIn":
      return `log in ${step.user} with ${step.password}`;
    case "watch":
      return `watch${step.user === undefined ? "" : ` by ${step.user}`} ${formatMessage(step.create)}`;
    case "endWatches":
      return "compare the watches";
    case "restart":
      return `restart the second server with ${step.signal} after ${step.afterMs} ms`;
    default:
      return unreachable(step);
  }
}
