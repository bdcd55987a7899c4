import dnsPacket from "dns-packet";
import { Packet } from "dns2";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { MessageWriter } from "#discovery/dns/message.ts";
import { FLAG, TYPE } from "#discovery/dns/protocol.ts";
import type { RRset } from "#discovery/rules/dns/dns-records.ts";

const header = { id: 7, flags: FLAG.QR | FLAG.AA, opcode: 0, rcode: 0 };

const label = fc.stringMatching(/^[A-Za-z0-9_-]{1,12}$/);
// Use only a few distinct labels, so that names share suffixes and get compressed.
const name = fc
  .array(fc.oneof(fc.constantFrom("a", "B", "example", "COM", "com"), label), { minLength: 1, maxLength: 5 })
  .map((labels) => labels.join("."));
const ttl = fc.integer({ min: 0, max: 2 ** 31 - 1 });
const uint16 = fc.integer({ min: 0, max: 65_535 });
const uint32 = fc.integer({ min: 0, max: 2 ** 32 - 1 });
const set: fc.Arbitrary<RRset> = fc.oneof(
  fc.record({
    name,
    type: fc.constant("A" as const),
    ttl,
    data: fc.array(fc.ipV4(), { minLength: 1, maxLength: 3 }),
  }),
  fc.record({
    name,
    type: fc.constant("NS" as const),
    ttl,
    data: fc.array(name, { minLength: 1, maxLength: 3 }),
  }),
  fc.record({
    name,
    type: fc.constant("SRV" as const),
    ttl,
    data: fc.array(fc.record({ priority: uint16, weight: uint16, port: uint16, target: name }), {
      minLength: 1,
      maxLength: 4,
    }),
  }),
  fc.record({
    name,
    type: fc.constant("TXT" as const),
    ttl,
    data: fc.array(fc.array(fc.stringMatching(/^[ -~]{0,255}$/), { minLength: 1, maxLength: 3 }), {
      minLength: 1,
      maxLength: 2,
    }),
  }),
  fc.record({
    name,
    type: fc.constant("SOA" as const),
    ttl,
    data: fc.tuple(
      fc.record({
        mname: name,
        rname: name,
        serial: uint32,
        refresh: uint32,
        retry: uint32,
        expire: uint32,
        minimum: ttl,
      }),
    ),
  }),
);

/** Lower-cases the names, because compression may legally change their case. */
const lower = (value: unknown): unknown =>
  JSON.parse(
    JSON.stringify(value, (_key, part: unknown) => (typeof part === "string" ? part.toLowerCase() : part)),
  );

function getRecordData(record: dnsPacket.Answer): unknown {
  if (record.type === "TXT") return [record.data].flat().map(String);
  return "data" in record ? record.data : undefined;
}

describe("a written message", () => {
  test("is decoded to the same records by dns-packet and dns2", async () => {
    await fc.assert(
      fc.property(fc.array(set, { maxLength: 8 }), (sets) => {
        const writer = new MessageWriter(header, 65_535);
        writer.writeQuestion("example.COM", TYPE.SRV);
        for (const each of sets) expect(writer.add("answer", each)).toBe(true);
        const bytes = Buffer.from(writer.finish());
        const read = dnsPacket.decode(bytes);
        const expected = sets.flatMap((each) =>
          each.data.map((data) => ({ name: each.name, type: each.type, ttl: each.ttl, data })),
        );
        const got = read.answers?.map((record) => ({
          name: record.name,
          type: record.type,
          ttl: "ttl" in record ? record.ttl : undefined,
          data: getRecordData(record),
        }));
        expect(lower(got)).toEqual(lower(expected));
        // Targets are never compressed, so they keep their case whatever names came before.
        const targets = read.answers?.flatMap((record) =>
          record.type === "SRV" ? [record.data.target] : [],
        );
        expect(targets).toEqual(
          sets.flatMap((each) => (each.type === "SRV" ? each.data.map((data) => data.target) : [])),
        );
        const third = Packet.parse(bytes);
        expect(third.answers.map((record) => record.name.toLowerCase())).toEqual(
          expected.map((record) => record.name.toLowerCase()),
        );
      }),
      { numRuns: 1000 },
    );
  });

  test("has the same bytes for a record as dns2 writes", async () => {
    await fc.assert(
      fc.property(set, (each) => {
        fc.pre(each.type === "SRV" || each.type === "A" || each.type === "TXT");
        const common = { name: "", type: TYPE[each.type], class: 1, ttl: each.ttl };
        const records = each.data.map((data) => {
          const fields = { SRV: data, A: { address: data }, TXT: { data } }[each.type as string] as object;
          return Packet.Resource.encode(new Packet.Resource({ ...common, ...fields }));
        });
        expect(encodeSets({ ...each, name: "" }).subarray(12)).toEqual(Buffer.concat(records));
      }),
      { numRuns: 300 },
    );
  });

  test("never exceeds its limit, and a set that does not fit leaves no trace", async () => {
    await fc.assert(
      fc.property(fc.array(set, { maxLength: 12 }), fc.integer({ min: 100, max: 900 }), (sets, bytesMax) => {
        const writer = new MessageWriter(header, bytesMax);
        writer.writeQuestion("example.com", TYPE.A);
        const fitting = sets.filter((each) => {
          const before = writer.length;
          const fits = writer.add("answer", each);
          expect(writer.length === before).toBe(!fits);
          return fits;
        });
        const bytes = Buffer.from(writer.finish());
        expect(bytes.length).toBeLessThanOrEqual(bytesMax);
        const answers = dnsPacket.decode(bytes).answers ?? [];
        expect(answers.map((record) => record.name.toLowerCase())).toEqual(
          fitting.flatMap((each) => each.data.map(() => each.name.toLowerCase())),
        );
      }),
      { numRuns: 1000 },
    );
  });
});

