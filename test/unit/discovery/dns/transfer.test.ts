/**
 * AXFR and IXFR: who may request a transfer, and what it contains (RFC 5936, RFC 1995). incremental-transfer.slow.test.ts
 * has the tests that need a real registry.
 */
import dnsPacket, { type Answer } from "dns-packet";
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { RCODE } from "#discovery/dns/protocol.ts";
import { readQuery } from "#discovery/dns/query.ts";
import { Responder } from "#discovery/dns/responder.ts";
import { ZoneTransfers } from "#discovery/dns/transfer.ts";
import { createLogger } from "#lib/log/logger.ts";
import { Networks } from "#lib/networks.ts";
import { FakeDiscovery } from "../support/fake-discovery.ts";
import { decode, encodeQuery, readRcode } from "./support/ask.ts";

const TOKEN = "0123456789abcdef0123456789abcdef";
const SECONDARY = "192.0.2.53";

interface Primary {
  readonly registry: FakeDiscovery;
  readonly transfers: ZoneTransfers;
  readonly log: readonly Record<string, unknown>[];
}

function primary(registry = new FakeDiscovery(), allowedDomains = ["example.com"]): Primary {
  const log: Record<string, unknown>[] = [];
  const responder = new Responder({
    zones: ["discovery.internal"],
    allowedDomains,
    clientPort: 2379,
    nameServers: [],
    nameServerAddresses: [],
    tokens: registry,
  });
  onTestFinished(() => responder.close());
  const logger = createLogger("info", (line) => log.push(JSON.parse(line) as Record<string, unknown>));
  const transfers = new ZoneTransfers({
    responder,
    tokens: registry,
    allowed: new Networks([SECONDARY]),
    logger,
  });
  return { registry, transfers, log };
}

/** Collects all messages of an answer, which must be a transfer. */
async function collectTransfer(answer: ReturnType<ZoneTransfers["answer"]>): Promise<Buffer[]> {
  if (answer === undefined || answer instanceof Uint8Array) throw new Error("this is not a transfer");
  const messages: Buffer[] = [];
  for await (const message of answer) messages.push(Buffer.from(message));
  return messages;
}

/** Returns the single message of an answer, which must not be a transfer. */
function expectSingleMessage(answer: ReturnType<ZoneTransfers["answer"]>): Buffer {
  if (!(answer instanceof Uint8Array)) throw new Error("this is not one message");
  return Buffer.from(answer);
}

const decodeRecords = (messages: readonly Buffer[]): Answer[] =>
  messages.flatMap((message) => decode(message).answers ?? []);
const show = (record: Answer): string => {
  if (record.type === "SOA") return `${record.name} SOA ${record.data.serial}`;
  if (record.type === "SRV") return `${record.name} SRV ${record.data.port} ${record.data.target}`;
  const data = "data" in record ? record.data : undefined;
  return `${record.name} ${record.type} ${Array.isArray(data) ? data.join(",") : JSON.stringify(data)}`;
};

test("an AXFR has the SOA first and last, and every record between", async () => {
  const { registry, transfers, log } = primary();
  registry.createExample(TOKEN, 2, "example.com");
  const query = encodeQuery("EXAMPLE.com", "AXFR", 77);
  const messages = await collectTransfer(transfers.answer(query, SECONDARY));
  expect(messages).toHaveLength(1);
  expect(messages[0]?.readUInt16BE(0)).toBe(77);
  // QR, AA; no error.
  expect(messages[0]?.readUInt16BE(2)).toBe(0x8400);
  expect(decodeRecords(messages).map(show)).toEqual([
    "example.com SOA 4",
    'example.com NS "ns.example.com"',
    'example.com MX {"preference":0,"exchange":"."}',
    "example.com TXT size=2,registered=2,sealed=true",
    "_etcd-server._tcp.example.com SRV 2380 infra0.example.com",
    "_etcd-server._tcp.example.com SRV 2380 infra1.example.com",
    "_etcd-client._tcp.example.com SRV 2379 infra0.example.com",
    "_etcd-client._tcp.example.com SRV 2379 infra1.example.com",
    "_etcd._tcp.example.com SRV 2379 infra0.example.com",
    "_etcd._tcp.example.com SRV 2379 infra1.example.com",
    "_etcdv3._tcp.example.com SRV 2379 infra0.example.com",
    "_etcdv3._tcp.example.com SRV 2379 infra1.example.com",
    'infra0.example.com A "10.0.1.10"',
    'infra1.example.com A "10.0.1.11"',
    'client.example.com A "10.0.1.10"',
    'client.example.com A "10.0.1.11"',
    "example.com SOA 4",
  ]);
  expect(transfers.completed).toEqual({ axfr: 1, ixfr: 0 });
  expect(log).toMatchObject([
    { msg: "transferred a zone", zone: "example.com", to: SECONDARY, type: "axfr", serial: 4, records: 17 },
  ]);
});

