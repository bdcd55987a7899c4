/**
 * Everything that writes a file which must survive a power cut. test/unit runs these tests on a model of a disk,
 * and test/e2e on ext4.
 */
import { cpSync, existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, type TestContext, test } from "vitest";
import { buildCluster } from "#agent/backup/jobs/replay-jobs.ts";
import { getTlsPaths, listAside, locateAside, locateStaged } from "#agent/member/data/data-location.ts";
import { readData } from "#agent/member/data/read-data.ts";
import { readDefaultsRecord, writeDefaultsRecord } from "#agent/member/settings/previous-run.ts";
import { EMPTY_STATE } from "#agent/rules/agent-state.ts";
import { CertificateFiles } from "#agent/tls/certificate-files.ts";
import { openReportMemory } from "#agent/token/report-memory.ts";
import { createEncryptedFormat } from "#backup/backup-format.ts";
import { BackupStore } from "#backup/backup-store.ts";
import { DirectoryDestination } from "#backup/destination.ts";
import { PartialFile } from "#discovery/registry/sqlite/sqlite-file.ts";
import { verifyAs } from "#discovery-api/client/signed/verify-state.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import type { DataLocation } from "#etcd-core/data-dir/data-paths.ts";
import { readDatabases } from "#etcd-core/data-dir/has-member-data.ts";
import { getGenerationPath } from "#etcd-core/storage/generations.ts";
import { openBackend } from "#etcd-core/storage/open-backend.ts";
import { BackendWriter } from "#etcd-core/storage/sqlite/backend-writer.ts";
import { BatchWriter } from "#etcd-core/storage/sqlite/batch.ts";
import { createFile, openFile } from "#etcd-core/storage/sqlite/sqlite-file.ts";
import { createSharedState } from "#etcd-core/storage/sqlite/writer-protocol.ts";
import { readContents } from "#etcd-core/wal/contents.ts";
import type { Wal } from "#etcd-core/wal/interfaces.ts";
import { createWal, openWal, walExists } from "#etcd-core/wal/wal.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { writeNewFile, writePrivateFile } from "#net/pki/key-files.ts";
import { ensureSelfSigned } from "#net/pki/self-signed.ts";
import { ClusterFile } from "#node/proxy/cluster-file.ts";
import {
  KEY,
  NEW_CLUSTER,
  OLD_CLUSTER,
  openDisk,
  storeMember,
} from "#test/unit/agent/backup/jobs/stored-machine.ts";
import { collectBytes } from "#test/unit/backup/memory-destination.ts";
import { report } from "#test/unit/discovery/support/signed-messages.ts";
import { buildEntry, buildWalOptions, METADATA } from "#test/unit/etcd-core/wal/support/logs.ts";
import { expectDurable, LOSSES, type Loss, type PowerCutDisk } from "./expect-durable.ts";

type OpenDisk = (context: TestContext) => PowerCutDisk | Promise<PowerCutDisk>;

/** @param walPaths Where a member's log is, if its data directory is `data`. */
export function describeDurableFiles(
  open: (context: TestContext, loss: Loss) => ReturnType<OpenDisk>,
  walPaths: readonly string[],
): void {
  describe.for(LOSSES)("after a power cut that loses unsynced %s", (loss) => {
    const openLosing: OpenDisk = (context) => open(context, loss);
    describeNode(openLosing);
    describeService(openLosing);
    describeAgent(openLosing);
    describeMemberData(openLosing, walPaths);
  });
}

const readText = (path: string): string => (existsSync(path) ? readFileSync(path, "utf8") : "no file");

