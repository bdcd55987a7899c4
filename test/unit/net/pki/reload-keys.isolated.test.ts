import * as fs from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { createLogger } from "#lib/log/logger.ts";
import { loadKeysWithReload } from "#net/pki/reload-keys.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

vi.mock("node:fs", async (importOriginal) => {
  const original = await importOriginal<typeof fs>();
  return { ...original, readFileSync: vi.fn<typeof fs.readFileSync>(original.readFileSync) };
});

const MINUTE_MS = 60_000;

function open(create: (path: string, folder: string) => void = (path) => fs.writeFileSync(path, "old")) {
  stopClock("Date");
  const folder = createTemporaryFolder();
  const path = join(folder, "keys");
  create(path, folder);
  const errors: string[] = [];
  const logger = createLogger("error", (line) => errors.push(line));
  const parse = (content: Buffer): string[] => {
    if (content.includes(0)) throw new Error("not text");
    return [String(content)];
  };
  const read = loadKeysWithReload(path, parse, logger);
  const readWith = (code: string) => {
    vi.mocked(fs.readFileSync).mockImplementationOnce(() => {
      throw Object.assign(new Error(code), { code });
    });
    return read();
  };
  return { folder, path, errors, read, readWith };
}

test("the first request after a deletion finds no key, and the keys return with the file", () => {
  const { path, errors, read } = open();
  fs.rmSync(path);
  vi.advanceTimersByTime(MINUTE_MS);
  expect([read(), read()]).toEqual([[], []]);
  expect(errors).toEqual([expect.stringContaining("none of its keys is valid")]);
  fs.writeFileSync(path, "old");
  expect(read()).toEqual(["old"]);
});

test("changes beside a missing file do not keep its keys valid", () => {
  const { folder, path, read } = open();
  fs.rmSync(path);
  expect(read()).toEqual(["old"]);
  vi.advanceTimersByTime(MINUTE_MS);
  vi.setSystemTime(vi.getRealSystemTime());
  fs.writeFileSync(join(folder, "other"), "");
  expect(read()).toEqual([]);
});

test.for(["EACCES", "EISDIR", "EIO"])("a file that keeps failing with %s has no valid key", (code) => {
  const { readWith } = open();
  vi.advanceTimersByTime(MINUTE_MS);
  expect(readWith(code)).toEqual([]);
  expect(readWith("EMFILE")).toEqual([]);
});

test("a file that cannot be parsed at all has no valid key", () => {
  const { path, errors, read } = open();
  fs.writeFileSync(path, "\0");
  expect([read(), read()]).toEqual([[], []]);
  expect(errors).toEqual([expect.stringContaining("not text")]);
});

test("the keys stay valid while the process is out of file descriptors", () => {
  const { read, readWith } = open();
  for (const code of ["EMFILE", "ENFILE"]) {
    vi.advanceTimersByTime(MINUTE_MS);
    expect(readWith(code)).toEqual(["old"]);
  }
  expect(read()).toEqual(["old"]);
});

test("the keys stay valid while an editor replaces the file, each time", () => {
  const { path, errors, read } = open();
  for (const [before, after] of [
    ["old", "new"],
    ["new", "newer"],
  ] as const) {
    fs.renameSync(path, `${path}~`);
    expect(read()).toEqual([before]);
    fs.writeFileSync(path, after);
    expect(read()).toEqual([after]);
    vi.advanceTimersByTime(MINUTE_MS);
    vi.setSystemTime(vi.getRealSystemTime());
  }
  expect(errors).toEqual([]);
});

test("the keys follow Kubernetes' swap of a symbolic link, even if a read falls into it", () => {
  const publish = (folder: string, version: string): void => {
    fs.mkdirSync(join(folder, version));
    fs.writeFileSync(join(folder, version, "keys"), version);
    fs.symlinkSync(version, join(folder, "..data_tmp"));
    fs.renameSync(join(folder, "..data_tmp"), join(folder, "..data"));
  };
  const { folder, errors, read, readWith } = open((path, parent) => {
    publish(parent, "old");
    fs.symlinkSync("..data/keys", path);
  });
  publish(folder, "new");
  fs.rmSync(join(folder, "old"), { recursive: true });
  expect([readWith("ENOENT"), read()]).toEqual([["old"], ["new"]]);
  expect(errors).toEqual([]);
});
