/** The v3 database moves from etcd to quorate and back, in every format. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { getGenerationPath } from "#etcd-core/storage/generations.ts";
import { importBbolt } from "#etcd-core/storage/import-bbolt.ts";
import { openBackend } from "#etcd-core/storage/open-backend.ts";
import { SqliteBackend } from "#etcd-core/storage/sqlite/sqlite-backend.ts";
import { silentLogger } from "#lib/log/logger.ts";
import {
  ETCDS,
  type EtcdBinaries,
  etcd35,
  etcdutl,
  QUORATE,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import {
  etcdctl,
  type Member,
  READY,
  startAgain,
  startMember,
  startSingleMember,
} from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { fetchMaintenanceHash } from "#test/support/lab/maintenance.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import type { Program } from "#test/support/lab/program.ts";
import { openSmallDisk, smallDisks } from "#test/support/lab/small-disk.ts";
import { getFreePort } from "#test/support/ports.ts";
import { type Message, RawClient } from "./errors/client.ts";

/** Like the IDs that etcd chooses, this one exceeds the safe integers. */
const LEASE = "7587862078911312901";

/** One member's response to `hashkv`. */
interface HashKv {
  readonly hash: number;
  readonly compact_revision: number;
}

class History {
  readonly #lab: Lab;
  readonly #etcd: EtcdBinaries;
  readonly member: Member;

  constructor(lab: Lab, etcd: EtcdBinaries, member: Member) {
    this.#lab = lab;
    this.#etcd = etcd;
    this.member = member;
  }

  run(...args: readonly string[]): Promise<string> {
    return etcdctl(this.#lab, this.#etcd, [this.member.clientUrl], "3", ...args);
  }

  /** Creates, updates, deletes and recreates keys, with a transaction and a lease. @returns the revision. */
  async write(): Promise<number> {
    // One connection costs much less than starting etcdctl for each write.
    const client = new RawClient(`127.0.0.1:${this.member.clientPort}`);
    const call = async (method: string, message: Message): Promise<void> =>
      expect((await client.call(`etcdserverpb.${method}`, message)).line).toMatch(/^OK /);
    const put = (key: string, value: string, lease = "0"): Promise<void> =>
      call("KV/Put", { key: btoa(key), value: btoa(value), lease });
    const remove = (key: string, end = ""): Promise<void> =>
      call("KV/DeleteRange", { key: btoa(key), rangeEnd: btoa(end) });
    try {
      for (const value of ["1", "2", "3"]) {
        await put("a", value);
        await put(`b${value}`, "x".repeat(2000));
      }
      await remove("a");
      await put("a", "again");
      await remove("b", "c");
      await call("Lease/LeaseGrant", { ID: LEASE, TTL: 1000 });
      await put("leased", "v", LEASE);
      await put("c", "");
      await remove("c");
    } finally {
      client.close();
    }
    return this.revision();
  }

  async revision(): Promise<number> {
    const { header } = JSON.parse(await this.run("get", "none", "-w", "json")) as {
      header: { revision: number };
    };
    return header.revision;
  }

  async hashKv(revision: number): Promise<HashKv> {
    const text = await this.run("endpoint", "hashkv", "--rev", `${revision}`, "-w", "json");
    const [answer] = JSON.parse(text) as { HashKV: HashKv }[];
    const { hash = 0, compact_revision = 0 } = answer?.HashKV ?? {};
    return { hash, compact_revision };
  }

  async save(name: string): Promise<string> {
    const path = join(this.#lab.dir, name);
    await this.run("snapshot", "save", path);
    return path;
  }
}

async function importDatabase(lab: Lab, path: string): Promise<SqliteBackend> {
  const folder = join(lab.dir, `imported-${Math.random()}`);
  mkdirSync(folder);
  await importBbolt(path, getGenerationPath(folder, 1));
  const backend = new SqliteBackend({ folder, generation: 1 });
  lab.onClose(() => backend.close());
  return backend;
}

/** Returns etcd's and our hashes of a snapshot, per revision and overall. */
async function computeHashes(
  history: History,
  lab: Lab,
  path: string,
  revisions: readonly number[],
): Promise<readonly [theirs: readonly number[], ours: readonly number[]]> {
  const view = (await importDatabase(lab, path)).takeView();
  const theirs = [await fetchMaintenanceHash(history.member.clientUrl)];
  const ours = [await view.hash()];
  for (const revision of revisions) {
    const { hash, compact_revision } = await history.hashKv(revision);
    theirs.push(hash);
    ours.push(await view.hashKv(revision, compact_revision));
  }
  return [theirs, ours];
}

test.for(ETCDS)(
  "our database hashes equal those of %s at every revision, before and after compactions",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const history = new History(lab, etcd, await startSingleMember(lab, etcd, "alone"));
    const first = await history.write();
    const all = Array.from({ length: first }, (_, i) => i + 1);
    const [theirs, ours] = await computeHashes(history, lab, await history.save("all"), all);
    expect(ours).toEqual(theirs);
    // This compacts at the newest revision, which is a tombstone.
    await history.run("compact", "--physical", `${first}`);
    await history.run("put", "d", "1");
    await history.run("del", "leased");
    const second = first + 2;
    const compacted = await computeHashes(history, lab, await history.save("compacted"), [first + 1, second]);
    expect(compacted[1]).toEqual(compacted[0]);
    await history.run("compact", "--physical", `${second - 1}`);
    await history.run("del", "a");
    await history.run("del", "d");
    const empty = await computeHashes(history, lab, await history.save("empty"), [second + 1, second + 2]);
    expect(empty[1]).toEqual(empty[0]);
  },
);

test.for(selectPrograms("etcd 3.4", "etcd 3.5"))(
  "%s restarts on a data directory that quorate exported",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const peerPort = await getFreePort();
    const flags = ["--initial-cluster", `alone=http://127.0.0.1:${peerPort}`];
    const member = await startMember(lab, etcd, { name: "alone", peerPort, flags });
    await member.program.waitForOutput(READY);
    const history = new History(lab, etcd, member);
    const revision = await history.write();
    await history.run("compact", "--physical", `${revision - 4}`);
    const before = await history.hashKv(revision);
    await member.program.stop();

    const folder = join(member.dataDir, "member/snap");
    const backend = await openBackend({ folder, logger: silentLogger }, { isNew: false, snapshotIndex: 0 });
    expect(backend.consistentIndex).toBeGreaterThan(0);
    await backend.close();
    const exported = await lab.ok(QUORATE, ["ctl", "snapshot", "export", "--data-dir", member.dataDir]);
    expect(exported).toContain(`revision ${revision}`);

    const again = new History(lab, etcd, await startAgain(lab, etcd, member, { flags }));
    await again.member.program.waitForOutput(READY);
    expect(await again.hashKv(revision)).toEqual(before);
    await again.run("put", "theirs", "v");
    await again.member.program.stop();
    // quorate continues where etcd stopped.
    const theirs = await openBackend({ folder, logger: silentLogger }, { isNew: false, snapshotIndex: 0 });
    expect([...theirs.revisions(0)].at(-1)?.main).toBe(revision + 1);
    await theirs.close();
  },
);

