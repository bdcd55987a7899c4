/**
 * Regularly exchanges greetings with the other machines' agents. Through these greetings, agents learn each other's
 * ports, end a freeze, and fence the members of a replaced cluster (step 8 of a recovery).
 */

import { hasMoved, listVoters } from "#discovery-api/signed/members.ts";
import { isExpectedError } from "#lib/errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { applyGreeting, type Greeting, type GreetingChannel } from "../rules/agent-state.ts";
import { type Contact, listAgentAddresses, toContact } from "../rules/contact.ts";
import type { ClusterMembers } from "../rules/machine-status.ts";
import type { LocalState } from "../state/local-state.ts";

/**
 * The pause between two calls to one address: while this machine is frozen, while both members serve in the same
 * cluster, and otherwise.
 */
const PAUSE_MS = { frozen: 1000, settled: 30_000, other: 5000 };
/** The maximum number of addresses to call. Those that only the token names are dropped first. */
const ADDRESSES_MAX = 256;

interface Call {
  readonly atMs: number;
  /** Summarizes the greeting that was sent. A greeting with a different summary is sent without a pause. */
  readonly summary: string;
  pending: Promise<Greeting | undefined> | undefined;
  answer: Greeting | undefined;
}

export class Greeter {
  /** The last cluster that has called this machine but does not list its member at this address. */
  introduction: ClusterMembers | undefined;
  readonly #local: LocalState;
  readonly #signal: AbortSignal;
  readonly #now: () => number;
  readonly #calls = new Map<string, Call>();
  #participants: readonly Contact[] = [];

  constructor(local: LocalState, signal: AbortSignal) {
    this.#local = local;
    this.#signal = signal;
    this.#now = local.machine.clock(signal).now;
  }

  /** Begins to call the machines that take part in this machine's attempt. */
  setParticipants(contacts: readonly Contact[]): void {
    this.#participants = contacts;
    void this.callAll();
  }

