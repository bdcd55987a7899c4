/**
 * Opens the v3 database and its state machines, and replaces them when the leader sends a snapshot. Source: etcd
 * `server/etcdserver/backend.go` (openBackend, recoverSnapshotBackend).
 */
import { setImmediate } from "node:timers/promises";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import type { AuthTokens } from "#etcd-core/state/auth/auth-tokens.ts";
import { DEFAULT_COST, hashPassword, isValidBcryptCost } from "#etcd-core/state/auth/bcrypt.ts";
import { V3Machine, type V3Options } from "#etcd-core/state/v3-machine.ts";
import type { Backend } from "#etcd-core/storage/backend.ts";
import {
  installReceived,
  type LogState,
  type OpenBackendOptions,
  openBackend,
  prepareReceived,
} from "#etcd-core/storage/open-backend.ts";
import type { SqliteBackend } from "#etcd-core/storage/sqlite/sqlite-backend.ts";
import { must } from "#lib/assert.ts";
import { getRequestTimeoutMs } from "#node/replica/requests.ts";

/** How often the remaining TTLs of leases are written to the log, if checkpoints are enabled. */
const CHECKPOINT_MS = 300_000;

const MEGABYTE = 1024 * 1024;

/**
 * How long an import may delay our response. A snapshot's sender waits five seconds for it (etcd
 * `snapshotSendTimeout`).
 */
const RESPONSE_MS = 4_000;

export class Databases {
  readonly #files: OpenBackendOptions;
  readonly #options: V3Options;
  #current: SqliteBackend | undefined = undefined;
  /** Imports in progress, by snapshot index. */
  readonly #preparing = new Map<number, Promise<void>>();

  constructor(files: OpenBackendOptions, options: V3Options) {
    this.#files = files;
    this.#options = options;
  }

  /**
   * Opens the database and loads its state. Call once, before any other method.
   * @param defragmentMb Defragments if that frees at least this many megabytes. 0 disables it.
   * @throws EnvironmentError
   */
  async open(log: LogState, defragmentMb: number): Promise<V3Machine> {
    this.#current = await openBackend(this.#files, log);
    if (defragmentMb > 0) await this.#defragmentIfWorthwhile(defragmentMb * MEGABYTE, this.#current);
    return openMachine(this.#current, this.#options);
  }

  /**
   * Imports, and thereby validates, the database file received with the snapshot at `index`. Resolves early if the
   * sender would time out. In that case `install` waits for the import.
   * @throws RefusedError, EnvironmentError, which the caller reports to the sender.
   */
  async importReceived(index: number): Promise<void> {
    const work = this.#preparing.get(index) ?? prepareReceived(this.#files, index);
    this.#preparing.set(index, work);
    const forget = (): void => void this.#preparing.delete(index);
    work.then(forget, forget);
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, RESPONSE_MS);
    try {
      await Promise.race([work, promise]);
    } finally {
      clearTimeout(timer);
    }
  }

  async #defragmentIfWorthwhile(thresholdBytes: number, backend: Backend): Promise<void> {
    const { size, sizeInUse } = backend;
    if (size - sizeInUse >= thresholdBytes) {
      await backend.defragment();
      return;
    }
    this.#files.logger.child({ caller: "node/member/data/databases" }).info(
      {
        "current-db-size-bytes": size,
        "current-db-size-in-use-bytes": sizeInUse,
        "experimental-bootstrap-defrag-threshold-bytes": thresholdBytes,
      },
      "Skipping defragmentation",
    );
  }

  /**
   * Closes the current database. Call it last: if the member stopped during `install`, nothing else closes the new one.
   */
  async close(): Promise<void> {
    await this.#current?.close();
  }

  /** Replaces the database with the one received with the snapshot at `index`. @throws EnvironmentError */
  async install(index: number): Promise<V3Machine> {
    await this.#preparing.get(index)?.catch(() => undefined);
    const before = must(this.#current, () => "cannot install a database before one is open");
    this.#current = await installReceived(before, this.#files, index);
    return openMachine(this.#current, this.#options);
  }
}

/** Loads the state in slices, so that a follower keeps responding to its leader. */
async function openMachine(backend: Backend, options: V3Options): Promise<V3Machine> {
  const opening = V3Machine.openInSteps(backend, options);
  let step = opening.next();
  while (step.done !== true) {
    await setImmediate();
    step = opening.next();
  }
  return step.value;
}

export function buildV3Options(
  config: NodeConfig,
  tokens: AuthTokens,
  onGrant: (ttl: number) => void,
): V3Options {
  const { v3, electionMs } = config;
  const cost = isValidBcryptCost(v3.bcryptCost) ? v3.bcryptCost : DEFAULT_COST;
  return {
    leases: {
      minTtl: Math.ceil((3 * electionMs) / 2 / 1_000),
      retryMs: getRequestTimeoutMs(electionMs),
      checkpointMs: v3.leaseCheckpoint ? CHECKPOINT_MS : undefined,
      isCheckpointKept: v3.leaseCheckpointPersist,
      onGrant,
    },
    auth: { tokens: tokens.simple, hashPassword: (password) => hashPassword(password, cost) },
    quotaBytes: v3.quotaBytes,
  };
}
