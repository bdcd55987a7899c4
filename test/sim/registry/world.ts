/** Two to five front ends and the faults that a seed chooses for them. */
import { setMaxListeners } from "node:events";
import { getErrorCode, RefusedError } from "#lib/errors.ts";
import { EventCounts } from "../event-counts.ts";
import { Random } from "../random.ts";
import { Trace } from "../trace.ts";
import { Deployment, type FrontEnd, LAYOUT } from "./deployment.ts";
import { Ledger } from "./ledger.ts";
import type { CallPlan } from "./machine.ts";

export const REGISTRY_FAULTS = [
  "lost request",
  "lost response",
  "late commit",
  "crash",
  "pause",
  "cut",
  "broken watch",
  "silent watch",
  "compaction",
] as const;
export const REGISTRY_STATES = [
  "clusters formed",
  "polls answered",
  "polls cut off",
  "repeated registrations",
  "wiped founders rejected",
  "unknown outcomes",
  "domains refused",
  "tombstones forgotten",
] as const;
type Fault = (typeof REGISTRY_FAULTS)[number];
export type RegistryState = (typeof REGISTRY_STATES)[number];

export const FAULTY_MS = 6000;

export class RegistryWorld extends Deployment {
  readonly random: Random;
  readonly trace: Trace;
  readonly ledger = new Ledger();
  readonly faults: EventCounts<Fault> = new EventCounts(REGISTRY_FAULTS);
  readonly states = new EventCounts(REGISTRY_STATES);
  readonly frontEnds: FrontEnd[] = [];
  /** How often each fault happens, per thousand calls or ticks. Each run omits about half of the faults. */
  readonly #rates: ReadonlyMap<Fault, number>;

  constructor(seed: number, keptLines: number) {
    super();
    this.random = new Random(seed);
    this.trace = new Trace(keptLines);
    this.#rates = new Map(
      REGISTRY_FAULTS.map((fault) => [fault, this.random.below(2) * this.random.below(200)]),
    );
    this.etcd.listeners.add((events) => {
      for (const event of events) {
        if (event.key.startsWith(LAYOUT.tokens.key))
          this.#note(event.modRevision, () => `${event.type} ${event.key} ${event.value}`);
        this.ledger.onCommit(event);
      }
    });
  }

  get isFaulty(): boolean {
    return this.time.now < FAULTY_MS;
  }

  async startFrontEnds(): Promise<void> {
    this.frontEnds.push(
      ...(await Promise.all(Array.from({ length: this.random.between(2, 5) }, () => this.#start()))),
    );
  }

  async injectFaults(): Promise<void> {
    const { random, time, frontEnds } = this;
    while (this.isFaulty) {
      await time.sleep(random.below(400));
      const frontEnd = random.pick(frontEnds);
      const { machine } = frontEnd;
      if (this.#shouldInject("pause")) machine.pausedUntil = time.now + random.below(6000);
      if (this.#shouldInject("cut")) machine.cutUntil = time.now + random.below(8000);
      if (this.#shouldInject("broken watch")) machine.failWatch("broken");
      if (this.#shouldInject("silent watch")) machine.failWatch("silent");
      if (this.#shouldInject("compaction")) this.etcd.compacted = this.etcd.revision;
      if (!this.#shouldInject("crash")) continue;
      frontEnds[frontEnds.indexOf(frontEnd)] = await this.#start();
      machine.lifetime.abort();
    }
  }

  /**
   * Sends a request to a random front end. If it fails, returns the error code, or `died` if the front end has died.
   */
  async request<T extends object>(
    what: string,
    request: (frontEnd: FrontEnd) => Promise<T>,
  ): Promise<T | string> {
    await this.time.sleep(this.random.below(20));
    const frontEnd = this.random.pick(this.frontEnds);
    const { machine } = frontEnd;
    const at = this.started.indexOf(frontEnd);
    const died = new Promise<string>((resolve) =>
      machine.lifetime.signal.addEventListener("abort", () => resolve("died")),
    );
    this.#note(at, () => `front end ${at} <- ${what}`);
    const result = await Promise.race([died, machine.nextTurn().then(() => request(frontEnd))]).catch(
      getExpectedCode,
    );
    this.#note(
      at,
      () => `front end ${at} -> ${what}: ${JSON.stringify(result, ["type", "index", "rank", "created"])}`,
    );
    if (result === "registry_uncertain") this.states.add("unknown outcomes");
    if (typeof result === "string") await this.time.sleep(200);
    return result;
  }

  async #start(): Promise<FrontEnd> {
    const frontEnd = await this.start();
    const slowestMs = this.random.pick([2, 20, 100]);
    setMaxListeners(0, frontEnd.machine.lifetime.signal);
    frontEnd.machine.latencyMs = () => this.random.below(slowestMs);
    frontEnd.machine.plan = () => this.#drawCallPlan();
    return frontEnd;
  }

  #drawCallPlan(): CallPlan {
    const failsMs = this.random.below(1500);
    if (this.#shouldInject("lost request")) return { failsMs, arrivesMs: "never" };
    if (this.#shouldInject("lost response")) return { failsMs };
    return this.#shouldInject("late commit")
      ? { failsMs, arrivesMs: failsMs + this.random.below(this.random.pick([300, 6000])) }
      : {};
  }

  #shouldInject(fault: Fault): boolean {
    if (!this.isFaulty || !this.random.chance(this.#rates.get(fault) ?? 0)) return false;
    this.faults.add(fault);
    this.#note(REGISTRY_FAULTS.indexOf(fault), () => fault);
    return true;
  }

  #note(detail: number, text: () => string): void {
    this.trace.event(this.time.now, 0, detail, 0, text);
  }
}

function getExpectedCode(error: unknown): string {
  const code = getErrorCode(error);
  if (error instanceof RefusedError || code === "registry_unreachable" || code === "registry_uncertain")
    return code;
  throw error;
}
