import { expect, test } from "vitest";
import { BACKUP_FLAGS } from "#agent/backup/schedule-flags.ts";
import { type BackupInfo, NO_CLUSTER } from "#backup/backup-info.ts";
import { type RetentionFacts, selectExpired } from "#backup/retention.ts";
import type { Retention } from "#backup/retention-flag.ts";

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;
const WEEK_HOURS = 7 * 24;
const FIRST = { clusterId: "c1", generation: 1 };
const SECOND = { clusterId: "c2", generation: 2 };

type Backup = BackupInfo & { readonly name: string };

class Bucket {
  backups: Backup[] = [];
  facts: RetentionFacts = { endedIds: [], heldNames: [] };
  /** A Monday. */
  now = Date.UTC(2026, 0, 5, 9, 30);
  retention: Retention = BACKUP_FLAGS["backup-keep"].fallback;
  #revision = 0;

  take(cluster = FIRST, time = this.now): Backup {
    const saved = { ...NO_CLUSTER, ...cluster, time, revision: ++this.#revision, name: `b${this.#revision}` };
    const listed = [...this.backups, saved];
    const expired = selectExpired(listed, saved, this.retention, this.facts);
    this.backups = listed.filter((backup) => !expired.includes(backup));
    return saved;
  }

  run(hours: number, cluster = FIRST): this {
    for (let hour = 0; hour < hours; hour++) {
      this.now += HOUR_MS;
      this.take(cluster);
    }
    return this;
  }

  count({ clusterId }: typeof FIRST): number {
    return this.backups.filter((backup) => backup.clusterId === clusterId).length;
  }

  /** In hours, the newest first. */
  get ages(): number[] {
    return this.backups.map(({ time }) => (this.now - time) / HOUR_MS).toReversed();
  }
}

function count(length: number, first: number, step: number): number[] {
  return Array.from({ length }, (_, at) => first + at * step);
}

test("the default keeps hourly backups for a day, daily ones for two weeks, and weekly ones for two months", () => {
  // The last backup of Sunday is ten hours old.
  const ages = new Set([...count(25, 0, 1), ...count(14, 10, 24), ...count(9, 10, WEEK_HOURS)]);
  expect(new Bucket().run(12 * WEEK_HOURS).ages).toEqual([...ages]);
});

test("with `all`, nothing expires", () => {
  const bucket = new Bucket();
  bucket.retention = "all";
  expect(bucket.run(100).backups).toHaveLength(100);
});

test.for([YEAR_MS, -YEAR_MS])("a jump of the clock by %i ms costs each rule at most one backup", (jumpMs) => {
  const bucket = new Bucket().run(12 * WEEK_HOURS);
  const before = bucket.backups;
  bucket.take(FIRST, bucket.now + jumpMs);
  expect(before.filter((backup) => !bucket.backups.includes(backup)).length).toBeLessThanOrEqual(3);
});

test("backups dated in the future do not displace the backups that are taken after them", () => {
  const bucket = new Bucket().run(30);
  bucket.now -= YEAR_MS;
  expect(bucket.run(30).ages.slice(0, 25)).toEqual(count(25, 0, 1));
});

test("the backup from just before a restore stays for two months, and then expires", () => {
  const bucket = new Bucket().run(30);
  const undo = bucket.take();
  bucket.take(SECOND, bucket.now + 1000);
  expect(bucket.run(9 * WEEK_HOURS, SECOND).backups).toContain(undo);
  expect(bucket.run(WEEK_HOURS, SECOND).backups).not.toContainEqual(expect.objectContaining(FIRST));
});

test.for([1, 2])("a cluster leaves alone the backups of another one with generation %i", (generation) => {
  const bucket = new Bucket().run(5, { clusterId: "c2", generation });
  bucket.retention = 1;
  expect(bucket.run(3).backups.map(({ clusterId }) => clusterId)).toEqual([
    "c2",
    "c2",
    "c2",
    "c2",
    "c2",
    "c1",
  ]);
});

test("a copy leaves alone the backups of an original that still takes them", () => {
  const bucket = new Bucket().run(5).run(1, SECOND).run(1);
  bucket.retention = 1;
  expect(bucket.run(1, SECOND).backups.filter(({ clusterId }) => clusterId === "c1")).toHaveLength(6);
});

test("a cluster that may be a copy removes its predecessor's backups only after eight days without a new one", () => {
  const bucket = new Bucket().run(5);
  bucket.retention = 1;
  expect(bucket.run(8 * 24, SECOND).count(FIRST)).toBe(5);
  expect(bucket.count(SECOND)).toBe(2);
  expect(bucket.run(2, SECOND).backups).toHaveLength(1);
});

test("a copy never removes the old backups of an original that takes a backup once a week", () => {
  const third = { clusterId: "c3", generation: 3 };
  const bucket = new Bucket().run(2).run(1, SECOND);
  for (let week = 0; week < 4; week++) {
    bucket.retention = 1;
    bucket.run(WEEK_HOURS, third).retention = "all";
    bucket.take(SECOND, bucket.now + 1);
  }
  expect([bucket.count(FIRST), bucket.count(SECOND)]).toEqual([2, 5]);
});

test("a copy does not mistake an original that was restored for a cluster that has ended", () => {
  const bucket = new Bucket().run(5).run(1, SECOND).run(1, { clusterId: "c3", generation: 3 });
  bucket.retention = 1;
  expect(bucket.run(2 * WEEK_HOURS, SECOND).count(FIRST)).toBe(5);
});

test("the backups of a cluster that was stopped for a restore expire at once, unless they are held", () => {
  const bucket = new Bucket().run(5);
  bucket.retention = 1;
  bucket.facts = { endedIds: [FIRST.clusterId], heldNames: ["b2"] };
  expect(bucket.run(1, SECOND).backups.map(({ name }) => name)).toEqual(["b2", "b6"]);
});
