import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { BboltReader } from "#etcd-core/bbolt/reader.ts";
import { decodeSnapFile } from "#etcd-core/snap/snap-file.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { buildBboltFile, fill } from "#test/unit/etcd-core/storage/support/files.ts";

const all = mkdtempSync(join(tmpdir(), "quorate-restore-"));
afterAll(() => rmSync(all, { recursive: true, force: true }));

const snapshot = join(all, "snapshot");
const bare = join(all, "bare");
/** The id of a member that was removed from the old cluster. */
const REMOVED = "aaaa";

beforeAll(async () => {
  const database = await buildBboltFile((backend) => {
    fill(9, 77)(backend);
    backend.put("members", "bbbb", Buffer.from("{}"));
    backend.put("members_removed", REMOVED, Buffer.from("removed"));
    backend.put("cluster", "clusterVersion", Buffer.from("3.5.0"));
  });
  writeFileSync(bare, database);
  writeFileSync(snapshot, Buffer.concat([database, createHash("sha256").update(database).digest()]));
});

let folders = 0;
const newDir = (): string => {
  folders += 1;
  return join(all, `data-${folders}`);
};
const restore = async (...args: readonly string[]): ReturnType<typeof runHere> =>
  runHere(["ctl", "snapshot", "restore", ...args]);

/** Items of the buckets that a restore changes. */
function readChangedBuckets(dataDir: string): Record<string, string[]> {
  const reader = BboltReader.open(join(dataDir, "member/snap/db"));
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
  try {
    return {
      members: [...reader.items("members")].map(({ value }) => Buffer.from(value).toString()),
      removed: [...reader.items("members_removed")].map(({ key }) => hex(key)),
      version: [...reader.items("cluster")].map(({ value }) => Buffer.from(value).toString()),
      meta: [...reader.items("meta")].map(({ key, value }) =>
        Buffer.from(key).toString() === "confState"
          ? Buffer.from(value).toString()
          : `${Buffer.from(key).toString()} ${hex(value)}`,
      ),
      newest: [...reader.items("key")].slice(-1).map(({ key, value }) => `${hex(key)} ${value.length}`),
    };
  } finally {
    reader.close();
  }
}

const TWO = [
  "--initial-cluster",
  "b=http://127.0.0.1:2,a=http://127.0.0.1:1",
  "--initial-advertise-peer-urls",
  "http://127.0.0.1:1",
  "--name",
  "a",
];

test("snapshot restore creates the data directory of a member of a new cluster", async () => {
  const dataDir = newDir();
  const { code, stdout, stderr } = await restore(snapshot, "--data-dir", dataDir, ...TWO);
  expect(code).toBe(0);
  expect(stderr).toBe("");
  expect(stdout).toBe(`restored ${snapshot} as member a in ${dataDir}, at revision 9\n`);
  expect(readChangedBuckets(dataDir)).toEqual({
    members: [
      '{"id":4885544938433206482,"peerURLs":["http://127.0.0.1:2"],"name":"b"}',
      '{"id":6388509975005204352,"peerURLs":["http://127.0.0.1:1"],"name":"a"}',
    ],
    removed: [],
    version: ["3.5.0"],
    meta: [
      '{"voters":[4885544938433206482,6388509975005204352],"auto_leave":false}',
      "consistent_index 0000000000000002",
      "term 0000000000000001",
    ],
    newest: [expect.stringMatching(/^00000000000000095f0000000000000000 \d+$/)],
  });
  const dump = await runHere(["ctl", "wal", "dump", dataDir]);
  expect(dump.stdout.split("\n").slice(3, 7)).toEqual([
    expect.stringMatching(/^snapshot +term=0 index=0$/),
    expect.stringMatching(/^entry +term=1 index=1 conf  add /),
    expect.stringMatching(/^entry +term=1 index=2 conf  add /),
    expect.stringMatching(/^state +term=1 vote=[0-9a-f]+ commit=2$/),
  ]);
  const [name = ""] = readdirSync(join(dataDir, "member/snap")).filter((each) => each.endsWith(".snap"));
  const saved = decodeSnapFile(readFileSync(join(dataDir, "member/snap", name)));
  expect([saved.index, saved.term, saved.confState.voters.length]).toEqual([2, 1, 2]);
  expect(Buffer.from(saved.data).toString()).toContain("http://127.0.0.1:2");
});

