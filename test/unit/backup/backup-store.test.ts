import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { constants, zstdCompressSync } from "node:zlib";
import { expect, test } from "vitest";
import { createEncryptedFormat, PLAIN_FORMAT } from "#backup/backup-format.ts";
import { type BackupInfo, NO_CLUSTER } from "#backup/backup-info.ts";
import { BackupStore } from "#backup/backup-store.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { collectBytes, MemoryDestination } from "./memory-destination.ts";

const FORMAT = createEncryptedFormat(new TokenKey("1".repeat(64)));
const info = (revision: number, generation = 1, time = 1e12): BackupInfo => ({
  clusterId: "c1",
  generation,
  revision,
  lastEntry: { term: 2, index: revision },
  time,
});

function open(format = FORMAT, destination = new MemoryDestination()) {
  const store = new BackupStore(destination, format);
  const save = (about: BackupInfo, keep = 10): Promise<string> =>
    store.save(about, [Buffer.from(`secret data ${about.revision}`)], keep);
  const revisions = async (): Promise<number[]> => (await store.list()).map(({ revision }) => revision);
  return { destination, files: destination.files, store, save, revisions };
}

test("backups are ordered by generation, then by revision, and only then by the clock", async () => {
  const { store, save } = open();
  const newestFirst = [info(5, 10), info(100, 9, 1), info(99, 9, 2e12), info(99, 9, 1e12)];
  for (const about of newestFirst.toReversed()) await save(about);
  expect(await store.list()).toMatchObject(newestFirst);
});

test("retention keeps the newest backups, and touches neither another token's nor forged ones", async () => {
  const { destination, files, save, revisions } = open();
  const other = open(createEncryptedFormat(new TokenKey()), destination);
  await other.save(info(1));
  files.set((await save(info(2))).replace("-r2-", "-r9-"), Buffer.alloc(0));
  for (const revision of [3, 4, 5]) await save(info(revision), 2);
  expect([await revisions(), await other.revisions(), files.size]).toEqual([[5, 4], [1], 4]);
  expect([...files.values()].join()).not.toContain("secret data");
});

test("retention keeps the new backup even if this machine's clock makes it the oldest", async () => {
  const { files, save } = open();
  await save(info(1, 1, 6));
  const newest = await save(info(1));
  const name = await save(info(1, 1, 5), 2);
  expect([...files.keys()]).toEqual([newest, name]);
});

test.for([
  ["an encrypted", FORMAT],
  ["a plain", PLAIN_FORMAT],
] as const)("%s backup that reads back changed is removed, and no older one", async ([, format]) => {
  const { destination, files, save } = open(format);
  const older = [await save(info(1, 1, 1000)), await save(info(2, 1, 2000))];
  const put = destination.put.bind(destination);
  destination.put = (name, content) => put(name, content).then(() => void files.get(name)?.fill(1, 3, 9));
  await expect(save(info(3), 1)).rejects.toThrow("cannot read the new backup back: memory");
  expect([...files.keys()]).toEqual(older);
});

test("a destination's error reaches a terminal without its escape sequences", async () => {
  const { destination, save } = open();
  destination.put = () => Promise.reject(new Error("\u001b[2Jdenied"));
  await expect(save(info(1))).rejects.toThrow("cannot store a backup: memory: \\u001b[2Jdenied");
});

test("a truncated backup is damaged, and so is an old backup under a newer name", async () => {
  const { files, store, save } = open();
  const first = await save(info(1));
  const second = await save(info(2));
  const third = await save(info(3));
  files.set(third, files.get(third)?.subarray(0, -1) ?? Buffer.of());
  files.set(second, files.get(first) ?? Buffer.of());
  const file = join(createTemporaryFolder(), "snapshot.db");
  for (const name of [third, second])
    await expect(store.download(name, file)).rejects.toThrow(`${name} is damaged`);
  expect(await store.findIntact(await store.list())).toMatchObject(info(1));
  await store.download(first, file);
  expect(readFileSync(file, "utf8")).toBe("secret data 1");
});

