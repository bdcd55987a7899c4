import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, test, vi } from "vitest";
import { moveDataAside } from "#agent/member/data/move-data-aside.ts";
import { lockDataDir } from "#etcd-core/data-dir/data-dir-lock.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { hasMemberData } from "#etcd-core/data-dir/has-member-data.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { fill, writeBbolt } from "#test/unit/etcd-core/storage/support/files.ts";

const SEGMENT = "0000000000000000-0000000000000000.wal";
const logger = { warn: vi.fn<() => void>() };

function folders(walDir = "") {
  const config = { dataDir: createTemporaryFolder(), walDir };
  const paths = getDataPaths(config);
  for (const folder of [paths.wal, paths.snapshots]) mkdirSync(folder, { recursive: true });
  return { config, ...paths };
}

test("an etcd database without a log is rejected, unless no entry was applied to it", async () => {
  const { config, snapshots } = folders();
  writeFileSync(join(snapshots, "db"), "");
  expect(hasMemberData(config)).toBe(false);
  await writeBbolt(join(snapshots, "db"), () => undefined);
  expect(hasMemberData(config)).toBe(false);
  await writeBbolt(join(snapshots, "db"), fill(100, 104));
  expect(() => hasMemberData(config)).toThrow("has no log");
  writeFileSync(join(snapshots, "db"), "garbage");
  expect(() => hasMemberData(config)).toThrow("is damaged");
});

test("data that is moved aside stays whole, each time in a new data directory that the log names", () => {
  const { config, wal } = folders();
  const moved = ["first", "second"].map((text) => {
    mkdirSync(wal, { recursive: true });
    writeFileSync(join(wal, SEGMENT), text);
    return moveDataAside(config, "why", logger);
  });
  expect(hasMemberData(config)).toBe(false);
  expect(moved.map((to) => readFileSync(join(to, "member/wal", SEGMENT), "utf8"))).toEqual([
    "first",
    "second",
  ]);
  expect(logger.warn).toHaveBeenLastCalledWith({ reason: "why", to: moved[1] }, expect.any(String));
});

test("a separate log is moved aside on its own disk", () => {
  const { config, wal } = folders(join(createTemporaryFolder(), "wal"));
  writeFileSync(join(wal, SEGMENT), "");
  const to = moveDataAside(config, "why", logger);
  expect(hasMemberData(config)).toBe(false);
  expect(existsSync(join(`${wal}.${basename(to)}`, SEGMENT))).toBe(true);
});

test("the data of a running member is not moved aside", () => {
  const { config, snapshots } = folders();
  const lock = lockDataDir(config.dataDir);
  expect(() => moveDataAside(config, "why", logger)).toThrow("is in use");
  lock.release();
  expect(existsSync(snapshots)).toBe(true);
});
