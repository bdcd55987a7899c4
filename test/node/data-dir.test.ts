import { chmodSync, existsSync, mkdirSync, mkdtempSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { EnvironmentError } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";
import { openDataDir } from "#node/data-dir.ts";

function setUp(...folders: readonly string[]) {
  const dataDir = join(mkdtempSync(join(tmpdir(), "data-")), "a/data");
  for (const folder of folders) mkdirSync(join(dataDir, folder), { recursive: true });
  if (existsSync(dataDir)) chmodSync(dataDir, 0o700);
  const lines: { level: string; msg: string; [field: string]: unknown }[] = [];
  const logger = createLogger("debug", (line) => lines.push(JSON.parse(line) as (typeof lines)[number]));
  return { dataDir, lines, open: () => openDataDir(dataDir, logger) };
}

test("one that is not there is made, for its owner alone", () => {
  const { dataDir, lines, open } = setUp();
  expect(open()).toBe("empty");
  expect(statSync(dataDir).mode & 0o777).toBe(0o700);
  expect(lines).toEqual([]);
});

test.each([
  [["member"], "member"],
  [["proxy"], "proxy"],
  [["fixtures", "discovery-registration"], "empty"],
] as const)("with %j it is %s", (folders, kind) => {
  const { open, lines } = setUp(...folders);
  expect(open()).toBe(kind);
  expect(lines.map(({ msg }) => msg)).toEqual(
    kind === "empty" ? [] : ["server has been already initialized"],
  );
});

test("with both it is refused, with what to do", () => {
  const { open } = setUp("member", "proxy");
  expect(open).toThrow(EnvironmentError);
  expect(open).toThrow(/^invalid datadir; both member and proxy directories exist; move one of .* away$/);
});

test("an unexpected file is reported, and so is a folder that others may read", () => {
  const { dataDir, open, lines } = setUp("lost+found");
  chmodSync(dataDir, 0o755);
  expect(open()).toBe("empty");
  expect(lines).toMatchObject([
    { level: "warn", msg: "check file permission", error: expect.stringContaining('"755"') as string },
    { level: "warn", msg: "found invalid file under data directory", filename: "lost+found" },
  ]);
});

test("a file is no data directory", () => {
  const { dataDir, open } = setUp();
  mkdirSync(join(dataDir, ".."), { recursive: true });
  writeFileSync(dataDir, "");
  expect(open).toThrow(/^cannot access data directory: .*--data-dir/);
});
