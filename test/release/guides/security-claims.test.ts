import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { typeDocument } from "#test/support/lab/typist.ts";

test("tokens and members behave as docs/reference/security.md says", async (context) => {
  const claims = readFileSync(join(import.meta.dirname, "security-claims.md"), "utf8");
  expect(await typeDocument(context, claims)).toBeUndefined();
});
