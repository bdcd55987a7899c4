/**
 * Sends random, well-formed and damaged DNS messages. Each is decoded in a short time, and gets a valid reply of bounded
 * size or none, never an exception.
 */

import assert from "node:assert/strict";
import dnsPacket from "dns-packet";
import * as fc from "fast-check";
import { readQuery } from "#discovery/dns/query.ts";
import type { DnsReply } from "#discovery/dns/reply.ts";
import { Responder, type Transport } from "#discovery/dns/responder.ts";
import { ZoneTransfers } from "#discovery/dns/transfer.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { Networks } from "#lib/networks.ts";
import { buildDnsQuery } from "#test/unit/discovery/dns/zone-text.ts";
import { FakeDiscovery } from "#test/unit/discovery/support/fake-discovery.ts";
import { buildLongValue } from "#test/unit/discovery/support/make.ts";
import { getTokenDomain } from "#test/unit/discovery/support/token-label.ts";

const TOKEN = "11112222333344445555666677778888";
const LARGE_TOKEN = "a".repeat(32);
/** A token whose SRV records are too large for any message. */
const OVERSIZED_TOKEN = "b".repeat(32);
const RUNS_PER_KIND = 3000;
/** The CPU time for decoding one message. It leaves room for a garbage collection, while dns2 alone can take seconds. */
const DECODE_MS_MAX = 100;

const transport = fc.constantFrom("udp" as const, "tcp" as const);
const name = fc.constantFrom(
  `_etcd-server._tcp.${getTokenDomain(TOKEN)}`,
  `a1.${getTokenDomain(TOKEN, "DISCOVERY.internal")}`,
  "discovery.internal",
  "_etcd-client._tcp.example.com",
  "infra3.example.com",
  "nothing.z",
  `_etcd-server._tcp.${getTokenDomain(LARGE_TOKEN, "z")}`,
  `_etcd-client._tcp.${getTokenDomain(OVERSIZED_TOKEN, "z")}`,
  "example.org",
  ".",
);
const type = fc.oneof(
  fc.constantFrom("A", "AAAA", "SRV", "TXT", "SOA", "NS", "ANY", "OPT", "AXFR", "IXFR", "DS"),
  fc.integer({ min: 0, max: 65_535 }).map((number) => `TYPE${number}`),
);
const valid = fc
  .record({
    name,
    type,
    id: fc.integer({ min: 0, max: 65_535 }),
    flags: fc.integer({ min: 0, max: 0x07ff }),
    opts: fc.array(fc.record({ size: fc.integer({ min: 0, max: 65_535 }), dnssecOk: fc.boolean() }), {
      maxLength: 1,
    }),
  })
  .map(buildDnsQuery);
const byte = fc.integer({ min: 0, max: 255 });
/** A well-formed message with bytes changed, removed and inserted at random offsets. */
const mutated = fc
  .tuple(
    valid,
    fc.array(fc.tuple(fc.nat(200), byte), { maxLength: 6 }),
    fc.option(fc.nat(100)),
    fc.uint8Array({ maxLength: 20 }),
  )
  .map(([message, changes, cut, tail]) => {
    const bytes = Buffer.concat([cut === null ? message : message.subarray(0, cut), tail]);
    for (const [at, value] of changes) if (at < bytes.length) bytes[at] = value;
    return bytes;
  });
/** Random bytes after a plausible header, which get further into the parser than random bytes alone. */
const headed = fc
  .tuple(fc.integer({ min: 0, max: 2 }), fc.integer({ min: 0, max: 3 }), fc.uint8Array({ maxLength: 300 }))
  .map(([questions, additional, tail]) =>
    Buffer.concat([Buffer.from([1, 2, 1, 0, 0, questions, 0, 0, 0, 0, 0, additional]), tail]),
  );

