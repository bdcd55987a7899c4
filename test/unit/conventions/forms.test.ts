import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { NODE_FORMS, SERVICE_FORMS } from "#test/release/browser/support/forms.ts";

test("every form has a row in the table of test/release/browser/support/forms.ts", () => {
  const root = join(import.meta.dirname, "../../../src");
  const tags = globSync("**/*.ts", { cwd: root }).flatMap((file) => {
    const found = readFileSync(join(root, file), "utf8").match(/<form\b/g) ?? [];
    return found.map((_, at) => (found.length === 1 ? file : `${file}#${at + 1}`));
  });
  expect(new Set([...SERVICE_FORMS, ...NODE_FORMS].map(({ source }) => source))).toEqual(new Set(tags));
});
