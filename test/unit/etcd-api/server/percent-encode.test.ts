import { expect, test } from "vitest";
import { percentEncode } from "#etcd-api/server/percent-encode.ts";

test("percentEncode keeps printable ASCII and encodes everything else as UTF-8 bytes", () => {
  expect(percentEncode("etcdserver: key is not provided ~!")).toBe("etcdserver: key is not provided ~!");
  expect(percentEncode("100 %\tü€\n")).toBe("100 %25%09%C3%BC%E2%82%AC%0A");
  expect(percentEncode("\ud800")).toBe("%EF%BF%BD");
});
