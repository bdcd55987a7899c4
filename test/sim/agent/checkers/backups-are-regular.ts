/**
 * A destination gets one backup per interval, and an extra one only to repair its chain, with growing pauses. An idle
 * cluster stores no pieces, a failed backup shows in the status, and a backup on request contains every earlier write.
 */

import type { ListedBackup } from "#agent/rules/machine-status.ts";
import type { AgentContext } from "#agent/state/agent-context.ts";
import type { BackupInfo } from "#backup/backup-info.ts";
import { CLOCK_SKEW_MAX_MS } from "#discovery-api/messages/protocol.ts";
import type { Backup } from "../backups.ts";
import type { EtcdMember } from "../etcd/etcd-member.ts";
import { findEntry, hasWrite } from "../etcd/log.ts";
import type { Host } from "../host.ts";
import type { Piece } from "../pieces.ts";
import type { Chain } from "../record-chain.ts";
import type { World } from "../world.ts";
import { findAbandonment } from "./rollbacks-are-noticed.ts";

export const OBSERVE_MS = 1000;
/** A destination is without a chain for at least this long before the first repair. */
const REPAIR_MS = 15_000;
/** An agent may need this many observations to notice that a chain is back. */
const UNNOTICED_OBSERVATIONS = 15;
/** After this long, a machine's earlier repairs no longer delay its next one. */
const STABLE_MS = 300_000;
const CHAIN_LIMITS = { lateMs: 60_000, pieces: 1000 };

/** Checks the backups that one machine takes by itself, for as long as its member runs. */
export class ScheduleChecker {
  readonly #member: EtcdMember;
  /** How many observations in a row have found a chain that the agent had no reason to doubt. */
  #soundObservations = 0;
  #failedCalls = 0;
  /** Replacing an outdated chain and replacing a lost one slow down separately. */
  readonly #repairs = {
    outdated: { count: 0, atMs: Number.NEGATIVE_INFINITY },
    missing: { count: 0, atMs: Number.NEGATIVE_INFINITY },
  };
  #fault: "outdated" | "missing" = "missing";

  constructor(member: EtcdMember) {
    this.#member = member;
  }

  /** Call this every `OBSERVE_MS`. */
  observe(): void {
    const { host, data } = this.#member;
    const { lostCall, lostResponse, delayedCall } = host.world.faults.counts;
    const failedCalls = lostCall + lostResponse + delayedCall;
    const isSound = (chain: Chain): boolean =>
      this.#isSound(chain) && (chain.member === this.#member || failedCalls === this.#failedCalls);
    const chains = host.world.listChains(host.backups, data.cluster);
    this.#soundObservations = chains.some(isSound) ? this.#soundObservations + 1 : 0;
    this.#failedCalls = failedCalls;
  }

  /** Returns whether the backup comes before its time, which is only right if a chain needs a repair. */
  checkBackup(info: BackupInfo, visible: readonly Backup[]): boolean {
    const { world, name } = this.#member.host;
    const { backupIntervalMs, pieceIntervalMs } = world.settings;
    const own = visible.filter(({ listed }) => listed.clusterId === info.clusterId);
    world.check(
      own.length > 0 || visible.every(({ listed }) => info.generation >= listed.generation),
      "old-cluster-stops",
      `${name} begins to back up an old cluster after a newer one`,
    );
    // A stopped member's backup cannot count, because its data may be of any age.
    const regular = own.filter(({ listed }) => !listed.isOfStoppedMember);
    // A backup that is too far in the future cannot count, or one wrong clock would stop all backups.
    const futureMs = Math.min(backupIntervalMs, CLOCK_SKEW_MAX_MS);
    const recent = regular.filter(
      ({ listed }) => info.time - listed.time < backupIntervalMs && listed.time - info.time < futureMs,
    );
    if (recent.length === 0) return false;
    world.check(pieceIntervalMs > 0, "one-per-interval", `${name} repeats a backup`);
    world.check(
      this.#soundObservations < UNNOTICED_OBSERVATIONS,
      "one-per-interval",
      `${name} repeats a backup, although its destination has a sound chain`,
    );
    const { now } = world.time;
    world.check(
      recent.every(({ storedAtMs }) => now - storedAtMs >= REPAIR_MS),
      "repairs-slow-down",
      `${name} repairs a chain right after a backup`,
    );
    const date = world.date + this.#member.host.clockAheadMs;
    const keepsUp = ({ member, progress }: Chain): boolean =>
      member === this.#member &&
      Math.abs(date - progress.completeAt) <= pieceIntervalMs + CHAIN_LIMITS.lateMs;
    this.#fault = world.runningChains.some(keepsUp) ? "outdated" : "missing";
    const repairs = this.#repairs[this.#fault];
    if (now - repairs.atMs >= STABLE_MS) repairs.count = 0;
    world.check(
      now - repairs.atMs >= Math.min(REPAIR_MS * 2 ** repairs.count, backupIntervalMs),
      "repairs-slow-down",
      `${name} has repaired ${repairs.count} ${this.#fault} chains, and waits only ${now - repairs.atMs} ms for the next`,
    );
    return true;
  }

  noteRepair(): void {
    const { world } = this.#member.host;
    const repairs = this.#repairs[this.#fault];
    repairs.count += 1;
    repairs.atMs = world.time.now;
    world.states.add("chain repaired");
  }

  /** Whether the chain needs no new backup, and this machine can find that out. */
  #isSound({ member, upload, progress, start }: Chain): boolean {
    const { host, data } = this.#member;
    const { world } = host;
    const other = member.host;
    // After a clock has been set back, the agent cannot tell how old the last progress is.
    const lagMs = Math.abs(world.date + other.clockAheadMs - progress.completeAt);
    const isKnown = host.volume.state.member?.members.some(
      ({ id, peerUrls }) => id === member.id && peerUrls.includes(other.url),
    );
    const answers =
      isKnown === true &&
      // An agent only asks the other members, so it does not hear of a chain on a copy of its own disk.
      member.id !== this.#member.id &&
      member.isActive &&
      !other.has("expired") &&
      world.network.hasRoute(host, other, "agent");
    return (
      (other === host || answers) &&
      host.visibleBackups?.some((backup) => backup === upload.backup) === true &&
      upload.authRevisions.before === data.cluster.authRevision &&
      lagMs <= start.intervalMs + CHAIN_LIMITS.lateMs &&
      progress.pieces < CHAIN_LIMITS.pieces
    );
  }
}

