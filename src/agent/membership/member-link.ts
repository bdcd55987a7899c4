/** The one verified connection that carries a survey, the lock and a member change. No call is retried. */

import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { JOIN_RECORD_KEY, parseJoinRecord } from "#discovery-api/health/join-record.ts";
import { listVoters } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import type { EtcdClient } from "#etcd-api/client/etcd-client.ts";
import { createUnavailableError, EtcdError } from "#etcd-api/client/etcd-error.ts";
import { EtcdKeyspace } from "#etcd-api/client/etcd-keyspace.ts";
import type { TxnOperation } from "#etcd-api/client/keyspace.ts";
import type { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { toNumber } from "#etcd-api/proto/codec.ts";
import { Cluster, Lease, Maintenance } from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatId, toNumericId, withHexId } from "#etcd-api/proto/member-id.ts";
import type { RpcMethod } from "#etcd-api/proto/rpc-method.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { classifyClientFailure } from "../member/cluster-access.ts";
import { toMember } from "../member/read-cluster.ts";
import { getAlarmAdvice, JOIN_LOCK_KEY } from "../rules/membership/cluster-keys.ts";
import { explainAccessFailure } from "../rules/membership/explain-access-failure.ts";
import type { JoinLock, Survey } from "../rules/membership/survey.ts";
import { LOCK_TTL_SECONDS } from "./replacement.ts";
import type { Leadership } from "./stuck-leader.ts";

const TIMEOUT_MS = 5000;

/**
 * Its methods throw the errors of `RunningCluster`. After a failure, the only call that it still sends is the lease
 * revocation that frees the lock early.
 */
export class MemberLink {
  readonly connection: MemberConnection;
  /** Why the link must not be used again. */
  failure: string | undefined;
  readonly #keys: EtcdKeyspace;

  constructor(connection: MemberConnection) {
    this.connection = connection;
    this.#keys = new EtcdKeyspace({ call: this.#call, stream: rejectWatch, close: () => connection.close() });
  }

  get memberId(): string | undefined {
    const { identity } = this.connection;
    return identity && formatId(identity.memberId);
  }

  /** Calls the member. @param problem The start of the error message, as for `withClusterErrors`. */
  call<I extends DescMessage, O extends DescMessage>(
    problem: string | undefined,
    method: RpcMethod<I, O>,
    request: MessageInitShape<I>,
    timeoutMs = TIMEOUT_MS,
  ): Promise<MessageShape<O>> {
    return withClusterErrors(problem, this.#call(method, request, { timeoutMs }));
  }

  async remove(id: string, timeoutMs: number): Promise<void> {
    const problem = `cannot remove member ${id}`;
    await this.call(problem, Cluster.method.memberRemove, { ID: toNumericId(id) }, timeoutMs);
  }

  /**
   * Reads the join record, the members and the status. etcd 3.4 has no linearizable member list, so the record comes
   * first: after a linearizable read, the same member's list is up to date.
   */
  async read(): Promise<
    Pick<Survey, "members" | "record" | "alarm" | "term"> & { readonly leaderId: string }
  > {
    const record = parseJoinRecord(await this.get(JOIN_RECORD_KEY));
    const { members } = await this.call(undefined, Cluster.method.memberList, { linearizable: true });
    const { leader, raftTerm, errors } = await this.call(undefined, Maintenance.method.status, {});
    return {
      members: members.map(toMember).map(withHexId),
      record,
      alarm: getAlarmAdvice(errors),
      term: toNumber(raftTerm),
      leaderId: formatId(leader),
    };
  }

  /** Returns the key's value, or "" if the key does not exist. */
  async get(key: string): Promise<string> {
    const { pairs } = await withClusterErrors(undefined, this.#keys.range({ key }, TIMEOUT_MS));
    return pairs[0]?.value ?? "";
  }

  async put(key: string, value: string): Promise<void> {
    const txn = this.#keys.txn({ compare: [], success: [{ type: "put", key, value }] }, TIMEOUT_MS);
    await withClusterErrors(`cannot write ${key}`, txn);
  }

  /** Takes the cluster's lock. Returns undefined if another machine holds it. */
  async tryLock(): Promise<JoinLock | undefined> {
    const locking = this.#keys.tryLock(JOIN_LOCK_KEY, LOCK_TTL_SECONDS, TIMEOUT_MS);
    const held = await withClusterErrors(`cannot lock ${JOIN_LOCK_KEY}`, locking);
    if (held === undefined) return undefined;
    return {
      release: () => held.release(),
      write: async (record) => {
        const key = JOIN_RECORD_KEY;
        const change: TxnOperation =
          record === undefined
            ? { type: "delete", key }
            : { type: "put", key, value: JSON.stringify(record) };
        const txn = this.#keys.txn({ compare: [held.fence], success: [change] }, TIMEOUT_MS);
        if (!(await withClusterErrors(`cannot write ${key}`, txn)).succeeded)
          throw new EnvironmentError(
            "lock_lost",
            "the lock has expired, so this machine checks the members again",
          );
      },
    };
  }

  /** Describes the cluster for `StuckLeader`. */
  describeLeadership(
    members: readonly ReportedMember[],
    answering: ReadonlySet<string>,
    leavingId?: string,
  ): Leadership {
    return {
      leaderId: this.memberId,
      voters: listVoters(members).map(({ id }) => id),
      answering,
      leavingId,
      moveTo: (targetId) =>
        this.call(undefined, Maintenance.method.moveLeader, { targetID: toNumericId(targetId) }),
    };
  }

  readonly #call: EtcdClient["call"] = async (method, request, { timeoutMs }) => {
    if (this.failure !== undefined && method.name !== Lease.method.leaseRevoke.name)
      throw createUnavailableError(this.failure);
    try {
      return await this.connection.call(method, request, performance.now() + timeoutMs);
    } catch (error) {
      if (error instanceof EtcdError && error.outcome !== "rejected") this.failure ??= error.message;
      throw error;
    }
  };
}

function rejectWatch(): never {
  throw createUnavailableError("a joining machine does not watch keys");
}

const DENIALS = [
  "authFailed",
  "userEmpty",
  "permissionDenied",
  "noPasswordUser",
  "maintenanceUserEmpty",
  "maintenancePermissionDenied",
] as const;

/**
 * Awaits a call to a member, and converts its `EtcdError` to one of the errors of `RunningCluster`.
 * @param problem The start of the error message. If it is undefined, the message is derived from the failure.
 */
export async function withClusterErrors<T>(problem: string | undefined, call: Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (cause) {
    if (!(cause instanceof EtcdError)) throw cause;
    if (DENIALS.some((name) => cause.is(name))) {
      const advice =
        "set ETCDCTL_USER and ETCDCTL_PASSWORD, or ETCDCTL_CERT and ETCDCTL_KEY, for a user with the root role";
      throw new RefusedError("join_denied", `the cluster denies access to its member API: ${cause.message}`, {
        advice,
        cause,
      });
    }
    if (problem === undefined) throw explainAccessFailure([classifyClientFailure(cause)], { cause });
    const code = cause.is("unhealthy") || cause.is("notEnoughStarted") ? "unhealthy" : "unavailable";
    throw new EnvironmentError(code, `${problem}: ${cause.message}`, { cause });
  }
}
