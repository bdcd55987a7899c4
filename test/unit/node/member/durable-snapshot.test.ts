import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { SqliteBackend } from "#etcd-core/storage/sqlite/sqlite-backend.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { Lab, newCluster, write } from "./running.ts";

test("a member stops without a snapshot if its database cannot be synced, because it still needs its whole log", async () => {
  const lab = new Lab();
  onTestFinished(() => lab.end());
  const slot = await lab.reserveSlot("a");
  const node = await lab.start(slot, newCluster([slot]), ["--snapshot-count=10", "--unsafe-no-fsync"]);
  const failure = new EnvironmentError("disk_error", "the sync has failed");
  vi.spyOn(SqliteBackend.prototype, "makeDurable").mockRejectedValue(failure);
  const writeMany = async (): Promise<void> => {
    for (let count = 0; count < 30; count++) await write(node, "key", "value");
  };
  await expect(writeMany()).rejects.toThrow("stopped");
  await node.stopped;
  expect(readdirSync(join(slot.dataDir, "member/snap")).filter((name) => name.endsWith(".snap"))).toEqual([]);
});
