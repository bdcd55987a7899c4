/** `etcdserverpb.Lease`. Source: etcd `server/etcdserver/api/v3rpc/lease.go`, `server/etcdserver/v3_server.go`. */

import { create } from "@bufbuild/protobuf";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  Lease,
  type LeaseGrantRequest,
  LeaseGrantRequestSchema,
  type LeaseGrantResponse,
  LeaseLeasesResponseSchema,
  type LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { type EncodedMessage, encodeWithList, Pieces } from "#etcd-api/proto/pieces.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import type { AuthCaller } from "#etcd-core/state/auth/caller.ts";
import { checkRenewal } from "#etcd-core/state/permissions.ts";
import { StepMeter, type Steps } from "#lib/limits/steps.ts";
import type { V3Context } from "./context.ts";
import { KeepAliveStream } from "./keep-alive-stream.ts";
import type { MethodTable } from "./method-table.ts";

/** The estimated bytes for the objects that hold one item of a list. */
const ITEM_BYTES = 100;

export function addLeaseService(table: MethodTable, context: V3Context): void {
  const { node, leases, authenticator, proposer } = context;
  table.unaryWithHeader(Lease.method.leaseGrant, (request, call) => grantLease(context, request, call));
  table.unaryWithHeader(Lease.method.leaseRevoke, (request, call) =>
    proposer.propose("leaseRevoke", request, call),
  );
  table.unary(Lease.method.leaseTimeToLive, (request, call) => getTimeToLive(context, request, call), {
    estimate: ({ ID, keys }) => (keys ? estimateKeyBytes(context, ID) : 0),
  });
  table.unary(Lease.method.leaseLeases, (_request, call) => listLeases(context, call), {
    estimate: () => node.machine.lessor.size * ITEM_BYTES,
  });
  table.bidiStream(Lease.method.leaseKeepAlive, (stream) => {
    const renewAsCaller = async (id: bigint): Promise<number> => {
      checkRenewal(node.machine, await authenticator.identifyCaller(stream.call), id);
      return leases.leaseKeepAlive(id);
    };
    const renew = (id: bigint): Promise<number> =>
      node.machine.auth.isEnabled ? renewAsCaller(id) : leases.leaseKeepAlive(id);
    new KeepAliveStream(stream, context, renew).start();
  });
}

/**
 * Grants a lease. If the requested ID is 0, generates an ID that is positive as an int64.
 * @throws RpcError, synchronously or as a rejected promise.
 */
export function grantLease(
  { node, proposer }: V3Context,
  { ID: wanted, TTL }: Pick<LeaseGrantRequest, "ID" | "TTL">,
  call: ServerCall,
): Promise<LeaseGrantResponse> {
  let id = wanted;
  while (id === 0n) id = BigInt.asUintN(63, node.nextRequestId());
  return proposer.propose("leaseGrant", create(LeaseGrantRequestSchema, { ID: id, TTL }), call);
}

async function getTimeToLive(
  context: V3Context,
  request: LeaseTimeToLiveRequest,
  call: ServerCall,
): Promise<EncodedMessage> {
  const { node, leases, authenticator, headers } = context;
  const before = node.machine.auth.revision;
  const caller = await authenticator.requireUser(call);
  // Listing the keys of a lease requires read permission for each key.
  if (request.keys) await call.lane.runInSlices(checkKeys(context, caller, [request.ID]));
  const { ttl, grantedTtl, keys } = await leases.leaseTimeToLive(request.ID, request.keys);
  const { auth } = node.machine;
  if (request.keys && auth.isEnabled && auth.revision !== before) throw RPC_ERRORS.authOldRevision;
  const head = encodeMessage(LeaseTimeToLiveResponseSchema, {
    header: headers.fill(),
    ID: request.ID,
    TTL: BigInt(ttl),
    grantedTTL: BigInt(grantedTtl),
  });
  if (keys.length === 0) return head;
  return call.lane.runInSlices(encodeWithKeys(head, keys));
}

/** Shares long keys with the response. The protobuf library would copy them, and use more memory than was reserved. */
function* encodeWithKeys(head: Uint8Array, keys: readonly Uint8Array[]): Steps<Pieces> {
  const meter = new StepMeter();
  const pieces = new Pieces();
  pieces.appendRaw(head);
  for (const key of keys) {
    pieces.appendField(LeaseTimeToLiveResponseSchema.field.keys.number, key);
    if (meter.shouldYield(key.length)) yield;
  }
  return pieces;
}

/** Lists the leases in order of expiry. */
async function listLeases(context: V3Context, call: ServerCall): Promise<EncodedMessage> {
  const caller = await context.authenticator.requireUser(call);
  const ids = await call.lane.runInSlices(context.node.machine.lessor.list());
  await call.lane.runInSlices(checkKeys(context, caller, ids));
  const head = encodeMessage(LeaseLeasesResponseSchema, { header: context.headers.fill() });
  return call.lane.runInSlices(
    encodeWithList(head, ids, (some) =>
      encodeMessage(LeaseLeasesResponseSchema, { leases: some.map((id) => ({ ID: id })) }),
    ),
  );
}

/** Estimates the memory for the keys of a lease. */
function estimateKeyBytes({ node }: V3Context, id: bigint): number {
  let bytes = 0;
  for (const key of node.machine.lessor.listKeys(id) ?? []) bytes += ITEM_BYTES + key.length;
  return bytes;
}

function* checkKeys({ node }: V3Context, caller: AuthCaller, ids: readonly bigint[]): Steps<void> {
  const { auth, lessor } = node.machine;
  if (!auth.isEnabled) return;
  const meter = new StepMeter();
  for (const id of ids)
    for (const key of lessor.listKeys(id) ?? []) {
      auth.checkKey(caller, "read", key);
      if (meter.shouldYield(key.length)) yield;
    }
}