test.for(selectPrograms("etcd 3.4", "etcd 3.5"))(
  "%s restores a snapshot that quorate exported",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const history = new History(lab, etcd, await startSingleMember(lab, etcd, "alone"));
    const revision = await history.write();
    const before = await history.hashKv(revision);
    const folder = join(lab.dir, "ours/member/snap");
    mkdirSync(folder, { recursive: true });
    await importBbolt(await history.save("theirs"), getGenerationPath(folder, 1));
    const file = join(lab.dir, "exported");
    await lab.ok(QUORATE, ["ctl", "snapshot", "export", "--data-dir", join(lab.dir, "ours"), file]);

    const status = (program: string, ...words: string[]): Promise<string> =>
      lab.ok(program, [...words, "snapshot", "status", "-w", "json", file], { env: { ETCDCTL_API: "3" } });
    const ours = await status(QUORATE, "ctl");
    expect((await status(etcd.etcdctl)).split("\n").at(-1)).toBe(ours);
    expect(JSON.parse(ours)).toMatchObject({ revision });

    const peerPort = await getFreePort();
    const dataDir = join(lab.dir, "restored");
    const cluster = ["--initial-cluster", `restored=http://127.0.0.1:${peerPort}`];
    const own = ["--initial-advertise-peer-urls", `http://127.0.0.1:${peerPort}`, "--name", "restored"];
    await lab.ok(etcd.etcdctl, ["snapshot", "restore", file, "--data-dir", dataDir, ...own, ...cluster], {
      env: { ETCDCTL_API: "3" },
    });
    const restored = await startMember(lab, etcd, { name: "restored", peerPort, dataDir, flags: cluster });
    await restored.program.waitForOutput(READY);
    expect(await new History(lab, etcd, restored).hashKv(revision)).toEqual(before);
  },
);

