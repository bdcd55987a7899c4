import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";

const load = (file: string): string =>
  `await import(${JSON.stringify(join(import.meta.dirname, "../../../src", file))})`;

/** Returns the costly parts of Node that this code loads. */
function costlyModules(code: string): readonly string[] {
  const report = `${code}; process.stdout.write(process.moduleLoadList.join("\\n"))`;
  const flags = ["--disable-warning=ExperimentalWarning", "--input-type=module", "--eval", report];
  return execFileSync(process.execPath, flags, { encoding: "utf8" }).match(/undici$|(?<= )tls$/gm) ?? [];
}

test("ctl loads neither undici nor node:tls", () => {
  expect(costlyModules('await import("node:tls"); await import("node:http")')).toEqual(["tls", "undici"]);
  expect(costlyModules(load("cli/ctl/ctl.ts"))).toEqual([]);
});
