/** The faults of a run. They happen one at a time. */
import type { Random } from "#test/sim/random.ts";
import type { Machine } from "#test/support/lab/machine.ts";
import { findLeader, type Server, type Site } from "./site.ts";

export interface Fault {
  readonly name: string;
  /** True if no front end is left. The loss of the store's quorum is measured instead (store-outages.ts). */
  readonly isOutage?: boolean;
  /** Causes the fault, waits for `hold` and repairs it. */
  during(hold: () => Promise<void>): Promise<void>;
}

const toMachines = (servers: readonly Server[]): Machine[] => servers.map(({ machine }) => machine);
const joinNames = (machines: readonly Machine[]): string => machines.map(({ name }) => name).join(", ");

function stop(signal: "SIGKILL" | "SIGTERM", ...servers: readonly Server[]): Fault {
  return {
    name: `${signal} ${joinNames(toMachines(servers))}`,
    async during(hold) {
      await Promise.all(servers.map(({ program }) => program.stop(signal)));
      await hold();
      for (const server of servers) server.program = await server.start();
    },
  };
}

function freeze(server: Server): Fault {
  return {
    name: `pause ${server.machine.name}`,
    async during(hold) {
      server.program.kill("SIGSTOP");
      await hold();
      server.program.kill("SIGCONT");
    },
  };
}

function cut(machine: Machine, ...others: readonly Machine[]): Fault {
  return {
    name: `cut ${machine.name} from ${joinNames(others)}`,
    async during(hold) {
      // Responses are lost first, so that some requests take effect without their sender's knowledge.
      await machine.dropFrom(others);
      for (const other of others) await other.dropFrom([machine]);
      await hold();
      await Promise.all([machine, ...others].map((each) => each.acceptAll()));
    },
  };
}

function replace(server: Server): Fault {
  return {
    name: `replace ${server.machine.name}`,
    async during(hold) {
      await server.machine.unplug();
      await server.program.stop("SIGKILL");
      await hold();
      await server.machine.plugIn();
      server.program = await server.start();
    },
  };
}

function atLeader(site: Site, verb: string, createFault: (leader: Server) => Fault): Fault {
  return {
    name: `${verb} the store's leader`,
    during: async (hold) => createFault(await findLeader(site)).during(hold),
  };
}

/** Returns the faults of a short run. It omits `replace`, after which a member behind nginx waits for a minute. */
export function drawShortRound(site: Site, random: Random): Fault[] {
  const { fronts, stores } = site;
  return [
    stop("SIGKILL", random.pick(fronts)),
    cut(random.pick(fronts).machine, ...toMachines(stores)),
    freeze(random.pick(fronts)),
    atLeader(site, "SIGKILL", (leader) => stop("SIGKILL", leader)),
  ];
}

/**
 * Returns a fault for every link and every process. The outages come last, so that they cannot excuse what another
 * fault did.
 */
export function drawFullRound(site: Site, random: Random): Fault[] {
  const { balancers, fronts, stores } = site;
  const etcds = toMachines(stores);
  const links = (from: readonly Machine[], to: readonly Machine[]): Fault[] =>
    from.flatMap((a) => to.map((b) => cut(a, b)));
  const faults = [
    ...links(balancers, toMachines(fronts)),
    ...links(toMachines(fronts), etcds),
    ...etcds.flatMap((etcd, at) => links([etcd], etcds.slice(at + 1))),
    ...[...fronts, ...stores].flatMap((server) => [stop("SIGKILL", server), freeze(server)]),
    stop("SIGTERM", random.pick(fronts)),
    cut(random.pick(fronts).machine, ...etcds),
    atLeader(site, "isolate", ({ machine }) => cut(machine, ...etcds.filter((etcd) => etcd !== machine))),
  ];
  const shuffled: Fault[] = [];
  for (const fault of faults) shuffled.splice(random.between(0, shuffled.length), 0, fault);
  return [
    replace(random.pick(fronts)),
    ...shuffled,
    stop("SIGKILL", ...stores.slice(1)),
    { ...stop("SIGKILL", ...fronts), isOutage: true },
  ];
}
