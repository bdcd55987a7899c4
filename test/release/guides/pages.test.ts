/** Types the sessions that only need a shell and a network namespace. See README.md. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findSessions } from "#test/support/lab/typed.ts";
import { typeDocument } from "#test/support/lab/typist.ts";

/** These sessions check the pages on error messages and on security, which have no commands of their own. */
const REFERENCE_SESSIONS = ["error-messages.md", "security-claims.md"].map((name) => ({
  name,
  text: readFileSync(join(import.meta.dirname, name), "utf8"),
}));

for (const { name, text } of [...findSessions(), ...REFERENCE_SESSIONS]) {
  test.concurrent(`${name}: its commands print the documented output`, async (context) => {
    expect(await typeDocument(context, text)).toBeUndefined();
  });
}
