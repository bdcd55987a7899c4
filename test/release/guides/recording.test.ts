/** Keeps `node scripts/recording/main.ts` working. The script itself fails unless the page shows each registration. */
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { etcd35, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces } from "#test/support/lab/namespace.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";

const ROOT = resolve(import.meta.dirname, "../../..");

/** Returns the picture's text without the token, which differs between runs. */
function readText(file: string): string[] {
  const texts = readFileSync(file, "utf8").matchAll(/<text [^>]*>(.*)<\/text>/g);
  return Array.from(texts, ([, text = ""]) => text.replaceAll(/<[^>]*>|[0-9a-f]{8,}/g, ""));
}

test("a new recording has the same commands and output as the README's picture", async (context) => {
  const [lab] = openLab(context, requireBoth(namespaces, requireBoth(etcd35, findProgram("chromium"))));
  const file = join(lab.dir, "token.svg");
  const args = [join(ROOT, "scripts/recording/main.ts"), file];
  await lab.ok(process.execPath, args, { patienceMs: LONG_WAIT_TIMEOUT_MS });
  expect(readText(file).join("\n")).toMatch(/^infra4\$ quorate node --discovery \$URL\n[^]*proxy$/m);
  expect(readText(file)).toEqual(readText(join(ROOT, "docs/images/token.svg")));
});