test("snapshot restore gives all members the same database, and honours --wal-dir", async () => {
  const one = newDir();
  const other = newDir();
  await restore(snapshot, "--data-dir", one, ...TWO);
  const b = ["--name", "b", "--initial-advertise-peer-urls", "http://127.0.0.1:2"];
  await restore(snapshot, "--data-dir", other, ...TWO, ...b, "--wal-dir", `${other}-wal`);
  expect(readFileSync(join(other, "member/snap/db"))).toEqual(readFileSync(join(one, "member/snap/db")));
  expect(readdirSync(`${other}-wal`)).toEqual(["0000000000000000-0000000000000000.wal"]);
  expect(existsSync(join(other, "member/wal"))).toBe(false);
});

test("snapshot restore --bump-revision --mark-compacted raises the revision and compacts to it", async () => {
  const dataDir = newDir();
  const bump = ["--bump-revision", "1000", "--mark-compacted"];
  const { stdout } = await restore(snapshot, "--data-dir", dataDir, ...bump);
  expect(stdout).toContain("at revision 1009");
  const { meta, newest } = readChangedBuckets(dataDir);
  expect(meta).toContain("scheduledCompactRev 00000000000003f15f0000000000000000");
  expect(newest).toEqual(["00000000000003f15f0000000000000000 0"]);
});

test("snapshot restore needs --skip-hash-check for a database copy without a hash", async () => {
  const dataDir = newDir();
  const { code, stderr } = await restore(bare, "--data-dir", dataDir);
  expect(code).toBe(1);
  expect(stderr).toContain("snapshot missing hash but --skip-hash-check=false");
  expect(existsSync(dataDir)).toBe(false);
  expect((await restore(bare, "--data-dir", dataDir, "--skip-hash-check")).code).toBe(0);
});

test.each<[string, (bytes: Buffer) => Buffer, readonly string[], RegExp]>([
  [
    "changed",
    (bytes) => bytes.fill(1, 5000, 5001),
    [],
    /expected sha256 [0-9a-f]{64}, got [0-9a-f]{64}: .* is damaged/,
  ],
  ["cut off", (bytes) => bytes.subarray(0, -1), [], /snapshot missing hash/],
  [
    "cut off, unchecked",
    (bytes) => bytes.subarray(0, 9000),
    ["--skip-hash-check"],
    /the bbolt file .* is damaged/,
  ],
  [
    "changed, unchecked",
    (bytes) => bytes.fill(255, 8200, 8300),
    ["--skip-hash-check"],
    /the bbolt file .* is damaged/,
  ],
])("snapshot restore leaves nothing if the snapshot is %s", async (name, damage, flags, message) => {
  const path = join(all, name);
  writeFileSync(path, damage(readFileSync(snapshot)));
  const dataDir = newDir();
  const { code, stderr } = await restore(path, "--data-dir", dataDir, ...flags);
  expect(code).toBe(1);
  expect(stderr).toMatch(message);
  expect(existsSync(dataDir)).toBe(false);
});

test("snapshot restore rejects a data or WAL directory that is not empty", async () => {
  const dataDir = newDir();
  mkdirSync(dataDir);
  writeFileSync(join(dataDir, "mine"), "");
  const { code, stderr } = await restore(snapshot, "--data-dir", dataDir);
  expect([code, stderr]).toEqual([1, `Error: data-dir "${dataDir}" not empty or could not be read\n`]);
  expect(readdirSync(dataDir)).toEqual(["mine"]);
  const walled = await restore(snapshot, "--data-dir", newDir(), "--wal-dir", dataDir);
  expect(walled.stderr).toContain(`wal-dir "${dataDir}" not empty or could not be read`);
});

