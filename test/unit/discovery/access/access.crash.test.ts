import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Access } from "#discovery/access/access.ts";
import { parseKeys } from "#discovery/access/key-file.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import { createFolderStorage } from "#test/support/folder-storage.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const getKeyFile = (folder: string): string => join(folder, "data", "admin.key");
const readKey = (folder: string) => parseKeys("", readFileSync(getKeyFile(folder), "utf8"))[0]?.key;

function start(folder: string, logger = silentLogger): Access {
  const options = { adminKeyFile: getKeyFile(folder), generatesAdminKey: true };
  return new Access(options, logger, { keyRejected: () => undefined });
}

test("after a crash at any step of generating the admin key, the next start has one, and keeps one that was announced", async () => {
  const folder = createTemporaryFolder();
  let allowed = ["another key", "the same key"];
  const logger = createLogger("info", () => (allowed = ["the same key"]));
  const steps = await crashAtEveryStep({
    storage: createFolderStorage(folder),
    model: () => allowed,
    run: () => start(folder, logger),
    crashed: {
      "a restart": (copy) => {
        const { adminKeys } = start(copy);
        if (adminKeys?.findKeyName(readKey(copy)) !== "admin") return "no key";
        return readKey(copy) === readKey(folder) ? "the same key" : "another key";
      },
    },
  });
  expect(steps.length).toBeGreaterThan(1);
});
