/** The format in which a leader sends its database, and how long it holds the view. */
import { expect, onTestFinished, test } from "vitest";
import { getGenerationPath } from "#etcd-core/storage/generations.ts";
import { SqliteBackend } from "#etcd-core/storage/sqlite/sqlite-backend.ts";
import { createFile } from "#etcd-core/storage/sqlite/sqlite-file.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { PeerDatabases } from "#node/member/maintenance/peer-databases.ts";
import { createSnapFolder } from "#test/unit/etcd-core/storage/support/files.ts";

test.for([
  ["in place to a peer that accepts SQLite", { accepts: true, deleted: 5 }, { isSqlite: true, views: 1 }],
  ["as a bbolt copy to any other peer", { accepts: false, deleted: 5 }, { isSqlite: false, views: 0 }],
  [
    "as a bbolt copy if it is mostly free pages",
    { accepts: true, deleted: 8 },
    { isSqlite: false, views: 0 },
  ],
] as const)("a leader sends its database %s", async ([, { accepts, deleted }, expected]) => {
  const folder = createSnapFolder();
  createFile(getGenerationPath(folder, 1));
  const backend = new SqliteBackend({ folder, generation: 1, unsafeNoFsync: true });
  onTestFinished(() => backend.close());
  for (let main = 1; main <= 10; main += 1) backend.putRevision(main, 0, false, new Uint8Array(100_000));
  backend.deleteRevisions([...backend.revisions(0)].slice(0, deleted));
  await backend.makeDurable();

  const databases = new PeerDatabases(silentLogger);
  databases.take(7, backend);
  const offerSqlite = (): Promise<boolean> => Promise.resolve(accepts);
  const chunks = databases.read(7, offerSqlite);
  const first = chunks.next();
  // Raft may lose interest in the snapshot while the peer is being asked.
  databases.drop(7);
  const isSqlite = Buffer.from((await first).value).includes("SQLite format 3");
  expect({ isSqlite, views: backend.viewCount }).toEqual(expected);
  await chunks.return(undefined);
  expect(backend.viewCount).toBe(0);
});
