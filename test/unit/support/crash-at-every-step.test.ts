import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { appendFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import { createFolderStorage } from "#test/support/folder-storage.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

function replaceFile(run: (path: string) => unknown): Promise<string[]> {
  const folder = createTemporaryFolder();
  writeFileSync(join(folder, "file"), "old");
  return crashAtEveryStep({
    storage: createFolderStorage(folder),
    run: () => run(join(folder, "file")),
    model: () => ["old", "new"],
    crashed: { reading: (copy) => readFileSync(join(copy, "file"), "utf8") },
  });
}

test("a file that is replaced by a rename survives every crash", async () => {
  const steps = await replaceFile((path) => {
    writeFileSync(`${path}.tmp`, "new");
    renameSync(`${path}.tmp`, path);
  });
  expect(steps).toEqual(["created file.tmp", "removed file.tmp, changed file"]);
});

test("a crash finds a file that is written in place", async () => {
  const work = replaceFile(async (path) => {
    await writeFile(path, "ne");
    await appendFile(path, "w");
  });
  await expect(work).rejects.toThrow("reading after a crash at step 1 (changed file)");
});

test.each([
  { sql: ["BEGIN", "INSERT INTO rows VALUES (1)", "INSERT INTO rows VALUES (2)", "COMMIT"], isSafe: true },
  { sql: ["INSERT INTO rows VALUES (1)", "INSERT INTO rows VALUES (2)"], isSafe: false },
])("each SQLite transaction is a step: $sql", async ({ sql, isSafe }) => {
  const folder = createTemporaryFolder();
  const database = new Database(join(folder, "db"));
  database.exec("PRAGMA journal_mode = WAL; CREATE TABLE rows (id)");
  const countRows = (copy: string): unknown => {
    const reopened = new Database(join(copy, "db"));
    const count = reopened.prepare("SELECT count(*) FROM rows").pluck().get();
    reopened.close();
    return count;
  };
  const [result] = await Promise.allSettled([
    crashAtEveryStep({
      storage: createFolderStorage(folder),
      run: () => sql.map((statement) => database.prepare(statement).run()),
      model: () => [0, 2],
      crashed: { counting: countRows },
    }),
  ]);
  database.close();
  expect(result.status).toBe(isSafe ? "fulfilled" : "rejected");
});

test("the running program must show the model's newest state", async () => {
  const work = crashAtEveryStep({
    storage: { freeze: () => () => "new" },
    run: (step) => step("a slice"),
    model: () => ["old", "new"],
    crashed: { reading: (copy) => copy },
    running: { "a snapshot": () => "old" },
  });
  await expect(work).rejects.toThrow("a snapshot after step 1 (a slice)");
});
