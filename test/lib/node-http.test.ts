import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";

const START = join(import.meta.dirname, "../../src/node/start.ts");

/** Returns the costly parts of Node that this code loads. */
function costlyModules(code: string): readonly string[] {
  const report = `${code}; process.stdout.write(process.moduleLoadList.join("\\n"))`;
  const flags = ["--disable-warning=ExperimentalWarning", "--input-type=module", "--eval", report];
  return execFileSync(process.execPath, flags, { encoding: "utf8" }).match(/undici$|(?<= )tls$/gm) ?? [];
}

test("loading the member's code loads neither node:tls nor undici", () => {
  expect(costlyModules('await import("node:tls"); await import("node:http")')).toEqual(["tls", "undici"]);
  expect(costlyModules(`await import(${JSON.stringify(START)})`)).toEqual([]);
});
