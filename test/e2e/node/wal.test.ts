/** We read the data files that etcd writes, and etcd runs on the files that we write. */
import { createHash } from "node:crypto";
import { globSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { decodePayload } from "#etcd-api/proto/payload.ts";
import { encodeRequest } from "#etcd-api/proto/request-codec.ts";
import { BboltReader } from "#etcd-core/bbolt/reader.ts";
import { layOutFile } from "#etcd-core/bbolt/writer.ts";
import { lockDataDir } from "#etcd-core/data-dir/data-dir-lock.ts";
import { SnapshotFolder } from "#etcd-core/snap/snapshot-folder.ts";
import { listSegments } from "#etcd-core/wal/log-reader.ts";
import { createWal, openWal, readValidMarks } from "#etcd-core/wal/wal.ts";
import { must } from "#lib/assert.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { Entry } from "#raft/message.ts";
import { type EtcdBinaries } from "#test/support/lab/binaries.ts";
import { etcdctl, type Member, READY, startAgain, startMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { namespaces, UNSHARE } from "#test/support/lab/namespace.ts";
import { getFreePort } from "#test/support/ports.ts";
import { request } from "#test/unit/etcd-api/proto/support/requests.ts";

/** Starts a member, lets it take a snapshot, and kills it in the middle of its work. */
async function startAndKillMember(lab: Lab, etcd: EtcdBinaries): Promise<Member> {
  const peerPort = await getFreePort();
  const flags = ["--snapshot-count", "10", "--initial-cluster", `alone=http://127.0.0.1:${peerPort}`];
  const member = await startMember(lab, etcd, { name: "alone", peerPort, flags });
  await member.program.waitForOutput(READY);
  await etcdctl(lab, etcd, [member.clientUrl], "3", "put", "in-v3", "three");
  for (let n = 0; n < 25; n += 1) await put(member, `/before/${n}`, `${n}`);
  // etcd saves snapshots in the background.
  await member.program.waitForOutput(/saved snapshot/);
  await member.program.stop("SIGKILL");
  return member;
}

async function put(member: Member, key: string, value: string): Promise<void> {
  const response = await fetch(`${member.clientUrl}/v2/keys${key}`, {
    method: "PUT",
    body: new URLSearchParams({ value }),
  });
  expect(response.status).toBeLessThan(300);
}

async function get(member: Member, key: string): Promise<string | undefined> {
  const response = await fetch(`${member.clientUrl}/v2/keys${key}`);
  return ((await response.json()) as { node?: { value?: string } }).node?.value;
}

/** Rewrites a data directory into another one with our code, using many segments. */
async function rewriteDataDir(lab: Lab, from: string): Promise<string> {
  const to = join(lab.dir, "ours");
  mkdirSync(join(to, "member"), { recursive: true, mode: 0o700 });
  const marks = readValidMarks(join(from, "member/wal"));
  const source = await SnapshotFolder.open(join(from, "member/snap"), silentLogger);
  const snapshot = must(await source.loadNewest(marks), () => "a snapshot was taken");
  const { wal: old, contents } = await openWal(
    { directory: join(from, "member/wal"), logger: silentLogger },
    { index: 0, term: 0 },
  );
  await old.close();
  const { metadata, hardState, entries } = contents;

  const options = { directory: join(to, "member/wal"), logger: silentLogger, segmentBytes: 1500 };
  const first = entries.slice(0, 2);
  const wal = await createWal(options, metadata, {
    entries: first,
    hardState: { ...hardState, term: 1, vote: 0n, commit: 1 },
  });
  for (const entry of entries.slice(2)) {
    await wal.append([{ entries: [entry], hardState: { ...hardState, commit: entry.index } }], true);
    if (entry.index === snapshot.index) await wal.mark(snapshot);
  }
  wal.release(snapshot.index);
  await wal.purge(1);
  await wal.close();
  expect(listSegments(options.directory).length).toBeGreaterThan(1);

  const target = await SnapshotFolder.open(join(to, "member/snap"), silentLogger);
  await target.save(snapshot);
  writeFileSync(join(to, "member/snap/db"), rewriteDatabase(join(from, "member/snap/db")));
  return to;
}

/** Reads a database with our code, and encodes it again. */
function rewriteDatabase(path: string): Buffer {
  const reader = BboltReader.open(path);
  try {
    const buckets = reader.listBuckets().map((name) => ({ name, items: () => reader.items(name) }));
    return Buffer.concat([...layOutFile(buckets, Number(reader.txid)).chunks()]);
  } finally {
    reader.close();
  }
}

describe.each(selectPrograms("etcd 3.4", "etcd 3.5"))("%s", (_name, found) => {
  test("starts from a log, snapshot and database that quorate wrote, and quorate continues its log", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const killed = await startAndKillMember(lab, etcd);
    const dataDir = await rewriteDataDir(lab, killed.dataDir);

    const lock = lockDataDir(dataDir);
    const again = await startAgain(lab, etcd, killed, { flags: [], dataDir });
    await again.program.waitForOutput(READY);
    lock.release();
    expect(() => lockDataDir(dataDir)).toThrow(/in use: process \d+ \(possibly etcd\) has locked/);
    expect(await get(again, "/before/0")).toBe("0");
    expect(await get(again, "/before/24")).toBe("24");
    expect(await etcdctl(lab, etcd, [again.clientUrl], "3", "get", "--print-value-only", "in-v3")).toBe(
      "three",
    );
    await put(again, "/by-etcd", "theirs");
    await again.program.stop("SIGKILL");

    const directory = join(dataDir, "member/wal");
    const mark = must(readValidMarks(directory).at(-1), () => "there is a mark");
    const { wal, contents } = await openWal({ directory, logger: silentLogger }, mark);
    const written = contents.entries.map(({ data }) => decodePayload(data));
    expect(written).toContainEqual({
      type: "v2",
      request: expect.objectContaining({ method: "PUT", path: "/1/by-etcd", val: "theirs" }),
    });
    const { term, index } = must(contents.entries.at(-1), () => "there are entries");
    const data = encodeRequest(request({ id: 1n, method: "PUT", path: "/1/by-us", val: "ours" }));
    const entry: Entry = { type: 0, term, index: index + 1, data };
    const hardState = { ...contents.hardState, commit: entry.index };
    await wal.append([{ entries: [entry], hardState }], true);
    const tooEarly = await startAgain(lab, etcd, again, { flags: [], dataDir });
    expect((await tooEarly.program.waitForExit()).code).not.toBe(0);
    expect(tooEarly.program.output).toContain("file already locked");
    await wal.close();

    const third = await startAgain(lab, etcd, again, { flags: [], dataDir });
    await third.program.waitForOutput(READY);
    expect(await get(third, "/by-us")).toBe("ours");
    expect(await get(third, "/by-etcd")).toBe("theirs");
  });

  test("restores a snapshot file that we wrote", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const killed = await startAndKillMember(lab, etcd);
    const database = rewriteDatabase(join(killed.dataDir, "member/snap/db"));
    const file = join(lab.dir, "backup.db");
    writeFileSync(file, Buffer.concat([database, createHash("sha256").update(database).digest()]));
    const status = await lab.ok(etcd.etcdctl, ["snapshot", "status", file, "-w", "json"], {
      env: { ETCDCTL_API: "3" },
    });
    expect(status).toContain('"revision":2,');
    const dataDir = join(lab.dir, "restored");
    const cluster = ["--name", "alone", "--initial-cluster", `alone=${killed.peerUrl}`];
    await lab.ok(
      etcd.etcdctl,
      [
        "snapshot",
        "restore",
        file,
        "--data-dir",
        dataDir,
        "--initial-advertise-peer-urls",
        killed.peerUrl,
        ...cluster,
      ],
      { env: { ETCDCTL_API: "3" } },
    );
    const again = await startAgain(lab, etcd, killed, { flags: [], dataDir });
    await again.program.waitForOutput(READY);
    expect(await etcdctl(lab, etcd, [again.clientUrl], "3", "get", "--print-value-only", "in-v3")).toBe(
      "three",
    );
    expect(globSync("member/wal/*.wal", { cwd: dataDir })).toHaveLength(1);
    await again.program.stop();
    // We can read the output of etcd's tools.
    expect(readValidMarks(join(dataDir, "member/wal")).length).toBeGreaterThan(1);
  });
});

test("a full disk fails the WAL with a clear error, without losing acknowledged entries", async (context) => {
  const [lab] = openLab(context, namespaces);
  const disk = join(lab.dir, "disk");
  mkdirSync(disk);
  const program = join(import.meta.dirname, "../../support/lab/full-disk-program.ts");
  const script = 'mount -t tmpfs -o size=3m none "$1" && exec "$2" "$3" "$1"';
  const output = await lab.ok("unshare", [
    ...UNSHARE,
    "sh",
    "-c",
    script,
    "sh",
    disk,
    process.execPath,
    program,
  ]);
  const { acknowledged, failure, snapshot, left, read } = JSON.parse(output) as Record<string, unknown>;
  expect(acknowledged).toBeGreaterThan(50);
  expect(read).toBeGreaterThanOrEqual(acknowledged as number);
  expect(failure).toEqual([
    "wal_write",
    expect.stringMatching(
      /^cannot write the log in .*: ENOSPC.*the disk is full: free some space there, then start/,
    ),
  ]);
  expect(snapshot).toEqual(["snap_write", expect.stringMatching(/^cannot write .*\.snap: ENOSPC/)]);
  expect(left).toEqual([]);
});