test("a large zone is sent in several messages, all with the id and only the first with the question", async () => {
  const { registry, transfers } = primary();
  const clusters = 400;
  for (let i = 0; i < clusters; i++) registry.createExample(i.toString(16).padStart(32, "0"), 3);
  const messages = await collectTransfer(
    transfers.answer(encodeQuery("discovery.internal", "AXFR", 9), SECONDARY),
  );
  expect(messages.length).toBeGreaterThan(2);
  for (const message of messages) {
    expect(message.readUInt16BE(0)).toBe(9);
    expect(message.readUInt16BE(2)).toBe(0x8400);
  }
  expect(messages.map((message) => decode(message).questions?.length)).toEqual([
    1,
    ...messages.slice(1).map(() => 0),
  ]);
  const records = decodeRecords(messages);
  expect(records.filter(({ type }) => type === "SRV")).toHaveLength(clusters * 12);
  expect(records.filter(({ type }) => type === "SOA")).toHaveLength(2);
  expect(records.at(-1)?.type).toBe("SOA");
});

test("a slow search for a small zone's records keeps sending messages, so that the connection is not idle", async () => {
  const { registry, transfers } = primary();
  for (const digit of "abc") registry.createExample(digit.repeat(32), 1);
  vi.spyOn(performance, "now").mockImplementation(() => 3000 * registry.reads.length);
  const messages = await collectTransfer(transfers.answer(encodeQuery("example.com", "AXFR"), SECONDARY));
  expect(messages.map((message) => decode(message).answers?.length)).toEqual([3, 0, 0, 1]);
});

test("a cluster with a hundred members is transferred completely", async () => {
  const { registry, transfers } = primary();
  const token = "f".repeat(32);
  registry.create(token, { size: 100 });
  for (let i = 0; i < 100; i++)
    registry.register(token, `m${i}=http://${"long-host-name-".repeat(4)}${i}.example.net:2380`);
  const records = decodeRecords(
    await collectTransfer(transfers.answer(encodeQuery("discovery.internal", "AXFR"), SECONDARY)),
  );
  expect(records.filter(({ type, name }) => type === "SRV" && name.startsWith("_etcd-server"))).toHaveLength(
    100,
  );
});

