import { execFileSync } from "node:child_process";
import { globSync, mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { splitOffScript } from "#scripts/build/split-off-script.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const CODE_CACHE = new URL("../../src/lib/code-cache.ts", import.meta.url).href;

test("a built module runs with a missing, current, foreign, unwritable or outdated cache", () => {
  const folder = temporaryFolder();
  const main = join(folder, "main.js");
  writeFileSync(join(folder, "package.json"), '{"type":"module"}');
  writeFileSync(join(folder, "code-cache.js"), `export * from "${CODE_CACHE}";`);
  const build = (word: string): void => {
    const lines = [
      'import { saveCodeCache as save$1 } from "./code-cache.js";',
      `const word = "${word}";`,
      "import(import.meta.url).then(({ w }) => process.stdout.write(w, save$1));",
      "export { word as w };",
    ];
    writeFileSync(main, lines.join("\n"));
    splitOffScript(main);
  };
  const run = (): string =>
    execFileSync(process.execPath, [main], { env: { NODE_COMPILE_CACHE: folder }, encoding: "utf8" });
  const caches = (): string[] => globSync(join(folder, "*/*.cache*"));

  build("one");
  expect(run()).toBe("one");
  const [cache = ""] = caches();
  const { ino } = statSync(cache);
  expect(run()).toBe("one");
  expect(statSync(cache).ino).toBe(ino);

  writeFileSync(cache, "x");
  expect(run()).toBe("one");
  expect(statSync(cache).size).toBeGreaterThan(1);

  build("two");
  expect(run()).toBe("two");

  build("one");
  rmSync(cache);
  mkdirSync(cache);
  expect(run()).toBe("one");
  expect(caches()).toHaveLength(2);
});
