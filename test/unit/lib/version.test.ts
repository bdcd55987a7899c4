import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { VERSION } from "#lib/version.ts";

test("VERSION equals the version in package.json", () => {
  const manifest = readFileSync(join(import.meta.dirname, "../../../package.json"), "utf8");
  expect(manifest).toContain(`"version": "${VERSION}"`);
});
