import * as fc from "fast-check";
import { expect, test } from "vitest";
import { cleanPath, compareAsBytes, getBaseName } from "#etcd-core/state/v2store/path.ts";

test.each([
  ["/1/foo", "/1/foo"],
  ["1/foo", "/1/foo"],
  ["", "/"],
  ["/", "/"],
  ["//", "/"],
  ["/1//foo/", "/1/foo"],
  ["/1/./foo/.", "/1/foo"],
  ["/1/a/../foo", "/1/foo"],
  ["/../..", "/"],
  ["/1/..foo/.bar/...", "/1/..foo/.bar/..."],
])("%j is cleaned to %j", (path, clean) => {
  expect(cleanPath(path)).toBe(clean);
});

test("cleanPath is idempotent", async () => {
  const paths = fc.array(fc.constantFrom("a", ".", "..", "", "b.c", "_")).map((parts) => parts.join("/"));
  await fc.assert(
    fc.property(paths, (path) => {
      expect(cleanPath(cleanPath(path))).toBe(cleanPath(path));
    }),
  );
});

test("getBaseName returns the part after the last slash", () => {
  expect([getBaseName("/1/foo"), getBaseName("/1"), getBaseName("/")]).toEqual(["foo", "1", ""]);
});

test("compareAsBytes orders strings by their UTF-8 bytes", async () => {
  const text = fc.string({ unit: fc.constantFrom("a", "b", "é", "\ud7ff", "\ue000", "\uffff", "😀", "𐀀") });
  await fc.assert(
    fc.property(text, text, (a, b) => {
      expect(Math.sign(compareAsBytes(a, b))).toBe(Buffer.compare(Buffer.from(a), Buffer.from(b)));
      expect(Math.sign(compareAsBytes(`xy${a}`, `xy${b}`, 2))).toBe(Math.sign(compareAsBytes(a, b)));
    }),
  );
});
