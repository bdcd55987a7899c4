import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { runHere } from "#test/unit/cli/support/run-here.ts";

const all = mkdtempSync(join(tmpdir(), "quorate-dump-"));
afterAll(() => rmSync(all, { recursive: true, force: true }));

/** A data directory whose log etcd 3.5.16 has written. @param change Modifies the log. */
function dataDir(change: (bytes: Buffer) => Buffer = (bytes) => bytes): {
  readonly dir: string;
  readonly path: string;
} {
  const dir = mkdtempSync(join(all, "data-"));
  const path = join(dir, "member/wal/0000000000000000-0000000000000000.wal");
  mkdirSync(join(dir, "member/wal"), { recursive: true });
  writeFileSync(
    path,
    change(readFileSync(join(import.meta.dirname, "../../../etcd-core/wal/golden/etcd-3.5.16.wal"))),
  );
  return { dir, path };
}

const dump = async (...args: readonly string[]): ReturnType<typeof runHere> =>
  runHere(["ctl", "wal", "dump", ...args]);

test("wal dump prints every record of the log", async () => {
  const { dir, path } = dataDir();
  const { code, stdout, stderr } = await dump(dir);
  expect([code, stderr]).toEqual([0, ""]);
  const lines = stdout.trimEnd().split("\n");
  expect(lines.slice(0, 7)).toEqual([
    `segment   ${path}`,
    "crc       00000000",
    "metadata  member=3dc3e4261b81ee62 cluster=106f75b7affd84c3",
    "snapshot  term=0 index=0",
    'entry     term=1 index=1 conf  add 3dc3e4261b81ee62 {"id":4450651709093572194,"peerURLs":["http://127.0.0.1:21135"],"name":"m"}',
    "state     term=1 vote=0 commit=1",
    "entry     term=2 index=2 empty",
  ]);
  expect(lines.filter((line) => line.startsWith("snapshot"))).toEqual([
    "snapshot  term=0 index=0",
    "snapshot  term=2 index=21 voters=(3dc3e4261b81ee62)",
  ]);
  expect(lines.filter((line) => line.startsWith("entry"))).toHaveLength(39);
  expect(lines.at(-1)).toBe(`end       ${path} at offset 4728 of 4728 bytes; 39 entries shown`);
  expect((await dump(join(dir, "member"))).stdout).toBe(stdout);
  expect((await dump(join(dir, "member/wal"))).stdout).toBe(stdout);
});

test("wal dump filters entries by --start-index and --entry-type", async () => {
  const { dir } = dataDir();
  const { stdout } = await dump("--start-index=20", "--entry-type=v3,empty", dir);
  expect(stdout.split("\n").slice(1, -2)).toEqual([
    "entry     term=2 index=37 v3    put id=ee62a1fc7cc4dc43 (22 bytes)",
  ]);
  const from = await dump("--start-index", "37", dir);
  expect(from.stdout.match(/^entry .* index=\d+/gm)).toEqual(
    [37, 38, 39].map((i) => `entry     term=2 index=${i}`),
  );
});

describe("wal dump", () => {
  test("prints the readable records and exits with 3 after a torn last write", async () => {
    const { dir, path } = dataDir((bytes) => bytes.subarray(0, 4700));
    const { code, stdout } = await dump(dir);
    expect(code).toBe(3);
    expect(stdout).toMatch(/index=38 v2/);
    expect(stdout).toMatch(
      new RegExp(
        String.raw`\nend {7}${path} at offset (\d+) of 4700 bytes; 39 entries shown\ntorn {6}the last write is incomplete after offset \1; the member truncates it at startup\n$`,
      ),
    );
  });

  test("prints the readable records and exits with 1 at a damaged record", async () => {
    const { dir, path } = dataDir((bytes) => bytes.fill(7, 2040, 2041));
    const { code, stdout, stderr } = await dump(dir);
    expect(code).toBe(1);
    expect(stdout).toMatch(/index=10 v2/);
    expect(stdout).not.toMatch(/index=38|\nend/);
    expect(stderr).toMatch(new RegExp(`^Error: the log is damaged: ${path} at offset \\d+: the checksum is`));
  });

  test("rejects a directory without a log, wrong arguments and an unknown entry type", async () => {
    const empty = mkdtempSync(join(all, "empty-"));
    expect(await dump(empty)).toMatchObject({
      code: 1,
      stderr: `Error: no write-ahead log in ${empty}: give a data directory, or a directory with *.wal files\n`,
    });
    for (const args of [[], [empty, "more"]])
      expect(await dump(...args)).toMatchObject({
        code: 128,
        stderr: "Error: wal dump requires exactly one argument\n",
      });
    expect(await dump("--entry-type=v4", empty)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("expected one or more of conf, empty, v2, v3, unreadable"),
    });
  });
});

test("wal dump --help explains the exit codes", async () => {
  const { code, stdout } = await dump("--help");
  expect(code).toBe(0);
  expect(stdout).toMatch(
    /quorate ctl wal dump \[options\] <directory>[\s\S]*3 if only the last write is incomplete[\s\S]*--start-index N/,
  );
});