test("fetching leaves no file if the destination fails, or has no intact backup", async () => {
  const { files, store, save } = open();
  const first = await save(info(1));
  const second = await save(info(2));
  const listed = await store.list();
  const folder = createTemporaryFolder();
  const fetch = (): Promise<unknown> => store.download(second, join(folder, "snapshot.db"));
  files.delete(second);
  await expect(fetch()).rejects.toMatchObject({ code: "backup_failed" });
  await expect(store.findIntact(listed)).rejects.toMatchObject({ code: "backup_failed" });
  for (const name of [first, second]) files.set(name, Buffer.alloc(100));
  await expect(fetch()).rejects.toMatchObject({ code: "backup_damaged" });
  expect(await store.findIntact(listed)).toBeUndefined();
  expect(readdirSync(folder)).toEqual([]);
});

test("the registry's plain backups have the names that earlier releases gave them", () => {
  const about = { ...NO_CLUSTER, time: Date.UTC(2026, 0, 2, 3, 4, 5) };
  expect(PLAIN_FORMAT.parse("discovery-20260102T030405Z.db")).toEqual(about);
  expect(PLAIN_FORMAT.parse("discovery-20260102T030405Z.db.part")).toBeUndefined();
});

test("a stored backup stays readable, even if its name has no position in the log", async () => {
  const { files, store } = open();
  files.set(
    "cluster-a953bbbc66d4-20010909T014640.000Z-g1-r7-c1-32e37d0a2079f6a53a57266d0322ac61.backup",
    Buffer.from("KL5dCuqEi7a0ilM9tt0GytgzQo8bRMzh3oX3Z0jNDRpuOlD6gbLkdnezCnW2DIOP2aiFMLqCUrok1twB", "base64"),
  );
  const file = join(createTemporaryFolder(), "snapshot.db");
  const [listed] = await store.list();
  expect(await store.download(listed?.name ?? "", file)).toMatchObject({
    ...info(7),
    lastEntry: { term: 0, index: 0 },
  });
  expect(readFileSync(file, "utf8")).toBe("data");
});

test("an encrypted backup of the registry has a name without a cluster, and with only the start of the token", () => {
  const key = new TokenKey();
  const format = createEncryptedFormat(key, "discovery");
  const about = { ...NO_CLUSTER, time: 1e12 };
  const name = format.formatName(about);
  expect(name).toMatch(
    new RegExp(`^discovery-${key.token.slice(0, 12)}-20010909T014640.000Z-\\w{32}.backup$`),
  );
  expect(format.parse(name)).toEqual(about);
});

test("a foreign file without a valid time in its name does not break the listing", async () => {
  const { files, save, revisions } = open();
  await save(info(1));
  for (const rest of ["notes", "20269999T999999Z"]) files.set(FORMAT.prefix + rest, Buffer.of());
  expect(await revisions()).toEqual([1]);
});

test("a listing of more than 100,000 files fails, and is not read to its end", async () => {
  const destination = new MemoryDestination();
  const { store } = open({ ...FORMAT, parse: () => undefined }, destination);
  let listed = 0;
  destination.list = async function* () {
    while (++listed < 200_000) yield await Promise.resolve({ name: "x", bytes: 0 });
  };
  await expect(store.list()).rejects.toMatchObject({ code: "backup_failed" });
  expect(listed).toBe(100_001);
});

const BOTH_SECRETS = createEncryptedFormat(new TokenKey("2".repeat(64), new TokenKey("1".repeat(64))));

test("a new secret reads the previous one's backups without pruning them, and hides its own", async () => {
  const old = open();
  const name = await old.save(info(1));
  const { store, save, revisions } = open(BOTH_SECRETS, old.destination);
  for (const revision of [2, 3]) await save(info(revision), 1);
  expect([await revisions(), await old.revisions()]).toEqual([[3, 1], [1]]);
  const file = join(createTemporaryFolder(), "snapshot");
  await store.download(name, file);
  expect(readFileSync(file, "utf8")).toBe("secret data 1");
});

