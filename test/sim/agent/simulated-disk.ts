/** One process's access to its machine's volume and backups. It may crash before and after every durable step. */

import { listBackups } from "#agent/backup/jobs/backup-jobs.ts";
import type { BuildOptions, Disk } from "#agent/machine.ts";
import type { PieceQuery } from "#agent/rules/agent-api.ts";
import type { AgentState } from "#agent/rules/agent-state.ts";
import type { ListedBackup, StoredData } from "#agent/rules/machine-status.ts";
import type { AppliedPieces, BackupOrigin } from "#agent/rules/recovery/recovery-request.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import { must } from "#lib/assert.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { type Backup, storeBackup } from "./backups.ts";
import { checkSource } from "./checkers/acknowledged-is-kept.ts";
import { checkDiscard, checkInstall, checkMoveAside } from "./checkers/data-is-kept.ts";
import { findExcuses } from "./checkers/one-cluster-serves.ts";
import { checkListing, checkRestored } from "./checkers/restores-are-exact.ts";
import { checkRevision } from "./checkers/revisions-rise.ts";
import { checkHistory } from "./checkers/rollbacks-are-noticed.ts";
import { Cluster, createData, type Data } from "./etcd/cluster.ts";
import type { Host } from "./host.ts";
import { applyPieces, type PieceFolder } from "./pieces.ts";
import type { Process } from "./process.ts";
import type { Recovery } from "./recovery.ts";
import type { Volume } from "./volume.ts";

export class SimulatedDisk implements Disk {
  readonly mark: Disk["mark"];
  readonly #host: Host;
  readonly #volume: Volume;
  readonly #process: Process;
  /** `last` is the state after the pieces. */
  #fetched: (Pick<Backup, "cluster" | "last"> & { readonly backup: Backup }) | undefined;
  #source: Recovery["source"];

  constructor(host: Host, process: Process) {
    const { volume, world } = host;
    this.#host = host;
    this.#volume = volume;
    this.#process = process;
    this.mark = {
      read: () => volume.nonce,
      create: () => {
        const nonce = world.createId().padStart(32, "0");
        this.#write(() => (volume.nonce = nonce));
        return nonce;
      },
      remove: () => {
        if (volume.nonce !== undefined) this.#write(() => (volume.nonce = undefined));
      },
    };
  }

  readState(): AgentState {
    this.#host.syncedState = this.#volume.state;
    return this.#volume.state;
  }

