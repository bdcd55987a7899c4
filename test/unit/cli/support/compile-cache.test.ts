/** Which folders a user's own compile cache may be in. */
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openOwnFolder } from "#cli/support/compile-cache.ts";

/** Returns a home folder that contains `.cache`. */
function createHome(): string {
  const home = realpathSync(mkdtempSync(join(tmpdir(), "quorate-home-")));
  onTestFinished(() => rmSync(home, { recursive: true }));
  mkdirSync(join(home, ".cache"), { mode: 0o755 });
  return home;
}

test("prefers a unit's cache directory, then XDG_CACHE_HOME, then ~/.cache", () => {
  const [HOME, XDG_CACHE_HOME, unit] = [createHome(), createHome(), createHome()];
  expect(openOwnFolder({ HOME })).toBe(join(HOME, ".cache/quorate"));
  expect(openOwnFolder({ HOME, XDG_CACHE_HOME })).toBe(join(XDG_CACHE_HOME, "quorate"));
  expect(openOwnFolder({ HOME, XDG_CACHE_HOME, CACHE_DIRECTORY: `${unit}:${HOME}` })).toBe(
    join(unit, "quorate"),
  );
});

test("leaves a home without .cache empty", () => {
  const HOME = join(createHome(), ".cache");
  expect(openOwnFolder({ HOME })).toBeUndefined();
  expect(readdirSync(HOME)).toEqual([]);
});

test.each([
  ["", 0o775],
  [".cache", 0o757],
  [".cache", 0o1777],
  [".cache/quorate", 0o770],
])("uses no cache if others can write to ~/%s", (path, mode) => {
  const HOME = createHome();
  mkdirSync(join(HOME, ".cache/quorate"), { mode: 0o700 });
  chmodSync(join(HOME, path), mode);
  expect(openOwnFolder({ HOME })).toBeUndefined();
});

test("does not follow a link in place of its folder", () => {
  const HOME = createHome();
  symlinkSync(createHome(), join(HOME, ".cache/quorate"));
  expect(openOwnFolder({ HOME })).toBeUndefined();
});

test.runIf(process.getuid?.() === 0)("creates nothing in another user's home, which sudo may pass on", () => {
  const HOME = createHome();
  chownSync(HOME, 65_534, 65_534);
  expect(openOwnFolder({ HOME })).toBeUndefined();
  expect(readdirSync(join(HOME, ".cache"))).toEqual([]);
});
