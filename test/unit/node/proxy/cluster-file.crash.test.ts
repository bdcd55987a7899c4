import { expect, test } from "vitest";
import { ClusterFile } from "#node/proxy/cluster-file.ts";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import { createFolderStorage } from "#test/support/folder-storage.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

test("a proxy that crashes while it saves its peers restarts with the old or the new ones", async () => {
  const folder = createTemporaryFolder();
  const file = new ClusterFile(folder);
  await file.write(["http://old:2380"]);
  await crashAtEveryStep({
    storage: createFolderStorage(folder),
    run: () => file.write(["http://new:2380"]),
    model: () => [["http://old:2380"], ["http://new:2380"]],
    crashed: { "a restart": (copy) => new ClusterFile(copy).read() },
  });
  expect(new ClusterFile(folder).read()).toEqual(["http://new:2380"]);
});
