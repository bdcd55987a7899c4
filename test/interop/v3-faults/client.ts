/** Clients of a cluster under faults: each asks one member after another, and writes down what it hears. */
import { type Random, seededRandom } from "../../discovery/torture/random.ts";
import { anyCall, isRead } from "../../linearizability/v3/calls.ts";
import type { Operation } from "../../linearizability/v3/check.ts";
import { type Denial, GUARDED, GUEST, WRITER } from "../../linearizability/v3/grants.ts";
import type { Call } from "../../linearizability/v3/keyspace.ts";
import { pause } from "../node-faults/pause.ts";
import { askAs, heard, requestOf } from "./calls.ts";
import type { AnyMember } from "./members.ts";

/** Between two calls of a client, at most. */
const THINK_MS = 12;
const GUEST_THINKS_MS = 100;
const NOT_FOUND = 5;
const PERMISSION_DENIED = 7;

/** The order of calls and returns is that of one process, and exact. */
export class History {
  readonly operations: Operation[] = [];
  /** Of the guest. */
  readonly denials: Denial[] = [];
  #clock = 0;

  tick(): number {
    return this.#clock++;
  }
}

interface CallOptions {
  /** Answered by the member that is asked, from what it has. */
  readonly mayBeSerializable?: boolean;
  /** With which keys are put. */
  readonly lease?: bigint;
  readonly user?: string;
}

export class Client {
  readonly #name: string;
  readonly #members: AnyMember;
  readonly #history: History;
  readonly #random: Random;
  /** What was last seen of each key. */
  readonly #seen = new Map<string, number>();
  #numbers = 0;

  constructor(name: string, members: AnyMember, history: History, seed: number) {
    this.#name = name;
    this.#members = members;
    this.#history = history;
    this.#random = seededRandom(seed);
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.call(anyCall(this.#random, this.#seen, this.#nextValue()), {
        mayBeSerializable: this.#random.chance(0.2),
      });
      await pause(this.#random.below(THINK_MS));
    }
  }

  /** As the guest, who writes whether it is allowed or not. */
  async visit(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const put = { type: "put", key: `${GUARDED}a`, value: this.#nextValue() } as const;
      await this.call({ conditions: [], success: [put], failure: [] }, { user: GUEST });
      await pause(this.#random.below(GUEST_THINKS_MS));
    }
  }

  #nextValue(): string {
    return `${this.#name}-${this.#numbers++}`;
  }

  /** @returns The revision at which it was done; undefined: nobody knows whether it was, or it was not. */
  async call(
    call: Call,
    { mayBeSerializable = false, lease = 0n, user = WRITER }: CallOptions = {},
  ): Promise<number | undefined> {
    const isSerializable = isRead(call) && mayBeSerializable;
    const called = this.#history.tick();
    const request = requestOf(call, isSerializable, lease);
    const member = this.#members.any(this.#random);
    const reply = await askAs(member, user, request);
    if (user === GUEST && reply.type === "refused" && reply.code === PERMISSION_DENIED) {
      this.#history.denials.push({ called, returned: this.#history.tick() });
      return undefined;
    }
    // The lease has ended before its key was put.
    if (lease !== 0n && reply.type === "refused" && reply.code === NOT_FOUND) return undefined;
    const outcome = heard(request, reply);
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
