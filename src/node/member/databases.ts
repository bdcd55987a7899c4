/**
 * The v3 part of the data directory, with the state machines upon it: opened at the start, replaced by what comes with a
 * leader's snapshot. Source: etcd `server/etcdserver/backend.go` (openBackend, recoverSnapshotBackend).
 */
import { setImmediate } from "node:timers/promises";
import { must } from "../../lib/assert.ts";
import type { NodeConfig } from "../config/node-config.ts";
import type { AuthTokens } from "../state/auth/auth-tokens.ts";
import { DEFAULT_COST, hashPassword, isCost } from "../state/auth/bcrypt.ts";
import { V3Machine, type V3Options } from "../state/v3-machine.ts";
import type { Backend } from "../storage/backend/backend.ts";
import {
  installReceived,
  type LogState,
  type OpenBackendOptions,
  openBackend,
  prepareReceived,
} from "../storage/backend/open-backend.ts";
import type { SqliteBackend } from "../storage/backend/sqlite-backend.ts";

/** How often the time that leases have left is written to the log, where that is asked for. */
const CHECKPOINT_MS = 300_000;

const MEGABYTE = 1024 * 1024;

/** A sender waits five seconds for the answer to what it has sent (etcd `snapshotSendTimeout`). */
const ANSWER_MS = 4_000;

export class Databases {
  private readonly files: OpenBackendOptions;
  private readonly options: V3Options;
  private current: SqliteBackend | undefined = undefined;
  /** Under way, by index of their snapshot. */
  private readonly preparing = new Map<number, Promise<void>>();

  constructor(files: OpenBackendOptions, options: V3Options) {
    this.files = files;
    this.options = options;
  }

  /**
   * Once, before the others.
   * @param defragmentMb Megabytes that a defragmentation must free for one to be made; 0: none is.
   * @throws EnvironmentError
   */
  async open(log: LogState, defragmentMb: number): Promise<V3Machine> {
    this.current = await openBackend(this.files, log);
    if (defragmentMb > 0) await this.defragmentFrom(defragmentMb * MEGABYTE, this.current);
    return machineOver(this.current, this.options);
  }

  /**
   * What came with the snapshot of `index` is in its file: makes it one of ours, which shows whether it can be used.
   * Resolves when that is known, or when its sender will wait no longer: then `install` waits for it.
   * @throws RefusedError, EnvironmentError: its sender is to be told.
   */
  async received(index: number): Promise<void> {
    const work = this.preparing.get(index) ?? prepareReceived(this.files, index);
    this.preparing.set(index, work);
    const forget = (): void => void this.preparing.delete(index);
    work.then(forget, forget);
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, ANSWER_MS);
    try {
      await Promise.race([work, promise]);
    } finally {
      clearTimeout(timer);
    }
  }

  private async defragmentFrom(thresholdBytes: number, backend: Backend): Promise<void> {
    const { size, sizeInUse } = backend;
    if (size - sizeInUse >= thresholdBytes) {
      await backend.defragment();
      return;
    }
    this.files.logger.named("etcdserver/server.go").info("Skipping defragmentation", {
      "current-db-size-bytes": size,
      "current-db-size-in-use-bytes": sizeInUse,
      "experimental-bootstrap-defrag-threshold-bytes": thresholdBytes,
    });
  }

  /** To be called last: where the member stopped meanwhile, nobody has taken over what `install` has put in place. */
  async close(): Promise<void> {
    await this.current?.close();
  }

  /** Puts what came with the snapshot of `index` in place of what there is. @throws EnvironmentError */
  async install(index: number): Promise<V3Machine> {
    await this.preparing.get(index)?.catch(() => undefined);
    const before = must(this.current, () => "a database is installed before there was one");
    this.current = await installReceived(before, this.files, index);
    return machineOver(this.current, this.options);
  }
}

/** What is read from it is read in slices: a member that follows has to answer its leader meanwhile. */
async function machineOver(backend: Backend, options: V3Options): Promise<V3Machine> {
  const opening = V3Machine.opening(backend, options);
  let step = opening.next();
  while (step.done !== true) {
    await setImmediate();
    step = opening.next();
  }
  return step.value;
}

export function v3Options(config: NodeConfig, tokens: AuthTokens, requestTimeoutMs: number): V3Options {
  const { v3, electionMs } = config;
  const cost = isCost(v3.bcryptCost) ? v3.bcryptCost : DEFAULT_COST;
  return {
    leases: {
      minTtl: Math.ceil((3 * electionMs) / 2 / 1_000),
      retryMs: requestTimeoutMs,
      checkpointMs: v3.leaseCheckpoint ? CHECKPOINT_MS : undefined,
      isCheckpointKept: v3.leaseCheckpointPersist,
    },
    auth: { tokens: tokens.simple, hashPassword: (password) => hashPassword(password, cost) },
    quotaBytes: v3.quotaBytes,
  };
}
