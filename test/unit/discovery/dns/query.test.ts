import dnsPacket from "dns-packet";
import { Packet } from "dns2";
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { OPCODE, RCODE } from "#discovery/dns/protocol.ts";
import { checkQuery, decodeQuery, readQuery, readQueryHead } from "#discovery/dns/query.ts";
import { must } from "#lib/assert.ts";
import { buildDnsQuery } from "./zone-text.ts";

const letters = fc.constantFrom(...Array.from("abcxyzABCXYZ0189-_"));
const label = fc.array(letters, { minLength: 1, maxLength: 20 }).map((chars) => chars.join(""));
const name = fc.array(label, { minLength: 1, maxLength: 8 }).map((labels) => labels.join("."));
const shape = fc.record({
  name,
  type: fc.integer({ min: 0, max: 65_535 }).map((number) => `TYPE${number}`),
  id: fc.integer({ min: 0, max: 65_535 }),
  flags: fc.integer({ min: 0, max: 0x07ff }),
  opts: fc.array(fc.record({ size: fc.integer({ min: 0, max: 65_535 }), dnssecOk: fc.boolean() }), {
    maxLength: 1,
  }),
});

describe("a well-formed query", () => {
  test("is read as dns-packet reads it, and its head agrees", async () => {
    await fc.assert(
      fc.property(shape, (given) => {
        const message = buildDnsQuery(given);
        const ours = readQuery(message);
        const theirs = dnsPacket.decode(message);
        const opt = theirs.additionals?.[0];
        expect(ours).toMatchObject({
          id: theirs.id,
          opcode: OPCODE.QUERY,
          type: Number(given.type.slice("TYPE".length)),
          class: 1,
          problem: RCODE.NOERROR,
          edns: opt !== undefined,
          udpBytes: opt?.type === "OPT" ? opt.udpPayloadSize : 0,
          dnssecOk: opt?.type === "OPT" && opt.flag_do,
        });
        expect(ours?.name).toBe(theirs.questions?.[0]?.name.toLowerCase());
        expect(ours).toMatchObject({ ...readQueryHead(message), isPlain: true });
      }),
      { numRuns: 1000 },
    );
  });

  test("is read without dns2 as it is with dns2, whatever the bytes of its name", async () => {
    const anyLabel = fc
      .uint8Array({ minLength: 1, maxLength: 12 })
      .map((bytes) => Array.from(bytes, (byte) => `\\${String(byte).padStart(3, "0")}`).join(""));
    await fc.assert(
      fc.property(shape, fc.array(anyLabel, { maxLength: 4 }), (given, labels) => {
        const message = buildDnsQuery({ ...given, name: [...labels, given.name].join(".") });
        const head = must(readQueryHead(message), () => "no head");
        expect(head.isPlain).toBe(true);
        expect(readQuery(message)).toEqual(decodeQuery(message, head));
        const usable = labels.map((text) =>
          text.replaceAll(/\\(\d+)/g, (_all, code) =>
            String.fromCharCode(Number(code)).replace(/[^\w-]/, "\0"),
          ),
        );
        expect(readQuery(message)?.name).toBe([...usable, given.name].join(".").toLowerCase());
      }),
      { numRuns: 500 },
    );
  });

  test("may end in a client subnet with an odd number of bytes, such as an IPv6 /56", () => {
    const opts = [{ size: 1232, options: "0008000b0002380020010db8000100" }];
    expect(readQuery(buildDnsQuery({ name: "a", type: "A", opts }))?.problem).toBe(RCODE.NOERROR);
  });

  test("has its question's end located, and may be followed by extra bytes", () => {
    const message = buildDnsQuery({ name: "a.example", type: "A", opts: [{ size: 512 }] });
    expect(readQuery(message)?.questionEnd).toBe(12 + 11 + 4);
    expect(readQuery(Buffer.concat([message, Buffer.from("more")]))?.problem).toBe(RCODE.NOERROR);
  });
});

test("a truncated query gets FORMERR, or no answer if its header is incomplete", () => {
  const message = buildDnsQuery({
    name: "_etcd-server._tcp.example.com",
    type: "SRV",
    opts: [{ size: 1232, options: "fde90002abcd" }],
  });
  for (let length = 0; length < message.length; length++) {
    const read = readQuery(message.subarray(0, length));
    expect(length < 12 ? read : read?.problem).toBe(length < 12 ? undefined : RCODE.FORMERR);
    expect(read?.isPlain).not.toBe(true);
  }
});

test.each([
  ["A.b-C._tcp.X", "a.b-c._tcp.x"],
  ["a\\046b.c\\000.\\195.d", "a\0b.c\0.\0.d"],
  // The length of this label is the code of a dot.
  [`a.${"b".repeat(46)}`, `a.${"b".repeat(46)}`],
  [".", ""],
])(
  "the name %s is lower-cased, and unusable bytes become a placeholder that matches nothing",
  (given, read) => {
    expect(readQuery(buildDnsQuery({ name: given, type: "A" }))?.name).toBe(read);
  },
);

describe("a message is not looked up", () => {
  const good = { name: "example.com", type: "A" };
  const cases: readonly (readonly [string, Buffer, number | undefined])[] = [
    ["is a response", buildDnsQuery({ ...good, flags: 0x8000 }), undefined],
    ["has the opcode UPDATE", buildDnsQuery({ ...good, opcode: 5 }), RCODE.NOTIMP],
    ["has the class CHAOS", buildDnsQuery({ ...good, class: 3 }), RCODE.REFUSED],
    ["has two OPT records", buildDnsQuery({ ...good, opts: [{ size: 512 }, { size: 512 }] }), RCODE.FORMERR],
    ["has EDNS version 1", buildDnsQuery({ ...good, opts: [{ size: 512, version: 1 }] }), RCODE.BADVERS],
    ["has no question", Buffer.from("123401000000000000000000", "hex"), RCODE.FORMERR],
    ["has two questions", Buffer.from("12340100000200000000000000000100010000010001", "hex"), RCODE.FORMERR],
    [
      "has an OPT whose owner is not the root",
      Buffer.from("1234010000010000000000010000010001016100002902000000000000 00".replaceAll(" ", ""), "hex"),
      RCODE.FORMERR,
    ],
  ];
  test.each(cases)("if it %s, although dns2 accepts it", (_title, message, expected) => {
    const read = readQuery(message);
    expect(read === undefined ? undefined : checkQuery(read)).toBe(expected);
    expect(readQueryHead(message)?.isPlain).not.toBe(true);
    expect(() => Packet.parse(message)).not.toThrow();
  });

  test("if its question has a compression pointer", () => {
    const message = Buffer.from("1234010000010000000000000161c00c00010001", "hex");
    expect(readQuery(message)?.problem).toBe(RCODE.FORMERR);
  });

  test.each([
    ["more than three records", 4, 100],
    ["more than 1,232 bytes", 1, 1233],
  ])("or given to dns2 if it has %s", (_title, records, bytes) => {
    // The zeros after the question are well-formed records.
    const message = Buffer.concat([buildDnsQuery(good)], bytes);
    message.writeUInt16BE(records, 10);
    const parse = vi.spyOn(Packet, "parse");
    onTestFinished(() => parse.mockRestore());
    expect(readQuery(message)?.problem).toBe(RCODE.FORMERR);
    expect(parse).not.toHaveBeenCalled();
  });

  test("if its counts exceed the records that it contains", () => {
    const message = Buffer.concat([Buffer.from("12340100ffffffffffffffff", "hex"), Buffer.alloc(65_523)]);
    expect(readQuery(message)?.problem).toBe(RCODE.FORMERR);
  });
});
