/** `quorate backup list` and `fetch`, and the flags for backups. */

import { existsSync, readdirSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { scanDatabase } from "#agent/member/data/scan-database.ts";
import { createEncryptedFormat, deriveBackupKeys, PLAIN_FORMAT } from "#backup/backup-format.ts";
import { NO_CLUSTER } from "#backup/backup-info.ts";
import { BackupStore, openDestination } from "#backup/backup-store.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { createDatabase } from "#test/unit/agent/backup/jobs/stored-machine.ts";
import { StoredChains } from "#test/unit/agent/backup/pieces/stored-chain.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { buildPut } from "#test/unit/etcd-core/state/mvcc/support/requests.ts";

const makeJoinUrl = (key: TokenKey): string => formatJoinUrl("http://127.0.0.1:1", key);

test("quorate backup lists a cluster's backups, fails on a damaged one, and fetches a moment or a revision", async () => {
  const folder = createTemporaryFolder();
  const key = new TokenKey();
  const stored = new StoredChains(await openDestination(folder), deriveBackupKeys(key));
  const addBackup = async (revision: number) => {
    const puts = Array.from({ length: revision - 1 }, () => ({ put: buildPut("key") }));
    return stored.addBackup(revision, {}, await createDatabase(puts));
  };
  await addBackup(1);
  await stored.addPiece(await addBackup(3), 4, 9);
  const newest = await addBackup(8);
  await stored.addPiece(newest, 9, 12);
  await stored.addPiece(newest, 15, 16);
  truncateSync(join(folder, newest.name), 50);
  const backup = (action: string, ...args: string[]) =>
    runHere(["backup", action, "--backup-from", folder, "--join-url", makeJoinUrl(key), ...args]);
  const files = ["latest", "time", "whole", "revision"].map((name) => join(folder, `${name}.db`));
  const [latest = "", byTime = "", whole = "", byRevision = ""] = files;
  const none = join(folder, "none.db");
  const leftByKill = join(folder, "tmp12345678-tmp12345678-latest.db");
  writeFileSync(leftByKill, "dat");
  const listed = await backup("list");
  const withGap = await backup("fetch", latest);
  const damaged = await backup("fetch", "--time=2026-01-31T08:00:10Z", latest);
  expect([withGap.code, damaged.code]).toEqual([1, 1]);
  expect(withGap.stderr).toMatch(/13 to 14 are missing.*use --revision 12/s);
  expect(damaged.stderr).toMatch(/is damaged.*saved nothing.*use --revision 9/s);
  expect(readdirSync(folder).filter((name) => name.endsWith(".db"))).toEqual([]);
  const fetched = await backup("fetch", "--revision=9", latest);
  const foreign = await backup("fetch", "--join-url", makeJoinUrl(new TokenKey()), none);
  const early = await backup("fetch", "--time=2026-01-01T00:00Z", none);
  await backup("fetch", "--time=2026-01-31T08:00:05Z", byTime);
  await backup("fetch", "--time=2026-01-31T08:00:01Z", whole);
  await backup("fetch", "--revision=7", byRevision);
  expect(listed.stdout.split("\n")).toEqual([
    "TIME                  SIZE   GENERATION  REVISION  UNTIL                 LAST-REVISION",
    "2026-01-31T08:00:08Z  50 B   1           8         2026-01-31T08:00:12Z  12",
    "2026-01-31T08:00:03Z  12 kB  1           3         2026-01-31T08:00:09Z  9",
    "2026-01-31T08:00:01Z  12 kB  1           1         -                     -",
    "",
  ]);
  expect(listed.stderr).toContain("end early, because the pieces with the revisions 13 to 14 are missing");
  expect(listed.stderr).toContain("any moment from 2026-01-31T08:00:03Z to 2026-01-31T08:00:12Z");
  expect(listed.stderr).toContain("and to the earlier moments in the table");
  expect(fetched.stdout).toBe(
    `Backup of 2026-01-31T08:00:03Z saved at ${latest}, with revision 9 (2026-01-31T08:00:09Z)\n`,
  );
  expect(fetched.stderr).toContain(`warning: backup ${newest.name} is damaged`);
  expect(files.map((file) => scanDatabase(file).revision)).toEqual([9, 5, 1, 7]);
  expect(existsSync(leftByKill)).toBe(false);
  expect([foreign.code, existsSync(none)]).toEqual([1, false]);
  expect(foreign.stderr).toContain("has no backup of this cluster");
  expect(early.stderr).toContain("the oldest one is --time 2026-01-31T08:00:01Z");

  vi.stubEnv("QUORATE_PREVIOUS_JOIN_URL", makeJoinUrl(key));
  vi.stubEnv("QUORATE_BACKUP_TO", folder);
  expect(await runHere(["backup", "list", "--join-url", makeJoinUrl(new TokenKey())])).toEqual(listed);
});

test("quorate backup fetch takes a damaged backup's revision from the next backup", async () => {
  const folder = createTemporaryFolder();
  const key = new TokenKey();
  const stored = new StoredChains(await openDestination(folder), deriveBackupKeys(key));
  const first = await stored.addBackup(1, {}, await createDatabase([]));
  await stored.addPiece(first, 2, 3);
  await stored.addBackup(3, {}, await createDatabase([{ put: buildPut("a") }, { put: buildPut("b") }]));
  truncateSync(join(folder, first.name), 50);
  const file = join(folder, "fetched.db");
  await runHere([
    "backup",
    "fetch",
    file,
    "--revision=2",
    "--backup-from",
    folder,
    "--join-url",
    makeJoinUrl(key),
  ]);
  expect(scanDatabase(file).revision).toBe(2);
});

test.for([
  ["backup fetch saved.db", "--backup-from is missing"],
  ["backup fetch --backup-from backups", "FILE is missing"],
  ["registry backup --to https://s3.example.com/bucket", "a server's URL goes in AWS_ENDPOINT_URL"],
  ["backup list --backup-from backups --machine a", "cannot be used together"],
  ["registry backup --to none", "would be a folder on this machine"],
  ["registry backup --to nas:/srv", "write rclone:REMOTE:PATH"],
  ["registry backup rclone:nas:registry.db", "does not look like a file on this machine"],
  [
    "backup fetch nas:saved.db --backup-from backups --join-url JOIN_URL",
    "does not look like a file on this machine",
  ],
  ["join --backup-to off --join-url JOIN_URL --dry-run", "--backup-to none` turns backups off"],
  ["join --backup-piece-interval 0s", "expected a duration from 1s to 10m, or off"],
  ["join --backup-to s3://backups/./c", 'a prefix without "."'],
  ["join --backup-to backups --discovery http://127.0.0.1:1/a -- etcd", "--backup-to needs a join URL"],
] as const)("quorate %s is bad usage", async ([words, message]) => {
  const { code, stderr } = await runHere(words.replace("JOIN_URL", makeJoinUrl(new TokenKey())).split(" "));
  expect(stderr).toContain(message);
  expect(code).toBe(2);
});

test("a join URL in the environment, even a damaged one, does not hide the registry's backups", async () => {
  const secret = "ab".repeat(32);
  const cases = [
    { format: PLAIN_FORMAT, env: { QUORATE_JOIN_URL: "quorate://damaged" } },
    {
      format: createEncryptedFormat(new TokenKey(secret), "discovery"),
      env: { QUORATE_JOIN_URL: makeJoinUrl(new TokenKey()), QUORATE_SECRET: secret },
    },
  ];
  for (const { format, env } of cases) {
    for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
    const folder = createTemporaryFolder();
    const store = new BackupStore(await openDestination(folder), format);
    await store.save({ ...NO_CLUSTER, time: Date.UTC(2026, 0, 1) }, [Buffer.from("registry")], 1);
    expect((await runHere(["registry", "backup", "--backup-from", folder])).stdout).toMatch(
      /^TIME +SIZE\n2026-01-01/,
    );
  }
});

test("--backup-from reads misplaced backups, and says what is wrong with such a name if it has none", async () => {
  const folder = join(createTemporaryFolder(), "backups  # hourly");
  const key = new TokenKey();
  const list = () => runHere(["backup", "list", "--backup-from", folder, "--join-url", makeJoinUrl(key)]);
  expect((await list()).stderr).toContain("the comment would be part of the name");
  await new StoredChains(await openDestination(folder), deriveBackupKeys(key)).addBackup(1);
  expect((await list()).stdout).toContain("2026-01-31T08:00:01Z");
});

test("quorate registry backup fails if the newest backup is damaged, and names the time that works", async () => {
  const secret = "ab".repeat(32);
  vi.stubEnv("QUORATE_SECRET", secret);
  const folder = createTemporaryFolder();
  const store = new BackupStore(
    await openDestination(folder),
    createEncryptedFormat(new TokenKey(secret), "discovery"),
  );
  for (const day of [1, 2, 3]) {
    const name = await store.save(
      { ...NO_CLUSTER, time: Date.UTC(2026, 0, day) },
      [Buffer.from("registry")],
      3,
    );
    if (day > 1) truncateSync(join(folder, name), 50);
  }
  const file = join(folder, "registry.db");
  const fetch = (...flags: string[]) =>
    runHere(["registry", "backup", "--backup-from", folder, ...flags, file]);
  const { code, stderr } = await fetch();
  expect([code, existsSync(file)]).toEqual([1, false]);
  expect(stderr).toContain("use --time 2026-01-01T00:00:00Z");
  expect((await fetch("--time", "2026-01-01T00:00:00Z")).code).toBe(0);
});