/** dns2's worst case: a record that holds a long chain of pointers, and more records whose names point to its end. */
const chained = fc
  .tuple(fc.oneof(fc.nat(600), fc.nat(8000)), fc.oneof(fc.nat(3), fc.nat(4000)))
  .map(([links, records]) => {
    const start = buildDnsQuery({ name: "z", type: "A" });
    const chainAt = start.length + 11;
    const chainEnd = chainAt + 2 * (links + 1);
    const message = Buffer.concat([start], chainEnd + 12 * records);
    message.writeUInt16BE(1 + records, 10);
    message.writeUInt16BE(chainEnd - chainAt, chainAt - 2);
    for (let at = chainAt + 2; at < chainEnd; at += 2) message.writeUInt16BE(0xc000 | (at - 2), at);
    for (let at = chainEnd; at < message.length; at += 12) message.writeUInt16BE(0xc000 | (chainEnd - 2), at);
    return message;
  });

export async function fuzzDns(seed: number): Promise<number> {
  const discovery = createRegistry();
  const responder = new Responder({
    zones: ["discovery.internal", "z"],
    allowedDomains: ["example.com"],
    clientPort: 2379,
    nameServers: [],
    nameServerAddresses: ["192.0.2.53", "2001:db8::53"],
    tokens: discovery,
  });
  const transfers = new ZoneTransfers({
    responder,
    tokens: discovery,
    allowed: new Networks(["0.0.0.0/0"]),
    logger: silentLogger,
  });
  const kinds: fc.Arbitrary<Uint8Array>[] = [
    fc.uint8Array({ maxLength: 600 }),
    headed,
    valid,
    mutated,
    chained,
  ];
  for (const kind of kinds) {
    const property = fc.property(kind, transport, async (bytes, over) => {
      const message = Buffer.from(bytes);
      const original = Buffer.from(bytes);
      checkDecodingTime(message);
      const reply = await responder.respond(message, over);
      checkReply(original, reply, over);
      const questionEnd = original.indexOf(0, 12) + 5;
      if (kind === valid)
        assert.deepEqual(reply?.subarray(12, questionEnd), original.subarray(12, questionEnd));
      const transfer = over === "tcp" ? transfers.answer(message, "192.0.2.1") : undefined;
      if (transfer instanceof Uint8Array) checkReply(original, Buffer.from(transfer), over);
      else if (transfer !== undefined)
        for await (const part of transfer) checkReply(original, Buffer.from(part), over);
      assert.ok(original.equals(message), "the query was modified");
    });
    await fc.assert(property, { seed, numRuns: RUNS_PER_KIND });
  }
  return kinds.length * RUNS_PER_KIND;
}

function createRegistry(): FakeDiscovery {
  const registry = new FakeDiscovery();
  registry.create(TOKEN, { size: 7, domain: "example.com" });
  for (let n = 0; n < 7; n++) registry.register(TOKEN, `infra${n}=http://10.0.0.${n}:2380`);
  for (const [token, size] of [
    [LARGE_TOKEN, 3],
    [OVERSIZED_TOKEN, 17],
  ] as const) {
    registry.create(token, { size });
    for (let n = 0; n < size; n++) registry.register(token, buildLongValue(n));
  }
  return registry;
}

function checkDecodingTime(message: Buffer): void {
  const before = process.threadCpuUsage();
  readQuery(message);
  const ms = process.threadCpuUsage(before).user / 1000;
  assert.ok(ms <= DECODE_MS_MAX, `decoding took ${ms} ms`);
}

function checkReply(message: Buffer, reply: DnsReply, over: Transport): void {
  const isQuery = message.length >= 12 && (message.readUInt16BE(2) & 0x8000) === 0;
  assert.equal(reply !== undefined, isQuery, "queries, and only queries, get a reply");
  if (reply === undefined) return;
  assert.equal(reply.readUInt16BE(0), message.readUInt16BE(0));
  // The reply has QR set and copies only the opcode and RD.
  assert.equal(reply.readUInt16BE(2) & 0xf9f0, 0x8000 | (message.readUInt16BE(2) & 0x7900));
  assert.ok(reply.length <= (over === "udp" ? 1232 : 65_535), "the reply is too long");
  const hasRecords = reply.readUInt16BE(6) + reply.readUInt16BE(8) > 0;
  assert.ok(hasRecords || reply.length <= message.length, "an empty reply is longer than its query");
  dnsPacket.decode(reply);
}
