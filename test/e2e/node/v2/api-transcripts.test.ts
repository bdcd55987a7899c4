/** Checks the API's reference transcripts against a real etcd 3.4. `TEST_REWRITE_EXPECTATIONS=true` records them again. */

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd34 } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { shouldRewriteExpectations } from "#test/support/rewrite-expectations.ts";
import { replay } from "#test/unit/node/api/v2/support/transcript.ts";
import { startServer } from "./differential/servers.ts";

const folder = join(import.meta.dirname, "../../../unit/node/api/v2/transcripts");

test.for(readdirSync(folder))("etcd 3.4 responds as recorded in %s", async (name, context) => {
  const [lab, etcd] = openLab(context, etcd34);
  const { port, identity } = await startServer(lab, etcd);
  const { id, ...place } = identity;
  const file = join(folder, name);
  const transcript = readFileSync(file, "utf8");
  const actual = await replay(transcript, { ...place, memberId: id, port });
  if (shouldRewriteExpectations()) writeFileSync(file, actual);
  expect(actual).toBe(readFileSync(file, "utf8"));
});