test.for(selectPrograms("etcd 3.4", "etcd 3.5"))(
  "%s starts from its own snapshot restored by quorate ctl",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const history = new History(lab, etcd, await startSingleMember(lab, etcd, "alone"));
    const revision = await history.write();
    const before = await history.hashKv(revision);
    const file = await history.save("snapshot");

    const peerPort = await getFreePort();
    const dataDir = join(lab.dir, "restored");
    const cluster = ["--initial-cluster", `restored=http://127.0.0.1:${peerPort}`];
    const own = ["--initial-advertise-peer-urls", `http://127.0.0.1:${peerPort}`, "--name", "restored"];
    await lab.ok(QUORATE, ["ctl", "snapshot", "restore", file, "--data-dir", dataDir, ...own, ...cluster]);
    const restored = await startMember(lab, etcd, { name: "restored", peerPort, dataDir, flags: cluster });
    await restored.program.waitForOutput(READY);
    const after = new History(lab, etcd, restored);
    expect(await after.hashKv(revision)).toEqual(before);
    expect(await after.run("member", "list")).toContain(`, restored, http://127.0.0.1:${peerPort}`);
    await after.run("put", "more", "v");
    expect(await after.revision()).toBe(revision + 1);
  },
);

test("a cluster of one goes from etcd 3.5 to quorate, back, and to quorate again", async (context) => {
  const [lab, [etcd, quorate]] = openLab(context, requireBoth(etcd35, quorateNode));
  const peerPort = await getFreePort();
  const flags = ["--initial-cluster", `alone=http://127.0.0.1:${peerPort}`];
  let member = await startMember(lab, etcd, { name: "alone", peerPort, flags });
  const next = async (program: EtcdBinaries): Promise<History> => {
    await member.program.stop();
    member = await startAgain(lab, program, member, { flags });
    await member.program.waitForOutput(READY);
    return new History(lab, etcd, member);
  };
  await member.program.waitForOutput(READY);
  const first = new History(lab, etcd, member);
  let revision = await first.write();
  await first.run("compact", "--physical", `${revision - 4}`);
  let before = await first.hashKv(revision);
  const expectContinuity = async (history: History, name: string): Promise<void> => {
    expect(await history.hashKv(revision)).toEqual(before);
    await history.run("put", "last", name);
    revision += 1;
    before = await history.hashKv(revision);
  };

  await expectContinuity(await next(quorate), "quorate");
  await member.program.stop();
  await lab.ok(QUORATE, ["ctl", "snapshot", "export", "--data-dir", member.dataDir]);
  await expectContinuity(await next(etcd), "etcd");
  const last = await next(quorate);
  await expectContinuity(last, "quorate again");
  expect(await last.run("get", "last", "--print-value-only")).toBe("quorate again");
});

test("a snapshot moves from quorate to etcd 3.5 with etcdutl, and back to quorate", async (context) => {
  const [lab, [[etcd, quorate], utl]] = openLab(
    context,
    requireBoth(requireBoth(etcd35, quorateNode), etcdutl),
  );
  let history = new History(lab, etcd, await startSingleMember(lab, quorate, "first"));
  const revision = await history.write();
  const before = await history.hashKv(revision);
  for (const [program, restore, words] of [
    [etcd, utl, []],
    [quorate, QUORATE, ["ctl"]],
  ] as const) {
    const file = await history.save(`for-${program.version}`);
    const status = ["snapshot", "status", "-w", "json", file];
    expect(await lab.ok(QUORATE, ["ctl", ...status])).toBe(await lab.ok(utl, status));
    const peerPort = await getFreePort();
    const dataDir = join(lab.dir, `of-${program.version}`);
    const cluster = ["--initial-cluster", `restored=http://127.0.0.1:${peerPort}`];
    const own = ["--initial-advertise-peer-urls", `http://127.0.0.1:${peerPort}`, "--name", "restored"];
    await lab.ok(
      restore,
      [...words, "snapshot", "restore", file, "--data-dir", dataDir, ...own, ...cluster],
      {
        env: { ETCDCTL_API: "3" },
      },
    );
    const restored = await startMember(lab, program, { name: "restored", peerPort, dataDir, flags: cluster });
    await restored.program.waitForOutput(READY);
    history = new History(lab, etcd, restored);
    expect(await history.hashKv(revision)).toEqual(before);
  }
});