function describeNode(open: OpenDisk): void {
  test("the log has every acknowledged entry, also in a new segment and after a restart", async (context) => {
    const disk = await open(context);
    const options = buildWalOptions(join(disk.folder, "wal"), { segmentBytes: 400 });
    const write = (index: number, bytes = 40) => ({
      entries: [buildEntry(index, 1, bytes)],
      hardState: undefined,
    });
    let wal: Wal;
    const reopen = async (): Promise<void> => {
      await wal.close();
      ({ wal } = await openWal(options, { index: 0, term: 0 }));
    };
    await expectDurable(disk, {
      before: "no log",
      changes: [
        { make: async () => (wal = await createWal(options, METADATA, write(1))), after: "1" },
        { make: () => wal.append([write(2)], true), after: "1,2" },
        { make: () => wal.append([write(3, 400), write(4)], true), between: ["1,2,3"], after: "1,2,3,4" },
        { make: reopen, after: "1,2,3,4" },
        { make: () => wal.append([write(5)], true), after: "1,2,3,4,5" },
        { make: () => wal.close(), after: "1,2,3,4,5" },
      ],
      restart(copy) {
        if (!walExists(join(copy, "wal"))) return "no log";
        const { entries } = readContents(join(copy, "wal"), { index: 0, term: 0 }).contents;
        return entries.map(({ index }) => index).join();
      },
    });
  });

  test("the database has every commit before its last sync, also after a defragmentation", async (context) => {
    const disk = await open(context);
    const folder = join(disk.folder, "snap");
    makeDirectory(folder);
    createFile(getGenerationPath(folder, 1));
    let writer: BackendWriter;
    const isDone: boolean[] = [];
    const start = (): void => {
      const data = { folder, generation: 1, shared: createSharedState(), unsafeNoFsync: false };
      writer = new BackendWriter(
        data,
        (message) => message.type === "done" && isDone.push(!("failure" in message)),
      );
      // The main thread has the file open too. Without it, closing the writer's connection would be a checkpoint.
      const reader = openFile(getGenerationPath(folder, 1), "read");
      context.onTestFinished(() => {
        reader.close();
        writer.release();
      });
    };
    const commit = (main: number, then: "sync" | "defragment"): void => {
      const batch = new BatchWriter();
      batch.putRevision(main, 0, false, Uint8Array.of(main));
      writer.handle({ type: "chunk", bytes: batch.take() });
      writer.handle({ type: "commit", batch: main });
      writer.handle({ type: then, call: main });
    };
    await expectDurable(disk, {
      before: 0,
      changes: [
        { make: start, after: 0 },
        { make: () => commit(1, "sync"), after: 1 },
        { make: () => commit(2, "defragment"), after: 2 },
        { make: () => commit(3, "sync"), after: 3 },
      ],
      async restart(copy) {
        const snap = join(copy, "snap");
        // The agent looks at the database before it starts the member.
        readDatabases(snap);
        const options = { folder: snap, logger: silentLogger, unsafeNoFsync: true };
        const backend = await openBackend(options, { isNew: false, snapshotIndex: 0 });
        const revisions = [...backend.revisions(0)];
        await backend.close();
        return revisions.length;
      },
    });
    expect(isDone).toEqual([true, true, true]);
  });

  test("a proxy has the peers that it has saved", async (context) => {
    const disk = await open(context);
    const save = (url: string): Promise<void> => {
      const file = new ClusterFile(join(disk.folder, "proxy"));
      file.createFolder();
      return file.write({ peerUrls: [url] });
    };
    await expectDurable(disk, {
      before: undefined,
      changes: ["http://old:2380", "http://new:2380"].map((url) => ({ make: () => save(url), after: url })),
      restart: (copy) => new ClusterFile(join(copy, "proxy")).read()?.peerUrls.join(),
    });
  });

  test("a member keeps its self-signed certificate and its key", async (context) => {
    const disk = await open(context);
    const ensure = (folder: string) =>
      ensureSelfSigned(join(folder, "fixtures"), ["localhost"], 1, silentLogger);
    const read = async (folder: string) =>
      Object.values(await ensure(folder))
        .map(readText)
        .join();
    await expectDurable(disk, {
      before: "another",
      changes: [{ make: () => ensure(disk.folder), after: "the same" }],
      restart: async (copy) => ((await read(copy)) === (await read(disk.folder)) ? "the same" : "another"),
    });
  });
}

