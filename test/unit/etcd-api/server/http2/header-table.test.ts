import { expect, test } from "vitest";
import { HeaderTable } from "#etcd-api/server/http2/header-table.ts";

test("HeaderTable has the static table of RFC 7541 Appendix A", () => {
  const table = new HeaderTable(4096);
  const at = (index: number): (string | undefined)[] => [table.getName(index), table.getValue(index)];
  expect(at(1)).toEqual([":authority", ""]);
  expect(at(8)).toEqual([":status", "200"]);
  expect(at(16)).toEqual(["accept-encoding", "gzip, deflate"]);
  expect(at(31)).toEqual(["content-type", ""]);
  expect(at(61)).toEqual(["www-authenticate", ""]);
  expect(table.getName(0)).toBeUndefined();
  expect(table.getName(62)).toBeUndefined();
  expect([table.indexOf(":method", "POST"), table.indexOfName(":path"), table.indexOfName("x")]).toEqual([
    3, 4, 0,
  ]);
});

test("HeaderTable gives the newest entry the lowest index, and evicts the oldest first", () => {
  const table = new HeaderTable(100);
  table.add("a", "1");
  table.add("b", "2");
  expect([table.indexOf("b", "2"), table.indexOf("a", "1")]).toEqual([62, 63]);
  table.add("c", "3");
  expect([table.indexOf("c", "3"), table.indexOf("b", "2"), table.indexOf("a", "1")]).toEqual([62, 63, 0]);
  table.add("d", "x".repeat(100));
  expect(table.getName(62)).toBeUndefined();
});
