/** What a seed lets happen to the cluster, the network, the service and the token. Most faults end after a while. */
import { formatId } from "#etcd-api/proto/member-id.ts";
import { EventCounts } from "../event-counts.ts";
import {
  countVoters,
  type EtcdCluster,
  findMember,
  getMemberMachine,
  isVoter,
  type Listener,
  MACHINES,
  type Process,
} from "./etcd.ts";
import { STATIC_TOKEN, type World } from "./world.ts";

const DAY_MS = 24 * 3_600_000;
const MEMBERS_MAX = 5;

interface Scene extends Pick<World, "random" | "machines" | "network" | "service" | "own"> {
  readonly world: World;
  /** The processes of the token's cluster that are members, and one of them. */
  readonly members: readonly Process[];
  readonly member: Process | undefined;
  /** A machine on which the cluster has no member. */
  readonly free: number;
  /** Runs this after some steps, or when the faults end. */
  readonly later: (what: string, work: () => unknown, steps?: number) => void;
}

/** Returns its details for the trace, or undefined if it is impossible now. */
type Fault = (scene: Scene) => unknown;

/** Changes one member for a while. */
function upset(during: Partial<Process>, after: Partial<Process>): Fault {
  return ({ member, later }) => {
    if (member === undefined) return undefined;
    Object.assign(member, during);
    later(`${member.name} recovers`, () => Object.assign(member, after));
    return member.name;
  };
}

/** Restarts one member after another with other flags. Some are back before the next look. */
function roll({ members, random, later }: Scene, change: (process: Process) => unknown): true {
  let steps = 0;
  for (const process of members) {
    const stop = () => Object.assign(process, { state: "stopped", isReady: false });
    const start = () => change(Object.assign(process, { state: "running" }));
    later(`${process.name} stops`, stop, (steps += random.between(1, 12)));
    later(`${process.name} starts with new flags`, start, (steps += random.pick([0, 0, 1, 4])));
  }
  return true;
}

function rollListener(choose: (old: Listener) => Partial<Listener>): Fault {
  return (scene) => {
    const changes = choose(scene.world.listener);
    scene.world.listener = { ...scene.world.listener, ...changes };
    roll(scene, (process) => Object.assign(process, { listener: { ...process.listener, ...changes } }));
    return changes;
  };
}

function add({ world, machines, own, random, free, later }: Scene, isLearner: boolean): unknown {
  if (own.members.length >= MEMBERS_MAX || !machines.hasQuorum(own)) return undefined;
  if (!world.isListed(free) && random.chance(700)) world.setListed(free, true);
  const process = machines.add(own, world.describeMember(free), isLearner, world.time.now);
  later(
    `${process.name} starts`,
    () => Object.assign(process, { state: "running" }),
    random.pick([0, 0, 1, 8]),
  );
  const promote = () => {
    if (!process.hasLeader || machines.processes.get(free) !== process) return;
    own.members = own.members.map((it) => (it.id === process.id ? { ...it, isLearner: false } : it));
  };
  if (isLearner) later(`${process.name} is promoted if it runs`, promote);
  return process.name;
}

function remove({ machines, own }: Scene, id: bigint): boolean {
  const members = own.members.filter((it) => it.id !== id);
  if (!machines.hasQuorum(own) || countVoters({ members }) === 0) return false;
  own.members = members;
  return true;
}

/** Somebody else founds a cluster, with the owner's names or with others. */
function foundOther({ world, machines, random, service }: Scene, places: readonly number[]): unknown {
  const prefix = random.pick(["m", "other"]);
  const founders = places.map((machine) => ({
    machine,
    name: prefix + machine,
    peerUrl: world.getPeerUrl(machine),
    listener: world.listener,
  }));
  const by = random.pick(["another token", "the default", "a flag"]);
  const changes = { hasUsers: random.chance(200), hasOtherToken: by === "another token" };
  const cluster = machines.found(
    founders,
    by === "the default" ? STATIC_TOKEN : `other-${world.time.now}`,
    changes,
  );
  if (cluster.hasOtherToken) service.foundedIds.add(formatId(cluster.id));
  return {
    id: formatId(cluster.id),
    names: founders.map(({ name }) => name),
    by,
    hasUsers: cluster.hasUsers,
  };
}

/** The owner restores a snapshot, which keeps the revision and the users, and begins a new log. */
export function restore(world: World, places: readonly number[]): EtcdCluster {
  const { machines, own, random } = world;
  const token = random.pick([STATIC_TOKEN, `${world.time.now}`]);
  machines.wipe(own);
  const founders = places.map((machine) => world.describeMember(machine));
  world.own = machines.found(founders, token, { revision: own.revision, hasUsers: own.hasUsers });
  return world.own;
}