  writeState(state: AgentState): void {
    this.#checkSpace();
    if (this.#host.has("stateIsReadOnly")) throw new EnvironmentError("data_dir", "cannot store the state");
    this.#write(() => {
      this.#noteAttempts(state);
      this.#volume.state = state;
      this.#host.onStateWritten?.(state);
    });
    if (this.#host.world.shouldInject("failedSync", 20))
      throw new EnvironmentError("disk_error", "cannot sync the folder");
    if (!this.#process.isAlive) return;
    this.#host.syncedState = state;
    this.noteCommit();
  }

  async awaitResponse(): Promise<void> {
    await this.#process.sleep(1);
    while (this.#host.has("onlyVotes")) await this.#process.sleep(500);
  }

  /**
   * Records a recovery's commit. It counts once the agent can act on it: after a successful write, or after a restart.
   */
  noteCommit(): void {
    const { world } = this.#host;
    const { staged, state } = this.#volume;
    if (state.founding !== "install" || staged === undefined || world.clusters.includes(staged.cluster))
      return;
    const { cluster } = staged;
    const recovery = must(cluster.recovery, () => "a cluster was built without an operator's order");
    recovery.lineage = must(state.lineage, () => "a commit has a lineage");
    this.#host.note(
      `commits ${cluster.id} from ${recovery.source?.cluster.id}, gone: ${recovery.order.request.gone.join()}`,
    );
    cluster.hosts.add(this.#host);
    findExcuses(world, cluster, recovery);
    checkSource(world, recovery);
    checkRevision(world, cluster, recovery);
    world.clusters.push(cluster);
  }

  getFreeBytes(): number {
    return this.#host.has("diskFull") || this.#host.has("littleSpace") ? 38e6 : 1e10;
  }

  getFreeWalBytes(): number | undefined {
    return this.#host.has("littleWalSpace") ? 38e6 : undefined;
  }

  readData(): StoredData | undefined {
    return this.#volume.data && this.#describe(this.#volume.data, false);
  }

  readIdentity(): ReturnType<Disk["readIdentity"]> {
    const { data } = this.#volume;
    if (data === undefined || data.damage === "log") return undefined;
    return { clusterId: data.cluster.id, memberId: data.memberId, members: [], path: "/data" };
  }

  async inspectData(signal: AbortSignal): Promise<StoredData | undefined> {
    const found = this.#volume.data && this.#describe(this.#volume.data, true);
    await this.#work(signal, 300);
    return found;
  }

  inspectAside(): Promise<readonly StoredData[]> {
    return Promise.resolve(this.#volume.aside.map((data, at) => this.#describe(data, true, `aside-${at}`)));
  }

  prepareToJoin(): void {
    this.#checkSpace();
  }

  tryMoves(): Promise<void> {
    return Promise.resolve().then(() => this.#checkMoves());
  }

  moveAside(): void {
    this.#checkMoves();
    this.#write(() => {
      checkMoveAside(this.#host);
      this.#clear();
    });
  }

  async listBackups(
    origin: BackupOrigin | undefined,
    signal: AbortSignal,
    pieces?: PieceQuery,
  ): Promise<readonly ListedBackup[] | undefined> {
    await this.#work(signal, 300);
    const backups = this.#findBackups(origin);
    if (backups === undefined) return undefined;
    const folder = this.#findPieces(origin);
    const listed = await listBackups({ ...folder.open({ backups }), pieces });
    if (pieces !== undefined) checkListing(this.#host.world, folder, listed, pieces);
    return listed;
  }

  async fetchBackup(
    name: string,
    origin: BackupOrigin | undefined,
    signal: AbortSignal,
    reach?: AppliedPieces,
  ): Promise<void> {
    await this.#work(signal, 1000);
    this.#checkSpace();
    const backup = this.#findBackups(origin)?.find(({ listed }) => listed.name === name);
    if (backup === undefined) throw new EnvironmentError("backup_failed", `cannot fetch ${name}`);
    if (backup.isDamaged) throw new RefusedError("backup_damaged", `${name} is damaged`);
    const last =
      reach && (await applyPieces(this.#host.world, this.#findPieces(origin), backup, reach.revision));
    this.#fetched = { backup, cluster: backup.cluster, last: last ?? backup.last };
  }

  async backUpStopped(
    committed: Pick<ListedBackup, "generation" | "revision">,
    signal: AbortSignal,
  ): Promise<string> {
    await this.#work(signal, 1000);
    const info = { ...committed, time: this.#process.clock().date(), isOfStoppedMember: true };
    const source = this.#readStopped(undefined);
    return storeBackup(this.#host, (change) => this.#write(change), source, info).listed.name;
  }

  async build(
    { source, cluster: founded, revision }: BuildOptions,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const { world } = this.#host;
    await this.#work(signal, 3000);
    this.#checkSpace();
    if (this.#host.has("buildFails")) throw new EnvironmentError("job_failed", "out of memory");
    const from =
      source.type === "data"
        ? this.#readStopped(source.folder)
        : must(this.#fetched, () => "no backup was fetched");
    if (revision <= from.last.revision) throw new RefusedError("not_recovered", "the revision would fall");
    if ("flushed" in from && from.flushed.write !== from.last.write)
      world.states.add("recovered writes beyond the database");
    const cluster = new Cluster(founded, from.last, revision);
    // After a write that has failed, the disk may name another attempt than the one that the agent drives.
    const founders = new Map(founded.members.map(({ name, peerUrls }) => [name, peerUrls]));
    cluster.recovery = [...world.recoveries.values()].find(
      ({ order }) => foundCluster(founders, order.id).id === founded.id,
    );
    this.#source = { cluster: from.cluster, last: from.last };
    if (cluster.recovery !== undefined) cluster.recovery.source = this.#source;
    if (cluster.recovery !== undefined && "backup" in from) {
      checkRestored(world, cluster.recovery, from.backup, from.last);
      const outcome = checkHistory(world, cluster.recovery.shown, from.cluster, from.last);
      if (outcome !== undefined) world.reach(outcome);
    }
    this.#write(
      () =>
        (this.#volume.staged = createData(
          cluster,
          cluster.first.members[0]?.id ?? "",
          cluster.first,
          world.time.now,
        )),
    );
    return from.last.leftIds;
  }

  install(): void {
    const { staged } = this.#volume;
    if (staged === undefined) return;
    this.#checkMoves();
    if (this.#source === undefined) this.#host.world.states.add("installed after a crash");
    this.#write(() => {
      checkInstall(this.#host, staged);
      this.#clear();
    });
    this.#write(() => {
      this.#host.setData(staged);
      this.#volume.staged = undefined;
    });
  }

  discard(): void {
    this.#fetched = undefined;
    if (this.#volume.staged === undefined) return;
    this.#write(() => {
      checkDiscard(this.#host);
      this.#volume.staged = undefined;
    });
  }

  #noteAttempts({ attempts, aborted }: AgentState): void {
    const { recoveries, states } = this.#host.world;
    const { state, data, allData } = this.#volume;
    if (aborted.length > state.aborted.length) states.add("attempt aborted");
    for (const { id } of attempts) {
      const frozen = recoveries.get(id)?.frozen;
      if (frozen?.has(this.#volume) !== false) continue;
      const recorded = [...recoveries.values()].filter((each) => each.frozen.has(this.#volume));
      frozen.set(this.#volume, { state, data, allData, recorded });
      if (state.attempts.length > 0) states.add("two attempts open");
    }
  }

  #findBackups(origin: BackupOrigin | undefined): readonly Backup[] | undefined {
    return origin === undefined ? this.#host.visibleBackups : this.#host.world.bucket;
  }

  #findPieces(origin: BackupOrigin | undefined): PieceFolder {
    const { world, backups = [] } = this.#host;
    return world.getPieces(origin === undefined ? backups : world.bucket);
  }

  #readStopped(folder: string | undefined): Data {
    const { world, member, name } = this.#host;
    world.check(member === undefined, "stopped-first", `${name} copies its data while its member runs`);
    const data =
      folder === undefined ? this.#volume.data : this.#volume.aside.find((_, at) => folder === `aside-${at}`);
    if (data === undefined || data.damage !== undefined)
      throw new EnvironmentError("backend_damaged", "the data is damaged");
    return data;
  }

  #clear(): void {
    const volume = this.#volume;
    if (volume.data !== undefined) volume.aside = [...volume.aside, volume.data];
    volume.data = undefined;
    volume.nonce = undefined;
  }

  #describe(
    { cluster, memberId, last, flushed, damage, writtenAtMs }: Data,
    isThorough: boolean,
    folder?: string,
  ): StoredData {
    const { world, clockAheadMs } = this.#host;
    const path = `/data/${folder ?? ""}`;
    if (damage === "log") return { path, folder, members: [], damage: "the log is missing" };
    const isDamaged = damage === "light" || (damage === "deep" && isThorough);
    const writtenAt = world.date + clockAheadMs - (world.time.now - writtenAtMs);
    const contents = {
      lastEntry: { term: last.term, index: last.index },
      revision: flushed.revision,
      bytes: 35e6,
      writtenAt,
      leftIds: flushed.leftIds,
    };
    return {
      path,
      folder,
      clusterId: cluster.id,
      memberId,
      members: damage === "light" ? [] : last.members,
      format: {
        clusterVersion: `3.${cluster.minorVersion ?? 0}.0`,
        hasV2Entries: true,
        hasStaleLearners: false,
      },
      damage: isDamaged ? "the database is damaged" : undefined,
      contents: isThorough && !isDamaged ? contents : undefined,
    };
  }

  #checkSpace(): void {
    if (this.#host.has("diskFull")) throw new EnvironmentError("disk_error", "no space left on the device");
  }

  #checkMoves(): void {
    if (this.#host.has("walIsMountPoint")) throw new EnvironmentError("data_dir", "/wal is a mount point");
  }

  #write(change: () => unknown): void {
    this.#host.writeDurably(this.#process, change);
  }

  #work(signal: AbortSignal, maxMs: number): Promise<void> {
    return this.#process.sleep(this.#host.world.random.between(maxMs / 10, maxMs), signal);
  }
}
