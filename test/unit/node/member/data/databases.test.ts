/** The v3 part of a data directory, on real files; how members use it is in `v3-operations.slow.test.ts`. */

import { readdirSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { PutRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { buildV3Options, Databases } from "#node/member/data/databases.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { V3_OPTIONS } from "#test/support/v3-state.ts";
import { temporaryFolder } from "#test/unit/etcd-core/wal/support/logs.ts";

test("a database that was installed during shutdown and never adopted is closed with the others", async () => {
  const folder = temporaryFolder();
  const databases = new Databases({ folder, logger: silentLogger }, V3_OPTIONS);
  const { kv, backend } = await databases.open({ isNew: true, snapshotIndex: 0 }, 0);
  const key = new Uint8Array([107]);
  kv.put(create(PutRequestSchema, { key }));
  backend.setConsistentIndex(9, 1);
  const view = backend.takeView();
  const { chunks } = await view.streamBboltFile();
  await writeFile(join(folder, "0000000000000009.snap.db"), chunks);
  view.close();
  await databases.install(9);
  await backend.close();
  await databases.close();
  // SQLite deletes its log when the last connection closes.
  expect(readdirSync(folder)).toEqual(["v3-0000000000000002.sqlite"]);
});

test.for([
  ["LeaseCheckpoint=false", undefined, false],
  ["LeaseCheckpoint=true", 300_000, false],
  ["LeaseCheckpoint=true,LeaseCheckpointPersist=true", 300_000, true],
] as const)("--feature-gates=%s reaches the leases", ([gates, checkpointMs, isCheckpointKept]) => {
  const config = buildNodeConfig(`--feature-gates=${gates}`);
  const { leases } = buildV3Options(config, { simple: undefined, jwt: undefined }, () => {});
  expect(leases).toMatchObject({ checkpointMs, isCheckpointKept });
});
