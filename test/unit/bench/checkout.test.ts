import { execSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { findBaseline } from "#bench/servers/checkout.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

/** Creates a checkout whose programs only print a version. */
function createCheckout(programs: readonly string[]): string {
  const checkout = join(createTemporaryFolder(), "old version");
  for (const program of programs) {
    const path = join(checkout, program);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, "#!/bin/sh\necho quorate 0.4.0\n", { mode: 0o755 });
  }
  return checkout;
}

test("a baseline that has not fetched a Node is accepted", () => {
  const baseline = createCheckout(["bin/quorate"]);
  expect(findBaseline({ baseline })?.name).toBe("quorate 0.4.0 (baseline)");
});

test("a baseline with its own Node is rejected until the error's command has run", () => {
  const baseline = createCheckout(["bin/quorate", "node_modules/.bin/node"]);
  let message = "";
  try {
    findBaseline({ baseline });
  } catch (error) {
    message = String(error);
  }
  expect(message).toContain("runs under its own Node");

  const [, command = ""] = message.split("`");
  execSync(command);
  expect(findBaseline({ baseline })?.name).toBe("quorate 0.4.0 (baseline)");
});
