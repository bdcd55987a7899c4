import { inspect, isDeepStrictEqual } from "node:util";
import { expect, test } from "vitest";
import { bytesOfLatin1 } from "../../../../src/lib/latin1.ts";
import {
  afterDelete,
  afterPut,
  type GivenUp,
  LeasedKeys,
} from "../../../../src/tools/proxy/grpc-proxy/leased-keys.ts";
import { type KeyValue, newKeyValue } from "../../../../src/wire/proto/gen/kv.ts";
import {
  CompareResult,
  CompareTarget,
  newCompare,
  newPutRequest,
  newRangeRequest,
  newRequestOp,
  newResponseHeader,
  newTxnRequest,
} from "../../../../src/wire/proto/gen/rpc.ts";
import { EMPTY_BYTES } from "../../../../src/wire/proto/wire.ts";
import { seededRandom } from "../../../discovery/torture/random.ts";

const PREFIX = "L/";
const HEADER = newResponseHeader({ revision: 9 });
const key = bytesOfLatin1("k");
const K = newRangeRequest({ key });
const pair = (value: string, revision: number): KeyValue =>
  newKeyValue({ key, value: bytesOfLatin1(value), createRevision: 2, modRevision: revision, version: 1 });

/** One that owns `k`, which was this when it was read. */
function owning(kv: KeyValue | undefined, revision = 5): LeasedKeys {
  const leased = new LeasedKeys(PREFIX);
  expect(leased.own(leased.ask("k"), revision, kv)).toEqual([]);
  return leased;
}

test("a key that is owned is answered as a member answers", () => {
  const leased = owning(pair("v", 3));
  const kvs = [pair("v", 3)];
  expect(leased.range(K, HEADER)).toEqual({ header: HEADER, kvs, more: false, count: 1 });
  expect(leased.range({ ...K, countOnly: true }, HEADER)).toMatchObject({ kvs: [], count: 1 });
  expect(leased.range({ ...K, keysOnly: true }, HEADER)).toMatchObject({ kvs: [{ value: EMPTY_BYTES }] });
  expect(leased.range({ ...K, minModRevision: 4 }, HEADER)).toMatchObject({ kvs: [], count: 1 });
  expect(() => leased.range({ ...K, sortTarget: 7 }, HEADER)).toThrow("etcdserver: invalid sort option");
  expect(leased.range({ ...K, revision: 3 }, HEADER)).toBeUndefined();
  expect(leased.range({ ...K, rangeEnd: bytesOfLatin1("l") }, HEADER)).toBeUndefined();
  expect(owning(undefined).range(K, HEADER)).toMatchObject({ kvs: [], count: 0 });
});

test("a transaction is answered if all that it looks at is owned", () => {
  const leased = owning(pair("v", 3));
  const get = newRequestOp({ requestRange: K });
  const is = (value: string): ReturnType<typeof newCompare> =>
    newCompare({
      key,
      target: CompareTarget.value,
      result: CompareResult.equal,
      value: bytesOfLatin1(value),
    });
  const txn = (value: string): ReturnType<typeof newTxnRequest> =>
    newTxnRequest({ compare: [is(value)], success: [get], failure: [] });
  expect(leased.txn(txn("v"), HEADER)).toMatchObject({
    succeeded: true,
    responses: [{ responseRange: { count: 1 } }],
  });
  expect(leased.txn(txn("w"), HEADER)).toMatchObject({ header: HEADER, succeeded: false, responses: [] });
  const put = newRequestOp({ requestPut: newPutRequest({ key }) });
  expect(leased.txn({ ...txn("v"), success: [put] }, HEADER)).toBeUndefined();
  expect(
    leased.txn({ ...txn("v"), compare: [{ ...is("v"), key: bytesOfLatin1("l") }] }, HEADER),
  ).toBeUndefined();
});

test("a key with a lease is not kept: it ends without a word", () => {
  expect(owning({ ...pair("v", 3), lease: 7n }).range(K, HEADER)).toBeUndefined();
  const leased = owning(pair("v", 3));
  leased.done(leased.begin([K]), afterPut(newPutRequest({ key, lease: 7n }), 6));
  expect(leased.range(K, HEADER)).toBeUndefined();
});

test("the least recently used keys are given back when there are too many", () => {
  const leased = new LeasedKeys(PREFIX);
  const given: GivenUp[] = [];
  for (let at = 0; at < 10_002; at++) {
    given.push(...leased.own(leased.ask(`k${at}`), 5 + at, undefined));
    leased.range(newRangeRequest({ key: bytesOfLatin1("k0") }), HEADER);
  }
  expect(given).toEqual([
    { key: "k1", revision: 6 },
    { key: "k2", revision: 7 },
  ]);
});

