/**
 * A flag can be parsed correctly and still never reach the code that acts on it. So each of these flags must be named in
 * the title of a test that starts the whole program, and sees the flag's effect from outside. This file can only check
 * the title. Ignore your new flag in `src` once, to see its test fail.
 */
import { matchesGlob } from "node:path";
import { describe, expect, test } from "vitest";
import { ACCEPTED_FLAGS } from "#discovery/config/serve-flags.ts";
import { NODE_FLAGS } from "#etcd-core/config/node-flags.ts";
import { read } from "./support/files.ts";

const BOOTSTRAP_FLAG = /^(?:discovery|initial-|proxy|name|advertise-|force-new-cluster)/;

/** List only files that start the program from its flags, and none that test the parser. A new test goes in the first. */
const PROGRAMS = [
  {
    subject: "flag of quorate serve",
    flags: Object.values(ACCEPTED_FLAGS).flatMap((group) => Object.keys(group)),
    files: [
      "test/unit/discovery/server.test.ts",
      "test/unit/discovery/follow/follower.test.ts",
      "test/unit/cli/commands/serve.slow.test.ts",
      "test/e2e/discovery/acme/public.test.ts",
      "test/e2e/discovery/registry/shared-registry.test.ts",
      "test/e2e/discovery/registry/store-access.test.ts",
    ],
  },
  {
    subject: "bootstrap flag of quorate node",
    flags: Object.keys(NODE_FLAGS).filter((flag) => BOOTSTRAP_FLAG.test(flag)),
    files: [
      "test/unit/node/bootstrap/flags.slow.test.ts",
      "test/unit/node/proxy/start.test.ts",
      "test/e2e/discovery/v3.test.ts",
      "test/e2e/node/members.test.ts",
      "test/e2e/node/proxies/certificates.test.ts",
      "test/e2e/node/name-server.test.ts",
    ],
  },
];

function listFlagsInTitles(file: string): string[] {
  const titles = read(file).match(/"[^"\n]+",\s+async \(/g) ?? [];
  return titles.flatMap((title) => title.match(/(?<=--)[a-z\d-]+/g) ?? []);
}

function isRunByCi(file: string): boolean {
  const selection = read(".ci/tests");
  const paths = selection.match(/^test\/.*/gm) ?? [];
  const excludes = selection.match(/(?<=^--exclude=).*/gm) ?? [];
  return paths.some((path) => file.startsWith(path)) && !excludes.some((glob) => matchesGlob(file, glob));
}

describe.for(PROGRAMS)("every $subject", ({ flags, files }) => {
  test("is named in the title of a test that CI runs", () => {
    const tested = new Set(files.filter(isRunByCi).flatMap(listFlagsInTitles));
    const untested = flags.filter((flag) => !tested.has(flag));
    expect(untested, `test their effect in ${files[0]}`).toEqual([]);
  });
});
