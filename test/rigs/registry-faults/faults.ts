/** The faults of a run. They happen one at a time. */

import type { Machine } from "#test/support/lab/machine.ts";
import { aimAt, createFault, type Fault, freeze, stop } from "#test/support/lab/rig/faults.ts";
import type { Random } from "#test/support/random.ts";
import { findLeader, type Site, type SiteServer } from "./site.ts";

export interface SiteFault extends Fault {
  /** True if no front end is left. The loss of the store's quorum is measured instead (store-outages.ts). */
  readonly isOutage?: boolean;
}

const toMachines = (servers: readonly SiteServer[]): Machine[] => servers.map(({ machine }) => machine);

function cut(machine: Machine, ...others: readonly Machine[]): Fault {
  const cause = async (): Promise<void> => {
    // Responses are lost first, so that some requests take effect without their sender's knowledge.
    await machine.dropFrom(others);
    for (const other of others) await other.dropFrom([machine]);
  };
  const repair = (): Promise<unknown> => Promise.all([machine, ...others].map((each) => each.acceptAll()));
  return createFault(`cut ${machine.name} from ${others.map(({ name }) => name).join(", ")}`, cause, repair);
}

function replace(server: SiteServer): Fault {
  return {
    name: `replace ${server.name}`,
    async during(hold) {
      await server.machine.unplug();
      await server.program.stop("SIGKILL");
      await hold();
      await server.machine.plugIn();
      await server.restart();
    },
  };
}

/** Returns the faults of a short run. It omits `replace`, after which a member behind nginx waits for a minute. */
export function drawShortRound(site: Site, random: Random): Fault[] {
  const { fronts, stores } = site;
  return [
    stop("SIGKILL", random.pick(fronts)),
    cut(random.pick(fronts).machine, ...toMachines(stores)),
    freeze(random.pick(fronts)),
    aimAt(
      "SIGKILL the store's leader",
      () => findLeader(site),
      (leader) => stop("SIGKILL", leader),
    ),
  ];
}

/**
 * Returns a fault for every link and every process. The outages come last, so that they cannot excuse what another
 * fault did.
 */
export function drawFullRound(site: Site, random: Random): SiteFault[] {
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
    aimAt(
      "isolate the store's leader",
      () => findLeader(site),
      ({ machine }) => cut(machine, ...etcds.filter((etcd) => etcd !== machine)),
    ),
  ];
  const shuffled: Fault[] = [];
  for (const fault of faults) shuffled.splice(random.below(shuffled.length + 1), 0, fault);
  return [
    replace(random.pick(fronts)),
    ...shuffled,
    stop("SIGKILL", ...stores.slice(1)),
    { ...stop("SIGKILL", ...fronts), isOutage: true },
  ];
}
