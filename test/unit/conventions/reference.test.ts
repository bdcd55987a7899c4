import { expect, test } from "vitest";
import { generateReferencePages } from "#scripts/generate-reference.ts";
import { read } from "./support/files.ts";

test("the command reference is current: run `npm run generate`", async () => {
  const pages = await generateReferencePages();
  expect(pages.get("docs/commands/node.md")).toMatch(/`--enable-pprof`.*No effect/);
  for (const [path, page] of pages) expect(read(path)).toBe(page);
});

test("every page of the generated reference is marked in .gitattributes", async () => {
  const marked = read(".gitattributes").match(/^(?:docs\/(?:commands|reference)|public)\/\S+/gm) ?? [];
  expect(marked.toSorted()).toEqual([...(await generateReferencePages()).keys()].toSorted());
});
