import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { fetchBackup, listBackups, pruneBackups } from "#agent/backup/jobs/backup-jobs.ts";
import { checkSnapshot } from "#agent/member/data/scan-database.ts";
import { DirectoryDestination } from "#backup/destination.ts";
import { prepareOutput } from "#cli/support/prepare-output.ts";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import { createFolderStorage } from "#test/support/folder-storage.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { createDatabase } from "./jobs/stored-machine.ts";
import { KEYS, START, StoredChains } from "./pieces/stored-chain.ts";

const openChains = (folder: string): StoredChains => new StoredChains(new DirectoryDestination(folder));
const NO_FACTS = { endedIds: [], heldNames: [] };

/** Reads all pieces, and returns each backup's range of revisions, the newest first. */
async function readRanges(location: string): Promise<string[]> {
  const backups = await listBackups({ location, keys: KEYS, pieces: {} });
  for (const backup of backups)
    await openChains(location).pieces.read(
      backup,
      backup.reach?.revision ?? backup.revision,
      () => undefined,
    );
  return backups.map(
    ({ revision, reach }) => `${revision}-${reach?.revision ?? revision}${reach?.problem ?? ""}`,
  );
}

async function listFiles(folder: string): Promise<string[]> {
  const destination = new DirectoryDestination(folder);
  const names = [];
  for await (const { name } of destination.list(`pieces-${KEYS.token.slice(0, 12)}/`)) names.push(name);
  return names;
}

test("pieces are whole or absent, and expire only after their backup, wherever the agent crashes", async () => {
  const folder = createTemporaryFolder();
  const stored = openChains(folder);
  const old = await stored.addBackup(10);
  let allowed = [["10-10"]];
  const take = async (work: () => Promise<unknown>, ...ranges: string[]): Promise<void> => {
    allowed = [...allowed, ranges];
    await work();
    allowed = [ranges];
  };
  const steps = await crashAtEveryStep({
    storage: createFolderStorage(folder),
    model: () => allowed,
    async run() {
      await take(() => stored.addPiece(old, 11, 20), "10-20");
      await take(() => stored.addPiece(old, 21, 30), "10-30");
      // The next chain begins before its backup is stored.
      await take(() => stored.addPiece({ ...old, time: START + 25_000 }, 25, 35), "10-30");
      await take(() => stored.addBackup(25), "25-35", "10-30");
      const [saved] = await stored.backups.list();
      const input = { location: folder, keys: KEYS, saved: saved?.name ?? "", keep: 1, facts: NO_FACTS };
      await take(() => pruneBackups(input), "25-35");
    },
    crashed: {
      "a restore": readRanges,
      "a backup three days later": async (copy) => {
        const before = await readRanges(copy);
        const { name } = await openChains(copy).addBackup(90, { time: START + 3 * 86_400_000 });
        await pruneBackups({ location: copy, keys: KEYS, saved: name, keep: 1, facts: NO_FACTS });
        expect(await listFiles(copy), "the pieces, including unfinished ones").toEqual([]);
        return before;
      },
    },
  });
  expect(steps.filter((step) => step.includes(".piece")).length).toBeGreaterThanOrEqual(6);
});

test("a fetched snapshot has all its pieces or is absent, wherever the command crashes", async () => {
  const location = createTemporaryFolder();
  const stored = openChains(location);
  const backup = await stored.addBackup(1, {}, await createDatabase([]));
  await stored.addPiece(backup, 2, 9);
  const fetchInto = (folder: string): Promise<unknown> =>
    fetchBackup({
      location,
      keys: KEYS,
      name: backup.name,
      file: join(folder, "s.db"),
      reach: { revision: 8, bytes: 0 },
    });
  const readRevision = async (folder: string): Promise<number | undefined> =>
    existsSync(join(folder, "s.db")) ? (await checkSnapshot(join(folder, "s.db"))).revision : undefined;
  const folder = createTemporaryFolder();
  let allowed = [undefined, 8];
  await crashAtEveryStep({
    storage: createFolderStorage(folder),
    model: () => allowed,
    async run() {
      await fetchInto(folder);
      allowed = [8];
    },
    crashed: {
      "the file": readRevision,
      "the next command": async (copy) => {
        const before = await readRevision(copy);
        if (before !== undefined) return before;
        prepareOutput(join(copy, "s.db"));
        await fetchInto(copy);
        expect(readdirSync(copy), "the files with decrypted data").toEqual(["s.db"]);
        return before;
      },
    },
  });
});
