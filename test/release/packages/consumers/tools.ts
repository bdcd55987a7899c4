/** Installs the test runners and package managers of quorate's users, once for each set of versions. */
import { hash } from "node:crypto";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Lab } from "#test/support/lab/lab.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { ROOT } from "#test/unit/cli/support/command.ts";

const MANIFEST = JSON.stringify({
  dependencies: {
    "@types/jest": "30.0.1",
    "@yarnpkg/cli-dist": "4.19.0",
    bun: "1.5.0",
    etcd3: "1.1.2",
    jest: "30.5.2",
    pnpm: "12.32.0",
    "ts-jest": "29.4.16",
    // ts-jest needs the compiler's API, which TypeScript 7 does not have.
    typescript: "6.0.3",
  },
  // These scripts put the binary for this system in place.
  allowScripts: { bun: true, pnpm: true },
});

export const CACHE = join(ROOT, ".cache/consumers");
const FOLDER = join(CACHE, hash("sha256", MANIFEST).slice(0, 12));
export const TOOLS = join(FOLDER, "node_modules");

export async function installTools(lab: Lab): Promise<void> {
  const marker = join(FOLDER, "installed");
  if (existsSync(marker)) return;
  mkdirSync(FOLDER, { recursive: true });
  writeFileSync(join(FOLDER, "package.json"), MANIFEST);
  const install = ["install", "--prefix", FOLDER, "--prefer-offline", "--no-audit", "--no-fund"];
  await lab.ok("npm", install, { patienceMs: LONG_WAIT_TIMEOUT_MS });
  writeFileSync(marker, "");
}
