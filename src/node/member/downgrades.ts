/**
 * Validates, enables and cancels a cluster downgrade to the previous minor version. Source: etcd 3.5
 * `server/etcdserver/v3_server.go` (downgradeValidate, downgradeEnable, downgradeCancel), `server.go`
 * (monitorDowngrade); etcd 3.6 `server/etcdserver/version`.
 */

import type { Logger } from "pino";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { DowngradeRequest_DowngradeAction } from "#etcd-api/proto/gen/rpc_pb.ts";
import { adaptErrorToRelease, Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { formatVersion, parseVersion, toMinorVersion, type Version } from "#etcd-core/cluster/version.ts";
import { mayHaveOldMembers } from "#etcd-core/state/old-members.ts";
import type { DowngradeOperations } from "../api/v3/v3-node.ts";
import type { Engine } from "./engine.ts";
import type { FetchVersions } from "./fetch-versions.ts";

export class Downgrades implements DowngradeOperations {
  readonly #engine: Engine;
  readonly #fetchVersions: FetchVersions;
  readonly #log: Logger;

  constructor(engine: Engine, fetchVersions: FetchVersions, logger: Logger) {
    this.#engine = engine;
    this.#fetchVersions = fetchVersions;
    this.#log = logger.child({ caller: "node/member/downgrades" });
  }

  get downgradeTarget(): string {
    return this.#engine.replica.downgrade.targetVersion;
  }

  async downgrade(action: number, version: string): Promise<string> {
    // Read this first, because the downgrade itself may change the version that this member presents.
    const isSince36 = isVersionAtLeast(this.#engine.serverVersion, "3.6");
    switch (action) {
      case DowngradeRequest_DowngradeAction.VALIDATE:
        await this.#validate(version);
        break;
      case DowngradeRequest_DowngradeAction.ENABLE:
        await this.#enable(version);
        break;
      case DowngradeRequest_DowngradeAction.CANCEL:
        if (!(await this.#cancel()) && !isSince36) throw RPC_ERRORS.noInflightDowngrade;
        break;
      default:
        throw new RpcError(Code.unknown, "etcdserver: unknown method");
    }
    return isSince36 ? toMajorMinor(this.#getClusterVersion()) : this.#getClusterVersion();
  }

  /** Warns at start-up if a downgrade to a version before 3.5 is enabled. etcd 3.5 would not start in that state. */
  warnIfEnabled(): void {
    const { isEnabled, targetVersion } = this.#engine.replica.downgrade;
    if (!isEnabled || isVersionAtLeast(targetVersion, "3.5")) return;
    this.#log.warn(
      { "target-cluster-version": targetVersion },
      "a downgrade of the cluster is enabled: etcd 3.5 members cannot start until it is cancelled (Maintenance.Downgrade)",
    );
  }

  /** Cancels the downgrade once every member has the target version. Runs periodically on the leader. Never rejects. */
  async cancelIfComplete(): Promise<void> {
    const { downgrade, cluster, versions } = this.#engine.replica;
    if (!downgrade.isEnabled || cluster.version !== downgrade.targetVersion) return;
    try {
      const servers = [versions.forLeader, ...(await this.#fetchVersions(this.#engine.peers)).values()];
      if (servers.some((version = "") => toMajorMinor(version) !== toMajorMinor(downgrade.targetVersion)))
        return;
      this.#log.info({ "cluster-version": downgrade.targetVersion }, "the cluster has been downgraded");
      await this.#cancel();
    } catch (error) {
      this.#log.warn({ error }, "failed to cancel downgrade");
    }
  }

  /** Checks that a downgrade to this version is possible, and returns the parsed version. @throws RpcError */
  async #validate(text: string): Promise<Version> {
    const target = parseVersion(text) ?? parseVersion(`${text}.0`);
    if (target === undefined) throw RPC_ERRORS.wrongDowngradeVersionFormat;
    await this.#engine.linearize();
    const current = parseVersion(this.#getClusterVersion());
    if (current?.major !== target.major || current.minor !== target.minor + 1)
      throw RPC_ERRORS.invalidDowngradeTargetVersion;
    if (this.#engine.replica.downgrade.isEnabled) throw RPC_ERRORS.downgradeInProcess;
    return toMinorVersion(target);
  }

  async #enable(text: string): Promise<void> {
    try {
      const target = await this.#validate(text);
      this.#checkNoOldMembers();
      await this.#engine.propose("downgradeInfoSet", { enabled: true, ver: formatVersion(target) });
    } catch (error) {
      this.#log.warn({ error }, "reject downgrade request");
      throw error;
    }
  }

  /** Cancels the downgrade. Returns false if none was enabled. */
  async #cancel(): Promise<boolean> {
    await this.#engine.linearize();
    if (!this.#engine.replica.downgrade.isEnabled) return false;
    this.#checkNoOldMembers();
    await this.#engine.propose("downgradeInfoSet", { enabled: false });
    return true;
  }

  /**
   * Throws if the cluster may have an etcd 3.4 member, which would crash on every start with a downgrade request in its
   * log.
   */
  #checkNoOldMembers(): void {
    const { replica, serverVersion } = this.#engine;
    if (mayHaveOldMembers(replica.cluster.version))
      throw adaptErrorToRelease(serverVersion, RPC_ERRORS.notCapable);
  }

  /** @throws RpcError clusterVersionUnavailable */
  #getClusterVersion(): string {
    const { replica, serverVersion } = this.#engine;
    const { version } = replica.cluster;
    if (version === undefined) throw adaptErrorToRelease(serverVersion, RPC_ERRORS.clusterVersionUnavailable);
    return version;
  }
}

const toMajorMinor = (version: string): string => version.split(".", 2).join(".");