function describeService(open: OpenDisk): void {
  test("a key file is complete, whether it is new or replaced", async (context) => {
    const disk = await open(context);
    const path = join(disk.folder, "keys/admin.key");
    await expectDurable(disk, {
      before: "no file",
      changes: [
        { make: () => writeNewFile(path, "first", 0o600), between: [""], after: "first" },
        { make: () => writePrivateFile(path, "second"), after: "second" },
      ],
      restart: (copy) => readText(join(copy, "keys/admin.key")),
    });
  });

  test("a copy or a backup of the registry is complete once it has its name", async (context) => {
    const disk = await open(context);
    const file = new PartialFile(join(disk.folder, "registry"));
    const publish = (): void => {
      writeFileSync(file.path, "tokens");
      file.publish();
    };
    await expectDurable(disk, {
      before: "no file",
      changes: [{ make: publish, after: "tokens" }],
      restart: (copy) => readText(join(copy, "registry")),
    });
  });
}

function describeAgent(open: OpenDisk): void {
  test("an agent has the state that it has stored, even in a new data directory", async (context) => {
    const disk = await open(context);
    const machine = openDisk({ dataDir: join(disk.folder, "data") });
    await expectDurable(disk, {
      before: 0,
      changes: [1, 2].map((attemptedGeneration) => ({
        make: () => machine.writeState({ ...EMPTY_STATE, attemptedGeneration }),
        after: attemptedGeneration,
      })),
      restart: (copy) => openDisk({ dataDir: join(copy, "data") }).readState().attemptedGeneration,
    });
  });

  test("a founder has its registration's nonce, and a nonce that was removed does not return", async (context) => {
    const disk = await open(context);
    const { mark } = openDisk({ dataDir: disk.folder });
    await expectDurable(disk, {
      before: false,
      changes: [
        { make: () => mark.create(), after: true },
        { make: () => mark.remove(), after: false },
      ],
      restart: (copy) => openDisk({ dataDir: copy }).mark.read() !== undefined,
    });
  });

  test("an agent remembers the token's newest report", async (context) => {
    const disk = await open(context);
    const memory = openReportMemory(KEY.token, join(disk.folder, "agent"));
    const sign = (sequence: number) => verifyAs("report", KEY.token, KEY.sign(report(1e12, sequence)));
    await expectDurable(disk, {
      before: undefined,
      changes: [1, 2].map((sequence) => ({ make: () => memory.keep(sign(sequence)), after: sequence })),
      restart: (copy) => openReportMemory(KEY.token, join(copy, "agent")).report?.sequence,
    });
  });

  test("a machine has its name, its address and its certificates, which trust the old or the new secret", async (context) => {
    const disk = await open(context);
    const openFiles = (folder: string) =>
      new CertificateFiles(join(folder, "agent/tls"), { peer: true, client: false });
    const files = openFiles(disk.folder);
    const hosts = { peer: ["localhost"], server: [] };
    const record = { name: "a", address: "10.0.0.1", device: "eth0", token: KEY.token, domains: {} };
    await expectDurable(disk, {
      before: "incomplete",
      changes: [
        { make: () => files.write(KEY, hosts), after: "old" },
        { make: () => writeDefaultsRecord(disk.folder, record), after: "old for a" },
        { make: () => files.write(OTHER_KEY, hosts), after: "new for a" },
      ],
      restart(copy) {
        const found = openFiles(copy);
        if (!found.isComplete) return "incomplete";
        expect(readText(getTlsPaths(join(copy, "agent/tls")).peer)).toMatch(/END CERTIFICATE.*END .*KEY/s);
        const secret = found.areFrom(KEY) ? "old" : found.areFrom(OTHER_KEY) ? "new" : "damaged";
        return [secret, readDefaultsRecord(copy)?.name].filter(Boolean).join(" for ");
      },
    });
  });

  test("a local backup is intact, and the previous one is not removed before", async (context) => {
    const disk = await open(context);
    const format = createEncryptedFormat(KEY);
    const openStore = (folder: string) =>
      new BackupStore(new DirectoryDestination(join(folder, "backups")), format);
    const save = (revision: number): Promise<string> => {
      const head = {
        clusterId: "c1",
        generation: 1,
        revision,
        lastEntry: { term: 2, index: revision },
        time: 1e12,
      };
      return openStore(disk.folder).save(head, [Buffer.from(`revision ${revision}`)], 1);
    };
    await expectDurable(disk, {
      before: "no backup",
      changes: [1, 2].map((revision) => ({ make: () => save(revision), after: `revision ${revision}` })),
      async restart(copy) {
        const [{ name } = { name: "" }] = await openStore(copy).list();
        if (name === "") return "no backup";
        return String(await collectBytes(format.open(name, [readFileSync(join(copy, "backups", name))])));
      },
    });
  });
}

