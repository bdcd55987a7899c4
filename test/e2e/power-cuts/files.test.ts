/** Cuts the power of an ext4 file system after every step of the code that writes single files, and of the registry. */
import { join } from "node:path";
import { test } from "vitest";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { describeDurableFiles } from "#test/support/power-cuts/durable-files.ts";
import { LOSSES } from "#test/support/power-cuts/expect-durable.ts";
import { SQLITE } from "#test/unit/discovery/support/crashable-store.ts";
import { RegistryHistory } from "#test/unit/discovery/support/registry-history.ts";
import { openExt4Disk } from "./ext4-disk.ts";

// test/unit/power-cuts.slow.test.ts runs the same tests with a separate log.
describeDurableFiles(openExt4Disk, selectRows(["data/member/wal"], ["log/wal"]));

test.for(LOSSES)(
  "the registry has every acknowledged change after a power cut that loses unsynced %s, from its first start to its shutdown",
  async (loss, context) => {
    const disk = await openExt4Disk(context, loss);
    const history = new RegistryHistory();
    await crashAtEveryStep({
      storage: await disk.openStorage(),
      model: history.model,
      async run(step) {
        const discovery = await history.start(await SQLITE.open(join(disk.folder, "data")));
        for (let count = 1; count <= 6; count++) {
          await history.sendRequest(discovery);
          await step(`request ${count} was answered`);
        }
        await discovery.close();
      },
      crashed: { "a restart": async (copy) => history.restart(await SQLITE.open(join(copy, "data"))) },
    });
  },
);
