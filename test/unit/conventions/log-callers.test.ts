/** The `caller` field of a log line leads a reader to the code that wrote the line. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { projectFiles, ROOT, read } from "./support/files.ts";

test("every caller in the log is a folder in src, or a file there without its extension", () => {
  const callers = projectFiles
    .filter((file) => /^src\/.*\.ts$/.test(file))
    .flatMap((file) => read(file).match(/(?<=\.child\(\{\s+caller: ["`]|CALLER = ")[^"`]+/g) ?? []);
  expect(callers).toContain("discovery/http");
  const exists = (caller: string): boolean =>
    [caller, `${caller}.ts`].some((path) => existsSync(join(ROOT, "src", path)));
  expect(callers.filter((caller) => !exists(caller))).toEqual([]);
});
