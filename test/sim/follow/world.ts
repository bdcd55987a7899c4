/** A token's cluster among other clusters on a few machines, and what a seed lets happen to them. */
import { formatId } from "#etcd-api/proto/member-id.ts";
import { getNodeAddress, NOW } from "#test/unit/discovery/support/make.ts";
import { EventCounts } from "../event-counts.ts";
import { Random } from "../random.ts";
import { Trace } from "../trace.ts";
import type { Group } from "./lan.ts";
import { WatchedToken } from "./watched-token.ts";

export const FOLLOW_FAULTS = [
  "stop",
  "start",
  "add",
  "add learner",
  "promote",
  "remove",
  "move client port",
  "restore",
  "force new cluster",
  "stranger",
  "another token",
  "cut one",
  "cut all",
  "mend",
  "lock",
  "service restart",
] as const;
export const FOLLOW_STATES = [
  "removed members dropped",
  "silent members dropped",
  "strangers dropped",
  "restores followed",
  "looks while silent",
  "looks while superseded",
] as const;
type Fault = (typeof FOLLOW_FAULTS)[number];
export type FollowState = (typeof FOLLOW_STATES)[number];

/** These are rarer, or most runs would lose their cluster early. */
const DRASTIC: readonly Fault[] = ["restore", "force new cluster", "cut all", "lock"];

/** Few machines, so that addresses are often used again. */
export const MACHINES = [1, 2, 3, 4, 5, 6, 7, 8];

export class FollowWorld {
  readonly trace: Trace;
  readonly token: WatchedToken;
  readonly faults: EventCounts<Fault> = new EventCounts(FOLLOW_FAULTS);
  readonly states = new EventCounts(FOLLOW_STATES);
  /** The cluster that has the token's data. */
  own: Group;
  /** The IDs that it has had, and the machines that it has run on. */
  readonly ownIds = new Set<string>();
  readonly everOwn = new Set<number>();
  /** The clusters that share neither a name nor all addresses with it. */
  readonly strangerIds = new Set<bigint>();
  readonly #random: Random;
  /** How often each fault happens, per thousand looks. Each run omits about a third of the faults. */
  readonly #rates: ReadonlyMap<Fault, number>;

  constructor(seed: number, keptLines: number) {
    const random = new Random(seed);
    this.#random = random;
    this.trace = new Trace(keptLines);
    this.token = new WatchedToken({
      kind: random.pick(["open", "open", "dns"]),
      size: random.pick([1, 3, 3, 5]),
    });
    this.own = this.token.founders;
    const chooseRate = (fault: Fault): number => random.between(5, DRASTIC.includes(fault) ? 25 : 150);
    this.#rates = new Map(FOLLOW_FAULTS.map((fault) => [fault, random.chance(333) ? 0 : chooseRate(fault)]));
    this.#remember();
    this.#note(0, `${this.token.cluster.kind} token of ${this.own.members.length}`);
  }

  injectFaults(): void {
    for (const [at, fault] of FOLLOW_FAULTS.entries()) {
      if (!this.#random.chance(this.#rates.get(fault) ?? 0)) continue;
      const machines = this.#inject(fault);
      if (machines === undefined) continue;
      this.faults.add(fault);
      this.#remember();
      this.#note(at, `${fault} ${machines.join()}`);
    }
  }

  /** Starts the cluster's members, and stops everything else. */
  heal(): void {
    const { lan } = this.token;
    lan.cut.clear();
    lan.isLocked = false;
    lan.stop(...lan.processes.keys());
    lan.start(...lan.listMachines(this.own));
    this.#note(0, `heal, with the members ${lan.listMachines(this.own).join()}`);
  }

  /** Returns the machines concerned, or undefined if the fault is impossible now. */
  #inject(fault: Fault): readonly number[] | undefined {
    const random = this.#random;
    const { token, own } = this;
    const { lan } = token;
    const members = lan.listMachines(own);
    const voters = members.filter((n) =>
      own.members.some((it) => it.peerUrls[0] === lan.getPeerUrl(n) && !it.isLearner),
    );
    const member = random.pick(members);
    const any = random.pick([...lan.processes.keys()]);
    const free = MACHINES.filter((n) => !members.includes(n));
    const on = (n: number, work: () => unknown): number[] => {
      work();
      return [n];
    };
    switch (fault) {
      case "stop":
        return on(any, () => lan.stop(any));
      case "start":
        return on(any, () => lan.start(any));
      case "add":
      case "add learner": {
        if (members.length >= 5) return undefined;
        const n = random.pick(free);
        return on(n, () => lan.add(own, n, { isLearner: fault === "add learner" }));
      }
      case "promote":
        return on(member, () => lan.update(member, { isLearner: false }));
      case "remove":
        return voters.some((n) => n !== member) ? on(member, () => lan.remove(member)) : undefined;
      case "move client port": {
        const clientUrls = [`http://${getNodeAddress(member)}:${random.pick([2379, 4001])}`];
        return on(member, () => lan.update(member, { clientUrls }));
      }
      case "restore": {
        const kept = voters.filter((_, at) => at === 0 || random.chance(800));
        lan.stop(...members);
        this.own = lan.found(kept);
        return kept;
      }
      case "force new cluster": {
        const kept = random.pick(voters);
        return on(kept, () => members.filter((n) => n !== kept).map((n) => lan.remove(n)));
      }
      case "stranger": {
        // Its second member is on a machine that the token's cluster never uses.
        const n = random.pick(free);
        return on(n, () =>
          this.strangerIds.add(lan.found([n, 100 + n], (at) => ({ name: `other${at}` })).clusterId),
        );
      }
      case "another token": {
        const left = free.filter((n) => this.everOwn.has(n));
        if (left.length === 0 || token.cluster.kind === "dns") return undefined;
        token.claim(lan.found(left));
        return left;
      }
      case "cut one":
        return on(member, () => lan.cut.add(member));
      case "cut all":
        return MACHINES.flatMap((n) => on(n, () => lan.cut.add(n)));
      case "mend":
        lan.isLocked = false;
        lan.cut.clear();
        return [];
      case "lock":
        lan.isLocked = random.chance(300);
        return lan.isLocked ? [] : undefined;
      case "service restart":
        token.restartService();
    }
    return [];
  }

  #remember(): void {
    this.ownIds.add(formatId(this.own.clusterId));
    for (const n of this.token.lan.listMachines(this.own)) this.everOwn.add(n);
  }

  #note(kind: number, text: string): void {
    this.trace.event(this.token.now - NOW, kind + 1, text.length, 0, () => text);
  }
}
