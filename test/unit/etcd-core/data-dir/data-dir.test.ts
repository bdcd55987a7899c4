import { chmodSync, existsSync, mkdirSync, mkdtempSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openDataDir } from "#etcd-core/data-dir/data-dir.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";

function setUp(...folders: readonly string[]) {
  const dataDir = join(mkdtempSync(join(tmpdir(), "data-")), "a/data");
  for (const folder of folders) mkdirSync(join(dataDir, folder), { recursive: true });
  if (existsSync(dataDir)) chmodSync(dataDir, 0o700);
  const lines: { level: string; msg: string; [field: string]: unknown }[] = [];
  const logger = createLogger("debug", (line) => lines.push(JSON.parse(line) as (typeof lines)[number]));
  return { dataDir, lines, open: () => openDataDir(dataDir, logger) };
}

test("a missing data directory is created with mode 0700", () => {
  const { dataDir, lines, open } = setUp();
  expect(open()).toBe("empty");
  expect(statSync(dataDir).mode & 0o777).toBe(0o700);
  expect(lines).toEqual([]);
});

test.each([
  [["member"], "member"],
  [["proxy"], "proxy"],
  [["fixtures", "discovery-registration"], "empty"],
] as const)("a data directory that contains %j is classified as %s", (folders, kind) => {
  const { open, lines } = setUp(...folders);
  expect(open()).toBe(kind);
  expect(lines.map(({ msg }) => msg)).toEqual(
    kind === "empty" ? [] : ["server has been already initialized"],
  );
});

test("a data directory with both member and proxy folders is rejected with advice", () => {
  const { open } = setUp("member", "proxy");
  expect(open).toThrow(EnvironmentError);
  expect(open).toThrow(/^invalid datadir; both member and proxy directories exist; move one of .* away$/);
});

test("an unexpected file and loose permissions of the data directory are logged as warnings", () => {
  const { dataDir, open, lines } = setUp("lost+found");
  chmodSync(dataDir, 0o755);
  expect(open()).toBe("empty");
  expect(lines).toMatchObject([
    { level: "warn", msg: "check file permission", error: expect.stringContaining('"755"') as string },
    { level: "warn", msg: "found invalid file under data directory", filename: "lost+found" },
  ]);
});

test("a data directory that is a regular file is rejected", () => {
  const { dataDir, open } = setUp();
  mkdirSync(join(dataDir, ".."), { recursive: true });
  writeFileSync(dataDir, "");
  expect(open).toThrow(/^cannot access data directory: .*--data-dir/);
});
