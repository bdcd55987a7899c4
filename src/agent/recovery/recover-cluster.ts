/**
 * The operator's part in a recovery (docs/internals/recovery.md). It only posts a roll call and an order, so it can be
 * interrupted at any point. Pure: the simulator runs it against a service that lies.
 */
import { EnvironmentError, hasCode, RefusedError } from "#lib/errors.ts";
import {
  type Descriptor,
  isNewer,
  isValidAt,
  type Message,
  type Offer,
  type RecoveryOrder,
  type Report,
  type RollCall,
  type TokenSettings,
} from "#wire/signed/messages.ts";
import { describeOffers, namesOf, planRecovery, type RecoveryPlan } from "../rules/plan-recovery.ts";
import type { JoinClock } from "../support/wait-log.ts";
import { QUIET_READ_MS } from "./standby.ts";

const POLL_MS = 1000;
/** Every machine that reaches the service answers a roll call within this time. */
export const ANSWER_MS = QUIET_READ_MS + 10_000;
/** The command ends if the machines make no progress for this long. They continue without it. */
const STALL_MS = 180_000;
/** A destination may never answer. After this long, the plan uses the data that has been offered. */
const SEARCH_MS = 600_000;

interface TokenState {
  readonly report: Report | undefined;
  readonly recovery?: readonly Message[];
}

export interface RecoveryPorts {
  /** `SignedToken`, with its errors. */
  readonly token: {
    read(): Promise<TokenState>;
    post(
      message: Omit<Descriptor, "token"> | Omit<RollCall, "token"> | Omit<RecoveryOrder, "token">,
    ): Promise<unknown>;
    checkClock(): void;
  };
  readonly clock: JoinClock & { readonly date: () => number };
  /** How long the machines get to answer. */
  readonly waitMs: number;
  /** Creates the token again if the service has lost it. */
  readonly settings: TokenSettings | undefined;
  readonly print: (line: string) => void;
  /** Rejects unless the operator accepts the plan that was printed. */
  readonly confirm: () => Promise<void>;
}

export class Recovery {
  readonly #ports: RecoveryPorts;
  #report: Report | undefined;
  #messages: readonly Message[] = [];
  #offers: readonly Offer[] = [];
  #progress = { line: "", signOfLife: 0, atMs: 0 };

  constructor(ports: RecoveryPorts) {
    this.#ports = ports;
  }

  /**
   * Resolves once the new cluster runs, and the machines that have answered have joined it or stopped making progress.
   * @throws RefusedError not_recovered, or the token's errors; EnvironmentError timeout.
   */
  async run(): Promise<void> {
    await this.#read().catch((error: unknown) => this.#createAgain(error));
    this.#ports.token.checkClock();
    let generation: number | undefined;
    while (generation === undefined) generation = await this.#order();
    await this.#follow(generation);
  }

