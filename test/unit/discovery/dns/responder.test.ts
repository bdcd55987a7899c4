import dnsPacket from "dns-packet";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { DnsCache } from "#discovery/dns/cache.ts";
import type { DnsReply } from "#discovery/dns/reply.ts";
import { Responder, type ResponderOptions } from "#discovery/dns/responder.ts";
import { Lane } from "#lib/limits/scheduler.ts";
import { FakeDiscovery } from "../support/fake-discovery.ts";
import { buildLongValue } from "../support/make.ts";
import { getTokenDomain } from "../support/token-label.ts";
import { listZoneRecords } from "./support/zone-records.ts";
import { buildDnsQuery, formatRecordSet, formatReply, type QueryShape } from "./zone-text.ts";

const TOKEN = "11112222333344445555666677778888";
const ZONE = "discovery.internal";
const UDP = "udp" as const;
const TCP = "tcp" as const;
const CLIENTS = `_etcd-client._tcp.${getTokenDomain(TOKEN)}`;
const SERVERS = `_etcd-server._tcp.${getTokenDomain(TOKEN)}`;

function setUp(options: Partial<ResponderOptions> = {}): { discovery: FakeDiscovery; responder: Responder } {
  const discovery = new FakeDiscovery();
  const responder = new Responder({
    zones: [ZONE],
    allowedDomains: ["example.com"],
    clientPort: 2379,
    nameServers: [],
    nameServerAddresses: ["192.0.2.53"],
    tokens: discovery,
    ...options,
  });
  return { discovery, responder };
}

/** Creates a complete cluster of `size` members with addresses. */
function fill(discovery: FakeDiscovery, size: number, token = TOKEN): void {
  discovery.create(token, { size });
  for (let i = 0; i < size; i++) discovery.register(token, `infra${i}=http://10.0.${i >> 8}.${i & 255}:2380`);
}

const ask = async (
  responder: Responder,
  shape: QueryShape,
  context: typeof UDP | typeof TCP = UDP,
): Promise<Buffer> => {
  const reply = await responder.respond(buildDnsQuery(shape), context);
  if (reply === undefined) throw new Error("no answer");
  return reply;
};
const countAnswers = (reply: Buffer): number => dnsPacket.decode(reply).answers?.length ?? 0;
const isSync = (reply: DnsReply | Promise<DnsReply>): boolean => !(reply instanceof Promise);

describe("an answer is never stale", () => {
  test("after a token is created or deleted, or a member registers", async () => {
    const { discovery, responder } = setUp();
    discovery.create(TOKEN, { size: 40 });
    for (let i = 0; i < 40; i++) {
      expect(countAnswers(await ask(responder, { name: CLIENTS, type: "SRV" }, TCP))).toBe(i);
      expect(countAnswers(await ask(responder, { name: SERVERS, type: "SRV" }, TCP))).toBe(0);
      discovery.register(TOKEN, `m${i}=http://10.0.0.${i}:2380`);
    }
    expect(countAnswers(await ask(responder, { name: SERVERS, type: "SRV" }, TCP))).toBe(40);
    discovery.delete(TOKEN);
    expect(formatReply(await ask(responder, { name: SERVERS, type: "SRV" }))).toMatch(/^NXDOMAIN/);
    discovery.create(TOKEN, { size: 1 });
    expect(formatReply(await ask(responder, { name: SERVERS, type: "SRV" }))).toMatch(/^NOERROR/);
  });

  test("after a registration that happens while the answer is being computed", async () => {
    const { discovery, responder } = setUp();
    discovery.create(TOKEN, { size: 1 });
    let open = (): void => {};
    discovery.gate = new Promise((resolve) => {
      open = resolve;
    });
    const early = responder.respond(buildDnsQuery({ name: SERVERS, type: "SRV" }), UDP);
    discovery.register(TOKEN, "m0=http://10.0.0.1:2380");
    open();
    discovery.gate = undefined;
    expect(formatReply(await early)).toContain("authority");
    expect(countAnswers(await ask(responder, { name: SERVERS, type: "SRV" }))).toBe(1);
  });

  test("for a cluster's own domain and its parent names", async () => {
    const { discovery, responder } = setUp();
    const rcode = async (name: string): Promise<string | undefined> =>
      formatReply(await ask(responder, { name, type: "A" })).split(" ")[0];
    expect(await rcode("b.example.com")).toBe("NXDOMAIN");
    discovery.create(TOKEN, { size: 1, domain: "a.b.example.com" });
    expect(await rcode("b.example.com")).toBe("NOERROR");
    expect(await rcode("m.a.b.example.com")).toBe("NXDOMAIN");
    discovery.register(TOKEN, "m=http://10.0.0.1:2380");
    expect(await rcode("m.a.b.example.com")).toBe("NOERROR");
    discovery.delete(TOKEN);
    expect(await rcode("b.example.com")).toBe("NXDOMAIN");
  });

  test("in a zone that holds both tokens and domains", async () => {
    const { discovery, responder } = setUp({ zones: ["example.com"] });
    const name = getTokenDomain(TOKEN, "example.com");
    expect(formatReply(await ask(responder, { name, type: "TXT" }))).toMatch(/^NXDOMAIN/);
    discovery.create(TOKEN, { size: 1 });
    expect(formatReply(await ask(responder, { name, type: "TXT" }))).toContain("size=1");
    discovery.create("f".repeat(32), { size: 1, domain: "x.example.com" });
    expect(formatReply(await ask(responder, { name: "x.example.com", type: "TXT" }))).toContain("size=1");
  });

  test("in its SOA serial, even when it comes from the cache", async () => {
    const { discovery, responder } = setUp();
    const serial = async (name: string): Promise<number> => {
      const { answers = [], authorities = [] } = dnsPacket.decode(
        await ask(responder, { name, type: "SOA" }),
      );
      const [soa] = [...answers, ...authorities];
      return soa?.type === "SOA" ? (soa.data.serial ?? 0) : -1;
    };
    expect(await serial(ZONE)).toBe(1);
    expect(await serial(`ns.${ZONE}`)).toBe(1);
    discovery.index = 2 ** 32 + 7;
    const { hits } = responder.stats;
    expect(await serial(ZONE)).toBe(7);
    expect(await serial(`ns.${ZONE}`)).toBe(7);
    expect(responder.stats.hits).toBe(hits + 2);
  });
});

