/** The phase of a run in which faults happen: events at random times, and operators who may be careless. */
import { EVENTS, type Fault } from "./coverage.ts";
import { DiskSnapshot } from "./disk-snapshot.ts";
import type { Data } from "./etcd/cluster.ts";
import { followAdvice, isTrulyGone } from "./follow-advice.ts";
import { leaveMembersSick } from "./follow-status.ts";
import type { Condition, Host } from "./host.ts";
import { type Command, Operator } from "./operator.ts";
import type { Piece, PieceFolder } from "./pieces.ts";
import type { World } from "./world.ts";

const HOSTS_MAX = 7;

interface FaultContext {
  readonly world: World;
  readonly host: Host;
  /** A random subset of the machines, which includes `host`. */
  readonly some: readonly Host[];
  readonly operators: readonly Operator[];
  /** Runs the repair after a while, and at the end of the faults at the latest. */
  readonly later: (repair: () => unknown) => void;
  /** The time until the faults end. */
  readonly leftMs: number;
}

/**
 * Returns a fault that gives some machines this condition for a while.
 * @param spreads Whether the fault may hit all machines at once.
 */
function causeCondition(condition: Condition, spreads = false): (context: FaultContext) => void {
  return ({ world, host, some, later }) => {
    const few = world.random.chance(300) ? some : [host];
    for (const each of spreads && world.random.chance(500) ? world.hosts : few) {
      each.note(`suffers: ${condition}`);
      each.conditions.add(condition);
      later(() => each.conditions.delete(condition));
    }
  };
}

/** Returns a fault that spoils one machine with data, or all of them, and then makes their members exit. */
function crashMembers(
  spoil: (host: Host, later: FaultContext["later"], data: Data) => unknown,
): (context: FaultContext) => void {
  return ({ world, host, later }) => {
    for (const each of world.random.chance(500) ? world.hosts : [host]) {
      if (each.volume.data !== undefined) spoil(each, later, each.volume.data);
      each.member?.exit(2);
    }
  };
}

/**
 * Like `causeCondition`, but with a spare that could replace the sick member. The condition often outlasts the faults,
 * which are over too soon for a replacement.
 */
function causeSickness(condition: Condition): (context: FaultContext) => void {
  return (context) => {
    const { time, random } = context.world;
    const later = random.chance(500)
      ? context.later
      : (repair: () => unknown) => void time.after(40_000, repair);
    causeCondition(condition)({ ...context, later });
    ACTIONS.spare(context);
  };
}

/** Returns a fault that hits one of the newest pieces, which a restore is likely to need. */
function spoilPiece(spoil: (piece: Piece, folder: PieceFolder) => unknown): (context: FaultContext) => void {
  return ({ world, host: { backups } }) => {
    if (backups === undefined) return;
    const folder = world.getPieces(backups);
    const newest = [...folder.pieces.values()].slice(-4);
    if (newest.length > 0) spoil(world.random.pick(newest), folder);
  };
}

/** Discards the whole history, as a client may do. */
export function compact({ leaders }: World): void {
  for (const leader of leaders) {
    const { revision, writtenBytes } = leader.data.applied;
    leader.propose({ compactRevision: revision, compactedBytes: writtenBytes });
  }
}

function reboot(change: (host: Host) => Host): (context: FaultContext) => void {
  return ({ world, host, some }) => {
    for (const each of world.random.chance(300) ? some : [host]) change(each).powerOn();
  };
}

/**
 * Adds a faulty spare machine, which tries to fill the first vacancy.
 * @param spoil Breaks the machine, and returns a function that repairs it.
 */
function addUnfitHost(world: World, spoil: (host: Host) => () => unknown): void {
  if (world.hosts.length >= HOSTS_MAX) return;
  const host = world.addHost();
  host.repair = spoil(host);
  host.flags.joinOnly = true;
  host.powerOn();
}

/** Restarts each of these machines with the address of the next one. */
export function rotateAddresses(hosts: readonly Host[]): void {
  const addresses = hosts.map(({ address }) => address);
  for (const [at, host] of hosts.entries()) host.moveTo(addresses[(at + 1) % hosts.length]).powerOn();
}