  /**
   * Calls the roll, and follows a later roll call or order of another operator.
   * @returns the generation that a machine has begun, or undefined if another generation has ended the roll call.
   */
  async #order(): Promise<number | undefined> {
    const { clock, print, token, waitMs } = this.#ports;
    const before = this.#report?.generation;
    let call = Math.max(clock.date(), (this.#call?.time ?? 0) + 1);
    await token.post({ purpose: "rollCall", time: call });
    let [sinceMs, accepted, expected] = [clock.now(), "", Number.POSITIVE_INFINITY];
    for (; ; await this.#poll()) {
      const report = this.#report;
      // A survivor can bring back an earlier generation's report, which the service has lost.
      if (report?.generation !== before)
        return report?.replaces !== undefined && report.generation >= expected
          ? report.generation
          : undefined;
      const shown = this.#call;
      if (shown !== undefined && shown.time > call) [call, sinceMs] = [shown.time, clock.now()];
      if (shown?.time === call && !isValidAt(shown, clock.date()))
        refuse("the roll call has expired; run the command again");
      const offers = this.#messages
        .filter((each) => each.purpose === "offer")
        .filter((each) => each.call === call);
      const anyOrder = this.#messages.find((each) => each.purpose === "order");
      const order = anyOrder?.call === call ? anyOrder : undefined;
      if (anyOrder !== undefined && anyOrder.generation > (before ?? 0)) expected = anyOrder.generation;
      const chosen = offers.find(({ machine, state }) => state === "restoring" || machine === order?.machine);
      this.#offers = offers;
      if (chosen?.state === "failed")
        refuse(`${chosen.name} has given up: ${chosen.problem}; no data was changed`);
      if (chosen?.state === "restoring")
        this.#await(`waiting for ${chosen.name} to prepare the data`, chosen.time);
      else if (chosen !== undefined) this.#await(`waiting for ${chosen.name} to begin`);
      if (chosen !== undefined) continue;
      const hasData = offers.some(({ source }) => source !== undefined);
      const isOver = clock.now() - sinceMs >= (hasData ? waitMs : Math.max(waitMs, ANSWER_MS));
      const answers = hasData && clock.now() - sinceMs >= SEARCH_MS ? offers.map(withoutSearch) : offers;
      const decision = planRecovery(report, answers, isOver);
      const busy = offers.filter(({ state }) => state === "searching").map(({ time }) => time);
      if (decision.type === "wait" && !isOver) this.#show(decision.reason);
      else if (decision.type === "wait") this.#await(decision.reason, Math.min(...busy));
      else if (decision.type === "recover" && keyOf(decision) === accepted)
        await token.post({ ...decision.order, call, time: this.#orderTime() }).catch(ignoreOutage);
      else {
        for (const line of describeOffers(report, answers)) print(line);
        if (decision.type !== "recover") refuse(decision.reason);
        for (const line of decision.summary) print(line);
        // The offers are read again, because they may change while the operator decides.
        await this.#ports.confirm();
        [accepted, expected] = [keyOf(decision), decision.order.generation];
      }
    }
  }

  async #follow(generation: number): Promise<void> {
    const { print } = this.#ports;
    for (; this.#report !== undefined; await this.#poll()) {
      const { clusterId, members, size } = this.#report;
      const voters = members.filter(({ isLearner, clientUrls }) => !isLearner && clientUrls.length > 0);
      if (voters.length === 0) this.#await(`waiting for ${namesOf(members)} to start cluster ${clusterId}`);
      else this.#show(`${voters.length} of ${size} members vote: ${namesOf(voters)}`);
      const isDone = voters.length >= Math.min(size, this.#offers.length) || this.#isStalled();
      if (voters.length === 0 || !isDone) continue;
      const rest = voters.length < size ? ` Start ${size - voters.length} more with the usual command.` : "";
      return print(`Recovered: cluster ${clusterId}, generation ${generation}, accepts writes.${rest}`);
    }
  }

  async #createAgain(error: unknown): Promise<void> {
    const { clock, settings, token } = this.#ports;
    if (!hasCode(error, "token_unknown")) throw error;
    if (settings === undefined)
      refuse(
        "the discovery service does not know the token; check the join URL, or add --size to create the token again",
      );
    token.checkClock();
    await token.post({ purpose: "descriptor", ...settings, time: clock.date(), foundUntil: 0 });
  }

  async #poll(): Promise<void> {
    await this.#ports.clock.sleep(POLL_MS);
    await this.#read().catch((error: unknown) => {
      ignoreOutage(error);
      if (this.#isStalled()) throw error;
    });
  }

  async #read(): Promise<void> {
    const { report, recovery = [] } = await this.#ports.token.read();
    if (report !== undefined && isNewer(report, this.#report)) this.#report = report;
    this.#messages = recovery;
  }

  #orderTime(): number {
    const earlier = this.#messages.find((each) => each.purpose === "order");
    return Math.max(this.#ports.clock.date(), (earlier?.time ?? 0) + 1);
  }

  get #call(): RollCall | undefined {
    return this.#messages.find((each) => each.purpose === "rollCall");
  }

  /** @param signOfLife Restarts the time limit if it rises. */
  #show(line: string, signOfLife = 0): void {
    const last = this.#progress;
    if (line !== last.line) this.#ports.print(line);
    if (line !== last.line || signOfLife > last.signOfLife)
      this.#progress = { line, signOfLife, atMs: this.#ports.clock.now() };
  }

  /** Shows a step that must not last long. */
  #await(line: string, signOfLife?: number): void {
    this.#show(line, signOfLife);
    if (this.#isStalled())
      throw new EnvironmentError(
        "timeout",
        `stopped ${line}; read that machine's log, and run the command again if the machine is lost`,
      );
  }

  #isStalled(): boolean {
    return this.#ports.clock.now() - this.#progress.atMs >= STALL_MS;
  }
}

const keyOf = ({ order }: RecoveryPlan): string => `${order.machine} ${order.revision}`;

function withoutSearch(offer: Offer): Offer {
  if (offer.state !== "searching") return offer;
  return { ...offer, state: "ready", problem: "it has not finished checking the backups" };
}

function ignoreOutage(error: unknown): void {
  if (!(error instanceof EnvironmentError)) throw error;
}

function refuse(message: string): never {
  throw new RefusedError("not_recovered", message);
}