describe("a cached answer", () => {
  test("is served without the registry, in any letter case, with or without EDNS, over UDP and TCP", async () => {
    const { discovery, responder } = setUp();
    fill(discovery, 3);
    await ask(responder, { name: SERVERS, type: "SRV" });
    const { length } = discovery.reads;
    for (const shape of [
      { name: SERVERS.toUpperCase(), type: "SRV" },
      { name: SERVERS, type: "SRV", id: 9, flags: 0, opts: [{ size: 1232, dnssecOk: true }] },
    ]) {
      for (const context of [UDP, TCP]) {
        const reply = responder.respond(buildDnsQuery(shape), context);
        expect(isSync(reply)).toBe(true);
        const { answers = [], id, flag_rd: rd } = dnsPacket.decode((await reply) ?? Buffer.alloc(0));
        expect(answers.map(({ name }) => name)).toEqual([shape.name, shape.name, shape.name]);
        expect({ id, rd }).toEqual({ id: shape.id ?? 0x1234, rd: shape.flags !== 0 });
      }
    }
    expect(discovery.reads).toHaveLength(length);
  });

  test("is not affected by changes to an earlier reply's buffer", async () => {
    const { discovery, responder } = setUp();
    fill(discovery, 3);
    const first = await ask(responder, { name: SERVERS, type: "SRV" });
    const copy = Buffer.from(first);
    first.fill(0xff);
    expect(await ask(responder, { name: SERVERS, type: "SRV" })).toEqual(copy);
  });

  test("for one cluster survives changes to other clusters", async () => {
    const { discovery, responder } = setUp();
    fill(discovery, 1);
    await ask(responder, { name: SERVERS, type: "SRV" });
    fill(discovery, 3, "ffff2222333344445555666677778888");
    expect(isSync(responder.respond(buildDnsQuery({ name: SERVERS, type: "SRV" }), UDP))).toBe(true);
  });
});

