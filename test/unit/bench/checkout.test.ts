import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findBaseline } from "#bench/servers/checkout.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

test("a baseline is named after the version that it prints", () => {
  const baseline = join(createTemporaryFolder(), "old version");
  mkdirSync(join(baseline, "bin"), { recursive: true });
  writeFileSync(join(baseline, "bin/quorate"), "#!/bin/sh\necho quorate 0.4.0\n", { mode: 0o755 });
  expect(findBaseline({ baseline })?.name).toBe("quorate 0.4.0 (baseline)");
});
