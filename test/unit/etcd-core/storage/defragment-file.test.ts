import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { defragmentFile } from "#etcd-core/storage/defragment-file.ts";
import { type OpenBackendOptions, openBackend } from "#etcd-core/storage/open-backend.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { buildBboltFile, createSnapFolder, fill } from "./support/files.ts";
import { write } from "./support/key-values.ts";

const REVISIONS = Array.from({ length: 500 }, (_value, at) => ({ main: 1000 + at, sub: 0 }));

test("offline defragmentation shrinks a quorate database and keeps its data", async () => {
  const files: OpenBackendOptions = { folder: createSnapFolder(), logger: silentLogger };
  const log = { isNew: true, snapshotIndex: 0 };
  const backend = await openBackend(files, log);
  fill(300, 40)(backend);
  for (const { main, sub } of REVISIONS) write(backend, main, sub, "v".repeat(1000));
  backend.commit();
  backend.deleteRevisions(REVISIONS);
  await backend.close();

  const { bytesBefore, bytes } = await defragmentFile(files.folder);
  expect(bytes).toBeLessThan(bytesBefore / 5);
  const again = await openBackend(files, { ...log, isNew: false });
  expect([...again.revisions(0)].map(({ main }) => main)).toEqual(
    Array.from({ length: 299 }, (_value, at) => at + 2),
  );
  await again.close();
});

test("offline defragmentation removes unused pages from an etcd database", async () => {
  const folder = createSnapFolder();
  const path = join(folder, "db");
  const used = await buildBboltFile(fill(300, 40));
  writeFileSync(path, Buffer.concat([used, Buffer.alloc(64 * 1024)]));
  expect(await defragmentFile(folder)).toEqual({
    path,
    bytesBefore: used.length + 64 * 1024,
    bytes: used.length,
  });
  expect(readFileSync(path)).toEqual(used);
});
