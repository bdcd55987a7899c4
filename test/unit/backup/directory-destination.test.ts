import { readdirSync, statSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openDestination } from "#backup/backup-store.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { checkDestination } from "./destination-contract.ts";

test("a directory shows a backup only when it is complete, and keeps nothing of a failed one", async () => {
  const folder = join(createTemporaryFolder(), "new/backups");
  await checkDestination(await openDestination(folder), 1_000_000);
  expect(readdirSync(folder)).toEqual([]);
  expect(statSync(folder).mode & 0o777).toBe(0o700);
});

test("a directory destination deletes the unfinished backup of a killed process, but no other file", async () => {
  const folder = createTemporaryFolder();
  const abandoned = "tmpAAAAAAAA-cluster-1.backup";
  const growing = "tmpBBBBBBBB-cluster-2.backup";
  const foreign = ["tmpCCCCCCCC-notes.db", "cluster-0.backup"];
  for (const name of [abandoned, growing, ...foreign]) writeFileSync(join(folder, name), "");
  for (const name of [abandoned, ...foreign]) utimesSync(join(folder, name), 1, 1);
  await (await openDestination(folder)).put("new", []);
  expect(readdirSync(folder).toSorted()).toEqual([growing, ...foreign, "new"].toSorted());
});

test("a directory that cannot be read is an error, and not a directory without backups", async () => {
  const file = join(createTemporaryFolder(), "file");
  writeFileSync(file, "");
  const listing = (await openDestination(file)).list("")[Symbol.asyncIterator]();
  await expect(listing.next()).rejects.toMatchObject({ code: "ENOTDIR" });
});

test("a file that disappears while the directory is read does not stop a backup", async () => {
  const folder = createTemporaryFolder();
  // Like a file that another machine has just removed, a broken link is listed but cannot be examined.
  symlinkSync("missing", join(folder, "tmpAAAAAAAA-cluster-1.backup"));
  await (await openDestination(folder)).put("new", []);
  expect(readdirSync(folder)).toContain("new");
});