describe("an SRV answer", () => {
  const sizes = async (members: number, size: number | undefined): Promise<string> => {
    const { discovery, responder } = setUp();
    fill(discovery, members);
    const opts = size === undefined ? [] : [{ size }];
    const reply = await ask(responder, { name: SERVERS, type: "SRV", opts });
    const { answers = [], additionals = [], flag_tc: tc } = dnsPacket.decode(reply);
    const limit = Math.min(Math.max(size ?? 512, 512), 1232);
    expect(reply.length).toBeLessThanOrEqual(limit);
    expect(additionals.filter(({ type }) => type === "OPT")).toHaveLength(size === undefined ? 0 : 1);
    return `${answers.length}+${additionals.filter(({ type }) => type === "A").length}${tc ? " tc" : ""}`;
  };

  test("has all records if they fit in 512 bytes", async () => expect(await sizes(3, undefined)).toBe("3+3"));
  test("drops the additional section first when it is too large", async () =>
    expect(await sizes(5, undefined)).toBe("5+0"));
  test("is empty with TC set if the answer section does not fit", async () =>
    expect(await sizes(6, undefined)).toBe("0+0 tc"));
  test("may exceed 512 bytes with EDNS", async () => expect(await sizes(9, 1232)).toBe("9+9"));
  test("is at most 1232 bytes over UDP, whatever size the client advertises", async () =>
    expect(await sizes(20, 65_535)).toBe("0+0 tc"));
  test("may have 512 bytes even if the client advertises less", async () =>
    expect(await sizes(3, 0)).toBe("3+3"));

  test("is complete over TCP", async () => {
    const { discovery, responder } = setUp();
    fill(discovery, 100);
    const {
      answers,
      additionals,
      flag_tc: tc,
    } = dnsPacket.decode(await ask(responder, { name: SERVERS, type: "SRV" }, TCP));
    expect([answers?.length, additionals?.length, tc]).toEqual([100, 100, false]);
  });

  test("that is too large for any message becomes SERVFAIL, not a partial peer list", async () => {
    const { discovery, responder } = setUp();
    fill(discovery, 900);
    expect(formatReply(await ask(responder, { name: SERVERS, type: "SRV" }, TCP))).toMatch(/^SERVFAIL/);
  });
});

describe("when the registry cannot be read", () => {
  test("the response promise rejects, and the failure is not cached", async () => {
    const { discovery, responder } = setUp();
    fill(discovery, 1);
    discovery.failure = new Error("disk");
    await expect(responder.respond(buildDnsQuery({ name: SERVERS, type: "SRV" }), UDP)).rejects.toThrow(
      "disk",
    );
    discovery.failure = undefined;
    expect(countAnswers(await ask(responder, { name: SERVERS, type: "SRV" }))).toBe(1);
  });

  test("queries beyond the limit on pending ones get SERVFAIL at once, unless their network has few", async () => {
    const { discovery, responder } = setUp();
    let open = (): void => {};
    discovery.gate = new Promise((resolve) => {
      open = resolve;
    });
    const waiting = Array.from({ length: 4096 }, (_value, i) =>
      ask(responder, { name: `n${i}.${ZONE}`, type: "A" }),
    );
    const rejected = responder.respond(buildDnsQuery({ name: `one-more.${ZONE}`, type: "A" }), UDP);
    expect(isSync(rejected)).toBe(true);
    expect(formatReply(await rejected)).toMatch(/^SERVFAIL/);
    const newcomer = responder.respond(buildDnsQuery({ name: `new.${ZONE}`, type: "A" }), "tcp", "192.0.2.1");
    open();
    expect(formatReply(await newcomer)).toMatch(/^NXDOMAIN/);
    await Promise.all(waiting);
    expect(formatReply(await ask(responder, { name: `one-more.${ZONE}`, type: "A" }))).toMatch(/^NXDOMAIN/);
  });
});

test("the registry is not asked about names that no cluster can have", async () => {
  const { discovery, responder } = setUp();
  for (const name of [`a\\000b.${ZONE}`, "x\\255.example.com", ZONE, `ns.example.org`, ".", "internal"]) {
    await ask(responder, { name, type: "A" });
  }
  expect(discovery.reads).toEqual([]);
});

test("a name with 112 labels causes only four registry reads", async () => {
  const { discovery, responder } = setUp();
  await ask(responder, { name: `${"a.".repeat(110)}example.com`, type: "A" });
  expect(discovery.reads).toHaveLength(4);
});

test("a NOTIFY is acknowledged, and a response to one is ignored", async () => {
  const { responder } = setUp();
  const reply = await responder.respond(buildDnsQuery({ name: ZONE, type: "SOA", opcode: 4 }), UDP);
  expect((reply?.readUInt16BE(2) ?? 0) & 0xfc0f).toBe(0xa400);
  expect(
    await responder.respond(buildDnsQuery({ name: ZONE, type: "SOA", opcode: 4, flags: 0x8000 }), UDP),
  ).toBeUndefined();
});

test("closing the responder unsubscribes it from the registry", () => {
  const { discovery, responder } = setUp();
  expect(discovery.listeners).toBe(1);
  responder.close();
  expect(discovery.listeners).toBe(0);
});

