/**
 * `v3electionpb.Election`. Source: etcd `server/etcdserver/api/v3election/election.go`,
 * `client/v3/concurrency/election.go`.
 */

import { create } from "@bufbuild/protobuf";
import {
  type CampaignRequest,
  Election,
  type LeaderKey,
  LeaderKeySchema,
} from "#etcd-api/proto/gen/election_pb.ts";
import type { KeyValue } from "#etcd-api/proto/gen/kv_pb.ts";
import { type ResponseHeader } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import type { V3Context } from "../context.ts";
import { holdRequest } from "../hold-request.ts";
import type { MethodTable } from "../method-table.ts";
import { servePaced } from "../paced-writer.ts";
import {
  awaitKeyRemoval,
  buildEnqueueTxn,
  buildIfCreatedAtTxn,
  buildOldestKeyRequest,
  getEnqueuedRevision,
  getFirstKeyValue,
  isCancellation,
  type LockQueue,
  type Op,
} from "./lock-queue.ts";
import { observeLeader } from "./observe-leader.ts";

export function addElectionService(table: MethodTable, queue: LockQueue, context: V3Context): void {
  table.unary(Election.method.campaign, (request, call) =>
    holdRequest(request, call, (held) =>
      queue.withLease(held.lease, call, (lease) => campaign(queue, { ...held, lease }, call)),
    ),
  );

  table.unary(Election.method.proclaim, ({ leader, value }, call) => {
    if (leader === undefined) throw RPC_ERRORS.leaderFieldMissing;
    return queue.withLease(leader.lease, call, async (lease) => ({
      header: await proclaim(queue, { ...leader, lease }, value, call),
    }));
  });

  table.unary(Election.method.leader, async ({ name }, call) => {
    const { header, found } = await queue.findFirst(buildOldestKeyRequest(toKeyPrefix(name)), call);
    if (found === undefined) throw RPC_ERRORS.electionNoLeader;
    return { header, kv: found };
  });

  table.unary(Election.method.resign, async ({ leader }, call) => {
    if (leader === undefined) throw RPC_ERRORS.leaderFieldMissing;
    return { header: await resign(queue, leader, call) };
  });

  table.serverStream(Election.method.observe, (request, stream) => {
    void holdRequest(request, stream.call, ({ name }) =>
      servePaced(context, stream, (writer) => observeLeader(context, queue, toKeyPrefix(name), writer)),
    );
  });
}

async function campaign(
  queue: LockQueue,
  { name, lease, value }: CampaignRequest,
  call: ServerCall,
): Promise<{ header: ResponseHeader; leader: LeaderKey }> {
  const prefix = toKeyPrefix(name);
  const key = encodeLatin1(`${prefix}${lease.toString(16)}`);
  const { header, rev, hasOtherValue } = await enqueue(queue, key, value, lease, call);
  const leader = create(LeaderKeySchema, { name, key, rev, lease });
  let isValueSet = !hasOtherValue;
  try {
    if (!isValueSet) await proclaim(queue, leader, value, call);
    isValueSet = true;
    await queue.waitDeletes(prefix, leader.rev - 1n, call);
  } catch (error) {
    if (!isValueSet || isCancellation(error)) await awaitKeyRemoval(resign(queue, leader, call));
    throw error;
  }
  return { header, leader };
}

/** Creates the candidate's key. This is a separate function, so that the candidate does not keep an earlier value. */
async function enqueue(
  queue: LockQueue,
  key: Uint8Array,
  value: Uint8Array,
  lease: bigint,
  call: ServerCall,
): Promise<{ header: ResponseHeader; rev: bigint; hasOtherValue: boolean }> {
  const { header, found } = await queue.txn(buildEnqueueTxn(key, value, lease), call);
  const existing = getFirstKeyValue(found, 0);
  const hasOtherValue = existing !== undefined && !hasValue(existing, value);
  return { header, rev: getEnqueuedRevision(found, header), hasOtherValue };
}

async function proclaim(
  queue: LockQueue,
  leader: LeaderKey,
  value: Uint8Array,
  call: ServerCall,
): Promise<ResponseHeader> {
  const { key, rev, lease } = leader;
  const put: Op = { request: { case: "requestPut", value: { key, value, lease } } };
  const { header, found } = await queue.txn(buildIfCreatedAtTxn(key, rev, [put]), call);
  if (!found.succeeded) throw RPC_ERRORS.electionNotLeader;
  return header;
}

async function resign(queue: LockQueue, { key, rev }: LeaderKey, call: ServerCall): Promise<ResponseHeader> {
  const deletion: Op = { request: { case: "requestDeleteRange", value: { key } } };
  const { header } = await queue.txn(buildIfCreatedAtTxn(key, rev, [deletion]), call);
  return header;
}

const toKeyPrefix = (name: Uint8Array): string => `${decodeLatin1(name)}/`;

const hasValue = (kv: KeyValue, value: Uint8Array): boolean => Buffer.compare(kv.value, value) === 0;