test("who deletes ownership keys loses what they stand for", () => {
  const leased = owning(pair("v", 3));
  leased.done(leased.begin([{ key: bytesOfLatin1("A"), rangeEnd: bytesOfLatin1("M") }]), () => afterDelete());
  expect(leased.revisionOf("k")).toBe(0);
});

const shown = (kvs: readonly unknown[]): string => inspect(kvs, { breakLength: Number.POSITIVE_INFINITY });

/**
 * One key at a member, this proxy, and others who write it when it is not owned. Answers and events come late, in any
 * order that the network allows, and some never. @returns What was wrongly said of the key.
 */
function play(seed: number): string | undefined {
  const random = seededRandom(seed);
  const leased = new LeasedKeys(PREFIX);
  let revision = 1;
  let there: KeyValue | undefined;
  /** The ownership key, by when it was made. */
  let owner = 0;
  const events: (() => void)[] = [];
  const underWay: (() => void)[] = [];
  const soon = (step: () => void): unknown => underWay.push(step);
  let time = 0;
  let wrong: string | undefined;

  const write = (value: string): void => {
    revision++;
    there = newKeyValue({
      ...there,
      key,
      value: bytesOfLatin1(value),
      createRevision: there?.createRevision ?? revision,
      modRevision: revision,
      version: (there?.version ?? 0) + 1,
    });
  };
  const giveBack = (given: readonly GivenUp[]): void => {
    for (const { revision: by } of given) {
      leased.returning({ key: "k", revision: by });
      soon(() => {
        soon(() => leased.returned("k"));
        if (owner === 0 || owner > by) return;
        owner = 0;
        const at = ++revision;
        events.push(() => leased.lose("k", at, time));
      });
    }
  };
  const read = (): void => {
    const known = leased.range(K, HEADER);
    if (known !== undefined) {
      const now = there === undefined ? [] : [there];
      if (!isDeepStrictEqual(known.kvs, now))
        wrong ??= `seed ${seed}: it is said to be ${shown(known.kvs)}, and is ${shown(now)}`;
      return;
    }
    const reading = leased.read("k");
    if (reading !== undefined) {
      soon(() => {
        const kv = there;
        soon(() => giveBack(leased.learn(reading, kv)));
      });
    } else if (leased.mayAcquire("k", time)) {
      const asked = leased.ask("k");
      soon(() => {
        const isMade = owner === 0;
        if (isMade) owner = ++revision;
        const [kv, at] = [there, revision];
        const isLost = random.chance(0.1);
        soon(() => {
          if (isMade && !isLost) giveBack(leased.own(asked, at, kv));
          else leased.forget(asked);
          if (!isMade && !isLost) giveBack([{ key: "k", revision: at }]);
        });
      });
    }
  };
  const ownWrite = (clearedAt: number): void => {
    const guard = Math.max(clearedAt, leased.revisionOf("k"));
    const value = String(random.below(1000));
    const put = newPutRequest({ key, value: bytesOfLatin1(value) });
    const writing = leased.begin([{ key, rangeEnd: EMPTY_BYTES }]);
    // Nobody hears of it; it may still be done, by and by.
    const isLost = random.chance(0.2);
    if (isLost) soon(() => giveBack(leased.failed(writing)));
    soon(() => {
      const isDone = owner <= guard;
      if (isDone) write(value);
      const at = revision;
      if (isLost) return;
      soon(() => {
        leased.done(writing, isDone ? afterPut(put, at) : (before) => before);
        if (!isDone) ownWrite(at);
      });
    });
  };
  let isRevoked = false;
  const foreignWrite = (): void => {
    if (owner === 0) write(`other ${random.below(1000)}`);
    else if (!isRevoked) {
      isRevoked = true;
      const at = ++revision;
      events.push(() => {
        isRevoked = false;
        leased.lose("k", at, time);
        giveBack([{ key: "k", revision: at }]);
      });
    }
  };
  for (let step = 0; step < 400; step++) {
    time += random.below(1000);
    const kind = random.below(10);
    if (kind < 4) underWay.splice(random.below(underWay.length), 1)[0]?.();
    else if (kind < 6) events.shift()?.();
    else if (kind < 8) read();
    else if (kind === 8) ownWrite(0);
    else foreignWrite();
  }
  return wrong;
}

test("what is known of a key is what it is, whatever is under way", () => {
  for (let seed = 0; seed < 2000; seed++) expect(play(seed)).toBeUndefined();
});
