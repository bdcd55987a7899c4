/** `etcdserverpb.Maintenance`. Source: etcd `server/etcdserver/api/v3rpc/maintenance.go`. */

import { rareWork } from "#lib/limits/one-at-a-time.ts";
import { storageVersion } from "#node/membership/presented-version.ts";
import type { Call, ServerStream } from "#wire/grpc/service.ts";
import { isAtLeast } from "#wire/proto/etcd-version.ts";
import {
  AlarmAction,
  type AlarmMember,
  type AlarmRequest,
  type AlarmResponse,
  AlarmType,
  type DefragmentResponse,
  type DowngradeRequest,
  type DowngradeResponse,
  type HashKVRequest,
  type HashKVResponse,
  type HashResponse,
  type MoveLeaderRequest,
  type MoveLeaderResponse,
  newStatusResponse,
  type SnapshotResponse,
  type StatusResponse,
} from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import type { V3Context } from "./context.ts";
import { sendSnapshot } from "./snapshot-stream.ts";
import type { Durations } from "./v3-metrics.ts";

export interface MaintenanceOptions extends V3Context {
  /** Infinity if the quota is disabled. */
  readonly quotaBytes: number;
  readonly durations: Durations;
}

/** Response headers are complete, or absent where etcd omits them. */
export class Maintenance {
  readonly #options: MaintenanceOptions;

  constructor(options: MaintenanceOptions) {
    this.#options = options;
  }

  async alarm(request: AlarmRequest, call: Call): Promise<AlarmResponse> {
    const { proposer, rootOnly, headers } = this.#options;
    checkAlarmRequest(request);
    await rootOnly.checkLoginSince36(call);
    const { header, alarms } = await proposer.propose("alarm", request, call);
    return { header: headers.filled(header), alarms };
  }

  async status(call: Call): Promise<StatusResponse> {
    const { node, downgrades, rootOnly, headers, quotaBytes } = this.#options;
    await rootOnly.checkLoginSince36(call);
    const { leader, machine } = node;
    const targetVersion = downgrades.downgradeTarget;
    return newStatusResponse({
      header: headers.filled(),
      version: node.serverVersion,
      dbSize: machine.backend.size,
      leader,
      raftIndex: node.committed,
      raftTerm: node.term,
      raftAppliedIndex: node.applied,
      errors: [
        ...(leader === 0n ? [RPC_ERRORS.noLeader.message] : []),
        ...machine.alarms.get(AlarmType.none).map(goText),
      ],
      dbSizeInUse: machine.backend.sizeInUse,
      isLearner: node.isLearner,
      ...(this.#hasNewFields && {
        storageVersion: storageVersion(node.clusterVersion),
        dbSizeQuota: Number.isFinite(quotaBytes) ? quotaBytes : -1,
        downgradeInfo: { enabled: targetVersion !== "", targetVersion },
      }),
    });
  }

  get #hasNewFields(): boolean {
    return isAtLeast(this.#options.node.serverVersion, "3.6");
  }

  async defragment(call: Call): Promise<DefragmentResponse> {
    const { database, rootOnly, durations, logger } = this.#options;
    await rootOnly.checkForMaintenance(call);
    logger.info("starting defragment");
    await measured(durations.defragment, () => database.defragment());
    logger.info("finished defragment");
    return { header: undefined };
  }

  async hash(call: Call): Promise<HashResponse> {
    const { database, rootOnly, headers, durations } = this.#options;
    await rootOnly.checkForMaintenance(call);
    const hash = await rareWork(call, () => measured(durations.hash, () => database.hash(call.signal)));
    return { header: headers.filled(), hash };
  }

  async hashKv({ revision }: HashKVRequest, call: Call): Promise<HashKVResponse> {
    const { database, rootOnly, headers, durations } = this.#options;
    await rootOnly.checkForMaintenance(call);
    const hashed = await rareWork(call, () =>
      measured(durations.hashKv, () => database.hashKv(revision, call.signal)),
    );
    const { hash, compactRevision, revision: current } = hashed;
    return {
      header: headers.at(current),
      hash,
      compactRevision,
      hashRevision: this.#hasNewFields ? hashed.hashRevision : 0,
    };
  }

  snapshot(stream: ServerStream<never, SnapshotResponse>): void {
    const { node, database, rootOnly, streams, durations, logger } = this.#options;
    const mayRead = (): Promise<void> => rootOnly.checkForMaintenance(stream.call);
    const version = this.#hasNewFields ? storageVersion(node.clusterVersion) : "";
    void measured(durations.snapshot, () =>
      sendSnapshot({ database, stream, streams, mayRead, version, logger }),
    );
  }

  async moveLeader({ targetId }: MoveLeaderRequest, call: Call): Promise<MoveLeaderResponse> {
    const { node, leadership, rootOnly } = this.#options;
    await rootOnly.check(call);
    if (!node.isLeader) throw RPC_ERRORS.notLeader;
    await leadership.transferLeadership(targetId, call.signal);
    return { header: undefined };
  }

  async downgrade({ action, version }: DowngradeRequest, call: Call): Promise<DowngradeResponse> {
    const { downgrades, rootOnly, headers } = this.#options;
    await rootOnly.check(call);
    const clusterVersion = await downgrades.downgrade(action, version);
    return { header: headers.filled(), version: clusterVersion };
  }
}

/** Records the duration of `run` if it succeeds. */
async function measured<T>(observe: (seconds: number) => void, run: () => Promise<T>): Promise<T> {
  const start = performance.now();
  const result = await run();
  observe((performance.now() - start) / 1000);
  return result;
}

/**
 * An unknown alarm type in the log crashes every etcd member, again at each restart. An unknown action crashes the
 * member that receives the request.
 * @throws RpcError invalidAlarm
 */
function checkAlarmRequest({ action, alarm }: AlarmRequest): void {
  const isKnown = alarm >= AlarmType.none && alarm <= AlarmType.corrupt;
  if (action < AlarmAction.get || action > AlarmAction.deactivate) throw RPC_ERRORS.invalidAlarm;
  if (action === AlarmAction.activate && !isKnown) throw RPC_ERRORS.invalidAlarm;
}

/** Formats an alarm like gogo/protobuf, which omits unset fields and ends each field with a space. */
function goText({ memberId, alarm }: AlarmMember): string {
  const id = memberId === 0n ? "" : `memberID:${memberId} `;
  const name =
    alarm === AlarmType.nospace ? "NOSPACE" : alarm === AlarmType.corrupt ? "CORRUPT" : String(alarm);
  return `${id}alarm:${name} `;
}
