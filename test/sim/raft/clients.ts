/** The workload: proposals, reads, membership changes, leadership transfers and compactions. */
import {
  type ConfChange,
  type ConfChangeSingle,
  type ConfChangeTransition,
  type ConfChangeType,
  confChangeV1,
  confChangeV2,
  describeConfChange,
  LEAVE_JOINT,
} from "#raft/conf.ts";
import type { Environment, Member } from "./member.ts";
import { encodePayload } from "./payload.ts";

const EVENT = { propose: 101, read: 102, change: 103, transfer: 104, compact: 105, rareCall: 106 } as const;

/** Picks a running member, usually the leader. */
function pickMember(world: Environment, members: readonly Member[]): Member | undefined {
  const up = members.filter((member) => member.isUp);
  if (up.length === 0) return undefined;
  const leaders = up.filter(({ raft }) => raft.role === "leader");
  return leaders.length > 0 && world.random.below(2) === 0
    ? world.random.pick(leaders)
    : world.random.pick(up);
}

export class Clients {
  readonly #world: Environment;
  readonly #members: readonly Member[];
  #numbers = 0;

  constructor(world: Environment, members: readonly Member[]) {
    this.#world = world;
    this.#members = members;
  }

  tick(): void {
    const { random, scenario } = this.#world;
    if (random.chance(scenario.proposals)) this.#withMember((member) => this.propose(member));
    if (random.chance(scenario.reads)) this.#withMember((member) => this.read(member));
    if (random.chance(scenario.changes))
      this.#withMember((member) => this.change(member, this.#drawChange()));
    if (random.chance(scenario.transfers)) this.#withMember((member) => this.#transfer(member));
    if (random.chance(scenario.snapshots)) this.#withMember((member) => this.#compact(member));
    if (random.chance(scenario.oddities)) this.#withMember((member) => this.#makeRareCall(member));
  }

  /** Sends proposals to a member. Returns the number of the last one, or undefined if the member did not accept it. */
  propose(member: Member): number | undefined {
    const { random, observer } = this.#world;
    const count = random.below(4) === 0 ? random.between(2, 5) : 1;
    const data = Array.from({ length: count }, () => encodePayload(++this.#numbers, random.below(24)));
    for (let number = this.#numbers - count + 1; number <= this.#numbers; number++)
      observer.onProposal(member, number);
    const result = member.node.propose(data);
    if (result === "dropped") observer.countState("proposals dropped");
    this.#note(
      EVENT.propose,
      member,
      count,
      () => `is given ${count} proposals up to ${this.#numbers}: ${result}`,
    );
    return result === "accepted" ? this.#numbers : undefined;
  }

  /** Starts a linearizable read, and returns its number. */
  read(member: Member): number {
    const number = ++this.#numbers;
    this.#world.observer.onReadRequest(number);
    this.#note(EVENT.read, member, number, () => `is asked for read ${number}`);
    member.node.readIndex(encodePayload(number));
    return number;
  }

  change(member: Member, change: ConfChange): void {
    const result = member.node.proposeConfChange(change);
    this.#note(EVENT.change, member, 0, () => `is given ${describeConfChange(change)}: ${result}`);
  }

  #withMember(act: (member: Member) => void): void {
    const member = pickMember(this.#world, this.#members);
    if (member === undefined) return;
    act(member);
    if (member.isUp) this.#world.observer.observe(member);
  }

  #drawChange(): ConfChange {
    const { random } = this.#world;
    const single = (): ConfChangeSingle => ({
      type: random.pick<ConfChangeType>(["addNode", "addNode", "addLearnerNode", "removeNode"]),
      nodeId: random.pick(this.#members).id,
    });
    const way = random.below(4);
    if (way === 0) {
      const { type, nodeId } = single();
      return confChangeV1(type, nodeId);
    }
    if (way === 1) return LEAVE_JOINT;
    const transition = random.pick<ConfChangeTransition>(["auto", "jointImplicit", "jointExplicit"]);
    return confChangeV2(Array.from({ length: random.between(1, 3) }, single), transition);
  }

  #transfer(member: Member): void {
    const { id } = this.#world.random.pick(this.#members);
    this.#note(EVENT.transfer, member, Number(id), () => `is asked to hand over to ${id}`);
    member.node.transferLeader(id);
  }

  #compact(member: Member): void {
    const keep = this.#world.random.below(5);
    this.#note(
      EVENT.compact,
      member,
      keep,
      () => `makes a snapshot at ${member.machine.applied}, keeps ${keep}`,
    );
    member.compact(keep);
  }

  /** Makes one of the rare calls that are legal at any time. */
  #makeRareCall(member: Member): void {
    const { random } = this.#world;
    const what = random.below(3);
    const { id } = random.pick(this.#members);
    this.#note(
      EVENT.rareCall,
      member,
      what,
      () => ["forgets its leader", `cannot reach ${id}`, "campaigns"][what] ?? "",
    );
    if (what === 0) member.node.forgetLeader();
    else if (what === 1 && id !== member.id) member.node.reportUnreachable(id);
    else member.node.campaign();
  }

  #note(kind: number, member: Member, value: number, text: () => string): void {
    const { trace, now } = this.#world;
    trace.event(now, kind * 8 + Number(member.id), value, 0, () => `${member.id} ${text()}`);
  }
}
