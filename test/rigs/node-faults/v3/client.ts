/** Clients of a cluster under faults. Each sends requests to changing members and records the outcomes. */

import { pause } from "#test/support/lab/rig/time.ts";
import { drawCall, isRead } from "#test/support/linearizability/v3/calls.ts";
import type { Operation } from "#test/support/linearizability/v3/check.ts";
import { type Denial, GUARDED, GUEST, WRITER } from "#test/support/linearizability/v3/grants.ts";
import type { Call } from "#test/support/linearizability/v3/keyspace.ts";
import { createSeededRandom, type Random } from "#test/support/random.ts";
import { sendAs, toOutcome, toRequest } from "./calls.ts";
import type { Members } from "./members.ts";

/** The longest pause between a client's calls. */
const THINK_MS = 12;
const GUEST_THINKS_MS = 100;
const NOT_FOUND = 5;
const PERMISSION_DENIED = 7;

/** All clients run in one process, so the order of calls and returns is exact. */
export class History {
  readonly operations: Operation[] = [];
  /** The guest's denied requests. */
  readonly denials: Denial[] = [];
  #clock = 0;

  tick(): number {
    return this.#clock++;
  }
}

interface CallOptions {
  /** The member may serve a read from its local state. */
  readonly mayBeSerializable?: boolean;
  /** The lease for puts. */
  readonly lease?: bigint;
  readonly user?: string;
}

export class Client {
  readonly #name: string;
  readonly #members: Members;
  readonly #history: History;
  readonly #random: Random;
  /** The last observed state of each key. */
  readonly #seen = new Map<string, number>();
  #numbers = 0;

  constructor(name: string, members: Members, history: History, seed: number) {
    this.#name = name;
    this.#members = members;
    this.#history = history;
    this.#random = createSeededRandom(seed);
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.call(drawCall(this.#random, this.#seen, this.#nextValue()), {
        mayBeSerializable: this.#random.chance(0.2),
      });
      await pause(this.#random.below(THINK_MS));
    }
  }

  /** Writes as the guest, whether or not that is currently permitted. */
  async runAsGuest(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const put = { type: "put", key: `${GUARDED}a`, value: this.#nextValue() } as const;
      await this.call({ conditions: [], success: [put], failure: [] }, { user: GUEST });
      await pause(this.#random.below(GUEST_THINKS_MS));
    }
  }

  #nextValue(): string {
    return `${this.#name}-${this.#numbers++}`;
  }

  /**
   * Sends one call and records its outcome. Returns the call's revision, or undefined if it had no effect or an unknown
   * outcome.
   */
  async call(
    call: Call,
    { mayBeSerializable = false, lease = 0n, user = WRITER }: CallOptions = {},
  ): Promise<number | undefined> {
    const isSerializable = isRead(call) && mayBeSerializable;
    const called = this.#history.tick();
    const request = toRequest(call, isSerializable, lease);
    const member = this.#random.pick(this.#members.all);
    const reply = await sendAs(member, user, request);
    if (user === GUEST && reply.type === "refused" && reply.code === PERMISSION_DENIED) {
      this.#history.denials.push({ called, returned: this.#history.tick() });
      return undefined;
    }
    // The lease has ended before its key was put.
    if (lease !== 0n && reply.type === "refused" && reply.code === NOT_FOUND) return undefined;
    const outcome = toOutcome(request, reply);
    if (outcome === undefined || (outcome.type === "unknown" && isRead(call))) return undefined;
    const returned = outcome.type === "unknown" ? Infinity : this.#history.tick();
    const client = `${this.#name} at ${member.address}`;
    this.#history.operations.push({ client, call, isSerializable, outcome, called, returned });
    if (outcome.type === "unknown") return undefined;
    for (const result of outcome.results)
      if (result.type === "range")
        for (const [key, { modRevision }] of result.found) this.#seen.set(key, modRevision);
    return outcome.revision;
  }
}