/**
 * Restarts the machine with an address that no other machine reaches. Returns a function that does what the operator is
 * advised to do, and restarts it with a corrected `--address`.
 * @param isPrivateToAll Whether the operator does not reach it either.
 */
export function usePrivateAddress(host: Host, isPrivateToAll = true): () => void {
  const { address } = host.moveTo().powerOn();
  const open = host.world.network.block(
    (from, to) =>
      (isPrivateToAll || !(from instanceof Operator)) && "address" in to && to.address === address,
  );
  return () => {
    open();
    if (host.address === address) host.moveTo().powerOn();
  };
}

const ACTIONS: Readonly<Record<(typeof EVENTS)[number], (context: FaultContext) => unknown>> = {
  powerCut({ some, later }) {
    for (const each of some) {
      each.powerOff();
      later(() => each.powerOn());
    }
  },
  disaster({ world, host }) {
    for (const each of world.hosts) if (each !== host && world.random.chance(800)) each.destroy();
    world.addHost().powerOn();
  },
  destroyed({ world, host }) {
    host.destroy();
    world
      .addHost()
      .moveTo(world.random.chance(500) ? host.address : undefined)
      .powerOn();
  },
  memberKilled: ({ host }) => host.member?.exit(137),
  stopped: ({ host }) => host.agent?.stop.abort(),
  paused: ({ world, host }) => (host.pausedUntilMs = world.time.now + world.random.between(1000, 20_000)),
  lagging: causeCondition("lagging"),
  hangs: causeSickness("hangs"),
  onlyVotes: causeSickness("onlyVotes"),
  leaderStuck({ world, leftMs }) {
    for (const { host } of world.leaders) {
      host.note("suffers: onlyVotes");
      host.conditions.add("onlyVotes");
      world.time.after(leftMs, () => host.conditions.delete("onlyVotes"));
    }
  },
  overloaded({ world, leftMs }) {
    for (const { conditions } of world.hosts) {
      conditions.add("overloaded");
      world.time.after(leftMs, () => conditions.delete("overloaded"));
    }
  },
  // Certificates that were issued together expire together.
  unreadable: causeCondition("unreadable", true),
  crashLoop: causeCondition("crashLoop"),
  // Like a bad flag, this lasts until somebody repairs it.
  crashing: crashMembers((host, later) => {
    host.conditions.add("crashLoop");
    later(() => host.conditions.delete("crashLoop"));
  }),
  // Only a replacement or a recovery ends this.
  crashingData: crashMembers((_, __, data) => (data.crashesEtcd = true)),
  keepsCrashing({ world: { random, time, hosts }, host, some, leftMs }) {
    for (const each of random.pick([[host], [host], some, hosts])) {
      each.crashAfterMs = random.pick([6000, 10_000, 20_000]);
      each.conditions.add("keepsCrashing");
      time.after(leftMs, () => each.conditions.delete("keepsCrashing"));
    }
  },
  versionChanged: crashMembers((host, later) => {
    const { version } = host;
    host.version = host.world.random.pick(["3.4.23", "3.4.23", "3.7.1"]);
    host.versionChangedAtMs = host.world.time.now;
    later(() => (host.version = version));
  }),
  diskFull: causeCondition("diskFull"),
  fragmented({ world, some }) {
    const bytes = 0.8 * (world.settings.quotaBytes ?? 0);
    for (const { volume } of some)
      if (volume.data) volume.data.dbBytes = Math.max(volume.data.dbBytes, bytes);
  },
  burst({ world, host }) {
    if (host.member !== undefined)
      host.member.data.cluster.burstBytes += world.random.between(20_000, 120_000);
  },
  backupsHidden: causeCondition("backupsHidden"),
  backupNow: ({ world }) => new Operator(world, "carol").backUpNow(),
  deletionDenied: causeCondition("bucketKeepsAll", true),
  piecesDenied: causeCondition("piecesDenied", true),
  piecesHang: causeCondition("piecesHang", true),
  chainCrashes: causeCondition("chainCrashes", true),
  chainKilled({ world }) {
    for (const chain of world.runningChains) if (world.random.chance(700)) chain.kill();
  },
  watchFails(context) {
    const { world } = context;
    causeCondition("watchFails", true)(context);
    // With a quota the agents compact, and otherwise a client does.
    if (world.settings.quotaBytes === undefined) world.time.after(1500, () => compact(world));
  },
  pieceDamaged: spoilPiece((piece) => (piece.isDamaged = true)),
  pieceDeleted: spoilPiece(({ name }, folder) => folder.pieces.delete(name)),
  usersChanged({ world }) {
    for (const { data } of world.leaders) data.cluster.authRevision += 1;
  },
  idle({ world, later }) {
    world.isIdle = true;
    later(() => (world.isIdle = false));
  },
  lightDamage: reboot((host) => host.damage("light")),
  deepDamage: reboot((host) => host.damage("deep")),
  logLost: reboot((host) => host.damage("log")),
  wiped: reboot((host) => host.wipe()),
  newAddress: reboot((host) => host.moveTo()),
  copied({ world, host, later }) {
    if (world.hosts.length >= HOSTS_MAX) return;
    const copy = world.addHost();
    copy.volume = host.volume.copy();
    copy.setData(copy.volume.data);
    later(() => copy.powerOn());
  },
  rolledBack({ world, host, leftMs }) {
    const { random, time } = world;
    if (host.volume.data === undefined) return;
    const { cluster } = host.volume.data;
    const snapshot = new DiskSnapshot(world, cluster);
    const isAlone = cluster.committed.members.length > 2 && random.chance(200);
    time.after(random.below(leftMs), () => {
      if (isAlone) snapshot.rollBackOne(host);
      else if (snapshot.rollBackAll()) readPlans(world).catch((error: unknown) => world.fail(error));
    });
  },
  backupDamaged({ host }) {
    const backup = host.backups?.at(-1);
    if (backup !== undefined) backup.isDamaged = true;
  },
  wrongClock: ({ world, host }) =>
    (host.clockAheadMs = world.random.pick([-86_400_000, -900_000, -5000, 5000, 900_000, 86_400_000])),
  partition: ({ world, some, operators, later }) =>
    later(world.network.partition(...some, world.random.pick(operators))),
  oneWay({ world, some, later }) {
    const side = new Set<unknown>(some);
    later(world.network.block((from, to) => !side.has(from) && side.has(to)));
  },
  agentPortClosed: ({ world, some, later }) =>
    later(world.network.block((_, to, port) => port === "agent" && some.some((each) => each === to))),
  operatorCutOff: ({ world, some, later }) =>
    later(world.network.block((from, to) => from instanceof Operator && some.some((each) => each === to))),
  allNewAddresses({ world }) {
    for (const each of world.hosts) each.moveTo().powerOn();
  },
  swappedAddresses({ world, host, some }) {
    const others = world.random.chance(500) ? some : [world.random.pick(world.hosts)];
    rotateAddresses([...new Set([host, ...others])]);
  },
  privateAddresses({ world, some, later }) {
    for (const each of some) {
      const correct = usePrivateAddress(each, world.random.chance(500));
      later(correct);
    }
  },
  spare({ world }) {
    if (world.hosts.length < HOSTS_MAX) world.addHost().powerOn().flags.joinOnly = world.random.chance(200);
  },
  weakSpare({ world, later }) {
    if (world.hosts.length >= HOSTS_MAX) return;
    const host = world.addHost();
    const { protection } = host;
    host.protection = { ...protection, client: "tls" };
    host.flags.joinOnly = true;
    host.powerOn();
    later(() => {
      host.protection = protection;
      host.powerOff().powerOn();
    });
  },
  wrongVersion({ world, later }) {
    if (world.hosts.length >= HOSTS_MAX) return;
    const host = world.addHost();
    const { version } = host;
    host.version = world.random.pick(["3.4.23", "3.7.1"]);
    host.flags.joinOnly = true;
    host.powerOn();
    later(() => {
      host.version = version;
      host.powerOff().powerOn();
    });
  },
  // Unless a recovery needs them, nobody repairs these two machines, so the cluster must heal in spite of them.
  brokenImage({ world }) {
    addUnfitHost(world, ({ conditions }) => {
      conditions.add("crashesLater");
      return () => conditions.delete("crashesLater");
    });
  },
  peerPortClosed({ world }) {
    addUnfitHost(world, (host) => world.network.closePeerPortOnceAdded(host));
  },
  proxied: causeCondition("proxied"),
  leave({ world, host, some, later }) {
    const { random } = world;
    // A removal is most dangerous while another voter is down.
    const absent = random.chance(300) ? world.hosts.find((each) => each !== host && each.isOn) : undefined;
    absent?.powerOff();
    if (absent !== undefined) later(() => absent.powerOn());
    const flags = { force: random.chance(400), machine: random.chance(300) ? host : undefined };
    const leavers = random.chance(300) ? some : [host];
    return Promise.all(leavers.map(({ name }) => new Operator(world, "carol").leave(name, flags)));
  },
  resize: ({ world }) => new Operator(world, "carol").resize(world.random.between(1, 5)),
  restart(context) {
    const { world, host, some, later } = context;
    const { random, time } = world;
    // A broken setting only takes effect at a member's next start.
    if (random.chance(200)) causeCondition("crashLoop", true)(context);
    const force = random.chance(150);
    const isNamed = random.chance(400);
    // Configuration management runs the command on several machines at once.
    const commands = (random.chance(500) ? some : [host]).map(({ name }) => {
      const operator = new Operator(world, `erin-${name}`);
      // Let the command outlast the faults at times, because these are often over before a whole round.
      if (random.chance(500)) later(() => operator.interrupt());
      else time.after(60_000, () => operator.interrupt());
      return operator.restart({ name: isNamed ? name : undefined, force });
    });
    return Promise.all(commands);
  },
  serviceDown({ world: { service }, later }) {
    service.isDown = true;
    later(() => (service.isDown = false));
  },
  serviceLies({ world: { service, random }, later }) {
    // Most attacks need the same lie several times in a row.
    const lie = random.pick(service.possibleLies);
    service.lies = random.pick([[lie], [lie, undefined], [lie, "split"], service.possibleLies]);
    later(() => (service.lies = [undefined]));
  },
  registryLost: ({ world }) => world.service.reset(),
  registryRestored: ({ world: { service, random } }) => service.reset(random.pick(service.history)),
  attack({ world: { attacker, random }, host, later }) {
    attacker.poseAs(random.chance(500) ? host.volume.data : undefined);
    attacker.strike(random.pick(["replaced", "removed"]));
    later(() => (attacker.cluster = undefined));
  },
};

