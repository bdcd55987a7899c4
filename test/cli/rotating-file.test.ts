import { existsSync, mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { openLogFile, type Rotation } from "../../src/cli/rotating-file.ts";

const ROTATION: Rotation = { maxSizeMb: 1, maxAgeDays: 0, maxBackups: 0, localTime: false, compress: false };
/** Four of these are a megabyte. */
const QUARTER = `${"x".repeat(256 * 1024 - 1)}\n`;
const START = Date.UTC(2026, 0, 2, 3, 4, 5, 6);

function setUp(rotation?: Partial<Rotation>) {
  const folder = mkdtempSync(join(tmpdir(), "log-"));
  const path = join(folder, "node.log");
  let now = START;
  const open = () => openLogFile(path, rotation && { ...ROTATION, ...rotation }, () => now);
  return {
    folder,
    path,
    open,
    pass: (ms: number) => {
      now += ms;
    },
    files: () => readdirSync(folder).toSorted(),
  };
}

test("lines are there at once, and after those of before", async () => {
  const { path, open } = setUp();
  writeFileSync(path, "old\n");
  const file = open();
  file.write("new\n");
  expect(readFileSync(path, "utf8")).toBe("old\nnew\n");
  await file.close();
});

test("a full file is put aside by the time, and the next line begins another", async () => {
  const { path, open, files } = setUp({});
  const file = open();
  for (let at = 0; at < 4; at++) file.write(QUARTER);
  expect(files()).toEqual(["node.log"]);
  file.write("next\n");
  expect(files()).toEqual(["node-2026-01-02T03-04-05.006.log", "node.log"]);
  expect(readFileSync(path, "utf8")).toBe("next\n");
  await file.close();
});

test("what an earlier process wrote counts", async () => {
  const { path, open, files } = setUp({});
  writeFileSync(path, QUARTER.repeat(4));
  const file = open();
  file.write("next\n");
  expect(files()).toHaveLength(2);
  expect(statSync(path).size).toBe(5);
  await file.close();
});

test("a line larger than a file is written all the same", async () => {
  const { path, open, files } = setUp({});
  const file = open();
  file.write(QUARTER.repeat(5));
  expect(files()).toEqual(["node.log"]);
  expect(statSync(path).size).toBe(QUARTER.length * 5);
  await file.close();
});

test("only so many old files are kept, the newest ones, and nothing else is touched", async () => {
  const { folder, open, pass, files } = setUp({ maxBackups: 2 });
  writeFileSync(join(folder, "node-notes.log"), "mine");
  const file = open();
  for (let at = 0; at < 5; at++) {
    file.write(QUARTER.repeat(4));
    pass(1000);
  }
  await file.close();
  expect(files()).toEqual([
    "node-2026-01-02T03-04-08.006.log",
    "node-2026-01-02T03-04-09.006.log",
    "node-notes.log",
    "node.log",
  ]);
});

test("old files go with their days", async () => {
  const { open, pass, files } = setUp({ maxAgeDays: 1, localTime: true });
  const file = open();
  file.write(QUARTER.repeat(4));
  file.write(QUARTER);
  expect(files()).toHaveLength(2);
  pass(25 * 3_600_000);
  file.write(QUARTER.repeat(4));
  await file.close();
  expect(files()).toHaveLength(2);
});

test("old files are compressed", async () => {
  const { folder, open, files } = setUp({ compress: true });
  const file = open();
  file.write(QUARTER.repeat(4));
  file.write("next\n");
  await file.close();
  expect(files()).toEqual(["node-2026-01-02T03-04-05.006.log.gz", "node.log"]);
  const [packed = ""] = files();
  expect(gunzipSync(readFileSync(join(folder, packed))).toString()).toBe(QUARTER.repeat(4));
});

test("folders are made for a file that rotates, as lumberjack does, and not for one that does not, as zap", async () => {
  const folder = mkdtempSync(join(tmpdir(), "log-"));
  const rotating = openLogFile(join(folder, "a/b/node.log"), ROTATION);
  expect(existsSync(join(folder, "a/b/node.log"))).toBe(true);
  await rotating.close();
  expect(() => openLogFile(join(folder, "c/node.log"))).toThrow("ENOENT");
});