/** Called before a piece is stored. */
export function checkPiece({ name, chain, arrivals }: Piece): void {
  const { world } = chain.member.host;
  const hasWrites = arrivals.some(({ entries }) => entries.length > 0);
  world.check(hasWrites, "idle-stores-nothing", `${name} holds no write`);
  world.states.add("piece stored");
}

export function checkBackupFailure({ world, name }: Host, { getFault }: AgentContext): void {
  world.check(getFault("backup") !== undefined, "failures-show", `${name} does not show its failed backup`);
  world.check(
    world.service.report?.health?.backupFault?.includes("private") !== true,
    "private-destination",
    "the report names the bucket",
  );
}

/**
 * Call this when `quorate backup now` starts. Then call the returned function with each backup that the command
 * prints.
 */
export function watchRequest(world: World): (backup: ListedBackup) => void {
  const acknowledged = world.clusters.map((cluster) => ({ cluster, before: cluster.committed }));
  return ({ name, clusterId }) => {
    const last = world.storedBackups.get(name);
    const known = acknowledged.find(({ cluster }) => cluster.id === clusterId);
    // A rollback during the command takes writes from the cluster itself, so no backup can have those.
    const write = known && findEntry(known.before, (entry) => !findAbandonment(known.cluster, entry))?.write;
    world.check(
      last !== undefined && (write === undefined || hasWrite(last, write)),
      "requested-is-complete",
      `${name} lacks a write from before the command`,
    );
    world.states.add("backup taken on request");
  };
}
