import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { typeDocument } from "#test/support/lab/typist.ts";

test("the causes in docs/reference/errors.md produce their messages", async (context) => {
  const transcript = readFileSync(join(import.meta.dirname, "error-messages.md"), "utf8");
  expect(await typeDocument(context, transcript)).toBeUndefined();
});