test("etcd 3.5 starts at the bumped, compacted revision of a snapshot restored by quorate ctl", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const history = new History(lab, etcd, await startSingleMember(lab, etcd, "alone"));
  const revision = await history.write();
  const file = await history.save("snapshot");
  const peerPort = await getFreePort();
  const dataDir = join(lab.dir, "restored");
  const cluster = ["--initial-cluster", `restored=http://127.0.0.1:${peerPort}`];
  const own = ["--initial-advertise-peer-urls", `http://127.0.0.1:${peerPort}`, "--name", "restored"];
  const bump = ["--bump-revision", "1000", "--mark-compacted"];
  await lab.ok(QUORATE, [
    "ctl",
    "snapshot",
    "restore",
    file,
    "--data-dir",
    dataDir,
    ...own,
    ...cluster,
    ...bump,
  ]);
  const restored = await startMember(lab, etcd, { name: "restored", peerPort, dataDir, flags: cluster });
  await restored.program.waitForOutput(READY);
  const after = new History(lab, etcd, restored);
  expect(await after.revision()).toBe(revision + 1000);
  expect(await after.run("get", "a", "--print-value-only")).toBe("again");
  await expect(after.run("get", "a", "--rev", `${revision}`)).rejects.toThrow(
    "required revision has been compacted",
  );
});

test("a full disk stops the database without losing durable data", async (context) => {
  const [lab] = openLab(context, smallDisks);
  const disk = await openSmallDisk(lab, "100m");
  const program = join(import.meta.dirname, "../../../unit/etcd-core/storage/support/window-program.ts");
  const start = (): Program =>
    lab.start("window", process.execPath, [program, join(disk.dir, "snap"), "10000"], { place: disk.place });
  const first = start();
  await first.waitForOutput(/durable \d{3}/);
  await disk.fill();
  // From now on the data only grows, so it exhausts any free space inside the files.
  first.kill("SIGUSR2");
  const full = await first.waitForOutput(/failed disk_full (.*)/);
  expect(full[1]).toMatch(/v3-.*sqlite: the disk is full; free space and start again/);
  await first.waitForExit();
  const durable = Number([...first.output.matchAll(/^durable (\d+)$/gm)].at(-1)?.[1]);
  await disk.empty();
  const again = start();
  await again.waitForOutput(/^intact$/m);
  const opened = Number((await again.waitForOutput(/opened (\d+)/))[1]);
  expect(opened).toBeGreaterThanOrEqual(durable);
  await again.waitForOutput(/durable/);
  await again.stop("SIGKILL");
});

test("deleted keys stay deleted after a restart and in a snapshot from the middle of a compaction", async (context) => {
  const [lab, [etcd, quorate]] = openLab(context, requireBoth(etcd35, quorateNode));
  const peerPort = await getFreePort();
  const flags = ["--initial-cluster", `alone=http://127.0.0.1:${peerPort}`];
  // The batches have their default size. The pauses keep the compaction running until the node is stopped.
  const slow = [...flags, "--compaction-sleep-interval=1s"];
  const member = await startMember(lab, quorate, { name: "alone", peerPort, flags: slow });
  await member.program.waitForOutput(READY);
  const history = new History(lab, etcd, member);
  const puts = Array.from({ length: 128 }, (_, at) => ({ request_put: { key: btoa(`key${at}`) } }));
  const body = JSON.stringify({ success: puts });
  for (let round = 0; round < 301; round += 1) {
    const response = await fetch(`${member.clientUrl}/v3/kv/txn`, { method: "POST", body });
    expect(await response.text()).toContain('"succeeded":true');
  }
  await history.run("del", "--prefix", "key");
  await history.run("put", "other", "1");
  await history.run("compact", `${await history.revision()}`);
  await history.run("put", "other", "2");
  const revision = await history.revision();
  await eventually("the compaction has removed a batch", async () => {
    const metrics = await (await fetch(`${member.clientUrl}/metrics`)).text();
    return /^etcd_debugging_mvcc_db_compaction_keys_total [1-9]/m.test(metrics) || undefined;
  });
  const hash = await history.hashKv(revision);
  const file = await history.save("snapshot");
  await member.program.stop("SIGTERM");
  expect(member.program.output).not.toContain("finished scheduled compaction");

  const expectSameKeys = async (started: Member): Promise<void> => {
    await started.program.waitForOutput(READY);
    await started.program.waitForOutput(/finished scheduled compaction/);
    const after = new History(lab, etcd, started);
    expect(await after.run("get", "", "--from-key", "--keys-only")).toBe("other");
    expect(await after.hashKv(revision)).toEqual(hash);
    await started.program.stop();
  };
  await expectSameKeys(await startAgain(lab, quorate, member, { flags }));
  const dataDir = join(lab.dir, "restored");
  const own = ["--initial-advertise-peer-urls", member.peerUrl, "--name", "alone"];
  await history.run("snapshot", "restore", file, "--data-dir", dataDir, ...own, ...flags);
  await expectSameKeys(await startAgain(lab, etcd, member, { flags, dataDir }));
});
