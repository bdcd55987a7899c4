/** The changes that the index finds, compared with a scan of the backend. */
import { expect, test, vi } from "vitest";
import { toKeyRange } from "#etcd-api/proto/key-range.ts";
import type { KeyChange } from "#etcd-core/state/mvcc/key-store.ts";
import { StepMeter } from "#lib/limits/steps.ts";
import { Random } from "#test/sim/random.ts";
import { buildDelete, buildPut, buildTxn, putOp } from "./support/requests.ts";
import { WatchLab } from "./support/watch-lab.ts";

test("the changes in some ranges are those of a scan, whether they are rare or frequent", () => {
  const random = new Random(1);
  const lab = new WatchLab();
  const { space } = lab;
  const drawRare = (): string => `a${random.below(20)}`;
  for (let at = 0; at < 20_000; at += 1) {
    const kind = random.below(at > 12_000 && at < 12_300 ? 4 : 200);
    if (kind === 0) space.deleteRange(buildDelete(drawRare(), random.pick(["", "b"])));
    else if (kind === 1) space.txn(buildTxn([putOp("c"), putOp("a9"), putOp("a1")]), true);
    else space.put(buildPut(kind < 4 ? drawRare() : `b${random.below(1500)}`));
  }
  space.compact(500);
  space.compactSlice(100);
  const all = [...space.readChangesSince(500)];
  const choices = [toKeyRange("a", "b"), toKeyRange("a1", "a3"), toKeyRange("a1", ""), toKeyRange("b7", "")];
  choices.push(toKeyRange("b", "\0"), toKeyRange("none", ""));
  const format = ({ key, main, isTombstone, isCreate, stored }: KeyChange): string =>
    [key, main, isTombstone, isCreate, stored].join();
  for (let run = 0; run < 30; run += 1) {
    const ranges = Array.from({ length: 1 + random.below(2) }, () => random.pick(choices));
    const from = random.pick([500, 501, 500 + random.below(19_000), space.revision]);
    const isInside = ({ key }: KeyChange): boolean =>
      ranges.some(({ start, end }) => key >= start && (end === undefined || key < end));
    const found = [...space.readChangesIn(ranges, from, new StepMeter())].filter(isInside);
    const expected = all.filter((change) => change.main >= from && isInside(change));
    expect(found.map(format).join("\n")).toBe(expected.map(format).join("\n"));
  }
});

test("the changes of a quiet key need no scan, and include those made while they are read", () => {
  const lab = new WatchLab();
  const writeOthers = (): void => {
    for (let at = 0; at < 100; at += 1) lab.put("busy");
  };
  lab.put("quiet");
  writeOthers();
  const scan = vi.spyOn(lab.backend, "revisions");
  const mains: number[] = [];
  for (const { main } of lab.space.readChangesIn([toKeyRange("quiet", "")], 1, new StepMeter())) {
    mains.push(main);
    if (mains.length < 3) lab.put("quiet");
    writeOthers();
  }
  expect(mains).toEqual([2, 103, 204]);
  expect(scan).not.toHaveBeenCalled();
});