const OTHER_KEY = new TokenKey();
const CLUSTER_NAMES = new Map([
  [formatId(OLD_CLUSTER.id), "old"],
  [formatId(NEW_CLUSTER.id), "new"],
]);

/** Says whose data an agent finds in a data directory. */
function describeData(location: DataLocation): string {
  const data = readData(location);
  if (data === undefined) return "none";
  return data.damage === undefined ? (CLUSTER_NAMES.get(data.clusterId ?? "") ?? "unknown") : "damaged";
}

function describeMemberData(open: OpenDisk, walPaths: readonly string[]): void {
  describe.for(walPaths)("with the log in %s", (walPath) => {
    const locate = (folder: string): DataLocation => ({
      dataDir: join(folder, "data"),
      walDir: join(folder, walPath),
    });
    const describeAside = (own: DataLocation): string[] =>
      listAside(own)
        .map((name) => describeData(locateAside(own, name)))
        .filter((data) => data !== "none");

    /** Puts a member of the old cluster on the disk. @returns the path of a copy of its database. */
    async function storeOldMember(folder: string): Promise<string> {
      const { location, db } = await storeMember({});
      cpSync(location.dataDir, join(folder, "data"), { recursive: true });
      makeDirectory(join(folder, "log"));
      renameSync(join(folder, "data/member/wal"), join(folder, walPath));
      return db;
    }

    test("data that was moved aside does not return, and is complete", async (context) => {
      const disk = await open(context);
      await storeOldMember(disk.folder);
      await expectDurable(disk, {
        before: ["old"],
        changes: [{ make: () => openDisk(locate(disk.folder)).moveAside("a test"), after: ["none", "old"] }],
        restart(copy) {
          const own = locate(copy);
          // A database without its log counts as damaged, so the agent joins again and moves it aside.
          if (describeData(own) === "damaged") openDisk(own).moveAside("a test");
          return [describeData(own), ...describeAside(own)];
        },
      });
    });

    test("a committed recovery is installed, and keeps the old data", async (context) => {
      const disk = await open(context);
      const source = await storeOldMember(disk.folder);
      const own = locate(disk.folder);
      const machine = openDisk(own);
      const build = {
        source,
        target: locateStaged(own),
        workFolder: "",
        cluster: NEW_CLUSTER,
        revision: 2e12,
      };
      await expectDurable(disk, {
        before: ["old"],
        changes: [
          { make: () => buildCluster(build), after: ["old"] },
          { make: () => machine.writeState({ ...EMPTY_STATE, founding: "install" }), after: ["new", "old"] },
          { make: () => machine.install(), after: ["new", "old"] },
          { make: () => machine.writeState({ ...EMPTY_STATE, founding: "start" }), after: ["new", "old"] },
        ],
        restart(copy) {
          const restarted = openDisk(locate(copy));
          if (restarted.readState().founding === "install") restarted.install();
          else restarted.discard();
          return [describeData(locate(copy)), ...describeAside(locate(copy))];
        },
      });
    });
  });
}
