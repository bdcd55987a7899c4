/**
 * File systems whose statfs is unusual. FUSE, and so virtiofs, passes on what its server says, where blocks are counted in
 * `frsize` and may be zero. Source: Linux `fs/fuse/inode.c` `convert_fuse_statfs`, and statvfs(3).
 */
import { type StatsFs, statfsSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { findShortage } from "#agent/rules/recovery/recovery-source.ts";
import { measureDisk } from "#lib/files/measure-disk.ts";
import { createLogger } from "#lib/log/logger.ts";
import { warnIfDiskUnmeasured } from "#node/member/data/data-checks.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { openTestRegistry } from "#test/support/test-store.ts";
import { openDisk } from "#test/unit/agent/backup/jobs/stored-machine.ts";

vi.mock(import("node:fs"), async (original) => {
  const fs = await original();
  return { ...fs, statfsSync: vi.fn<typeof statfsSync>(fs.statfsSync) as typeof statfsSync };
});

const NO_SIZE = { bsize: 512, frsize: 512, blocks: 0, bavail: 0 };

function answer(stats: object): void {
  vi.mocked(statfsSync).mockImplementation(() => {
    if (stats instanceof Error) throw stats;
    return stats as StatsFs;
  });
  onTestFinished(() => void vi.mocked(statfsSync).mockReset());
}

function recordWarnings() {
  const lines: string[] = [];
  return { lines, logger: createLogger("warn", (line) => void lines.push(line)) };
}

test.for([
  ["counted in frsize", { bsize: 2 ** 20, frsize: 4096 }, 4096],
  ["counted in bsize if Node has no frsize", { bsize: 1024 }, 1024],
] as const)("blocks are %s", ([, sizes, bytes]) => {
  answer({ ...sizes, blocks: 10, bavail: 3 });
  expect(measureDisk("/")).toEqual({ freeBytes: 3 * bytes, totalBytes: 10 * bytes });
});

test.for([
  ["has no size", NO_SIZE, "reports no size"],
  ["cannot be measured", new Error("ENOSYS"), "ENOSYS"],
] as const)(
  "a SQLite registry says once that its disk %s, and still measures itself",
  async ([, stats, reason]) => {
    const { lines, logger } = recordWarnings();
    const registry = await openTestRegistry(createTemporaryFolder(), {}, logger);
    onTestFinished(() => registry.close());
    answer(stats);
    expect(registry.usage.space).toEqual({ capacity: undefined, used: expect.toSatisfy((used) => used > 0) });
    expect(registry.usage.blindSpots).toEqual([expect.stringContaining(reason)]);
    expect(lines).toEqual([expect.stringContaining(reason)]);
  },
);

test.for([
  ["has no size, which blocks no recovery", NO_SIZE, "reports no size", false],
  ["cannot be measured, and counts as full", new Error("EIO"), "EIO", true],
] as const)("an agent says once that its disk %s", ([, stats, reason, isShort]) => {
  const { lines, logger } = recordWarnings();
  const disk = openDisk({ dataDir: createTemporaryFolder(), logger });
  answer(stats);
  disk.getFreeBytes();
  expect(findShortage({ freeBytes: disk.getFreeBytes() }, 1e9) !== undefined).toBe(isShort);
  expect(lines).toEqual([expect.stringContaining(reason)]);
});

test("a node only warns about a disk that it cannot measure", () => {
  const { lines, logger } = recordWarnings();
  for (const stats of [{ ...NO_SIZE, blocks: 1 }, NO_SIZE, new Error("EIO")]) {
    answer(stats);
    warnIfDiskUnmeasured("/", logger);
  }
  expect(lines).toEqual([expect.stringContaining("reports no size"), expect.stringContaining("EIO")]);
});
