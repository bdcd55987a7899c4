/** Runs `BackupSchedule` beside a member. */
import { existsSync, mkdirSync, statSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { dataPaths } from "#etcd/data-dir/data-paths.ts";
import { EnvironmentError, hasCode, messageOf } from "#lib/errors.ts";
import { fileChunks } from "#lib/files/file-chunks.ts";
import { EtcdError } from "#wire/etcd/etcd-error.ts";
import { holdLease } from "#wire/etcd/hold-lease.ts";
import type { MemberConnection, MemberIdentity } from "#wire/etcd/member-connection.ts";
import { KV, newRangeRequest } from "#wire/proto/gen/rpc.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { saveSnapshot } from "../member/data/save-snapshot.ts";
import type { JoinerOptions } from "../member/joiner-options.ts";
import { ownConnector } from "../member/own-connector.ts";
import { clockUntil } from "../support/clock-until.ts";
import { closing } from "../support/closing.ts";
import { reportMemory } from "../token/report-memory.ts";
import { signedTokenOf } from "../token/signed-token-of.ts";
import { encryptedFormat } from "./backup-format.ts";
import type { BackupInfo } from "./backup-info.ts";
import type { BackupResults } from "./backup-results.ts";
import { type BackupPort, BackupSchedule, type BackupTurn } from "./backup-schedule.ts";
import { BackupStore } from "./backup-store.ts";
import { openDestination } from "./open-destination.ts";

const CALL_TIMEOUT_MS = 5000;
/** Another member takes over this long after the death of one that is taking a backup. */
const TURN_TTL_SECONDS = 10;
/** A backup is abandoned after this long, or after the interval if that is longer. */
const TIME_LIMIT_MS = 3_600_000;
const ANY_KEY = newRangeRequest({ key: Uint8Array.of(0), countOnly: true });

interface OwnMember {
  readonly clusterId: bigint;
  readonly connect: () => Promise<MemberConnection>;
}

/** Runs until the signal aborts. */
export async function keepBackingUp(
  options: JoinerOptions,
  identity: MemberIdentity,
  results: BackupResults,
): Promise<void> {
  const own = { clusterId: identity.clusterId, connect: ownConnector(options, identity) };
  const { config, logger, signal } = options;
  const { name, backupIntervalMs: intervalMs } = config;
  await rm(workFolder(options), { recursive: true, force: true });
  if (config.backupTo === "") return;
  const schedule = new BackupSchedule({
    name,
    clusterId: formatId(own.clusterId),
    intervalMs,
    results,
    onFailure: (error) =>
      logger.warn("the backup failed; the member keeps running, and quorate keeps trying", { error }),
  });
  for (;;) {
    // `AbortSignal.any` would leave a reference on the member's signal for every step.
    const step = new AbortController();
    const timer = setTimeout(
      () => step.abort(new Error("it takes too long")),
      Math.max(TIME_LIMIT_MS, intervalMs),
    );
    const pauseMs = await closing({ close: () => step.abort() }, signal, async () =>
      schedule.step(await openPort({ ...options, signal: step.signal }, own, signal)),
    ).finally(() => clearTimeout(timer));
    await clockUntil(signal).sleep(pauseMs);
  }
}

const workFolder = ({ config }: JoinerOptions): string => join(dataPaths(config).member, "quorate-backup");

/** @param ending Aborts when the member stops, which is not a failed backup. */
async function openPort(options: JoinerOptions, own: OwnMember, ending: AbortSignal): Promise<BackupPort> {
  const { config, logger, signal } = options;
  const { key } = signedTokenOf(config, signal);
  const store = new BackupStore(await openDestination(config.backupTo, signal), encryptedFormat(key));
  const explained = <T>(work: Promise<T>): Promise<T> =>
    work.catch((error: unknown) => {
      ending.throwIfAborted();
      throw explain(error, true);
    });

  const position = async (member: MemberConnection): ReturnType<BackupTurn["position"]> => {
    const { header } = await member.call(KV.Range, ANY_KEY, performance.now() + CALL_TIMEOUT_MS);
    const { report } = reportMemory(key.token, dataPaths(config).member);
    // A new or recovered cluster soon gets its report.
    if (report?.clusterId !== formatId(own.clusterId))
      throw new EnvironmentError(
        "cluster_unavailable",
        "this member has no report in which the token follows its cluster",
      );
    return { clusterId: report.clusterId, generation: report.generation, revision: header?.revision ?? 0 };
  };

  const save = async (member: MemberConnection, info: BackupInfo): Promise<void> => {
    const folder = workFolder(options);
    const file = join(folder, "snapshot.db");
    try {
      mkdirSync(folder, 0o700);
      const sharesDisk =
        existsSync(config.backupTo) && statSync(config.backupTo).dev === statSync(folder).dev;
      const revision = Math.max(info.revision, await saveSnapshot(member, file, sharesDisk ? 2 : 1, signal));
      const name = await store.save({ ...info, revision }, fileChunks(file, signal), config.backupKeep);
      logger.info("saved a backup", { to: store.location, name });
    } catch (error) {
      // Another snapshot is too expensive for a quick retry.
      throw explain(error, false);
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  };

  const inTurn: BackupPort["inTurn"] = async (work) => {
    const member = await own.connect();
    return closing(member, signal, async () => {
      const release = await takeTurn(member, own.clusterId);
      if (release === undefined) return false;
      try {
        await work({ position: () => position(member), save: (info) => save(member, info) });
        return true;
      } finally {
        await release();
      }
    });
  };
  return { date: Date.now, list: () => explained(store.list()), inTurn: (work) => explained(inTurn(work)) };
}

/**
 * The turn is a lease with a fixed ID. Unlike a lock, it leaves no key in the backup and does not raise the revision.
 * @returns a function that ends the turn, or undefined if another member has it.
 */
async function takeTurn(
  member: MemberConnection,
  clusterId: bigint,
): Promise<(() => Promise<void>) | undefined> {
  const caller: Parameters<typeof holdLease>[0] = {
    call: (method, request, { timeoutMs }) => member.call(method, request, performance.now() + timeoutMs),
  };
  const grant = holdLease(caller, TURN_TTL_SECONDS, CALL_TIMEOUT_MS, (clusterId >> 1n) | 1n);
  try {
    const { lost, release } = await grant;
    // After its expiry, the ID may be another member's.
    return () => (lost.aborted ? Promise.resolve() : release());
  } catch (error) {
    if (error instanceof EtcdError && error.is("leaseExists")) return undefined;
    // A full database grants no lease, and needs its backup all the more.
    if (error instanceof EtcdError && error.is("noSpace")) return () => Promise.resolve();
    throw error;
  }
}

/** Converts a failure to the errors of BackupPort. */
function explain(cause: unknown, isCheap: boolean): unknown {
  if (hasCode(cause, "backup_failed") || hasCode(cause, "other_cluster")) return cause;
  const mayPass =
    hasCode(cause, "cluster_unavailable") ||
    hasCode(cause, "learner_not_ready") ||
    (cause instanceof EtcdError && cause.outcome !== "rejected" && !cause.is("corrupt"));
  const problem = `cannot take a snapshot: ${messageOf(cause)}`;
  const isDenied = cause instanceof EtcdError && /permission denied|user name is empty/.test(cause.message);
  const advice = isDenied ? "; set ETCDCTL_USER or ETCDCTL_CERT to a user with the root role" : "";
  return new EnvironmentError(
    mayPass && isCheap ? "cluster_unavailable" : "backup_failed",
    problem + advice,
    { cause },
  );
}
