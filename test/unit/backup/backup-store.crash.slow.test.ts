import { readdirSync, readFileSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { createEncryptedFormat } from "#backup/backup-format.ts";
import { BackupStore } from "#backup/backup-store.ts";
import { DirectoryDestination } from "#backup/destination.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { Random } from "#test/sim/random.ts";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import { createFolderStorage } from "#test/support/folder-storage.ts";
import { SEED } from "#test/support/seed.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { collectBytes, MemoryDestination } from "./memory-destination.ts";

const FORMAT = createEncryptedFormat(new TokenKey("1".repeat(64)));
const openStore = (folder: string): BackupStore => new BackupStore(new DirectoryDestination(folder), FORMAT);

function save(store: BackupStore, revision: number, keep: number): Promise<string> {
  return store.save(
    { clusterId: "c1", generation: 1, revision, lastEntry: { term: 2, index: revision }, time: 1e12 },
    [Buffer.from(`${revision}`)],
    keep,
  );
}

/** Decrypts every listed backup, and returns their revisions, oldest first. */
async function readBackups(folder: string): Promise<number[]> {
  const backups = (await openStore(folder).list()).toReversed();
  const contents = backups.map(({ name }) =>
    collectBytes(FORMAT.open(name, [readFileSync(join(folder, name))])),
  );
  return (await Promise.all(contents)).map((bytes) => Number(bytes.toString()));
}

test.for([1, new Random(SEED).between(2, 3)])(
  "a backup that keeps %i removes the oldest ones only once it is complete, wherever it crashes",
  async (keep) => {
    const folder = createTemporaryFolder();
    // Assume that an operator has just lowered the number of backups to keep, so several must be removed.
    const older = Array.from({ length: keep + 1 }, (_, at) => at + 1);
    for (const revision of older) await save(openStore(folder), revision, older.length);
    const all = [...older, 10];
    let allowed = [older];
    await crashAtEveryStep({
      storage: createFolderStorage(folder),
      model: () => allowed,
      async run() {
        allowed = [older, all, all.slice(1), all.slice(2)];
        await save(openStore(folder), 10, keep);
        allowed = [all.slice(2)];
      },
      crashed: {
        "the next backup": async (copy) => {
          const before = await readBackups(copy);
          for (const name of readdirSync(copy)) utimesSync(join(copy, name), 0, 0);
          await save(openStore(copy), 11, keep);
          expect(await readBackups(copy)).toEqual([...before, 11].slice(-keep));
          expect(readdirSync(copy), "the files, including unfinished ones").toHaveLength(keep);
          return before;
        },
      },
    });
  },
);

test("a fetched backup is complete or absent, wherever the command crashes", async () => {
  const store = new BackupStore(new MemoryDestination(), FORMAT);
  await save(store, 7, 1);
  const folder = createTemporaryFolder();
  let allowed = ["absent", "7"];
  const steps = await crashAtEveryStep({
    storage: createFolderStorage(folder),
    model: () => allowed,
    async run() {
      const [newest] = await store.list();
      await store.download(newest?.name ?? "", join(folder, "snapshot.db"));
      allowed = ["7"];
    },
    crashed: {
      "the file": (copy) =>
        readdirSync(copy).includes("snapshot.db")
          ? readFileSync(join(copy, "snapshot.db"), "utf8")
          : "absent",
    },
  });
  expect(steps.at(-1)).toContain("created snapshot.db");
});

test.for([1, 2])(
  "two machines that keep %i and back up at once never remove the newest backup, in any order of their steps",
  async (keep) => {
    const random = new Random(SEED);
    const pause = async (): Promise<void> => {
      while (random.chance(600)) await nextTurn();
    };
    for (let round = 0; round < 20; round++) {
      const destination = new MemoryDestination();
      const put = destination.put.bind(destination);
      const remove = destination.remove.bind(destination);
      destination.put = (name, content) => put(name, content).then(pause);
      destination.remove = (name) => pause().then(() => remove(name));
      const store = new BackupStore(destination, FORMAT);
      await save(store, 1, keep);
      // The older backup may be removed before it is read back, which fails that machine's attempt.
      await Promise.allSettled([save(store, 2, keep), save(store, 3, keep)]);
      expect((await store.list())[0]?.revision).toBe(3);
    }
  },
);
