/** Connects `Standby` to a machine's disk, network and token, for both `quorate join` and `quorate node`. */
import { randomBytes } from "node:crypto";
import { setMaxListeners } from "node:events";
import { isExpected } from "#lib/errors.ts";
import { encryptedFormat } from "../backup/backup-format.ts";
import { BackupStore } from "../backup/backup-store.ts";
import { openDestination } from "../backup/open-destination.ts";
import { clusterAccess, credentialsIn } from "../member/cluster-access.ts";
import { RecoveryFolder } from "../member/data/recovery-folder.ts";
import type { JoinerOptions } from "../member/joiner-options.ts";
import { PeerProbe } from "../member/peer-probe.ts";
import { clockUntil } from "../support/clock-until.ts";
import { signedTokenOf } from "../token/signed-token-of.ts";
import { persist, RETRY_MS } from "../upkeep/accompany-member.ts";
import { Standby } from "./standby.ts";

export type GuardOptions = Pick<JoinerOptions, "config" | "logger">;

export class RecoveryGuard {
  readonly #options: GuardOptions;
  readonly #closing = new AbortController();
  #opened: { readonly standby: Standby; readonly folder: RecoveryFolder } | undefined;
  #hasStopped = false;

  constructor(options: GuardOptions) {
    this.#options = options;
    setMaxListeners(0, this.#closing.signal);
  }

  /**
   * Runs before every start, and may replace or move the member's data. A wrong secret or certificate does not prevent
   * the start, and the reporter logs it. @throws EnvironmentError, RefusedError, or the reason of `close`.
   */
  async settle(): Promise<void> {
    if (this.#options.config.forceNewCluster)
      this.#options.logger.warn(
        "ignoring --force-new-cluster, which would remove the other members; with a join URL, run `quorate recover` instead",
      );
    this.#tryOpen();
    await this.#opened?.standby.settle(this.#hasStopped || this.#opened.folder.isStopped);
  }

  /** Never rejects. @returns true once the member or the joining must stop for `settle`, and false after `close`. */
  async watch(): Promise<boolean> {
    const { logger } = this.#options;
    const { signal } = this.#closing;
    await persist("watch for a recovery", { logger, signal }, async () => {
      // The joiner or the reporter names a wrong secret or certificate, and only they know whether a member runs.
      while (!this.#tryOpen()) await clockUntil(signal).sleep(RETRY_MS);
      const reason = await this.#open().standby.watch();
      signal.throwIfAborted();
      logger.warn("stopping for a recovery", { reason });
    });
    this.#hasStopped = !signal.aborted;
    return this.#hasStopped;
  }

  /** Tells the next process of this machine that a recovery has stopped the member. @returns whether none has started. */
  markStopped(): () => boolean {
    const { folder } = this.#open();
    try {
      folder.markStopped();
    } catch (error) {
      this.#options.logger.warn("cannot mark the data directory; start this member again by hand", { error });
    }
    return () => folder.isStopped;
  }

  /** The newest report that `settle` or `watch` has seen. */
  get report(): Standby["report"] {
    return this.#opened?.standby.report;
  }

  close(reason?: unknown): void {
    this.#closing.abort(reason);
  }

  #tryOpen(): boolean {
    try {
      this.#open();
      return true;
    } catch (error) {
      if (!isExpected(error)) throw error;
      return false;
    }
  }

  #open(): { readonly standby: Standby; readonly folder: RecoveryFolder } {
    if (this.#opened !== undefined) return this.#opened;
    const { config, logger } = this.#options;
    const { signal } = this.#closing;
    const token = signedTokenOf(config, signal);
    const folder = new RecoveryFolder({
      config,
      key: token.key,
      backups: async () =>
        config.backupTo === ""
          ? undefined
          : new BackupStore(await openDestination(config.backupTo, signal), encryptedFormat(token.key)),
      logger,
    });
    const standby = new Standby({
      name: config.name,
      peerUrls: config.advertisePeerUrls,
      nonce: randomBytes(8).toString("hex"),
      token,
      probe: new PeerProbe(config, clusterAccess(config, credentialsIn({})), [], signal),
      disk: folder,
      clock: { ...clockUntil(signal), date: Date.now },
      logger,
    });
    this.#opened = { standby, folder };
    return this.#opened;
  }
}
