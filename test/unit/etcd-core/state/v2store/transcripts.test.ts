/** Replays transcripts of etcd 3.4.23 on our store. `test/e2e/node/v2/store-transcripts.test.ts` replays them on etcd. */
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { expect, test } from "vitest";
import { runScript } from "#test/unit/raft/support/datadriven.ts";
import { transcripts } from "./support/transcript.ts";
import { TRANSCRIPTS } from "./support/transcript-files.ts";

test.each(TRANSCRIPTS.map((file) => ({ name: basename(file), file })))(
  "the v2 store reproduces etcd's transcript $name",
  ({ name, file }) => {
    const text = readFileSync(file, "utf8");
    expect(runScript(name, text, [transcripts]).text).toBe(text);
  },
);
