/** The stepped work of the state machines. Their backend is in memory, so that many histories are quick. */
import { expect, test } from "vitest";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import { Random } from "#test/sim/random.ts";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import type { MemoryBackend } from "#test/support/memory-backend.ts";
import { SEED } from "#test/support/seed.ts";
import { copyBackend, openV3 } from "#test/support/v3-state.ts";
import { buildDelete, buildPut, buildTxn, putOp } from "./mvcc/support/requests.ts";
import {
  applyEntry,
  drawWrites,
  loadSnapshot,
  type Request,
  readState,
  takeSnapshot,
  V3Model,
  type V3State,
} from "./support/v3-model.ts";

const SEEDS = Array.from({ length: 4 }, (_, at) => SEED * 1000 + at);
const AFTER_ALL_LEASES_MS = 1_000_000;

/** A machine and its model, which get the same entries. */
class Pair {
  readonly machine = openV3();
  readonly model = new V3Model();

  apply(...requests: readonly Request[]): void {
    for (const request of requests) {
      applyEntry(this.machine, request, this.machine.backend.consistentIndex + 1);
      this.model.apply(request);
    }
  }

  /** @param resume Continues the work on a restarted member, and returns the state that must not have changed. */
  crashAtEveryStep(
    run: (step: (name: string) => Promise<void>) => Promise<void>,
    resume: (restarted: V3Machine) => Promise<V3State>,
  ): Promise<string[]> {
    const { machine, model } = this;
    const freeze = (): (() => MemoryBackend) => {
      const frozen = copyBackend(machine.backend);
      return () => copyBackend(frozen);
    };
    return crashAtEveryStep({
      storage: { freeze },
      run,
      model: () => [model.state],
      running: {
        "the running member": () => readState(machine),
        "a snapshot": async () => readState(openV3(loadSnapshot(await takeSnapshot(machine)))),
      },
      crashed: {
        "a restart": (copy) => readState(openV3(copy)),
        "resuming the work": (copy) => resume(openV3(copy)),
      },
    });
  }
}

/** A resumed compaction must also remove all that it should, which leaves at most one old revision of each key. */
async function finishCompaction(machine: V3Machine): Promise<V3State> {
  const { kv, backend } = machine;
  while (kv.compactSlice(1));
  const state = await readState(openV3(backend));
  const old = [...backend.revisions(0)].filter(({ main }) => main < kv.compactRevision);
  expect(old.filter(({ isTombstone }) => isTombstone)).toEqual([]);
  expect(old.length).toBeLessThanOrEqual(state.oldestKeys.length);
  expect(kv.finishedCompactRevision).toBe(kv.compactRevision);
  return state;
}

test.each(SEEDS)("compactions between writes change nothing visible at any step (seed %i)", async (seed) => {
  const random = new Random(seed);
  const pair = new Pair();
  const { kv } = pair.machine;
  const writes = await drawWrites(seed, 80);
  pair.apply(...writes.splice(0, 40));
  await pair.crashAtEveryStep(async (step) => {
    while (writes.length > 0) {
      pair.apply({ compaction: { revision: BigInt(kv.revision - random.below(6)) } });
      // A compaction may still run when the next one arrives, or wait for a reader.
      const release = random.below(4) === 0 ? kv.hold() : undefined;
      for (let slices = random.below(25); slices > 0 && kv.compactSlice(1); slices -= 1)
        await step("a slice");
      pair.apply(...writes.splice(0, random.between(1, 12)));
      await step("some writes");
      release?.();
    }
    while (kv.compactSlice(1)) await step("a slice");
  }, finishCompaction);
  expect(kv.compactedCount).toBeGreaterThan(10);
});

test("a compaction of several chunks of the index changes nothing visible at any step", async () => {
  const random = new Random(SEED);
  const pair = new Pair();
  const { kv } = pair.machine;
  const keys = Array.from({ length: 300 }, (_, at) => `key${String(at).padStart(3, "0")}`);
  pair.apply({ txn: buildTxn(keys.map((key) => putOp(key))) });
  for (const key of [keys[0], random.pick(keys), keys.at(-1)].map(String))
    pair.apply({ put: buildPut(key, "again") }, { deleteRange: buildDelete(key) });
  pair.apply({ put: buildPut("last") }, { compaction: { revision: BigInt(pair.model.revision + 1) } });
  const steps = await pair.crashAtEveryStep(async (step) => {
    for (let before = 0; kv.compactSlice(1); before = kv.compactedCount)
      await step(kv.compactedCount > before ? "deletion" : "scan");
  }, finishCompaction);
  const scans = steps.slice(0, steps.indexOf("deletion")).filter((name) => name === "scan");
  expect(scans.length).toBeGreaterThan(1);
  expect(kv.compactedCount).toBeGreaterThan(1);
});

test.each(SEEDS)("an expired lease and its keys disappear in one step (seed %i)", async (seed) => {
  const random = new Random(seed);
  const pair = new Pair();
  const { lessor } = pair.machine;
  for (let id = 10n; id < 16n; id += 1n) {
    pair.apply({ leaseGrant: { ID: id, TTL: BigInt(random.between(2, 9)) } });
    for (let count = random.below(4); count > 0; count -= 1)
      pair.apply({ put: buildPut(`leased${random.below(12)}`, "", { lease: id }) });
  }
  const writes = await drawWrites(seed, 30);
  lessor.promote(0, 0);

  /** A new leader must expire what the old one has not, and delete exactly the leased keys. */
  const expireRest = async (machine: V3Machine): Promise<V3State> => {
    const before = await readState(machine);
    machine.lessor.promote(0, 0);
    for (const id of machine.lessor.takeExpired(AFTER_ALL_LEASES_MS))
      applyEntry(machine, { leaseRevoke: { ID: id } }, machine.backend.consistentIndex + 1);
    const after = await readState(openV3(machine.backend));
    expect(after.leases).toEqual([]);
    expect(after.keys).toEqual(before.keys.filter((key) => key.endsWith("lease 0")));
    return before;
  };
  const steps = await pair.crashAtEveryStep(async (step) => {
    for (let now = 0; now <= 10_000; now += 1000) {
      for (const id of lessor.takeExpired(now)) {
        pair.apply(...writes.splice(0, random.below(5)), { leaseRevoke: { ID: id } });
        await step("a revocation");
      }
    }
  }, expireRest);
  expect(steps.length).toBeGreaterThanOrEqual(6);
});
