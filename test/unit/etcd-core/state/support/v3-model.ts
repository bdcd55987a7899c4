/** Random histories of v3 requests, and the state that a member must show after each of their entries. */

import { buffer } from "node:stream/consumers";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { decodeMessage, encodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { type KeyValue, KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { InternalRaftRequestSchema } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import { catchRpcError, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { BboltDatabase } from "#etcd-core/bbolt/database.ts";
import { checkTxn } from "#etcd-core/state/mvcc/txn-check.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import { BUCKETS, type StoredRevision } from "#etcd-core/storage/backend.ts";
import { computeKvHash } from "#etcd-core/storage/hashes.ts";
import { decodeRevisionKey } from "#etcd-core/storage/revision-key.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";
import * as arbitrary from "../mvcc/support/arbitrary.ts";
import { Model } from "../mvcc/support/model.ts";
import { buildDelete, buildPut, buildRange } from "../mvcc/support/requests.ts";

export type Request = MessageInitShape<typeof InternalRaftRequestSchema>;

/** All that clients and other members can see of a keyspace and its leases, and the names of its users and roles. */
export interface V3State {
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: readonly string[];
  /** The keys at the oldest revision that can be read. */
  readonly oldestKeys: readonly string[];
  /** The events of a watch from the oldest revision on. */
  readonly events: readonly string[];
  /** Each lease with its keys. */
  readonly leases: readonly string[];
  readonly users: readonly string[];
  readonly roles: readonly string[];
  /** HashKV at the oldest and the current revision. */
  readonly hashes: readonly number[];
}

const lease = fc.constantFrom(...arbitrary.LEASES);
const write: fc.Arbitrary<Request> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.tuple(arbitrary.key, fc.nat()).map(([key, n]) => ({ put: buildPut(key, `v${n}`) })),
  },
  { weight: 4, arbitrary: arbitrary.key.map((key) => ({ deleteRange: buildDelete(key) })) },
  { weight: 3, arbitrary: arbitrary.put.map((put) => ({ put })) },
  arbitrary.deleteRange.map((deleteRange) => ({ deleteRange })),
  arbitrary.txn
    .filter((txn) => catchRpcError(() => checkTxn(txn, 128)) === undefined)
    .map((txn) => ({ txn })),
  { weight: 2, arbitrary: lease.map((ID) => ({ leaseGrant: { ID, TTL: 60n } })) },
  lease.map((ID) => ({ leaseRevoke: { ID } })),
);

/** Returns puts, deletions, transactions and lease requests on a few keys. Some of them will be rejected. */
export function drawWrites(seed: number, count: number): Promise<Request[]> {
  return fc.sample<Request>(write, { seed, numRuns: count, plugins: [fc.unbiased()] });
}

/** Applies one log entry, as a follower does. */
export function applyEntry(machine: V3Machine, request: Request, index: number, now = 0): void {
  machine.apply(create(InternalRaftRequestSchema, request), { index, now, isServing: false });
  machine.backend.setConsistentIndex(index, 1);
}

/** Keeps every revision, and never works in steps. */
export class V3Model {
  readonly #leases = new Set<bigint>();
  readonly #users = new Set<string>();
  readonly #roles = new Set<string>();
  readonly #keys = new Model(this.#leases);
  #state: V3State | undefined;

  get revision(): number {
    return this.#keys.revision;
  }

  get state(): V3State {
    this.#state ??= this.#describe();
    return this.#state;
  }

  apply(fields: Request): void {
    const request = create(InternalRaftRequestSchema, fields);
    const { put, deleteRange, txn, compaction, leaseGrant, leaseRevoke } = request;
    const { authUserAdd, authUserDelete, authRoleAdd, authRoleDelete } = request;
    const keys = this.#keys;
    this.#state = undefined;
    try {
      if (put) keys.put(put);
      if (deleteRange) keys.deleteRange(deleteRange);
      if (txn) keys.txn(txn, false);
      if (compaction) keys.compact(toNumber(compaction.revision));
      if (leaseGrant) this.#leases.add(leaseGrant.ID);
      if (leaseRevoke && this.#leases.delete(leaseRevoke.ID)) keys.deleteKeys(this.#findKeys(leaseRevoke.ID));
      if (authUserAdd) this.#users.add(authUserAdd.name);
      if (authUserDelete) this.#users.delete(authUserDelete.name);
      if (authRoleAdd) this.#roles.add(authRoleAdd.name);
      if (authRoleDelete) this.#roles.delete(authRoleDelete.role);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
    }
  }

  #findKeys(id: bigint): string[] {
    const leased = this.#keys.all(this.revision).filter((kv) => kv.lease === id);
    return leased.map(({ key }) => decodeLatin1(key));
  }

  #describe(): V3State {
    const { revision, compactRevision, history } = this.#keys;
    const oldest = Math.max(1, compactRevision);
    const stored = history.map(({ main, sub, key, kv }): StoredRevision => {
      const value = encodeMessage(KeyValueSchema, kv ?? create(KeyValueSchema, { key: encodeLatin1(key) }));
      return { main, sub, isTombstone: kv === undefined, value };
    });
    const everything = {
      revisions: (from = 0) => stored.filter(({ main }) => main >= from),
      entries: () => [],
    };
    return {
      revision,
      compactRevision,
      keys: this.#keys.all(revision).map(describeKey),
      oldestKeys: this.#keys.all(oldest).map(describeKey),
      events: everything.revisions(oldest).map(({ main, value }) => describeEvent(main, value)),
      leases: [...this.#leases].map((id) => `${id}: ${this.#findKeys(id).join(" ")}`).toSorted(),
      users: [...this.#users].toSorted(),
      roles: [...this.#roles].toSorted(),
      hashes: [oldest, revision].map((at) => computeKvHash(everything, at, compactRevision)),
    };
  }
}

/** Reads the state as a member's clients do. The hashes come from the backend, and the rest from the index. */
export async function readState({ kv, lessor, auth, backend }: V3Machine): Promise<V3State> {
  const { revision, compactRevision } = kv;
  const oldest = Math.max(1, compactRevision);
  const listKeys = (at: number): string[] => {
    const { kvs } = kv.range(buildRange("\0", "\0", { revision: BigInt(at) }));
    return kvs.map((found) => describeKey(decodeMessage(KeyValueSchema, found)));
  };
  const view = backend.takeView();
  try {
    return {
      revision,
      compactRevision,
      keys: listKeys(revision),
      oldestKeys: listKeys(oldest),
      events: [...kv.readChangesSince(oldest)].map(({ main, stored }) => describeEvent(main, stored)),
      leases: runToEnd(lessor.list())
        .map((id) => `${id}: ${lessor.listKeys(id)?.toSorted().join(" ")}`)
        .toSorted(),
      users: auth.userNames,
      roles: auth.roleNames,
      hashes: [await view.hashKv(oldest, compactRevision), await view.hashKv(revision, compactRevision)],
    };
  } finally {
    view.close();
  }
}

/** Returns the bbolt file that the Snapshot request or a leader would send now. */
export async function takeSnapshot({ backend }: V3Machine): Promise<Buffer> {
  const view = backend.takeView();
  try {
    const { chunks } = await view.streamBboltFile();
    return await buffer(chunks);
  } finally {
    view.close();
  }
}

/** Loads a bbolt file into memory. */
export function loadSnapshot(bytes: Uint8Array): MemoryBackend {
  const read = (at: number, length: number): Uint8Array => bytes.subarray(at, at + length);
  const file = new BboltDatabase({ name: "the snapshot", size: bytes.length, read });
  const backend = new MemoryBackend();
  for (const { key, value } of file.items("key")) {
    const { main, sub, isTombstone } = decodeRevisionKey(key);
    backend.putRevision(main, sub, isTombstone, value);
  }
  for (const bucket of BUCKETS)
    for (const { key, value } of file.items(bucket)) backend.put(bucket, decodeLatin1(key), value);
  return backend;
}

/** Large values are shortened, because the hashes cover them. */
function describeKey({ key, value, createRevision, modRevision, version, lease: id }: KeyValue): string {
  const pair = JSON.stringify(`${decodeLatin1(key)}=${decodeLatin1(value.subarray(0, 16))}`);
  return `${pair} created ${createRevision} modified ${modRevision} version ${version} lease ${id}`;
}

const describeEvent = (main: number, stored: Uint8Array): string =>
  `${main} ${describeKey(decodeMessage(KeyValueSchema, stored))}`;
