import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { fetchBackup } from "#agent/backup/jobs/backup-jobs.ts";
import { encodeLeaseRecord, encodeRecord } from "#agent/backup/pieces/piece-format.ts";
import { checkSnapshot } from "#agent/member/data/scan-database.ts";
import { chooseListed, getAppliedPieces } from "#agent/rules/backups/restore-target.ts";
import { DirectoryDestination } from "#backup/destination.ts";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { LeaseSchema } from "#etcd-api/proto/gen/lease_pb.ts";
import { readDatabaseFile } from "#etcd-core/storage/database-file.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { buildPut } from "#test/unit/etcd-core/state/mvcc/support/requests.ts";
import { createDatabase } from "../jobs/stored-machine.ts";
import { deleteEvent, KEYS, putEvent, StoredChains, toRecord } from "./stored-chain.ts";

/** Returns the revisions and the leases of the snapshot that has the pieces up to `revision`. */
async function fetchUpTo(revision: number, keepsHistory: boolean) {
  const location = createTemporaryFolder();
  const stored = new StoredChains(new DirectoryDestination(location));
  const backup = await stored.addBackup(
    3,
    {},
    await createDatabase([{ put: buildPut("a") }, { put: buildPut("b") }]),
  );
  await stored.addPiece(backup, 3, 5, [
    ...toRecord(4, putEvent("b", 3), putEvent("c", 4, { lease: -7n }), deleteEvent("a", 4)),
    // After a break, the watch repeats its last revision.
    ...toRecord(5, putEvent("c", 4), deleteEvent("a", 4), putEvent("d", 5, { lease: 8n })),
    ...encodeRecord({
      type: "lease",
      since: 0,
      time: 0,
      revision: 0,
      body: encodeMessage(LeaseSchema, { ID: -7n, TTL: 900n }),
    }),
  ]);
  await stored.addPiece(backup, 6, 7, [
    ...toRecord(7, deleteEvent("d", 6), putEvent("a", 7, { lease: 9n })),
    ...encodeLeaseRecord(-7n, undefined),
    ...encodeLeaseRecord(9n, undefined),
  ]);
  const folder = createTemporaryFolder();
  const file = join(folder, "snapshot.db");
  const { guessedLeases } = await fetchBackup({
    location,
    keys: KEYS,
    name: backup.name,
    file,
    reach: { revision, bytes: 0 },
    keepsHistory,
  });
  await checkSnapshot(file);
  expect(readdirSync(folder)).toEqual(["snapshot.db"]);
  return readDatabaseFile(file, (database) => ({
    revisions: Array.from(
      database.revisions(),
      ({ main, sub, isTombstone, value }) =>
        `${main}.${sub} ${isTombstone ? "-" : ""}${decodeLatin1(decodeMessage(KeyValueSchema, value).key)}`,
    ),
    leases: database
      .values("lease")
      .map((value) => `${decodeMessage(LeaseSchema, value).ID}: ${decodeMessage(LeaseSchema, value).TTL} s`),
    guessedLeases,
  }));
}

test("each event up to the revision is appended once, and a key's lease exists even if its TTL is unknown", async () => {
  expect(await fetchUpTo(5, true)).toEqual({
    revisions: ["2.0 a", "3.0 b", "4.0 c", "4.1 -a", "5.0 d"],
    leases: ["8: 60 s", "-7: 900 s"],
    guessedLeases: 1,
  });
});

test("a new lease is left out once its keys are deleted", async () => {
  expect((await fetchUpTo(6, true)).leases).toEqual(["-7: 900 s"]);
});

test("without the history, only the last revision of each changed key remains", async () => {
  expect((await fetchUpTo(7, false)).revisions).toEqual(["3.0 b", "4.0 c", "7.0 a"]);
});

test("a revision that the pieces do not reach is an error", async () => {
  await expect(fetchUpTo(8, true)).rejects.toMatchObject({ code: "backup_missing" });
});

test("a guess never replaces a known TTL, and is counted", async () => {
  expect(await fetchUpTo(7, true)).toMatchObject({ leases: ["9: 3600 s", "-7: 900 s"], guessedLeases: 1 });
});

test("a revision from a stopped member's backup has none of the later writes in that member's log", async () => {
  const location = createTemporaryFolder();
  const stored = new StoredChains(new DirectoryDestination(location));
  const database = await createDatabase([{ put: buildPut("a") }, { put: buildPut("b") }]);
  const backup = await stored.addBackup(2, { isOfStoppedMember: true }, database);
  const target = { time: "latest", revision: 2 } as const;
  const chosen = chooseListed(await stored.pieces.addReach([backup], { target }), target, location, "--time");
  const file = join(location, "snapshot.db");
  await fetchBackup({ location, keys: KEYS, name: chosen.name, file, reach: getAppliedPieces(chosen) });
  expect((await checkSnapshot(file)).revision).toBe(2);
});
