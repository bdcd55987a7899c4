import * as fc from "fast-check";
import ipaddr from "ipaddr.js";
import { expect, test } from "vitest";
import { parseIpv6 } from "#lib/parse-ipv6.ts";

test.for([
  ["FD00:0:0::0010", "fd00::10"],
  ["::ffff:10.0.1.10", "10.0.1.10"],
  ["::ffff:a00:10a", "10.0.1.10"],
  ["1::ffff:a00:10a", "1::ffff:a00:10a"],
  ["10.0.1.10", undefined],
  ["fd00::1::2", undefined],
  ["", undefined],
])("%s is read as %s", ([text = "", expected]) => {
  expect(parseIpv6(text)?.toString()).toBe(expected);
});

test("it agrees with the library's own check and conversion", async () => {
  const pieces = fc.array(fc.constantFrom(":", "::", "0", "ffff", "10.0.1.10", "256", "%eth0", "g"));
  const texts = fc.oneof(
    fc.ipV6(),
    pieces.map((list) => list.join("")),
  );
  await fc.assert(
    fc.property(texts, (text) => {
      expect(parseIpv6(text)).toEqual(ipaddr.IPv6.isValid(text) ? ipaddr.process(text) : undefined);
    }),
  );
});
