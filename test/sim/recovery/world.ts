/** One token whose cluster loses its quorum: the service, which may lie, the clusters and the backups. */
import type { VerifiedState } from "#client/signed/verify-state.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import type { Envelope, Message, RecoveryOrder, Report, SignedState } from "#wire/signed/messages.ts";
import { parseMessage } from "#wire/signed/parse-message.ts";
import type { Unsigned } from "#wire/signed/token-key.ts";
import { EventCounts } from "../coverage.ts";
import { HonestService } from "../hostile/honest-service.ts";
import { Random } from "../random.ts";
import { VirtualTime } from "../registry/virtual-time.ts";
import { Trace } from "../trace.ts";
import type { Machine } from "./machine.ts";

/** The hostile simulator tries forgeries, so these lies use only authentic messages. */
const LIES = ["oldState", "oldRecovery", "hiddenOffers", "hiddenReport", "swallowed"] as const;
const ACCIDENTS = [
  "crash",
  "diskLost",
  "partition",
  "outage",
  "lostResponse",
  "diskFull",
  "interrupted",
] as const;
export const RECOVERY_FAULTS = [...ACCIDENTS, ...LIES] as const;
export const RECOVERY_STATES = [
  "fromMember",
  "fromBackup",
  "advised",
  "refused",
  "gaveUp",
  "finishedAfterCrash",
  "movedAside",
  "secondRecovery",
  "healed",
] as const;

type Fault = (typeof RECOVERY_FAULTS)[number];
export type RecoveryState = (typeof RECOVERY_STATES)[number];

export const START = Date.UTC(2026, 0);
export const TOKEN = "5".repeat(48);

export interface ModelCluster {
  readonly id: string;
  members: { readonly id: string; readonly url: string }[];
  /** The highest revision that a client has seen. */
  revision: number;
  /** The first report, unless the cluster was founded. */
  readonly first?: Report;
  hasServed?: boolean;
}

export class RecoveryWorld {
  readonly time = new VirtualTime();
  readonly faults: EventCounts<Fault> = new EventCounts(RECOVERY_FAULTS);
  readonly states: EventCounts<RecoveryState> = new EventCounts(RECOVERY_STATES);
  readonly random: Random;
  readonly trace: Trace;
  readonly size: number;
  /** After this time, the service is honest and nothing fails. A few runs outlast an order. */
  readonly faultyMs: number;
  readonly honest = new HonestService();
  readonly machines: Machine[] = [];
  readonly clusters: ModelCluster[] = [];
  readonly backups: { clusterId: string; revision: number; time: number }[] = [];
  readonly orders: RecoveryOrder[] = [];
  /** Whether the service never lies in this run. */
  readonly isFaithful: boolean;
  readonly #faults: readonly Fault[];
  readonly #history: SignedState[] = [];
  /** The lie that each client hears for now. */
  readonly #lies = new Map<string, (typeof LIES)[number]>();
  /** The last state that the service pretends to have accepted from a client. */
  readonly #swallowed = new Map<string, Envelope>();
  #ids = 0x100;

  constructor(seed: number, keptLines: number) {
    const random = new Random(seed);
    this.random = random;
    this.trace = new Trace(keptLines);
    this.size = random.pick([3, 3, 5]);
    this.faultyMs = random.chance(30) ? 2_400_000 : 240_000;
    this.isFaithful = random.chance(500);
    this.#faults = [...ACCIDENTS, ...(this.isFaithful ? [] : LIES)].filter(() => random.chance(750));
  }

  get isFaulty(): boolean {
    return this.time.now < this.faultyMs;
  }

  newId(): string {
    return (this.#ids++).toString(16);
  }

  note(text: string): void {
    this.trace.event(this.time.now, 0, text.length, 0, () => text);
  }

  strikes(fault: Fault, permille: number): boolean {
    if (!this.isFaulty || !this.#faults.includes(fault) || !this.random.chance(permille)) return false;
    this.faults.add(fault);
    this.note(`fault: ${fault}`);
    return true;
  }

  /** A reporter's post, which meets no faults. */
  publish(envelope: Envelope): void {
    const { status, body } = this.honest.answer(JSON.stringify(envelope));
    if (status === 200) this.#history.push(JSON.parse(body) as SignedState);
  }

  /** The real service's rules, with faults. @param travel Passes the time of a request or response. */
  async request(
    client: string,
    travel: () => Promise<void>,
    sent?: Unsigned | Envelope,
  ): Promise<VerifiedState> {
    await travel();
    if (this.strikes("outage", 50)) throw new EnvironmentError("service_unavailable", "outage");
    if (!this.isFaulty || this.random.chance(30)) this.#lies.delete(client);
    const next = this.random.pick(LIES);
    if (this.strikes(next, 150)) this.#lies.set(client, next);
    const lie = this.#lies.get(client);
    const envelope = sent && ("signature" in sent ? sent : sign(sent));
    const isSwallowed = lie === "swallowed" && envelope !== undefined && open(envelope).purpose === "report";
    if (isSwallowed) this.#swallowed.set(client, envelope);
    const { status, body } = this.honest.answer(isSwallowed ? undefined : JSON.stringify(envelope));
    if (status !== 200) throw new RefusedError(status === 409 ? "report_stale" : "refused_by_service", body);
    const truth = JSON.parse(body) as SignedState;
    if (envelope !== undefined) this.#history.push(truth);
    const old = this.random.pick(this.#history.length > 0 ? this.#history : [truth]);
    const lies: Record<(typeof LIES)[number], () => SignedState> = {
      oldState: () => old,
      oldRecovery: () => ({ ...truth, recovery: old.recovery }),
      hiddenOffers: () => ({
        ...truth,
        recovery: truth.recovery?.filter(({ message }) => !/"quorum"|"index":[1-9]/.test(message)),
      }),
      hiddenReport: () => ({ ...truth, report: this.#history[0]?.report }),
      swallowed: () => ({ ...truth, report: this.#swallowed.get(client) ?? truth.report }),
    };
    const { report, recovery = [] } = lie === undefined ? truth : lies[lie]();
    await travel();
    if (this.strikes("lostResponse", 50)) throw new EnvironmentError("service_unavailable", "no response");
    return {
      descriptor: undefined,
      registrations: [],
      report: report && verified(report),
      recovery: recovery.map(open),
    };
  }
}

export const sign = (message: Unsigned): Envelope => ({
  key: "",
  signature: "",
  message: JSON.stringify({ ...message, token: TOKEN }),
});
export const verified = (envelope: Envelope): Report & { envelope: Envelope } => ({
  ...(open(envelope) as Report),
  envelope,
});
const open = ({ message }: Envelope): Message => parseMessage(message);