test("a transfer never contains a record that a secondary would reject, whatever the tokens hold", async () => {
  const zone = "discovery.internal";
  const host = fc.constantFrom(
    "10.0.0.N",
    "[2001:db8::N]",
    "hN",
    "a_N",
    `${`${"h".repeat(61)}.`.repeat(4)}xN`,
  );
  const member = fc.record({
    name: fc.constantFrom("a", "b", "ns", "_tcp", "*", "x".repeat(64)),
    host,
    urls: fc.constantFrom(1, 16),
  });
  const tokens = fc.uniqueArray(
    fc.record({
      name: fc.constantFrom("a", "b", "a1", "ns", "other"),
      domain: fc.constantFrom(undefined, "", "a.", "b.", "a.b.", "ns.", `${"d".repeat(56)}.`.repeat(4)),
      members: fc.oneof(
        fc.array(member, { maxLength: 3 }),
        member.map((one) => Array.from({ length: 6 }, () => one)),
        fc.array(member, { minLength: 9, maxLength: 12 }),
      ),
    }),
    { selector: ({ name }) => name, maxLength: 4 },
  );
  const property = fc.property(tokens, async (list) => {
    const { registry, transfers } = primary(new FakeDiscovery(), [zone, `a1.${zone}`]);
    let n = 0;
    for (const [at, { name, domain, members }] of list.entries()) {
      const isFree = domain !== undefined && list.findIndex((other) => other.domain === domain) === at;
      const { token } = registry.create(`discovery/${name}`, {
        size: 12,
        domain: isFree ? domain + zone : undefined,
      });
      for (const each of members) {
        const nextUrl = (): string => `${each.name}=http://${each.host.replace("N", String(++n % 256))}:${n}`;
        registry.register(token, Array.from({ length: each.urls }, nextUrl).join(","));
      }
    }
    const records = decodeRecords(
      await collectTransfer(transfers.answer(encodeQuery(zone, "AXFR"), SECONDARY)),
    );
    const sets = Map.groupBy(records, ({ name, type }) => `${name.toLowerCase()} ${type}`);
    const hosts = records.flatMap((record) =>
      record.type === "SRV" ? record.data.target : record.type.startsWith("A") ? record.name : [],
    );
    expect({
      large: [...sets]
        .filter(([key, { length }]) => length > (key.endsWith("TXT") ? 1 : 100))
        .map(([key]) => key),
      badNames: hosts.filter((name) => name.length > 253 || !/^(?:[a-z\d-]{1,63}\.)+$/i.test(`${name}.`)),
      inChildZone: records.filter(({ name, type }) => `.${name}`.endsWith(`.a1.${zone}`) && type !== "NS"),
    }).toEqual({ large: [], badNames: [], inChildZone: [] });
  });
  await fc.assert(property, { numRuns: 60 });
});

describe("a zone transfer", () => {
  test("is refused to an unlisted address, and the log names --dns-allow-transfer", () => {
    const { transfers, log } = primary();
    const refused = expectSingleMessage(transfers.answer(encodeQuery("example.com", "AXFR"), "198.51.100.1"));
    expect(readRcode(refused)).toBe(5);
    expect(decode(refused).questions).toMatchObject([{ name: "example.com", type: "AXFR" }]);
    expect(log).toMatchObject([
      {
        level: "warn",
        from: "198.51.100.1",
        cure: expect.stringContaining("--dns-allow-transfer") as string,
      },
    ]);
  });

  test("of an unknown zone is also refused to an unlisted address, which hides the list of zones", () => {
    const { transfers } = primary();
    expect(
      readRcode(expectSingleMessage(transfers.answer(encodeQuery("other.example", "AXFR"), "198.51.100.1"))),
    ).toBe(5);
  });

  test.each(["other.example", "below.example.com", "com", "."])("of the non-zone %s gets NOTAUTH", (name) => {
    const { transfers } = primary();
    expect(readRcode(expectSingleMessage(transfers.answer(encodeQuery(name, "AXFR"), SECONDARY)))).toBe(9);
  });

  test("gets NOTAUTH for a single label that contains a dot", () => {
    const { transfers } = primary();
    const query = encodeQuery("example-com", "AXFR");
    query[12 + 1 + "example".length] = ".".charCodeAt(0);
    expect(readRcode(expectSingleMessage(transfers.answer(query, SECONDARY)))).toBe(9);
  });

  test("beyond the concurrency limit gets SERVFAIL until another transfer ends", async () => {
    const { transfers } = primary();
    const query = encodeQuery("example.com", "AXFR");
    const running = Array.from({ length: 10 }, () => {
      const answer = transfers.answer(query, SECONDARY);
      if (answer === undefined || answer instanceof Uint8Array) throw new Error("this is not a transfer");
      return answer[Symbol.asyncIterator]();
    });
    for (const transfer of running) await transfer.next();
    expect(readRcode(expectSingleMessage(transfers.answer(query, SECONDARY)))).toBe(2);
    await running[0]?.return?.();
    expect(await collectTransfer(transfers.answer(query, SECONDARY))).toHaveLength(1);
  });
});

test("a transfer requested with EDNS has an OPT record in every message", async () => {
  const { transfers } = primary();
  const query = dnsPacket.encode({
    type: "query",
    id: 5,
    questions: [{ name: "example.com", type: "AXFR" }],
    additionals: [
      {
        type: "OPT",
        name: ".",
        udpPayloadSize: 1232,
        extendedRcode: 0,
        ednsVersion: 0,
        flags: 0,
        flag_do: false,
        options: [],
      },
    ],
  });
  const messages = await collectTransfer(transfers.answer(query, SECONDARY));
  expect(messages.map((message) => decode(message).additionals)).toMatchObject([
    [{ type: "OPT", udpPayloadSize: 1232 }],
  ]);
  expect(decodeRecords(messages)).toHaveLength(4);
});

