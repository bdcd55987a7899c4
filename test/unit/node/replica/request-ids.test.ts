import { expect, test } from "vitest";
import { RequestIds } from "#node/replica/request-ids.ts";

test("a request id is 16 bits of the member id and a 48-bit counter seeded with the time", () => {
  // etcd `pkg/idutil/id_test.go`: member 0x12, 0x3456 ms.
  const ids = new RequestIds(0x12n, 0x3456);
  expect(ids.toFullId(ids.next())).toBe(0x12_0000_0034_5601n);
  expect(ids.toFullId(ids.next())).toBe(0x12_0000_0034_5602n);
});

test("a request id uses the low 16 bits of the member id and the low 40 bits of the time", () => {
  const ids = new RequestIds(0xffff_0000_0000_abcdn, 2 ** 40 + 1);
  expect(ids.toFullId(ids.next())).toBe(0xabcd_0000_0000_0101n);
});

test("the counter carries into the time bits, but never into the member bits", () => {
  const ids = new RequestIds(1n, 2 ** 40 - 1);
  for (let at = 0; at < 255; at += 1) ids.next();
  expect(ids.toFullId(ids.next())).toBe(0x0001_0000_0000_0000n);
});

test("toSuffix recognizes only this member's request ids", () => {
  const ids = new RequestIds(0xabcdn, 77);
  const suffix = ids.next();
  expect(ids.toSuffix(ids.toFullId(suffix))).toBe(suffix);
  expect(new RequestIds(0xabcen, 77).toSuffix(ids.toFullId(suffix))).toBeUndefined();
  const highest = new RequestIds(0xffffn, 77);
  expect(highest.toSuffix(highest.toFullId(suffix))).toBe(suffix);
});