const encodeSets = (...sets: readonly RRset[]): Buffer => {
  const writer = new MessageWriter(header, 65_535);
  for (const each of sets) writer.add("answer", each);
  return Buffer.from(writer.finish());
};

describe("an SRV target", () => {
  test("is written uncompressed, and no pointer refers to it", () => {
    const target = "m.example.com";
    const bytes = encodeSets(
      {
        name: "_s._tcp.example.com",
        type: "SRV",
        ttl: 1,
        data: [{ priority: 1, weight: 2, port: 3, target }],
      },
      { name: target, type: "A", ttl: 1, data: ["10.0.0.1"] },
    );
    const literal = Buffer.from("\x01m\x07example\x03com\0", "latin1");
    const at = bytes.indexOf(literal);
    expect(at).toBeGreaterThan(12);
    expect(bytes.subarray(at - 6, at)).toEqual(Buffer.from([0, 1, 0, 2, 0, 3]));
    // The A record's owner: its own label, then a pointer to the first `example.com`, before the target.
    expect(bytes.subarray(at + literal.length, at + literal.length + 4)).toEqual(
      Buffer.from([1, 0x6d, 0xc0, 12 + 8]),
    );
  });
});

describe("a TXT record", () => {
  test("splits strings longer than 255 bytes", () => {
    const long = `${"a".repeat(255)}${"b".repeat(255)}c`;
    const [record] =
      dnsPacket.decode(encodeSets({ name: "x", type: "TXT", ttl: 0, data: [[long, "", "d"]] })).answers ?? [];
    const strings = record?.type === "TXT" ? [record.data].flat().map(String) : [];
    expect(strings).toEqual(["a".repeat(255), "b".repeat(255), "c", "", "d"]);
  });

  test("without strings is written with one empty string", () => {
    const bytes = encodeSets({ name: "x", type: "TXT", ttl: 0, data: [[]] });
    expect(bytes.subarray(-3)).toEqual(Buffer.from([0, 1, 0]));
  });
});

test("an IPv6 address with a dotted IPv4 suffix is written as 16 bytes", () => {
  const bytes = encodeSets({ name: "x", type: "AAAA", ttl: 0, data: ["::ffff:1.2.3.4"] });
  expect(bytes.subarray(-16).toString("hex")).toBe("00000000000000000000ffff01020304");
});

test("names beyond the range of a compression pointer are written in full", () => {
  const writer = new MessageWriter(header, 65_535);
  const filler = { type: "TXT", ttl: 0, data: [["x".repeat(250)]] } as const;
  for (let i = 0; i < 70; i++) writer.add("answer", { ...filler, name: `n${i}.example.com` });
  writer.add("answer", { ...filler, name: "late.example.net" });
  writer.add("answer", { ...filler, name: "later.example.net" });
  const names = dnsPacket.decode(Buffer.from(writer.finish())).answers?.map((record) => record.name);
  expect(names?.slice(-3)).toEqual(["n69.example.com", "late.example.net", "later.example.net"]);
});

test("adding a section out of order throws", () => {
  const writer = new MessageWriter(header, 512);
  writer.add("authority", { name: "x", type: "NS", ttl: 0, data: ["y"] });
  expect(() => writer.add("answer", { name: "x", type: "NS", ttl: 0, data: ["y"] })).toThrow(/out of order/);
});