test("the previous secret's backups are deleted only if the newest of the new secret is intact", async () => {
  const old = open();
  await old.save(info(1));
  const { store, files, save, revisions } = open(BOTH_SECRETS, old.destination);
  await expect(store.deletePrevious()).rejects.toThrow("no backup with the new secret");
  files.set(await save(info(2)), Buffer.alloc(100));
  await expect(store.deletePrevious()).rejects.toThrow("read the newest backup");
  await save(info(3));
  expect([await store.deletePrevious(), await revisions()]).toEqual([1, [3, 2]]);
});

test("a backup that the destination does not list has failed, and removes no older one", async () => {
  const { destination, files, save } = open();
  const older = [await save(info(1)), await save(info(2))];
  const list = destination.list.bind(destination);
  destination.list = async function* (prefix) {
    for await (const file of list(prefix)) if (older.includes(file.name)) yield file;
  };
  await expect(save(info(3), 1)).rejects.toThrow("cannot find the new backup");
  expect([...files.keys()].slice(0, 2)).toEqual(older);
});

const SNAPSHOT = Buffer.alloc(3_000_000, "secret data");
const COMPRESSED: BackupInfo = { ...info(7), uncompressedBytes: SNAPSHOT.length };

test("a compressed backup is listed with both of its sizes, and comes back unchanged", async () => {
  const { store } = open();
  const { name, bytes, uncompressedBytes } = await store.add(COMPRESSED, [SNAPSHOT]);
  expect(bytes).toBeLessThan(1000);
  expect(uncompressedBytes).toBe(SNAPSHOT.length);
  const file = join(createTemporaryFolder(), "snapshot.db");
  await store.download(name, file);
  expect(readFileSync(file).equals(SNAPSHOT)).toBe(true);
});

test("a destination can neither change nor remove the size in a backup's name", () => {
  const name = FORMAT.formatName(COMPRESSED);
  expect(FORMAT.parse(name)).toEqual(COMPRESSED);
  for (const size of ["-z3", ""]) expect(FORMAT.parse(name.replace("-z3000000", size))).toBeUndefined();
});

test("the name of a large, recovered cluster's backup fits on a crypt remote of rclone", () => {
  const name = FORMAT.formatName({
    ...info(2_000_000_000_000, 2),
    clusterId: "f".repeat(16),
    lastEntry: { term: 99, index: 99_999_999 },
    isOfStoppedMember: true,
    uncompressedBytes: 8_000_000_000,
  });
  expect(name.length).toBeLessThanOrEqual(143);
});

const LARGE_WINDOW = { params: { [constants.ZSTD_c_windowLog]: 27 } };

// Only a holder of the secret could store such files.
test.for([
  ["is not compressed", () => SNAPSHOT, "cannot be decompressed"],
  ["is cut off", () => zstdCompressSync(SNAPSHOT).subarray(0, -3), "is damaged"],
  ["is too short", () => zstdCompressSync(SNAPSHOT.subarray(1)), "does not have the 3000000 bytes"],
  ["is far too long", () => zstdCompressSync(Buffer.alloc(50_000_000)), "does not have the 3000000 bytes"],
  [
    "asks for a huge window",
    () => zstdCompressSync(Buffer.alloc(20_000_000), LARGE_WINDOW),
    "too much memory",
  ],
] as const)("a compressed backup whose content %s counts as damaged", async ([, createContent, reason]) => {
  const { files, store } = open();
  const name = FORMAT.formatName(COMPRESSED);
  files.set(name, await collectBytes(FORMAT.seal(name, [createContent()])));
  const folder = createTemporaryFolder();
  await expect(store.download(name, join(folder, "snapshot.db"))).rejects.toMatchObject({
    code: "backup_damaged",
    message: expect.stringContaining(reason) as string,
  });
  expect(readdirSync(folder)).toEqual([]);
});

test("a compressed backup tells a failure of the destination from a changed file", async () => {
  const { files, store } = open();
  const { name } = await store.add(COMPRESSED, [SNAPSHOT]);
  const file = join(createTemporaryFolder(), "snapshot.db");
  files.get(name)?.fill(1, 50, 60);
  await expect(store.download(name, file)).rejects.toThrow("is damaged: its segment 1 was changed");
  files.delete(name);
  await expect(store.download(name, file)).rejects.toMatchObject({ code: "backup_failed" });
});