export const listVoterMachines = ({ members }: EtcdCluster): number[] =>
  members.filter(({ isLearner }) => !isLearner).map(getMemberMachine);

function block(
  { random, network, later }: Scene,
  places: readonly number[],
  ports: readonly string[],
): unknown {
  const firewall = random.pick(["drop", "drop", "reject"] as const);
  const lists = ports.map((port) => (port === "peer" ? network.peerFirewalls : network.clientFirewalls));
  for (const list of lists) for (const machine of places) list.set(machine, firewall);
  const open = () => lists.map((list) => places.map((machine) => list.delete(machine)));
  later(`the firewall of ${places.join()} opens`, open, random.between(2, 50));
  return { places, ports, firewall };
}

const FAULTS = {
  stop: upset({ state: "stopped" }, { state: "running" }),
  hang: upset({ state: "hung" }, { state: "running" }),
  partition: upset({ isIsolated: true }, { isIsolated: false }),
  "restart in a partition": upset({ isIsolated: true, isReady: false }, { isIsolated: false }),
  "listen on localhost": upset({ isLocalOnly: true }, { isLocalOnly: false }),
  "stop all": ({ members, later }) =>
    members.map((process) => {
      process.state = "stopped";
      later(`${process.name} starts`, () => Object.assign(process, { state: "running" }));
      return process.name;
    }),
  add: (scene) => add(scene, false),
  "add learner": (scene) => add(scene, true),
  remove: (scene) => {
    const member = scene.random.pick(scene.own.members);
    return remove(scene, member.id) ? getMemberMachine(member) : undefined;
  },
  "replace in place": (scene) => {
    const member = scene.random.pick(scene.own.members);
    return remove(scene, member.id)
      ? (add({ ...scene, free: getMemberMachine(member) }, false) ?? "")
      : undefined;
  },
  "roll port": rollListener(({ port }) => ({ port: port === 2379 ? 4001 : 2379 })),
  "roll scheme": rollListener(({ scheme }) => ({ scheme: scheme === "http" ? "https" : "http" })),
  "roll client certificates": rollListener((old) => ({ demandsCertificate: !old.demandsCertificate })),
  "roll peer certificates": (scene) => {
    const peerDemandsCertificate = scene.member?.peerDemandsCertificate === false;
    if (scene.world.peerScheme === "http") return undefined;
    return (
      roll(scene, (process) => Object.assign(process, { peerDemandsCertificate })) && peerDemandsCertificate
    );
  },
  "switch users": ({ machines, random, own }) => {
    const { cluster } = random.pick([{ cluster: own }, ...machines.processes.values()]);
    cluster.hasUsers = !cluster.hasUsers;
    return { id: formatId(cluster.id), hasUsers: cluster.hasUsers };
  },
  restore: ({ world, own, random, free }) => {
    const same = listVoterMachines(own);
    const places = random.pick([same, same, same, same.slice(0, 1), [...same.slice(1), free]]);
    const { id, revision } = restore(world, places);
    return { id: formatId(id), places, revision: Number(revision) };
  },
  "force new cluster": ({ world, machines, member }) => {
    if (member === undefined || !isVoter(member) || !member.isReady) return undefined;
    world.own = machines.forceNewCluster(member);
    return member.name;
  },
  // Its second member is on a machine that the token's cluster never uses.
  "reuse a free address": (scene) => foundOther(scene, [scene.free, 100 + scene.free]),
  "reuse a member's address": (scene) => {
    const machine = scene.member?.machine;
    return machine && foundOther(scene, scene.random.pick([[machine], [machine, 100 + machine]]));
  },
  "reuse all addresses": (scene) => {
    scene.machines.wipe(scene.own);
    return foundOther(scene, listVoterMachines(scene.own));
  },
  "stop a stranger": ({ machines, own, random }) => {
    const strangers = [...machines.processes.values()].filter(({ cluster }) => cluster !== own);
    return strangers.length > 0
      ? Object.assign(random.pick(strangers), { state: "stopped" }).name
      : undefined;
  },
  "firewall at one machine": (scene) => {
    const ports = scene.random.pick([["peer"], ["client"], ["peer", "client"], ["peer", "client"]]);
    return block(scene, [scene.member?.machine ?? scene.free], ports);
  },
  "firewall at all machines": (scene) =>
    block(scene, MACHINES, scene.random.pick([["client"], ["client"], ["peer"], ["peer", "client"]])),
  "slow resolver": ({ network, random, later }) => {
    later("the resolver recovers", () => Object.assign(network, { nameServer: "quick" }));
    return (network.nameServer = random.pick(["slow", "dead"]));
  },
  "another token's dead names": ({ world, network, later }) => {
    later("the dead names go", () => Object.assign(network, { deadNames: [] }), 40);
    return (network.deadNames = [1, 2, 3].map((n) => `host${n}.t${world.time.now}.test`));
  },
  "full registry": ({ service, random, later }) => {
    later(
      "the registry has room",
      () => Object.assign(service, { registry: "empty" }),
      random.between(5, 40),
    );
    return (service.registry = random.pick(["full", "full", "full", "without reserve"]));
  },
  "service restart": ({ service }) => service.restart() ?? "",
  "service outage": ({ service, later }) => {
    later("the service starts", () => Object.assign(service, { isRunning: true }).restart());
    return (service.isRunning = false);
  },
  // Nothing else happens during these days, but the faults of the next steps come before the next look.
  "service outage of days": ({ world, service, random, later }) => {
    const days = random.pick([2, 30]);
    service.isRunning = false;
    later(
      "the service starts",
      () => Object.assign(service, { isRunning: true }).restart(),
      random.between(1, 9),
    );
    world.idleMs += days * DAY_MS;
    return days;
  },
  "edit settings": ({ world, random, later }) => {
    const { port, scheme } = world.listener;
    const { clientHost } = world.settings;
    const settings = random.pick([
      { clientPort: port },
      { clientScheme: scheme },
      { clientHost: "advertised" },
    ] as const);
    later(
      "the settings return",
      () => world.set({ clientPort: undefined, clientScheme: undefined, clientHost }),
      40,
    );
    world.set(settings);
    return settings;
  },
  "follow=false": ({ world, later }) => {
    later("follow=true", () => world.set({ follow: undefined }));
    return world.set({ follow: false }) ?? "";
  },
} satisfies Record<string, Fault>;