test("a failed restore deletes nothing that was there before, however the path is spelled", async () => {
  const used = newDir();
  mkdirSync(join(used, "member/mine"), { recursive: true });
  const detour = `${all}/missing/../${basename(used)}`;
  expect((await restore(bare, "--data-dir", detour)).stderr).toContain("not empty");
  expect(readdirSync(join(used, "member"))).toEqual(["mine"]);

  const link = newDir();
  symlinkSync(join(all, "not-mounted"), link);
  expect((await restore(bare, "--data-dir", link)).code).toBe(1);
  expect(readlinkSync(link)).toBe(join(all, "not-mounted"));

  const volume = newDir();
  mkdirSync(join(volume, "lost+found/mine"), { recursive: true });
  expect((await restore(join(all, "none"), "--skip-hash-check", "--data-dir", volume)).code).toBe(1);
  expect(readdirSync(volume, { recursive: true })).toEqual(["lost+found", "lost+found/mine"]);
});

test("snapshot restore warns if the variables repeat the old cluster's ID with the default token", async () => {
  vi.stubEnv("ETCD_INITIAL_CLUSTER", "default=http://localhost:2380");
  const warning = "restore with a new --initial-cluster-token";
  expect((await restore(snapshot, "--data-dir", newDir())).stderr).toContain(warning);
  const renewed = await restore(snapshot, "--data-dir", newDir(), "--initial-cluster-token", "new");
  expect(renewed.stderr).not.toContain(warning);
});

test("snapshot restore says when the variables lead to a cluster of one", async () => {
  vi.stubEnv("ETCD_NAME", "x");
  expect((await restore(snapshot, "--data-dir", newDir())).stderr).toContain("x becomes a cluster of one");
  vi.stubEnv("QUORATE_SECRET_FILE", join(all, "join-url"));
  expect((await restore(snapshot, "--data-dir", newDir())).stderr).toContain("uses QUORATE_SECRET_FILE");
});

test("snapshot restore asks for a folder inside a volume as --wal-dir", async () => {
  const volume = newDir();
  mkdirSync(join(volume, "lost+found"), { recursive: true });
  const { code, stderr } = await restore(snapshot, "--data-dir", newDir(), "--wal-dir", volume);
  expect([code, stderr]).toEqual([1, expect.stringContaining(`such as --wal-dir=${volume}/wal,`)]);
  expect((await restore(snapshot, "--data-dir", newDir(), "--wal-dir", `${volume}/wal`)).code).toBe(0);
});

test("snapshot restore prefers flags to a member's variables, and does not guess a discovered cluster", async () => {
  const dataDir = newDir();
  vi.stubEnv("ETCD_NAME", "x").stubEnv("ETCD_DATA_DIR", dataDir).stubEnv("ETCD_DISCOVERY_SRV", "example.com");
  expect(await restore(snapshot)).toMatchObject({
    code: 128,
    stderr: expect.stringContaining("list them all in --initial-cluster") as string,
  });
  expect(await restore(snapshot, ...TWO)).toMatchObject({
    stdout: expect.stringContaining(`as member a in ${dataDir},`) as string,
    stderr: "using ETCD_DATA_DIR from the environment\n",
  });
});

test.each<[string, readonly string[], number, string]>([
  ["a missing argument", [], 128, "snapshot restore requires exactly one argument"],
  ["a missing file", [join(all, "none")], 1, "no such file"],
  ["a name that is not in the cluster", [snapshot, "--name", "x"], 1, `couldn't find local name "x"`],
  [
    "a peer URL that differs from the cluster's",
    [snapshot, "--initial-advertise-peer-urls", "http://127.0.0.9:1"],
    1,
    "--initial-cluster has",
  ],
  [
    "an invalid cluster",
    [snapshot, "--initial-cluster", "default=nothing"],
    1,
    "error setting up initial cluster",
  ],
  [
    "--bump-revision alone",
    [snapshot, "--bump-revision", "5"],
    128,
    "--mark-compacted required if --bump-revision > 0",
  ],
  [
    "--mark-compacted alone",
    [snapshot, "--mark-compacted"],
    128,
    "--mark-compacted required if --bump-revision > 0",
  ],
])("snapshot restore rejects %s", async (_, args, code, message) => {
  const dataDir = newDir();
  const outcome = await restore(...args, "--data-dir", dataDir);
  expect([outcome.code, outcome.stdout]).toEqual([code, ""]);
  expect(outcome.stderr).toContain(message);
  expect(existsSync(dataDir)).toBe(false);
});
