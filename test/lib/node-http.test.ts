import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";

const CLI = join(import.meta.dirname, "../../src/cli");

/** Whether loading this file also loads Node's web client. */
function loadsWebClient(code: string): boolean {
  const report = `${code}; process.stdout.write(String(process.moduleLoadList.some((each) => /undici/.test(each))))`;
  const flags = ["--disable-warning=ExperimentalWarning", "--input-type=module", "--eval", report];
  return execFileSync(process.execPath, flags, { encoding: "utf8" }) === "true";
}

test("a member is loaded without the web client, which an import of node:http brings along", () => {
  expect(loadsWebClient('await import("node:http")')).toBe(true);
  expect(loadsWebClient(`await import(${JSON.stringify(join(CLI, "node-member.ts"))})`)).toBe(false);
});
