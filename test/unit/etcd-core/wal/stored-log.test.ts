import { expect, test } from "vitest";
import { EMPTY_LOG } from "#etcd-api/peers/log-position.ts";
import { readContents } from "#etcd-core/wal/contents.ts";
import { StoredLog } from "#etcd-core/wal/stored-log.ts";
import { Random } from "#test/sim/random.ts";
import { SEED } from "#test/support/seed.ts";
import { storeMember, toEntries } from "#test/unit/agent/backup/jobs/stored-machine.ts";
import { buildPut } from "#test/unit/etcd-core/state/mvcc/support/requests.ts";

test("a log with overwritten entries streams the same entries as a member reads at its start", async () => {
  const random = new Random(SEED);
  const { directory } = await storeMember({
    writeMore: async (wal) => {
      let term = 2;
      let last = 1;
      for (let write = 0; write < 40; write += 1) {
        // `--force-new-cluster` overwrites entries even without a new term.
        term += random.below(2);
        const first = Math.max(2, last + 1 - random.pick([0, 0, 1, 5]));
        const puts = Array.from({ length: random.between(1, 4) }, () => ({
          put: buildPut(`${write}`, "v".repeat(500)),
        }));
        await wal.append([{ entries: toEntries(term, first, puts), hardState: undefined }], true);
        last = first + puts.length - 1;
      }
    },
  });
  const summarize = ({ index, term, data }: { index: number; term: number; data: Uint8Array }): string =>
    `${term}/${index} ${data.subarray(0, 16).join()}`;
  const { entries } = readContents(directory, EMPTY_LOG).contents;
  const log = new StoredLog(directory);
  expect(entries.at(-1)).toMatchObject(log.findEnd(EMPTY_LOG));
  for (let after = 0; after <= entries.length; after += 1)
    expect(Array.from(log.readEntries(after, entries.length), summarize)).toEqual(
      entries.slice(after).map(summarize),
    );
});

test("a leader's snapshot supersedes the longer log of an earlier term", async () => {
  const { directory } = await storeMember({
    pending: ["a", "b", "c"].map((key) => ({ put: buildPut(key) })),
  });
  expect(new StoredLog(directory).findEnd({ term: 3, index: 2 })).toEqual({ term: 3, index: 2 });
});