describe("on IXFR,", () => {
  const ixfr = (serial: number): Buffer =>
    dnsPacket.encode({
      type: "query",
      id: 6,
      questions: [{ name: "example.com", type: "IXFR" }],
      authorities: [
        {
          type: "SOA",
          name: "example.com",
          data: { mname: "ns.example.com", rname: "x.example.com", serial },
        },
      ],
    });

  test.each([
    ["the same serial", 4],
    ["a later serial", 5],
  ])("a client with %s gets only the current SOA", (_name, serial) => {
    const { registry, transfers } = primary();
    registry.createExample(TOKEN, 2, "example.com");
    const answers = decode(expectSingleMessage(transfers.answer(ixfr(serial), SECONDARY))).answers ?? [];
    expect(answers.map(show)).toEqual(["example.com SOA 4"]);
  });

  test.each([
    ["an earlier serial", ixfr(3)],
    ["a serial that is earlier by wrap-around", ixfr(0x9000_0000)],
    ["no serial", encodeQuery("example.com", "IXFR")],
  ])("a client with %s gets the whole zone", async (_name, query) => {
    const { registry, transfers } = primary();
    registry.createExample(TOKEN, 2, "example.com");
    expect(decodeRecords(await collectTransfer(transfers.answer(query, SECONDARY)))).toHaveLength(17);
  });

  test("an SOA that is cut off before its serial makes the query malformed", () => {
    const { transfers } = primary();
    // Owner and both names are the root, and one byte follows.
    const soa = Buffer.of(0, 0, 6, 0, 1, 0, 0, 0, 0, 0, 3, 0, 0, 9);
    const query = Buffer.concat([encodeQuery("example.com", "IXFR"), soa]);
    query.writeUInt16BE(1, 8);
    expect(transfers.answer(query, SECONDARY)).toBeUndefined();
    expect(readQuery(query)?.problem).toBe(RCODE.FORMERR);
  });
});

test.each([
  ["an ordinary question", encodeQuery("example.com", "SOA")],
  ["a malformed message", encodeQuery("example.com", "AXFR").subarray(0, 20)],
  ["an empty message", Buffer.alloc(0)],
])("%s is not a transfer", (_name, message) => {
  expect(primary().transfers.answer(message, SECONDARY)).toBeUndefined();
});

const reportWith = (token: string, clientUrl: string): string =>
  JSON.stringify({
    purpose: "report",
    token,
    time: 1,
    size: 1,
    clusterId: "c1",
    generation: 1,
    sequence: 1,
    members: [
      { id: "a1", name: "a", peerUrls: ["http://10.9.9.9:2380"], clientUrls: [clientUrl], isLearner: false },
    ],
  });

test.each([
  [
    "has a malformed client URL",
    reportWith("e".repeat(48), "http://[x:2379"),
    { "token-hash": expect.any(String) },
  ],
  ["is not JSON", "{", { error: expect.stringContaining("from a newer version (row 1)") }],
])(
  "a token whose stored report %s is left out, and the others are transferred",
  async (_name, message, fields) => {
    const { registry, transfers, log } = primary();
    const damaged = registry.createExample("e".repeat(48), 1);
    const signed = { registrations: [], report: { key: "", signature: "", message } };
    registry.clusters.set(damaged.token, { ...damaged, kind: "signed", signed });
    registry.createExample(TOKEN, 2);
    const query = encodeQuery("discovery.internal", "AXFR");
    const records = decodeRecords(await collectTransfer(transfers.answer(query, SECONDARY)));
    expect(records.filter(({ type }) => type === "TXT").map(show)).toEqual([
      expect.stringContaining("size=2"),
    ]);
    expect(transfers.omittedTokens).toBe(1);
    expect(log).toMatchObject([{ level: "warn", ...fields }, { msg: "transferred a zone" }]);
  },
);
