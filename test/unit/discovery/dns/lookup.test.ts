import { expect, test } from "vitest";
import { lookup, type ZonePart } from "#discovery/dns/lookup.ts";
import { TYPE } from "#discovery/dns/protocol.ts";

const part: ZonePart = {
  records: [
    { name: "zone", type: "NS", ttl: 1, data: ["ns.zone", "ns.elsewhere"] },
    { name: "ns.zone", type: "A", ttl: 1, data: ["10.0.0.1"] },
    {
      name: "_s._tcp.zone",
      type: "SRV",
      ttl: 1,
      data: [{ priority: 0, weight: 0, port: 1, target: "M.zone" }],
    },
    { name: "m.zone", type: "AAAA", ttl: 1, data: ["fd00::1"] },
    { name: "m.zone", type: "TXT", ttl: 1, data: [["x"]] },
  ],
  names: ["empty.below.zone"],
};
const [ns, a, srv, aaaa] = part.records;

test("a lookup returns the record set, with its targets' addresses as additional records", () => {
  expect(lookup(part, "zone", TYPE.NS)).toEqual({ type: "success", answer: ns, additional: [a] });
  expect(lookup(part, "_s._tcp.zone", TYPE.SRV)).toEqual({
    type: "success",
    answer: srv,
    additional: [aaaa],
  });
  expect(lookup(part, "m.zone", TYPE.AAAA)).toEqual({ type: "success", answer: aaaa, additional: [] });
});

test("a lookup of ANY returns one record set and no additional records", () => {
  expect(lookup(part, "zone", TYPE.ANY)).toEqual({ type: "success", answer: ns, additional: [] });
});

test.each(["m.zone", "_tcp.zone", "empty.below.zone", "below.zone"])("looking up %s gives noData", (name) => {
  expect(lookup(part, name, TYPE.A)).toEqual({ type: "noData" });
});

test.each(["x.zone", "x.m.zone", "cp.zone", "x.empty.below.zone"])(
  "looking up %s gives nameError",
  (name) => {
    expect(lookup(part, name, TYPE.A)).toEqual({ type: "nameError" });
  },
);