test("a custom token has DNS names if its name is a valid lower-case label", async () => {
  const { discovery, responder } = setUp();
  for (const token of ["discovery/blue", "discovery/Red", "other/green"]) {
    discovery.create(token, { size: 1, isCustom: true });
    discovery.register(token, "m=http://10.0.0.1:2380");
  }
  const rcode = async (label: string): Promise<string | undefined> =>
    formatReply(await ask(responder, { name: `${label}.${ZONE}`, type: "TXT" })).split(" ")[0];
  expect([await rcode("BLUE"), await rcode("red"), await rcode("green")]).toEqual([
    "NOERROR",
    "NXDOMAIN",
    "NXDOMAIN",
  ]);
});

describe("the records of a zone transfer", () => {
  const listZoneLines = async (
    responder: Responder,
    discovery: FakeDiscovery,
    name: string,
  ): Promise<string[]> => {
    const zone = responder.findZoneByName(name);
    if (zone === undefined) throw new Error(`no zone ${name}`);
    return (await listZoneRecords(responder, discovery, zone)).flatMap(formatRecordSet);
  };

  test("match the answers to ordinary queries", async () => {
    const { discovery, responder } = setUp();
    fill(discovery, 3);
    discovery.create("f".repeat(32), { size: 2, domain: "a.example.com" });
    discovery.register("f".repeat(32), "infra0=https://infra0.example.net:2380");
    for (const zone of [ZONE, "example.com"]) {
      const lines = await listZoneLines(responder, discovery, zone);
      expect(lines.length).toBeGreaterThan(3);
      for (const line of lines) {
        const [name = "", , , type = ""] = line.split(" ");
        expect(formatReply(await ask(responder, { name, type }, TCP)).split("\n")).toContain(line);
      }
    }
  });

  test("leave out the sets that have more than 100 records", async () => {
    const { discovery, responder } = setUp();
    fill(discovery, 101);
    const zone = responder.findZoneByName(ZONE.toUpperCase());
    if (zone === undefined) throw new Error("no zone");
    const srv: number[] = [];
    for (const set of await listZoneRecords(responder, discovery, zone))
      if (set.type === "SRV") srv.push(set.data.length);
    expect(srv).toEqual([]);
  });

  test("delegate a child zone once, and leave out the child's names", async () => {
    const { discovery, responder } = setUp({ zones: ["d.example.com", "x.d.example.com"] });
    expect(await listZoneLines(responder, discovery, "example.com")).toEqual([
      "example.com. 300 IN NS ns.example.com.",
      "ns.example.com. 300 IN A 192.0.2.53",
      "example.com. 300 IN MX 0 .",
      "d.example.com. 300 IN NS ns.d.example.com.",
      "ns.d.example.com. 300 IN A 192.0.2.53",
    ]);
    discovery.create(TOKEN, { size: 1, domain: "y.d.example.com" });
    expect(await listZoneLines(responder, discovery, "example.com")).toHaveLength(5);
    expect(formatReply(await ask(responder, { name: "x.d.example.com", type: "SOA" }))).toContain(
      "x.d.example.com. 2 IN SOA",
    );
  });
});

