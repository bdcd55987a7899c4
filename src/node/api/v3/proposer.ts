/**
 * Checks quota, identity and permissions before it proposes a request. Every member applies each log entry, so requests
 * that could fail on only some members are also rejected here. Source: etcd `server/etcdserver/v3_server.go`
 * (processInternalRaftRequestOnce), `server/etcdserver/api/v3rpc/quota.go`.
 */

import { create } from "@bufbuild/protobuf";
import {
  AlarmRequest_AlarmAction,
  AlarmRequestSchema,
  AlarmType,
  type RequestOp,
  type TxnRequest,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { V3Kind, V3Requests, V3Responses } from "#etcd-api/proto/v3-requests.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import { type AuthCaller, NOBODY } from "#etcd-core/state/auth/caller.ts";
import type { V3Command } from "#etcd-core/state/command.ts";
import { checkProposal, needsCurrentAuthState } from "#etcd-core/state/permissions.ts";
import { runRareWork } from "#lib/limits/one-at-a-time.ts";
import type { Authenticator } from "./authenticator.ts";
import type { RequestTimers } from "./request-timers.ts";
import type { V3Node } from "./v3-node.ts";

/**
 * Entries of these kinds are quick to apply, or their methods estimate the time. Any other kind may read a whole table
 * or sync a file, and is therefore treated as rare work.
 */
const FREQUENT: ReadonlySet<V3Kind> = new Set(["put", "deleteRange", "txn", "leaseGrant", "leaseRevoke"]);

export class Proposer {
  readonly #node: V3Node;
  readonly #authenticator: Authenticator;
  readonly #timers: RequestTimers;

  constructor(node: V3Node, authenticator: Authenticator, timers: RequestTimers) {
    this.#node = node;
    this.#authenticator = authenticator;
    this.#timers = timers;
  }

  /** Checks and proposes a request. @throws RpcError, synchronously or as a rejected promise. */
  propose<K extends V3Kind>(kind: K, request: V3Requests[K], call: ServerCall): Promise<V3Responses[K]> {
    const propose = (): Promise<V3Responses[K]> => this.#propose(kind, request, call);
    return this.#timers.timeRequest(kind, FREQUENT.has(kind) ? propose : () => runRareWork(call, propose));
  }

  #propose<K extends V3Kind>(kind: K, request: V3Requests[K], call: ServerCall): Promise<V3Responses[K]> {
    const { machine } = this.#node;
    // The compiler cannot infer that a generic kind and its request form a member of the union.
    const command = { kind, request } as unknown as V3Command;
    if (!machine.isWithinQuota(command)) return this.#rejectForSpace();
    if (machine.auth.isEnabled) return this.#proposeAs(command, kind, request, call);
    if (command.kind === "txn" && readsRevisions(command.request))
      return this.#proposeChecked(command, kind, request);
    return this.#node.propose(kind, request);
  }

  async #proposeAs<K extends V3Kind>(
    command: V3Command,
    kind: K,
    request: V3Requests[K],
    call: ServerCall,
  ): Promise<V3Responses[K]> {
    let caller = await this.#authenticator.identifyCaller(call);
    const isChecked = !needsCurrentAuthState(command) && passes(() => this.#check(command, caller));
    if (!isChecked) {
      // This member may be behind. Catch up and check again, to see permissions that were just granted or revoked.
      await this.#catchUp();
      caller = await this.#authenticator.identifyCaller(call);
      this.#check(command, caller);
    }
    return this.#node.propose(kind, request, caller === NOBODY ? undefined : caller);
  }

  async #proposeChecked<K extends V3Kind>(
    command: V3Command,
    kind: K,
    request: V3Requests[K],
  ): Promise<V3Responses[K]> {
    if (!passes(() => this.#check(command, NOBODY))) {
      await this.#catchUp();
      this.#check(command, NOBODY);
    }
    return this.#node.propose(kind, request);
  }

  /** Waits for a linearizable read. A leader change fails the read but should not fail the proposal, so it retries. */
  async #catchUp(): Promise<void> {
    for (;;) {
      try {
        return await this.#node.linearize();
      } catch (error) {
        if (error !== RPC_ERRORS.leaderChanged) throw error;
      }
    }
  }

  /** @throws RpcError if applying the command to the current state would fail. */
  #check(command: V3Command, caller: AuthCaller): void {
    const { machine } = this.#node;
    checkProposal(machine, caller, command);
    if (command.kind !== "txn" || !readsRevisions(command.request)) return;
    machine.kv.checkTxnNow(command.request);
  }

  /** Raises the NOSPACE alarm in the cluster, and then rejects the request. */
  async #rejectForSpace(): Promise<never> {
    try {
      await this.#node.propose(
        "alarm",
        create(AlarmRequestSchema, {
          action: AlarmRequest_AlarmAction.ACTIVATE,
          memberID: this.#node.memberId,
          alarm: AlarmType.NOSPACE,
        }),
      );
    } catch (error) {
      // Ignore a failure, because the next rejected request tries to raise the alarm again.
      if (!(error instanceof RpcError)) throw error;
    }
    throw RPC_ERRORS.noSpace;
  }
}

function passes(check: () => void): boolean {
  try {
    check();
    return true;
  } catch (error) {
    if (error instanceof RpcError) return false;
    throw error;
  }
}

/**
 * Whether a top-level range asks for a specific revision, which can fail. Members that do not send the response skip
 * top-level ranges, so they would not see that failure.
 */
function readsRevisions({ success, failure }: TxnRequest): boolean {
  return success.some(readsRevision) || failure.some(readsRevision);
}

const readsRevision = ({ request }: RequestOp): boolean =>
  request.case === "requestRange" && request.value.revision !== 0n;
