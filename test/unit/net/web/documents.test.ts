import { expect, test } from "vitest";
import { getDocuments } from "#net/web/documents.ts";

test("documentation pages are found by name, and no other files are", () => {
  for (const name of ["", "reference/protocol"]) expect(String(getDocuments().get(name))).toMatch(/^# /);
  for (const name of ["absent", "../package.json", "../CONTRIBUTING", "architecture"])
    expect(getDocuments().has(name)).toBe(false);
});