describe("the work for a question is bounded", () => {
  test.each([
    [9, "NOERROR"],
    [30, "SERVFAIL"],
  ])("the answer for %i members with 16 long URLs (%s) is built once", async (size, rcode) => {
    const { discovery, responder } = setUp();
    discovery.create(TOKEN, { size });
    for (let n = 0; n < size; n++) discovery.register(TOKEN, buildLongValue(n));
    expect(formatReply(await ask(responder, { name: SERVERS, type: "SRV" }, TCP))).toContain(rcode);
    await ask(responder, { name: SERVERS.toUpperCase(), type: "SRV", opts: [{ size: 999 }] });
    expect(responder.stats).toMatchObject({ misses: 1, hits: 1 });
  });

  test("a host with more than 32 labels is not published", async () => {
    const { discovery, responder } = setUp();
    discovery.create(TOKEN, { size: 2 });
    for (const labels of [32, 33]) discovery.register(TOKEN, `m${labels}=http://${"a.".repeat(labels)}:2380`);
    const { answers } = dnsPacket.decode(await ask(responder, { name: SERVERS, type: "SRV" }));
    expect(answers).toMatchObject([{ data: { target: `${"a.".repeat(31)}a` } }]);
  });

  test("random names and types below a token read the registry once", async () => {
    const { discovery, responder } = setUp();
    fill(discovery, 3);
    await ask(responder, { name: SERVERS, type: "SRV" });
    for (let n = 300; n < 310; n++) {
      await Promise.all([
        ask(responder, { name: `n${n}.${getTokenDomain(TOKEN)}`, type: "A" }),
        ask(responder, { name: SERVERS, type: `TYPE${n}` }),
      ]);
    }
    expect(discovery.reads).toHaveLength(1);
  });

  test("a missing name below a token whose records are cached is answered at once", async () => {
    const { discovery, responder } = setUp();
    fill(discovery, 3);
    await ask(responder, { name: SERVERS, type: "SRV" });
    const query = buildDnsQuery({ name: `nothing.${getTokenDomain(TOKEN)}`, type: "A" });
    expect(isSync(responder.respond(query, UDP))).toBe(true);
  });

  test("missing names of one length share an answer, but each gets its own question and its zone's SOA", async () => {
    const { responder } = setUp();
    // The first name ends in the name server's, so a compression pointer could refer to it.
    for (const [prefix, zone, type] of [
      ["a.ns", ZONE, "A"],
      ["WxYz", ZONE, "SRV"],
      ["ab.c", ZONE, "TXT"],
      ["longer.name", ZONE, "A"],
      ["same.length", "example.com", "A"],
    ] as const) {
      const name = `${prefix}.${zone}`;
      const reply = await ask(responder, { name, type });
      expect(formatReply(reply)).toMatch(/^NXDOMAIN/);
      expect(dnsPacket.decode(reply)).toMatchObject({
        questions: [{ name, type }],
        authorities: [{ name: zone, data: { mname: `ns.${zone}`, rname: `hostmaster.${zone}` } }],
      });
    }
  });

  test("random names, types and letter case add nothing to the cache, so they evict nothing", async () => {
    const { discovery, responder } = setUp();
    fill(discovery, 3);
    await ask(responder, { name: SERVERS, type: "TYPE999" });
    const { bytes } = responder.stats;
    for (let n = 0; n < 30; n++) {
      for (const parent of [ZONE, getTokenDomain(TOKEN), "example.com"])
        await ask(responder, { name: `n${n}.${parent}`, type: "A" });
      const name = SERVERS.slice(0, n).toUpperCase() + SERVERS.slice(n);
      const reply = await ask(responder, { name, type: `TYPE${1000 + n}` });
      expect(dnsPacket.decode(reply).questions).toMatchObject([{ name, type: `UNKNOWN_${1000 + n}` }]);
    }
    expect(responder.stats.bytes).toBe(bytes);
  });

  test.for([false, true])(
    "after its turn, a query only reads its cluster by token, which etcd need not answer (records cached: %s)",
    async (isCached) => {
      const { discovery, responder } = setUp();
      discovery.create(TOKEN, { size: 2, domain: "a.example.com" });
      if (isCached) await ask(responder, { name: "a.example.com", type: "TXT" });
      const lane = new Lane("192.0.2.1");
      const turn = Promise.withResolvers<void>();
      vi.spyOn(lane, "takeTurn").mockReturnValue(false);
      const nextTurn = vi.spyOn(lane, "nextTurn").mockReturnValue(turn.promise);
      const reply = responder.respond(
        buildDnsQuery({ name: "m.a.example.com", type: "A" }),
        TCP,
        "192.0.2.1",
        lane,
      );
      await expect.poll(() => nextTurn.mock.calls.length).toBe(1);
      discovery.register(TOKEN, "m=http://10.0.0.1:2380");
      const readsBefore = discovery.reads.length;
      turn.resolve();
      expect(formatReply(await reply)).toContain("10.0.0.1");
      expect(discovery.reads.slice(readsBefore)).toEqual([`token ${TOKEN}`]);
    },
  );

  test("after a read, the answer waits for its lane's turn, and is built once for all who wait", async () => {
    const { discovery, responder } = setUp();
    fill(discovery, 3);
    const lane = new Lane("192.0.2.1");
    const turn = Promise.withResolvers<void>();
    vi.spyOn(lane, "takeTurn").mockReturnValue(false);
    const nextTurn = vi.spyOn(lane, "nextTurn").mockReturnValue(turn.promise);
    const put = vi.spyOn(DnsCache.prototype, "putAnswer");
    onTestFinished(() => put.mockRestore());
    const query = buildDnsQuery({ name: SERVERS, type: "SRV" });
    const replies = [1, 2, 3].map(() => Promise.resolve(responder.respond(query, TCP, "192.0.2.1", lane)));
    await expect.poll(() => nextTurn.mock.calls.length).toBe(3);
    expect(responder.stats.bytes).toBe(0);
    turn.resolve();
    for (const reply of await Promise.all(replies)) expect(formatReply(reply)).toContain("SRV 0 1 2380");
    expect(put).toHaveBeenCalledOnce();
  });
});
