import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";

const all = mkdtempSync(join(tmpdir(), "quorate-status-"));
afterAll(() => rmSync(all, { recursive: true, force: true }));

const golden = join(import.meta.dirname, "../../../etcd-core/bbolt/golden/etcd-3.5.16.db");
const status = async (...args: readonly string[]): ReturnType<typeof runHere> =>
  runHere(["ctl", "snapshot", "status", ...args]);

/** The output of etcdctl 3.5.16's `snapshot status` for the same file. */
const PRINTED: Readonly<Record<string, string>> = {
  simple: "54a053a9, 2, 7, 20 kB\n",
  json: '{"hash":1419793321,"revision":2,"totalKey":7,"totalSize":20480}\n',
  table:
    "+----------+----------+------------+------------+\n|   HASH   | REVISION | TOTAL KEYS | TOTAL SIZE |\n+----------+----------+------------+------------+\n| 54a053a9 |        2 |          7 |      20 kB |\n+----------+----------+------------+------------+\n",
  fields: '"Hash" : 1419793321\n"Revision" : 2\n"Keys" : 7\n"Size" : 20480\n',
};

describe("snapshot status prints the same as etcdctl", () => {
  test.each(Object.entries(PRINTED))("in the %s format", async (format, text) => {
    expect(await status("-w", format, golden)).toMatchObject({ code: 0, stdout: text, stderr: "" });
    expect((await status(`--write-out=${format}`, golden)).stdout).toBe(text);
  });

  test("in the simple format by default", async () => {
    expect((await status(golden)).stdout).toBe(PRINTED["simple"]);
  });
});

test.each([
  [0, "0 B"],
  [9, "9 B"],
  [999, "999 B"],
  [1000, "1.0 kB"],
  [20_480, "20 kB"],
  [21_500, "22 kB"],
  [1_234_567, "1.2 MB"],
  [2_147_483_648, "2.1 GB"],
])("formatHumanBytes formats %d bytes as %s", (bytes, text) => {
  expect(formatHumanBytes(bytes)).toBe(text);
});

describe("snapshot status fails", () => {
  test("for a damaged file", async () => {
    const path = join(all, "damaged");
    const bytes = readFileSync(golden);
    bytes[4096 * 2] = 0xff;
    writeFileSync(path, bytes.subarray(0, 8192));
    const { code, stdout, stderr } = await status(path);
    expect([code, stdout]).toEqual([1, ""]);
    expect(stderr).toContain(`the bbolt file ${path} is damaged`);
  });

  test("for a missing file", async () => {
    const { code, stderr } = await status(join(all, "none"));
    expect([code, stderr]).toEqual([1, `Error: open ${join(all, "none")}: no such file or directory\n`]);
  });

  test("without exactly one argument", async () => {
    for (const args of [[], [golden, golden]])
      expect(await status(...args)).toMatchObject({
        code: 128,
        stderr: "Error: snapshot status requires exactly one argument\n",
      });
  });

  test("for the protobuf output format", async () => {
    expect(await status("-w", "protobuf", golden)).toMatchObject({ code: 4, stdout: "" });
  });
});

test("ctl accepts global flags before the command", async () => {
  const { stdout } = await runHere(["ctl", "--write-out=table", "snapshot", "status", golden]);
  expect(stdout).toBe(PRINTED["table"]);
});
