import { expect, test, vi } from "vitest";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { isUpgraded } from "#lib/start-thread.ts";
import type { DatabaseReads } from "#node/member/maintenance/database-reads.ts";
import { KeyspaceHashes } from "#node/member/maintenance/keyspace-hashes.ts";

vi.mock("#lib/start-thread.ts", { spy: true });

test("a member that catches up over 20 compactions keeps only one view open for their hashes", async () => {
  const hash = Promise.withResolvers<number>();
  let openViews = 0;
  const takeView = () => {
    openViews++;
    return { hashKv: () => hash.promise, close: () => openViews-- };
  };
  const machine = { backend: { takeView } } as unknown as V3Machine;
  const hashes = new KeyspaceHashes(() => machine, {} as DatabaseReads, silentLogger);

  for (let revision = 1; revision <= 20; revision++) void hashes.onCompacted(revision, revision - 1);
  expect(openViews).toBe(1);
  hash.resolve(7);
  await hashes.latest;
  expect(openViews).toBe(0);

  await hashes.onCompacted(21, 20);
  expect(hashes.compactionHashes).toEqual([
    { revision: 1, compactRevision: 0, hash: 7 },
    { revision: 21, compactRevision: 20, hash: 7 },
  ]);
});

test("after an upgrade, a compaction does not scan the database, and the log asks for a restart", async () => {
  const takeView = vi.fn<() => unknown>(() => ({ hashKv: () => Promise.resolve(7), close() {} }));
  const machine = { backend: { takeView } } as unknown as V3Machine;
  const lines: string[] = [];
  const logger = createLogger("warn", (line) => lines.push(line));
  const hashes = new KeyspaceHashes(() => machine, {} as DatabaseReads, logger);

  await hashes.onCompacted(5, -1);
  vi.mocked(isUpgraded).mockReturnValue(true);
  await hashes.onCompacted(9, 5);

  expect(takeView).toHaveBeenCalledOnce();
  expect(hashes.compactionHashes).toEqual([{ revision: 5, compactRevision: -1, hash: 7 }]);
  expect(lines).toEqual([expect.stringContaining("restart this member")]);
});