/**
 * Injects faults for `forMs`, and resolves once everything that can be repaired has been repaired.
 * @param enabled The faults that may happen. The first one always does.
 */
export async function injectFaults(world: World, enabled: readonly Fault[], forMs: number): Promise<void> {
  const { random, time } = world;
  const untilMs = time.now + forMs;
  const fail = (error: unknown): void => world.fail(error);
  const later: FaultContext["later"] = (repair) =>
    void time.after(
      Math.min(untilMs - time.now, random.between(500, random.pick([5000, 30_000, 90_000]))),
      repair,
    );
  world.enabled = new Set(enabled);
  const operators = (world.shouldInject("secondOperator", 1000) ? ["alice", "bob"] : ["alice"]).map(
    (name) => new Operator(world, name),
  );
  for (const operator of operators) operate(world, operator, untilMs).catch(fail);

  const events = EVENTS.filter((event) => enabled.includes(event));
  const inject = (event: (typeof EVENTS)[number], host = random.pick(world.hosts)): void => {
    if (time.now >= untilMs || !world.hosts.includes(host)) return;
    const some = world.hosts.filter((each) => each === host || random.chance(400));
    world.faults.add(event);
    world.note(`fault: ${event} at ${host.name} (${some.map(({ name }) => name).join()})`);
    const leftMs = untilMs - time.now;
    Promise.resolve(ACTIONS[event]({ world, host, some, operators, later, leftMs })).catch(fail);
  };
  if (time.now === 0 && events.includes("serviceLies"))
    for (const event of ["serviceLies", "spare", "spare"] as const) inject(event);
  if (time.now === 0 && events.includes("privateAddresses")) inject("privateAddresses");
  const first = events.find((event) => event === enabled[0]);
  if (first !== undefined) time.after(random.below(forMs / 2), () => inject(first));
  if (events.length > 0) {
    // Only clusters with a quota exercise the agents' handling of space, so they always get a fault that uses up space.
    if (world.settings.quotaBytes !== undefined)
      time.after(random.below(forMs / 2), () => inject(random.pick(["burst", "burst", "fragmented"])));
    for (let count = random.between(0, 8); count > 0; count--)
      time.after(random.below(random.pick([3000, forMs, forMs])), () => inject(random.pick(events)));
    // A recovery attempt is short, so faults at random times would seldom hit it. Trigger some from its state writes
    // instead.
    for (const host of world.hosts) {
      host.onStateWritten = ({ attempts, founding }) => {
        if ((attempts.length > 0 || founding !== undefined) && random.chance(150))
          time.after(random.below(random.pick([10, 2000])), () => inject(random.pick(events), host));
      };
    }
  }
  await time.sleep(forMs + 1);
  if (world.shouldInject("staysSick", 700)) leaveMembersSick(world);
  world.enabled = new Set();
  for (const operator of operators) operator.interrupt();
  for (const host of world.hosts) host.clockAheadMs = 0;
  world.note("the faults end");
}

