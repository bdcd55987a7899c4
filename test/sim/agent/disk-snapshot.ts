/** Copies of disks that are put back later, as with the snapshots of virtual machines. */
import { isMajority } from "#lib/quorum.ts";
import type { Cluster, Data } from "./etcd/cluster.ts";
import { type Entry, findEntry, listVoters } from "./etcd/log.ts";
import type { Host } from "./host.ts";
import type { World } from "./world.ts";

/** How long a machine is switched off while its disk is put back. */
const DOWN_MS = 3000;

/** The disks of all machines that have one cluster's data, copied at the same moment. */
export class DiskSnapshot {
  readonly #world: World;
  readonly #cluster: Cluster;
  readonly #state: Pick<Cluster, "committed" | "authRevision" | "alarms">;
  readonly #recoveries: number;
  readonly #disks: readonly SavedDisk[];

  constructor(world: World, cluster: Cluster) {
    const { committed, authRevision, alarms } = cluster;
    this.#world = world;
    this.#cluster = cluster;
    this.#state = { committed, authRevision, alarms };
    this.#recoveries = world.recoveries.size;
    this.#disks = this.#listHosts().map(saveDisk);
  }

  /** Puts all disks back, so that the cluster abandons the writes since the snapshot. Returns whether it could. */
  rollBackAll(): boolean {
    if (!this.#fits()) return false;
    const world = this.#world;
    const cluster = this.#cluster;
    const { committed } = this.#state;
    for (const disk of this.#disks) disk.putBack();
    for (let entry = cluster.committed; entry !== committed && entry.previous; entry = entry.previous) {
      cluster.abandonedEntries.add(entry);
      if (entry.write === entry.previous.write) continue;
      cluster.abandonedAt.set(entry.write, world.date);
      cluster.committedAtMs.delete(entry.revision);
    }
    Object.assign(cluster, this.#state);
    for (const { backups = [] } of world.hosts) world.getPieces(backups).noteRollback(cluster);
    world.reach(this.#disks.length === 1 ? "only member rolled back" : "all members rolled back");
    return true;
  }

  /**
   * Puts one disk back. Raft does not survive that in general, so it only happens if the other voters are a majority that
   * has everything which this member forgets.
   */
  rollBackOne(host: Host): void {
    const disk = this.#disks.find((each) => each.host === host);
    const own = host.volume.data;
    if (!this.#fits() || disk === undefined || own === undefined) return;
    const voters = listVoters(this.#cluster.committed);
    const knowsAll = ({ memberId, term, last }: Data): boolean =>
      voters.some(({ id }) => id === memberId) && term >= own.term && hasEntry(last, own.last);
    const others = this.#listHosts().filter((each) => each !== host);
    const witnesses = others.filter(({ volume: { data } }) => data !== undefined && knowsAll(data));
    if (witnesses.length < voters.length - 1 || !isMajority(witnesses.length, voters.length)) return;
    disk.putBack();
    // etcd panics if the leader remembers that this member had a longer log.
    if (this.#world.random.chance(500)) own.crashesEtcd = true;
    this.#world.reach("one of several members rolled back");
  }

  /** The checkers cannot follow a rollback across a recovery, a change of members or another rollback, or beside a copied disk. */
  #fits(): boolean {
    const { recoveries } = this.#world;
    const { committed } = this.#cluster;
    const hosts = this.#listHosts();
    return (
      recoveries.size === this.#recoveries &&
      describeMembers(committed) === describeMembers(this.#state.committed) &&
      hasEntry(committed, this.#state.committed) &&
      hosts.length === this.#disks.length &&
      this.#disks.every((disk) => hosts.includes(disk.host) && disk.fits())
    );
  }

  #listHosts(): Host[] {
    return this.#world.hosts.filter(({ volume }) => volume.data?.cluster === this.#cluster);
  }
}

interface SavedDisk {
  readonly host: Host;
  /** Whether the machine still has the same member, and no recovery was under way. */
  readonly fits: () => boolean;
  readonly putBack: () => void;
}

function saveDisk(host: Host): SavedDisk {
  const { world, volume } = host;
  const { data, state, memory } = volume;
  const { report } = memory;
  const contents = { ...data };
  return {
    host,
    fits: () => host.volume.data === data && !volume.hasTwin && state.attempts.length === 0,
    putBack() {
      const { isOn } = host;
      host.powerOff().note("gets an earlier copy of its disk");
      // The checkers recognise a volume and its data by their identity, so change them in place.
      Object.assign(data ?? {}, contents);
      volume.state = state;
      volume.resetMemory(report);
      if (isOn) world.time.after(DOWN_MS, () => host.powerOn());
    },
  };
}

function describeMembers({ members, removedIds, leftIds }: Entry): string {
  return JSON.stringify([members, removedIds, leftIds]);
}

function hasEntry(log: Entry, wanted: Entry): boolean {
  return findEntry(log, (entry) => entry === wanted) !== undefined;
}