  /** Implements `AgentApi.greet`. */
  handleGreeting(greeting: Greeting): Greeting {
    const { from, serving } = greeting;
    this.#local.addresses.add(from, this.#now());
    this.#apply(greeting, "request");
    const memberId = this.#local.data?.memberId;
    if (serving !== undefined && memberId !== undefined && !this.#isRival(serving)) {
      const own = serving.members.find(({ id }) => id === memberId);
      const isInPlace = own !== undefined && !hasMoved(own, this.#local.machine.contact);
      this.introduction = isInPlace ? undefined : serving;
    }
    // The caller may not trust a response from this machine, so we also send the same greeting to the caller's own
    // port.
    const answer = this.#createGreeting();
    // Pause before repeating an unchanged greeting, or two machines without a leader would call each other back
    // forever.
    const pauseMs = serving === undefined ? PAUSE_MS.other : PAUSE_MS.settled;
    for (const address of this.#listAddresses([from])) void this.#callIfDue(address, answer, pauseMs);
    return answer;
  }

  /**
   * Calls every machine that is due, and resolves once the calls to the trusted addresses have finished. Never rejects.
   */
  async callAll(): Promise<void> {
    const { addresses, store, token, serving, data } = this.#local;
    const { lineage, mayFence, attempts } = store.current;
    const trusted = this.#listTrusted();
    const others = [
      ...this.#participants,
      ...addresses.listCallers(this.#now()),
      ...(mayFence ? (lineage?.replaces.toReversed().flatMap(({ contacts }) => contacts) ?? []) : []),
      ...(data === undefined ? [] : token.announcements),
      ...token.members,
    ];
    const all = [...new Set([...trusted, ...this.#listAddresses(others)])].slice(0, ADDRESSES_MAX);
    for (const [address, { pending }] of this.#calls)
      if (pending === undefined && !all.includes(address)) this.#calls.delete(address);
    const greeting = this.#createGreeting();
    const calls = all.map((address) => {
      const isSettled =
        serving !== undefined && this.#calls.get(address)?.answer?.serving?.clusterId === serving.clusterId;
      return this.#callIfDue(
        address,
        greeting,
        PAUSE_MS[attempts.length > 0 ? "frozen" : isSettled ? "settled" : "other"],
      );
    });
    await Promise.all(calls.slice(0, trusted.length));
  }

  /**
   * Whether the calling cluster is the other side of a split. Only the operator may choose between the sides, so one
   * side must not take over the other's member during an election.
   */
  #isRival({ clusterId }: ClusterMembers): boolean {
    const { data, generation } = this.#local;
    if (data?.state !== "intact" || data.clusterId === clusterId) return false;
    // If this token has ever followed the data's cluster, the data is not foreign. The caller may then just be a new
    // machine that a forged report has misled.
    return generation() !== undefined || listVoters(data.members).length === 1;
  }

  /**
   * Lists the addresses that are stored on this machine's own disk. Any other address could come from a forged report.
   */
  #listTrusted(): readonly string[] {
    const { addresses, store, data } = this.#local;
    const { lineage, attempts } = store.current;
    const members = [...(data?.members ?? []), ...(lineage?.members ?? [])].map((member) =>
      addresses.withPort(member),
    );
    return this.#listAddresses([...members, ...attempts.map(({ chosen }) => chosen)]);
  }

  /** Lists each address once, and leaves out this machine's own. */
  #listAddresses(contacts: readonly Contact[]): readonly string[] {
    const addresses = new Set<string>();
    for (const contact of contacts) for (const address of listAgentAddresses(contact)) addresses.add(address);
    for (const address of listAgentAddresses(this.#local.machine.contact)) addresses.delete(address);
    return [...addresses];
  }

  async #callIfDue(address: string, greeting: Greeting, pauseMs: number): Promise<void> {
    if (this.#signal.aborted) return;
    const summary = `${greeting.lineage?.clusterId} ${greeting.serving?.clusterId} ${greeting.abortedIds.at(-1)}`;
    const last = this.#calls.get(address);
    if (last?.summary === summary && (last.pending !== undefined || this.#now() - last.atMs < pauseMs)) {
      await last.pending;
      return;
    }
    const call: Call = { atMs: this.#now(), summary, pending: undefined, answer: undefined };
    this.#calls.set(address, call);
    call.pending = this.#call(address, greeting);
    call.answer = await call.pending;
    call.pending = undefined;
  }

  async #call(address: string, greeting: Greeting): Promise<Greeting | undefined> {
    const { machine, addresses } = this.#local;
    try {
      const answer = await machine.agents.connect(address, this.#signal).greet(greeting);
      this.#signal.throwIfAborted();
      if (listAgentAddresses(answer.from).includes(address)) addresses.add(answer.from);
      if (this.#listTrusted().includes(address)) this.#apply(answer, "answer");
      return answer;
    } catch (error) {
      // Most of these addresses are expected to be silent, and `quorate status` shows those that should not be.
      if (!isExpectedError(error) && !this.#signal.aborted)
        logBug(machine.logger, "call another agent", error);
      return undefined;
    }
  }

  #apply(greeting: Greeting, channel: GreetingChannel): void {
    const { store, data, machine } = this.#local;
    const before = store.current.lineage?.clusterId;
    store.remember((state) => applyGreeting(state, greeting, channel, data?.clusterId));
    const after = store.current.lineage?.clusterId;
    if (after !== before && data !== undefined && after !== data.clusterId)
      machine.logger.warn(
        { "cluster-id": after, "told-by": greeting.from.name },
        "a recovery has replaced this member's cluster",
      );
  }

  #createGreeting(): Greeting {
    const { machine, store, serving } = this.#local;
    const { lineage, mayFence, aborted } = store.current;
    return {
      from: toContact(machine.contact),
      serving,
      lineage: mayFence ? lineage : undefined,
      abortedIds: aborted.map(({ id }) => id),
    };
  }
}
