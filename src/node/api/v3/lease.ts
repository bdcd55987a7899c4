/** `etcdserverpb.Lease`. Source: etcd `server/etcdserver/api/v3rpc/lease.go`, `server/etcdserver/v3_server.go`. */

import { StepMeter, type Steps } from "#lib/limits/steps.ts";
import type { Caller } from "#node/state/auth/caller.ts";
import { checkRenewal } from "#node/state/permissions.ts";
import type { Call, ServerStream } from "#wire/grpc/service.ts";
import type {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
} from "#wire/proto/gen/rpc.ts";
import { Lease, newLeaseTimeToLiveResponse } from "#wire/proto/gen/rpc.ts";
import { type Message, withList } from "#wire/proto/pieces.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import { needsLeader } from "./call-checks.ts";
import type { V3Context } from "./context.ts";
import { KeepAliveStream } from "./keep-alive-stream.ts";

/** The objects that hold one item of a list. */
const ITEM_BYTES = 100;

/** The method table completes the headers of grants and revocations. */
export class Leases {
  readonly #context: V3Context;

  constructor(context: V3Context) {
    this.#context = context;
  }

  grant(request: LeaseGrantRequest, call: Call): Promise<LeaseGrantResponse> {
    return this.#context.proposer.propose(
      "leaseGrant",
      { ...request, id: request.id || this.#newId() },
      call,
    );
  }

  revoke(request: LeaseRevokeRequest, call: Call): Promise<LeaseRevokeResponse> {
    return this.#context.proposer.propose("leaseRevoke", request, call);
  }

  async timeToLive(request: LeaseTimeToLiveRequest, call: Call): Promise<Message> {
    const { node } = this.#context;
    const before = node.machine.auth.revision;
    const caller = await this.#userOf(call);
    // Listing the keys of a lease requires read permission for each key.
    if (request.keys) await call.lane.inSlices(this.#checkKeys(caller, [request.id]));
    const { ttl, grantedTtl, keys } = await this.#context.leases.leaseTimeToLive(request.id, request.keys);
    const { auth } = node.machine;
    if (request.keys && auth.isEnabled && auth.revision !== before) throw RPC_ERRORS.authOldRevision;
    const { encodeResponse: encode } = Lease.LeaseTimeToLive;
    const head = encode({
      header: this.#context.headers.filled(),
      id: request.id,
      ttl,
      grantedTtl,
      keys: [],
    });
    if (keys.length === 0) return head;
    return call.lane.inSlices(
      withList(head, keys, (some) => encode(newLeaseTimeToLiveResponse({ keys: some }))),
    );
  }

  /** Lists the leases in order of expiry. */
  async list(call: Call): Promise<Message> {
    const caller = await this.#userOf(call);
    const ids = await call.lane.inSlices(this.#context.node.machine.lessor.list());
    await call.lane.inSlices(this.#checkKeys(caller, ids));
    const { encodeResponse: encode } = Lease.LeaseLeases;
    const head = encode({ header: this.#context.headers.filled(), leases: [] });
    return call.lane.inSlices(
      withList(head, ids, (some) => encode({ header: undefined, leases: some.map((id) => ({ id })) })),
    );
  }

  /** Estimates the memory for the keys of a lease. */
  keyBytes(id: bigint): number {
    let bytes = 0;
    for (const key of this.#context.node.machine.lessor.keysOf(id) ?? []) bytes += ITEM_BYTES + key.length;
    return bytes;
  }

  /** Estimates the memory for the list of all leases. */
  listBytes(): number {
    return this.#context.node.machine.lessor.size * ITEM_BYTES;
  }

  keepAlive(stream: ServerStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>): void {
    const { headers, streams, logger } = this.#context;
    const opened = new KeepAliveStream(stream, {
      headers,
      logger,
      renew: (id) => this.#renew(id, stream.call),
      onClose: (closed) => streams.delete(closed),
    });
    streams.add(opened, needsLeader(stream.call));
    opened.start();
  }

  #renew(id: bigint, call: Call): Promise<number> {
    const { node } = this.#context;
    return node.machine.auth.isEnabled ? this.#renewAs(id, call) : this.#context.leases.leaseKeepAlive(id);
  }

  async #renewAs(id: bigint, call: Call): Promise<number> {
    const { node, authenticator } = this.#context;
    checkRenewal(node.machine, await authenticator.callerOf(call), id);
    return this.#context.leases.leaseKeepAlive(id);
  }

  /** @throws RpcError userEmpty, invalidAuthToken */
  async #userOf(call: Call): Promise<Caller> {
    const { node, authenticator } = this.#context;
    const caller = await authenticator.callerOf(call);
    node.machine.auth.checkUser(caller);
    return caller;
  }

  *#checkKeys(caller: Caller, ids: readonly bigint[]): Steps<void> {
    const { auth, lessor } = this.#context.node.machine;
    if (!auth.isEnabled) return;
    const meter = new StepMeter();
    for (const id of ids)
      for (const key of lessor.keysOf(id) ?? []) {
        auth.checkKey(caller, "read", key);
        if (meter.ends(key.length)) yield;
      }
  }

  /** Returns an id that is positive as an int64. */
  #newId(): bigint {
    let id = 0n;
    while (id === 0n) id = BigInt.asUintN(63, this.#context.node.nextRequestId());
    return id;
  }
}
