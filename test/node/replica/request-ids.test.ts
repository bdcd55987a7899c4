import { expect, test } from "vitest";
import { RequestIds } from "#node/replica/request-ids.ts";

test("an id is 16 bits of the member and 48 that count on from the time", () => {
  // etcd `pkg/idutil/id_test.go`: member 0x12, 0x3456 ms.
  const ids = new RequestIds(0x12n, 0x3456);
  expect(ids.idOf(ids.next())).toBe(0x12_0000_0034_5601n);
  expect(ids.idOf(ids.next())).toBe(0x12_0000_0034_5602n);
});

test("the member's last 16 bits are taken, and the last 40 of the time", () => {
  const ids = new RequestIds(0xffff_0000_0000_abcdn, 2 ** 40 + 1);
  expect(ids.idOf(ids.next())).toBe(0xabcd_0000_0000_0101n);
});

test("counts on into the time, and never into the member", () => {
  const ids = new RequestIds(1n, 2 ** 40 - 1);
  for (let at = 0; at < 255; at += 1) ids.next();
  expect(ids.idOf(ids.next())).toBe(0x0001_0000_0000_0000n);
});

test("knows its own again", () => {
  const ids = new RequestIds(0xabcdn, 77);
  const suffix = ids.next();
  expect(ids.suffixOf(ids.idOf(suffix))).toBe(suffix);
  expect(new RequestIds(0xabcen, 77).suffixOf(ids.idOf(suffix))).toBeUndefined();
  const highest = new RequestIds(0xffffn, 77);
  expect(highest.suffixOf(highest.idOf(suffix))).toBe(suffix);
});
