import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { replayLog } from "#agent/member/data/replay-log.ts";
import { lockDataDir } from "#etcd-core/data-dir/data-dir-lock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

test("a replay leaves nothing in its work folder if a member still runs on the data", async () => {
  const dataDir = createTemporaryFolder();
  const workFolder = createTemporaryFolder();
  mkdirSync(join(dataDir, "member"));
  using _member = lockDataDir(dataDir);

  const replayed = replayLog({ dataDir, walDir: "" }, workFolder, () => Promise.resolve());

  await expect(replayed).rejects.toMatchObject({ code: "data_dir_in_use" });
  expect(readdirSync(workFolder)).toEqual([]);
});