export const FOLLOW_FAULTS = Object.keys(FAULTS) as readonly (keyof typeof FAULTS)[];

/** Faults that are most dangerous together. Each run has one of these groups. */
const THEMES: readonly (typeof FOLLOW_FAULTS)[] = [
  ["reuse all addresses", "reuse all addresses", "restore", "switch users", "firewall at all machines"],
  ["reuse a member's address", "stop a stranger", "add", "firewall at one machine", "stop"],
  ["roll scheme", "roll port", "stop", "add", "partition"],
  ["add", "add learner", "remove", "replace in place", "partition", "firewall at one machine", "stop"],
];

export class Faults {
  readonly counts = new EventCounts(FOLLOW_FAULTS);
  readonly #world: World;
  /** Each run omits most faults, so that the others meet more often. */
  readonly #chosen: typeof FOLLOW_FAULTS;
  readonly #permille: number;
  readonly #writePermille: number;
  #pending: { readonly step: number; readonly what: string; readonly work: () => unknown }[] = [];
  #step = 0;

  constructor(world: World) {
    this.#world = world;
    const { random } = world;
    const share = random.pick([100, 200, 500]);
    this.#chosen = [...random.pick(THEMES), ...FOLLOW_FAULTS.filter(() => random.chance(share))];
    this.#permille = random.between(100, 350);
    this.#writePermille = random.pick([0, 100, 100]);
  }

  /** Lets the faults of one step happen, and ends those whose time is over. */
  inject(): void {
    const world = this.#world;
    const { random, machines, own } = world;
    if (random.chance(this.#step === 0 ? 500 : this.#permille)) this.#injectOne(random.pick(this.#chosen));
    this.#runPending(this.#step++);
    if (!random.chance(this.#writePermille) || !machines.hasQuorum(own)) return;
    own.revision += 1000n;
    own.raftIndex += 1000n;
  }

  /** Ends every fault. */
  end(): void {
    this.#runPending(Infinity);
  }

  #injectOne(fault: keyof typeof FAULTS): void {
    const world = this.#world;
    const { random, machines, network, service, own } = world;
    const members = machines.list(own).filter(findMember);
    const taken = own.members.map(getMemberMachine);
    const details: unknown = FAULTS[fault]({
      world,
      random,
      machines,
      network,
      service,
      own,
      members,
      member: members.length > 0 ? random.pick(members) : undefined,
      free: random.pick(MACHINES.filter((machine) => !taken.includes(machine))),
      later: (what, work, steps = random.pick([1, 2, 4, 8, 16, 24])) =>
        void this.#pending.push({ step: this.#step + steps, what, work }),
    });
    if (details === undefined) return;
    this.counts.add(fault);
    world.note(`FAULT ${fault} ${JSON.stringify(details)}`);
  }

  #runPending(until: number): void {
    const due = this.#pending.filter(({ step }) => step <= until).toSorted((a, b) => a.step - b.step);
    this.#pending = this.#pending.filter(({ step }) => step > until);
    for (const { what, work } of due) {
      work();
      this.#world.note(what);
    }
  }
}
