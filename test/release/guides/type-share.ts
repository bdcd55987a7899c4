/** Spreads the documents' shell sessions over the test files of this folder, which run in parallel. */
import { globSync } from "node:fs";
import { basename } from "node:path";
import { expect, test } from "vitest";
import { findSessions } from "#test/support/lab/typed.ts";
import { typeDocument } from "#test/support/lab/typist.ts";

/** Declares a test for each session in the given test file's share. */
export function typeShare(testFile: string): void {
  const files = globSync("share-*.test.ts", { cwd: import.meta.dirname }).toSorted();
  const share = findSessions().filter((_, at) => files[at % files.length] === basename(testFile));
  for (const { name, text } of share) {
    test.concurrent(`${name}: its commands print the documented output`, async (context) => {
      expect(await typeDocument(context, text)).toBeUndefined();
    });
  }
}
