/** `quorate backup list` and `fetch`, and the flags for backups. */

import { existsSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createEncryptedFormat, PLAIN_FORMAT } from "#agent/backup/backup-format.ts";
import { BackupStore, openDestination } from "#agent/backup/backup-store.ts";
import { NO_CLUSTER } from "#agent/rules/backups/backup-info.ts";
import { formatJoinUrl } from "#client/signed/join-url.ts";
import { quorate } from "#test/cli/support/command.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { TokenKey } from "#wire/signed/token-key.ts";

const makeJoinUrl = (key: TokenKey): string => formatJoinUrl("http://127.0.0.1:1", key);

test("quorate backup lists a cluster's backups, skips a damaged one, and fetches one by its time", async () => {
  const folder = createTemporaryFolder();
  const key = new TokenKey();
  const store = new BackupStore(await openDestination(folder), createEncryptedFormat(key));
  let newest = "";
  for (const revision of [1, 2, 3]) {
    const info = {
      clusterId: "c1",
      generation: 1,
      revision,
      lastEntry: { term: 2, index: revision },
      time: Date.UTC(2026, 0, revision),
    };
    newest = await store.save(info, [Buffer.from(`data ${revision}`)], 3);
  }
  truncateSync(join(folder, newest), 50);
  const backup = (action: string, ...args: string[]) =>
    quorate(["backup", action, "--backup-from", folder, "--join-url", makeJoinUrl(key), ...args]);
  const first = join(folder, "1.db");
  const second = join(folder, "2.db");
  const none = join(folder, "none.db");
  const leftByKill = join(folder, "tmp12345678-2.db");
  writeFileSync(leftByKill, "dat");
  const [listed, fetched, , foreign, mistimed] = await Promise.all([
    backup("list"),
    backup("fetch", second),
    backup("fetch", "--time=2026-01-01T00:00:00Z", first),
    backup("fetch", "--join-url", makeJoinUrl(new TokenKey()), none),
    backup("fetch", "--time=yesterday", none),
  ]);
  expect(listed.stdout.split("\n")).toEqual([
    "TIME                  SIZE  GENERATION  REVISION",
    "2026-01-03T00:00:00Z  50 B  1           3",
    "2026-01-02T00:00:00Z  62 B  1           2",
    "2026-01-01T00:00:00Z  62 B  1           1",
    "",
  ]);
  expect(fetched.stdout).toBe(`Backup of 2026-01-02T00:00:00Z saved at ${second}\n`);
  expect(fetched.stderr).toContain(`warning: backup ${newest} is damaged`);
  expect([first, second].map((file) => readFileSync(file, "utf8"))).toEqual(["data 1", "data 2"]);
  expect(existsSync(leftByKill)).toBe(false);
  expect([foreign.code, existsSync(none)]).toEqual([1, false]);
  expect(foreign.stderr).toContain("has no backup of this cluster");
  expect(mistimed.stderr).toContain("from yesterday; `quorate backup list` shows the times");
});

test.for([
  ["backup fetch saved.db", "--backup-from is missing"],
  ["backup fetch --backup-from backups", "FILE is missing"],
  ["backup --to backups --keep 14", "use `quorate registry backup`"],
  ["backup --data-dir quorate-data saved.db", "use `quorate registry backup`"],
  ["registry backup --to https://s3.example.com/bucket", "a server's URL goes in AWS_ENDPOINT_URL"],
  ["join --backup-to s3://backups/./c", 'a prefix without "."'],
  ["join --backup-to backups --discovery http://127.0.0.1:1/a -- etcd", "--backup-to needs a join URL"],
] as const)("quorate %s is bad usage", async ([words, message]) => {
  const { code, stderr } = await quorate(words.split(" "));
  expect(stderr).toContain(message);
  expect(code).toBe(2);
});

test("a node with --backup-to says to run under the agent", async () => {
  const { code, stderr } = await quorate(["node", "--backup-to", "backups"]);
  expect(stderr).toContain("--backup-to is a setting of `quorate join`");
  expect(code).toBe(1);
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
    const folder = createTemporaryFolder();
    const store = new BackupStore(await openDestination(folder), format);
    await store.save({ ...NO_CLUSTER, time: Date.UTC(2026, 0, 1) }, [Buffer.from("registry")], 1);
    expect((await quorate(["registry", "backup", "--backup-from", folder], { env })).stdout).toMatch(
      /^TIME +SIZE\n2026-01-01/,
    );
  }
});

test("the registry's backups are decrypted with a file that holds SERVER/TOKEN#SECRET, as in 0.4", async () => {
  const folder = createTemporaryFolder();
  const secret = "ab".repeat(32);
  const format = createEncryptedFormat(new TokenKey(secret), "discovery");
  const store = new BackupStore(await openDestination(folder), format);
  await store.save({ ...NO_CLUSTER, time: Date.UTC(2026, 0, 1) }, [Buffer.from("registry")], 1);
  const secretFile = join(createTemporaryFolder(), "secret");
  writeFileSync(secretFile, `https://discovery.example.com/${"0".repeat(48)}#${secret}\n`);
  const { stdout } = await quorate([
    "registry",
    "backup",
    "--backup-from",
    folder,
    "--secret-file",
    secretFile,
  ]);
  expect(stdout).toMatch(/^TIME +SIZE\n2026-01-01/);
});
