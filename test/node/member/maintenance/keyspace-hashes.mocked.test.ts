import { expect, test, vi } from "vitest";
import { createLogger } from "#lib/log/logger.ts";
import { isUpgraded } from "#lib/start-thread.ts";
import type { DatabaseReads } from "#node/member/maintenance/database-reads.ts";
import { KeyspaceHashes } from "#node/member/maintenance/keyspace-hashes.ts";
import type { V3Machine } from "#node/state/v3-machine.ts";

vi.mock("#lib/start-thread.ts", { spy: true });

test("after an upgrade, a compaction does not scan the database, and the log asks for a restart", async () => {
  const takeView = vi.fn<() => unknown>(() => ({ hashKv: () => Promise.resolve(7), close() {} }));
  const machine = { backend: { takeView } } as unknown as V3Machine;
  const lines: string[] = [];
  const logger = createLogger("warn", (line) => lines.push(line));
  const hashes = new KeyspaceHashes(() => machine, {} as DatabaseReads, logger);

  await hashes.compacted(5, -1);
  vi.mocked(isUpgraded).mockReturnValue(true);
  await hashes.compacted(9, 5);

  expect(takeView).toHaveBeenCalledOnce();
  expect(hashes.compactionHashes).toEqual([{ revision: 5, compactRevision: -1, hash: 7 }]);
  expect(lines).toEqual([expect.stringContaining("restart this member")]);
});
