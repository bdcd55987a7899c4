import { expect, test } from "vitest";
import { ClusterFile } from "#node/proxy/cluster-file.ts";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import { createFolderStorage } from "#test/support/folder-storage.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

function read(folder: string): string {
  const known = new ClusterFile(folder).read();
  return `${known?.clusterId} ${known?.peerUrls.join()}`;
}

test("a proxy that crashes while it saves its cluster restarts with the old or the new one", async () => {
  const folder = createTemporaryFolder();
  const file = new ClusterFile(folder);
  const old = { clusterId: 1n, peerUrls: ["http://old:2380"] };
  const current = { clusterId: 2n, peerUrls: ["http://new:2380"] };
  await file.write(old);
  await crashAtEveryStep({
    storage: createFolderStorage(folder),
    run: () => file.write(current),
    model: () => ["1 http://old:2380", "2 http://new:2380"],
    crashed: { "a restart": (copy) => read(copy) },
  });
  expect(read(folder)).toBe("2 http://new:2380");
});