/** Runs the command again and again, whether it is needed or not. */
async function operate(world: World, operator: Operator, untilMs: number): Promise<void> {
  const { random, time } = world;
  let advised: Command | undefined;
  for (;;) {
    await time.sleep(random.below(advised === undefined ? 6000 : 3000));
    if (time.now >= untilMs) return;
    const command = advised ?? chooseCommand(world);
    const seemsHealthy = world.leaders.length > 0 && world.network.firewalls.size === 0;
    if (seemsHealthy && command.time === undefined && command.from === undefined && random.chance(850))
      continue;
    const isCareless = world.shouldInject("carelessGone", 700);
    if (world.shouldInject("interrupted", 300)) time.after(random.below(10_000), () => operator.interrupt());
    const result = await operator.recover({
      ...command,
      confirmGone: (member) => isCareless || isTrulyGone(world, member),
      beforeYes: () => time.sleep(random.below(random.pick([1, 1, 8000]))),
    });
    advised = result.decision && followAdvice(world, command, result);
  }
}

/** Reads some plans without accepting them. They show the checkers more moments after a rollback than one restore can. */
async function readPlans(world: World): Promise<void> {
  const operator = new Operator(world, "grace");
  for (let count = 0; count < 6; count++) {
    await world.time.sleep(world.random.below(15_000));
    await operator.readPlan(chooseTarget(world));
  }
}

function chooseTarget({ random, date, clusters }: World): Command {
  const time = date - random.below(random.pick([5000, 30_000]));
  const newest = clusters.at(-1)?.committed.revision ?? 1;
  const revision = Math.max(1, newest + 2 - random.below(random.pick([10, 60])));
  return random.pick<Command>([{ time: "latest" }, { time }, { time: "latest", revision }]);
}

function chooseCommand(world: World): Command {
  const { random, hosts } = world;
  const machines = random.chance(400) ? [random.pick(hosts)] : [];
  if (world.shouldInject("restore", 300)) return { machines, ...chooseTarget(world) };
  if (!world.shouldInject("from", 300)) return { machines };
  const { name, volume } = random.pick(hosts);
  return { machines, from: volume.aside.length > 0 ? `${name}/aside-0` : name };
}
