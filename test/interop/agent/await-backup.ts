/** A cluster takes its first backup at once, and so does each cluster that a recovery builds. */
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { eventually, observe } from "#test/support/lab/eventually.ts";

/** Waits until this generation has a backup, and returns its path. */
export async function awaitBackup(folder: string, generation: number): Promise<string> {
  const name = await eventually(`generation ${generation} has a backup`, async () =>
    observe(await readdir(folder)).find(
      (each) => each.startsWith("cluster-") && each.includes(`Z-g${generation}-`),
    ),
  );
  return join(folder, name);
}
