/** Types the sessions that only need a shell and a network namespace. See README.md. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd37, requireFound } from "#test/support/lab/binaries.ts";
import { findSessions } from "#test/support/lab/typed.ts";
import { typeDocument } from "#test/support/lab/typist.ts";

/** These sessions check what the pages say without showing the commands. */
const REFERENCE_SESSIONS = [
  "bootstrap-variants.md",
  "dns-as-code-curl.md",
  "dns-members-tls.md",
  "replace-node.md",
  "error-messages.md",
  "security-claims.md",
  "restore-revision.md",
  "adopt-again.md",
  "member-health.md",
  "client-libraries.md",
  "cloud-init-variables.md",
  "dns-on-one-machine.md",
  "etcd-on-one-machine.md",
].map((name) => ({
  name,
  text: readFileSync(join(import.meta.dirname, name), "utf8"),
}));

for (const { name, text } of [...findSessions(), ...REFERENCE_SESSIONS]) {
  test.concurrent(`${name}: its commands print the documented output`, async (context) => {
    expect(await typeDocument(context, text)).toBeUndefined();
  });
}

test.concurrent("error-messages-3.7.md: its commands print the documented output", async (context) => {
  requireFound(context, etcd37);
  const text = readFileSync(join(import.meta.dirname, "error-messages-3.7.md"), "utf8");
  expect(await typeDocument(context, text)).toBeUndefined();
});
