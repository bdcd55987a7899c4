import { expect, test } from "vitest";
import { findDocument } from "../../../src/wire/web/documents.ts";

test("documents of this version are found by name, and nothing beside them", () => {
  expect(findDocument("README.md")).toMatch(/^# quorate\n/);
  expect(findDocument("protocol.md")).toMatch(/^# /);
  for (const name of ["absent.md", "../package.json", "../CONTRIBUTING.md", "architecture", ""])
    expect(findDocument(name)).toBeUndefined();
});
