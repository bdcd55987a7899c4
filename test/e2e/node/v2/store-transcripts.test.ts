/**
 * Checks the transcripts in `test/unit/etcd-core/state/v2store/transcripts` against a real etcd 3.4. `TEST_REWRITE_EXPECTATIONS=true` records them
 * again.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { expect, test } from "vitest";
import { etcd34 } from "#test/support/lab/binaries.ts";
import { startSingleMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { shouldRewriteExpectations } from "#test/support/rewrite-expectations.ts";
import { LiveStore } from "#test/unit/etcd-core/state/v2store/support/live.ts";
import { TRANSCRIPTS } from "#test/unit/etcd-core/state/v2store/support/transcript-files.ts";
import { parseScript, runScript } from "#test/unit/raft/support/datadriven.ts";

const TTL = /"expiration":"T"(?:,"ttl":(-?[1-9]\d*))?/g;

/** Restores each recorded TTL that etcd has counted down by at most `seconds`. A TTL of 0 is omitted. */
function withRecordedTtls(answer: string, recorded: string, seconds: number): string {
  const matches = [...recorded.matchAll(TTL)];
  return answer.replaceAll(TTL, (found, ttl: string | undefined) => {
    const match = matches.shift();
    const lost = Number(match?.[1] ?? 0) - Number(ttl ?? 0);
    return match !== undefined && lost > 0 && lost <= seconds ? match[0] : found;
  });
}

test.for(TRANSCRIPTS.map((file) => ({ name: basename(file), file })))(
  "etcd 3.4 responds as recorded in $name",
  async ({ name, file }, context) => {
    const [lab, etcd] = openLab(context, etcd34);
    const member = await startSingleMember(lab, etcd, "alone");
    const live = new LiveStore(member.clientUrl);
    const text = readFileSync(file, "utf8");
    const answers: string[] = [];
    const start = performance.now();
    for (const { directive, expected } of parseScript(name, text).steps) {
      const answer = await live.run(directive);
      answers.push(withRecordedTtls(answer, expected, (performance.now() - start) / 1000));
    }
    live.close();
    const commands = ["requests", "watch", "events", "expire", "stats"];
    const replay = { name: "etcd", commands, start: () => () => answers.shift() ?? "" };
    const actual = runScript(name, text, [replay]).text;
    if (shouldRewriteExpectations()) writeFileSync(file, actual);
    expect(actual).toBe(readFileSync(file, "utf8"));
  },
);
