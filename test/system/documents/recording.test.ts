/** Keeps `npm run recording` working, which also runs the README's `npm run up`. */
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";

const ROOT = resolve(import.meta.dirname, "../../..");

test("the recording shows a cluster that forms, fails over and stops, and no path of this machine", async (context) => {
  const [lab] = openLab(context, requireBoth(namespaces, findProgram("script")));
  const place = await openNamespace(lab, { nameserver: "127.0.0.1" });
  const file = join(lab.dir, "up.svg");
  const args = [join(ROOT, "scripts/recording/main.ts"), file];
  await lab.ok(process.execPath, args, { place, patienceMs: LONG_WAIT_TIMEOUT_MS });

  for (const image of [file, join(ROOT, "docs/images/up.svg")]) {
    const texts = readFileSync(image, "utf8").matchAll(/>([^<]*)<\/text>/g);
    const lines = Array.from(texts, ([, line]) => line).join("\n");
    expect(lines).toMatch(/became a proxy[^]*killed by SIGKILL[^]*Leader: [^]*^hello$[^]*^stopped; /m);
    expect(lines).not.toMatch(/(?:^|[ `'])\/\w/m);
  }
});
