import { create } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { LeaseCheckpointSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { Lessor, type LessorOptions } from "#etcd-core/state/lease/lessor.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";

const OPTIONS: LessorOptions = { minTtl: 2, retryMs: 7000, checkpointMs: undefined, isCheckpointKept: false };
const CHECKPOINTS: LessorOptions = { ...OPTIONS, checkpointMs: 300_000, isCheckpointKept: true };

const createLessor = (options = OPTIONS, backend = new MemoryBackend()): Lessor =>
  new Lessor(backend, options);

function primary(options = OPTIONS, backend = new MemoryBackend()): Lessor {
  const lessor = createLessor(options, backend);
  lessor.promote(0, 0);
  return lessor;
}

const checkpoint = (ID: bigint, remainingTTL: bigint) => create(LeaseCheckpointSchema, { ID, remainingTTL });

test("a grant raises a TTL to the minimum, and rejects an excessive TTL or a duplicate or zero id", () => {
  const lessor = createLessor();
  expect(lessor.grant(1n, 60, 0)).toBe(60);
  expect(lessor.grant(2n, 1, 0)).toBe(2);
  expect(lessor.grant(3n, -5, 0)).toBe(2);
  expect(lessor.grant(4n, 9_000_000_000, 0)).toBe(9_000_000_000);
  expect(() => lessor.grant(1n, 60, 0)).toThrow(RPC_ERRORS.leaseExists);
  expect(() => lessor.grant(5n, 9_000_000_001, 0)).toThrow(RPC_ERRORS.leaseTtlTooLarge);
  expect(() => lessor.grant(0n, 60, 0)).toThrow(RPC_ERRORS.leaseNotFound);
  expect(runToEnd(lessor.list())).toHaveLength(4);
});

test("leases are stored in etcd's format and survive a restart", () => {
  const backend = new MemoryBackend();
  const lessor = createLessor(OPTIONS, backend);
  lessor.grant(0x694d_8f1a_2b3c_4d5en, 300, 0);
  lessor.grant(-2n, 5, 0);
  expect(backend.entries("lease").map(([key, value]) => [hex(encodeLatin1(key)), hex(value)])).toEqual([
    ["694d8f1a2b3c4d5e", "08de9af1d9a2e3e3a66910ac02"],
    ["fffffffffffffffe", "08feffffffffffffffff011005"],
  ]);
  const again = createLessor({ ...OPTIONS, minTtl: 10 }, backend);
  expect(runToEnd(again.list())).toEqual([-2n, 0x694d_8f1a_2b3c_4d5en]);
  expect(again.timeToLive(-2n, 0)?.grantedTtl).toBe(10);
  again.revoke(-2n);
  expect(backend.entries("lease")).toHaveLength(1);
  expect(() => again.revoke(-2n)).toThrow(RPC_ERRORS.leaseNotFound);
});

test("a key belongs to the lease that it was attached to last", () => {
  const lessor = createLessor();
  lessor.grant(1n, 60, 0);
  lessor.grant(2n, 60, 0);
  for (const key of ["b", "a\xff", "a"]) lessor.attach(1n, key);
  expect(lessor.listKeys(1n)?.toSorted()).toEqual(["a", "a\xff", "b"]);
  lessor.attach(2n, "a");
  lessor.detach("b");
  lessor.detach("nobody's");
  expect(lessor.listKeys(1n)).toEqual(["a\xff"]);
  expect(lessor.listKeys(2n)).toEqual(["a"]);
  expect(lessor.listKeys(3n)).toBeUndefined();
  lessor.revoke(2n);
  // The key's previous lease is revoked, so attach() has nothing to detach it from.
  lessor.attach(1n, "a");
  expect(lessor.listKeys(1n)?.toSorted()).toEqual(["a", "a\xff"]);
});

test("a lessor that is not primary neither renews nor expires leases", () => {
  const lessor = createLessor();
  lessor.grant(1n, 2, 0);
  expect(lessor.renew(1n, 0)).toEqual({ type: "notPrimary" });
  expect(lessor.takeExpired(1e12)).toEqual([]);
  expect(lessor.timeToLive(1n, 0)).toEqual({ ttl: Number.MAX_SAFE_INTEGER, grantedTtl: 2 });
});

test("a lease expires after its TTL unless renewed, and is reported again until it is revoked", () => {
  const lessor = primary();
  lessor.grant(1n, 10, 1000);
  lessor.grant(2n, 5, 1000);
  expect(lessor.takeExpired(5999)).toEqual([]);
  expect(lessor.renew(2n, 5999)).toEqual({ type: "renewed", ttl: 5 });
  expect(lessor.takeExpired(10_998)).toEqual([]);
  expect(lessor.timeToLive(1n, 10_001)).toEqual({ ttl: 0, grantedTtl: 10 });
  expect(lessor.takeExpired(11_000)).toEqual([2n, 1n]);
  expect(lessor.renew(1n, 11_000)).toEqual({ type: "expired" });
  expect(lessor.takeExpired(17_999)).toEqual([]);
  lessor.revoke(2n);
  expect(lessor.takeExpired(18_000)).toEqual([1n]);
  lessor.revoke(1n);
  expect(lessor.takeExpired(1e9)).toEqual([]);
  expect(lessor.renew(1n, 1e9)).toEqual({ type: "notFound" });
  expect(lessor.timeToLive(1n, 1e9)).toBeUndefined();
});

test("an expired lease reports a negative TTL in whole seconds", () => {
  const lessor = primary();
  lessor.grant(1n, 2, 0);
  expect(lessor.timeToLive(1n, 2999)?.ttl).toBe(0);
  expect(lessor.timeToLive(1n, 4500)?.ttl).toBe(-2);
});

test("takeExpired returns at most 500 leases per call", () => {
  const lessor = primary();
  for (let id = 1n; id <= 700n; id += 1n) lessor.grant(id, 2, 0);
  expect(lessor.takeExpired(2000)).toHaveLength(500);
  expect(lessor.takeExpired(2000)).toHaveLength(200);
  expect(lessor.takeExpired(2000)).toHaveLength(0);
});

test("a new leader gives each lease its full TTL plus an election timeout", () => {
  const lessor = primary();
  lessor.grant(1n, 10, 0);
  lessor.demote();
  expect(lessor.isPrimary).toBe(false);
  expect(lessor.takeExpired(1e9)).toEqual([]);
  lessor.promote(1e9, 1000);
  expect(lessor.takeExpired(1e9 + 10_999)).toEqual([]);
  expect(lessor.timeToLive(1n, 1e9)?.ttl).toBe(11);
  // A renewal gives the lease only its own TTL, so it now expires sooner than it would have.
  expect(lessor.renew(1n, 1e9)).toEqual({ type: "renewed", ttl: 10 });
  expect(lessor.takeExpired(1e9 + 9999)).toEqual([]);
  expect(lessor.takeExpired(1e9 + 10_000)).toEqual([1n]);
});

test("leases are listed in the order in which they expire", () => {
  const lessor = primary();
  lessor.grant(3n, 30, 0);
  lessor.grant(2n, 20, 0);
  lessor.grant(1n, 20, 0);
  lessor.grant(5n, 20, 0);
  lessor.grant(4n, 15, 0);
  lessor.renew(4n, 12_000);
  expect(runToEnd(lessor.list())).toEqual([1n, 2n, 5n, 4n, 3n]);
});

test("with 1000 or more leases, at most 750 expire per second after a leader change", () => {
  const lessor = createLessor();
  for (let id = 1n; id <= 3000n; id += 1n) lessor.grant(id, 10, 0);
  lessor.promote(0, 0);
  const counts = Array.from({ length: 5 }, (_, second) => {
    let count = 0;
    for (let taken = lessor.takeExpired(9999 + second * 1000); taken.length > 0;) {
      count += taken.length;
      taken = lessor.takeExpired(9999 + second * 1000);
    }
    return count;
  });
  expect(counts).toEqual([0, 750, 750, 750, 750]);
  const few = createLessor();
  for (let id = 1n; id < 1000n; id += 1n) few.grant(id, 10, 0);
  few.promote(0, 0);
  expect([...few.takeExpired(10_000), ...few.takeExpired(10_000)]).toHaveLength(999);
});

test("a new leader resumes from a lease's checkpointed TTL, until a renewal clears it", () => {
  const lessor = primary(CHECKPOINTS);
  lessor.grant(1n, 1000, 0);
  lessor.grant(2n, 300, 0);
  expect(lessor.takeCheckpoints(299_999)).toEqual([]);
  expect(lessor.takeCheckpoints(300_000)).toEqual([checkpoint(1n, 700n)]);
  // The checkpoint was lost, and the next one is only due after another interval.
  expect(lessor.takeCheckpoints(599_999)).toEqual([]);
  expect(lessor.takeCheckpoints(600_000)).toEqual([checkpoint(1n, 400n)]);
  lessor.checkpoint(1n, 400, 600_000);
  lessor.checkpoint(7n, 400, 600_000);
  expect(lessor.renew(1n, 610_000)).toEqual({ type: "checkpointed" });
  lessor.demote();
  lessor.promote(700_000, 1000);
  expect(lessor.timeToLive(1n, 700_000)).toEqual({ ttl: 401, grantedTtl: 1000 });
  lessor.checkpoint(1n, 0, 700_000);
  expect(lessor.renew(1n, 700_000)).toEqual({ type: "renewed", ttl: 1000 });
  expect(lessor.takeCheckpoints(1_000_500)).toEqual([checkpoint(1n, 700n)]);
});

test("a recently renewed lease is not checkpointed until the next interval", () => {
  const lessor = primary(CHECKPOINTS);
  lessor.grant(1n, 1000, 0);
  lessor.renew(1n, 299_999);
  expect(lessor.takeCheckpoints(300_000)).toEqual([]);
  expect(lessor.takeCheckpoints(600_000)).toEqual([checkpoint(1n, 700n)]);
});

test("a lease is not renewed while a checkpoint is in flight, because a new leader would use it", () => {
  const lessor = primary(CHECKPOINTS);
  lessor.grant(1n, 1000, 0);
  expect(lessor.takeCheckpoints(300_000)).toHaveLength(1);
  expect(lessor.renew(1n, 300_001)).toEqual({ type: "checkpointed" });
  // No further checkpoint is sent after the entry that clears this one.
  expect(lessor.takeCheckpoints(600_001)).toEqual([]);
  lessor.checkpoint(1n, 700, 600_002);
  expect(lessor.renew(1n, 600_002)).toEqual({ type: "checkpointed" });
  lessor.checkpoint(1n, 0, 600_003);
  expect(lessor.renew(1n, 600_003)).toEqual({ type: "renewed", ttl: 1000 });
  expect(lessor.takeCheckpoints(900_003)).toEqual([checkpoint(1n, 700n)]);
  // A checkpoint from this member's earlier leadership is applied by now, or lost.
  lessor.demote();
  lessor.promote(900_004, 0);
  expect(lessor.renew(1n, 900_004)).toEqual({ type: "renewed", ttl: 1000 });
});

test("no more than 1000 checkpoints are taken at once", () => {
  const lessor = primary(CHECKPOINTS);
  for (let id = 1n; id <= 1500n; id += 1n) lessor.grant(id, 1000, 0);
  expect(lessor.takeCheckpoints(300_000)).toHaveLength(1000);
  expect(lessor.takeCheckpoints(300_000)).toHaveLength(500);
});

test("a checkpoint survives a restart only if checkpoints are persisted", () => {
  for (const [isCheckpointKept, ttl] of [
    [true, 700],
    [false, 1000],
  ] as const) {
    const backend = new MemoryBackend();
    const options = { ...CHECKPOINTS, isCheckpointKept };
    const lessor = createLessor(options, backend);
    lessor.grant(1n, 1000, 0);
    lessor.checkpoint(1n, 700, 0);
    const again = primary(options, backend);
    expect(again.timeToLive(1n, 0)?.ttl).toBe(ttl);
  }
});

test("a new leader clears its predecessor's checkpoint before it renews the lease", () => {
  const lessor = createLessor(CHECKPOINTS);
  lessor.grant(1n, 1000, 0);
  lessor.checkpoint(1n, 100, 0);
  lessor.promote(0, 0);
  expect(lessor.renew(1n, 0)).toEqual({ type: "checkpointed" });
});

test("no checkpoint follows a pending renewal, even after an earlier checkpoint is applied", () => {
  const lessor = primary(CHECKPOINTS);
  lessor.grant(1n, 1000, 0);
  lessor.takeCheckpoints(300_000);
  lessor.renew(1n, 300_001);
  lessor.checkpoint(1n, 700, 300_002);
  expect(lessor.takeCheckpoints(600_002)).toEqual([]);
});

test("a lease's last checkpoint is taken only once", () => {
  const lessor = primary(CHECKPOINTS);
  lessor.grant(1n, 1000, 0);
  lessor.checkpoint(1n, 200, 0);
  expect(lessor.takeCheckpoints(300_000)).toHaveLength(1);
  expect(lessor.takeCheckpoints(300_001)).toEqual([]);
});

test("a checkpoint is persisted on request, even if the options do not persist checkpoints", () => {
  const backend = new MemoryBackend();
  const lessor = createLessor(OPTIONS, backend);
  lessor.grant(1n, 1000, 0);
  lessor.checkpoint(1n, 700, 0, true);
  expect(primary(OPTIONS, backend).timeToLive(1n, 0)?.ttl).toBe(700);
});

test("only the current leader takes checkpoints, and a new leader starts after one interval", () => {
  const lessor = primary(CHECKPOINTS);
  lessor.grant(1n, 1000, 0);
  lessor.demote();
  lessor.grant(2n, 1000, 0);
  lessor.checkpoint(2n, 900, 0);
  expect(lessor.takeCheckpoints(300_000)).toEqual([]);
  expect(lessor.timeToLive(1n, 300_000)?.ttl).toBe(Number.MAX_SAFE_INTEGER);
  lessor.promote(400_000, 0);
  expect(lessor.takeCheckpoints(699_999)).toEqual([]);
  expect(lessor.takeCheckpoints(700_000)).toEqual([checkpoint(2n, 600n), checkpoint(1n, 700n)]);
});

test("no checkpoint is taken if checkpoints are off, or for a lease that has expired or was revoked", () => {
  const off = primary();
  off.grant(1n, 1000, 0);
  expect(off.takeCheckpoints(500_000)).toEqual([]);
  const lessor = primary(CHECKPOINTS);
  lessor.grant(1n, 400, 0);
  lessor.grant(2n, 1000, 0);
  lessor.revoke(2n);
  // A checkpoint of 0 seconds would give the expired lease its full TTL again under the next leader.
  expect(lessor.takeCheckpoints(400_000)).toEqual([]);
});

test("a lease whose checkpoint was just applied does not delay the checkpoints of other leases", () => {
  const lessor = primary(CHECKPOINTS);
  lessor.grant(1n, 1000, 0);
  lessor.grant(2n, 1000, 0);
  lessor.checkpoint(1n, 900, 100_000);
  expect(lessor.takeCheckpoints(300_000)).toEqual([checkpoint(2n, 700n)]);
  expect(lessor.takeCheckpoints(400_000)).toEqual([checkpoint(1n, 600n)]);
});

test("a lease cannot be renewed from the moment it expires", () => {
  const lessor = primary();
  lessor.grant(1n, 10, 0);
  expect(lessor.renew(1n, 10_000)).toEqual({ type: "expired" });
});

test("spreading many leases after a leader change keeps their order, and shortens none", () => {
  const lessor = createLessor();
  lessor.grant(5000n, 60, 0);
  for (let id = 1n; id <= 1000n; id += 1n) lessor.grant(id, 10, 0);
  lessor.grant(5001n, 5, 0);
  lessor.promote(0, 0);
  expect([5001n, 1n, 1000n, 5000n].map((id) => lessor.timeToLive(id, 0)?.ttl)).toEqual([5, 10, 11, 60]);
});

test("a lease that is granted again under a revoked id starts without keys or an old expiry", () => {
  const lessor = primary();
  lessor.grant(1n, 5, 0);
  lessor.attach(1n, "a");
  lessor.revoke(1n);
  expect([lessor.exists(1n), lessor.size]).toEqual([false, 0]);
  lessor.grant(1n, 60, 0);
  expect([lessor.exists(1n), lessor.size]).toEqual([true, 1]);
  expect(lessor.listKeys(1n)).toEqual([]);
  expect(lessor.takeExpired(59_999)).toEqual([]);
});

test("attaching a key to an unknown lease detaches it from its old one", () => {
  const lessor = createLessor();
  lessor.grant(1n, 60, 0);
  lessor.attach(1n, "a");
  lessor.attach(2n, "a");
  expect(lessor.listKeys(1n)).toEqual([]);
});

test("the lessor counts grants, renewals, expiries and revocations", () => {
  const ttls: number[] = [];
  const lessor = primary({ ...OPTIONS, onGrant: (ttl) => ttls.push(ttl) });
  for (const id of [1n, 2n, 3n, 4n]) lessor.grant(id, 10, 0);
  for (const id of [1n, 2n, 3n]) lessor.renew(id, 5000);
  lessor.takeExpired(10_000);
  for (const id of [3n, 4n]) lessor.revoke(id);
  expect(lessor.counts).toEqual({ granted: 4, renewed: 3, expired: 1, revoked: 2 });
  expect(ttls).toEqual([10, 10, 10, 10]);
});

/** Whatever happens, the lessor never reports a lease before it expires, and never withholds one that has expired. */
test("no lease expires early or is missed, compared with a list of all leases", async () => {
  const id = fc.bigInt(1n, 8n);
  const step = fc.oneof(
    fc.record({ type: fc.constant("grant" as const), id, ttl: fc.integer({ min: 2, max: 20 }) }),
    fc.record({ type: fc.constant("revoke" as const), id }),
    fc.record({ type: fc.constant("renew" as const), id }),
    fc.record({ type: fc.constant("promote" as const), extend: fc.integer({ min: 0, max: 2000 }) }),
    fc.record({ type: fc.constant("demote" as const) }),
    fc.record({ type: fc.constant("pass" as const), ms: fc.integer({ min: 1, max: 9000 }) }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const lessor = createLessor({ ...OPTIONS, retryMs: 1 });
      const ends = new Map<bigint, { ttl: number; at: number }>();
      let now = 0;
      for (const one of steps) {
        if (one.type === "pass") now += one.ms;
        else if (one.type === "grant" && !ends.has(one.id)) {
          lessor.grant(one.id, one.ttl, now);
          ends.set(one.id, { ttl: one.ttl, at: lessor.isPrimary ? now + one.ttl * 1000 : Infinity });
        } else if (one.type === "revoke" && ends.delete(one.id)) lessor.revoke(one.id);
        else if (one.type === "renew" && lessor.renew(one.id, now).type === "renewed") {
          const ttl = ends.get(one.id)?.ttl ?? 0;
          ends.set(one.id, { ttl, at: now + ttl * 1000 });
        } else if (one.type === "promote") {
          lessor.promote(now, one.extend);
          for (const [lease, { ttl }] of ends) ends.set(lease, { ttl, at: now + one.extend + ttl * 1000 });
        } else if (one.type === "demote") {
          lessor.demote();
          for (const [lease, { ttl }] of ends) ends.set(lease, { ttl, at: Infinity });
        }
        now += 1;
        const due = [...ends].filter(([, { at }]) => at <= now).map(([lease]) => lease);
        expect(new Set(lessor.takeExpired(now))).toEqual(new Set(due));
      }
    }),
    { numRuns: 300 },
  );
});

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
