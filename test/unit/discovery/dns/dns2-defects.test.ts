/**
 * The defects of dns2 that our own DNS code exists for. If a test fails after an update, dns2 has been fixed: use it in
 * the file that the test's group names, and delete the test.
 */
import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket as TcpSocket } from "node:net";
import { setImmediate } from "node:timers/promises";
import DNS, { createTCPServer, createUDPServer, Packet, type Resource, TCPClient, UDPClient } from "dns2";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { frame } from "#discovery/dns/server-tcp.ts";
import { buildDnsQuery } from "./zone-text.ts";

const HOST = "127.0.0.1";
const QUESTION = { name: "example.com", type: "A" };

const record = (type: keyof typeof Packet.TYPE, fields: Partial<Resource>): Resource =>
  new Packet.Resource({ name: "example.com", type: Packet.TYPE[type], class: 1, ttl: 1, ...fields });

const addresses = (count: number): Resource[] =>
  Array.from({ length: count }, () => record("A", { address: "192.0.2.1" }));

const encode = (answers: readonly Resource[]): Buffer => Object.assign(new Packet(), { answers }).toBuffer();

async function listenUdp(socket: Socket, host = HOST): Promise<number> {
  onTestFinished(() => void socket.close());
  await once(socket.bind(0, host), "listening");
  return socket.address().port;
}

describe("message.ts assembles messages and writes SOA records itself, because dns2", () => {
  test("compresses the target of an SRV record in a whole message", () => {
    const message = encode([record("SRV", { priority: 0, weight: 0, port: 1, target: "m.example.com" })]);
    expect(message.subarray(-4).toString("hex")).toBe("016dc00c");
  });

  test("ends a label at an escaped dot", () => {
    const message = encode([record("SOA", { primary: "example.com", admin: "first\\.last.example.com" })]);
    expect(message.includes("first.last")).toBe(false);
  });

  test("encodes a message beyond the limit of 65,535 bytes", () => {
    const texts = Array.from({ length: 20 }, () => record("TXT", { data: Array(13).fill("x".repeat(255)) }));
    expect(encode(texts).length).toBeGreaterThan(65_535);
  });

  test("copies the whole message again after each record", () => {
    const copy = vi.spyOn(Packet.Writer.prototype as { toBuffer(): Buffer }, "toBuffer");
    onTestFinished(() => copy.mockRestore());
    encode(addresses(100));
    expect(copy.mock.calls.length).toBeGreaterThan(100);
  });
});

describe("message.ts writes TXT records itself and prepares IPv6 addresses, because dns2", () => {
  test("corrupts a TXT string of more than 255 bytes", () => {
    const text = "x".repeat(300);
    expect(Packet.parse(encode([record("TXT", { data: text })])).errors).toHaveLength(1);
  });

  test("writes a TXT record without strings as empty data, which RFC 1035 forbids", () => {
    expect(encode([record("TXT", { data: [] })]).subarray(-2)).toEqual(Buffer.of(0, 0));
  });

  test("corrupts an IPv6 address that ends in dotted decimal", () => {
    const [answer] = Packet.parse(encode([record("AAAA", { address: "::ffff:1.2.3.4" })])).answers;
    expect(answer?.address).toBe("::ffff:1");
  });
});

describe("query.ts checks each query, because dns2", () => {
  test("follows every chain of pointers to its end, so the work grows with the square of the size", () => {
    const questions = 100;
    const message = Buffer.alloc(12 + 6 * questions);
    message.writeUInt16BE(questions, 4);
    // Each name points to the previous one, and the first to the header's zero byte.
    for (let at = 12; at < message.length; at += 6)
      message.writeUInt16BE(0xc000 | (at === 12 ? 0 : at - 6), at);
    const read = vi.spyOn(Packet.Reader.prototype as { read(bits: number): number }, "read");
    onTestFinished(() => read.mockRestore());
    expect(Packet.parse(message).errors).toEqual([]);
    expect(read.mock.calls.length).toBeGreaterThan(questions ** 2);
  });

  test("reads a label that contains a dot as two labels, so a reply cannot echo the question", () => {
    const message = buildDnsQuery({ name: "a\\046b.com", type: "A" });
    const reply = Packet.createResponseFromRequest(Packet.parse(message)).toBuffer();
    expect(reply.subarray(12)).toEqual(buildDnsQuery({ name: "a.b.com", type: "A" }).subarray(12));
  });

  test("reads past the end of a client subnet with an odd number of bytes, such as an IPv6 /56", () => {
    const opts = [{ size: 1232, options: "0008000b0002380020010db8000100" }];
    expect(Packet.parse(buildDnsQuery({ ...QUESTION, opts })).errors).toHaveLength(1);
  });

  test("reports no error for two OPT records", () => {
    expect(Packet.parse(buildDnsQuery({ ...QUESTION, opts: [{ size: 512 }, { size: 512 }] })).errors).toEqual(
      [],
    );
  });
});

describe("server-udp.ts and reply.ts replace dns2's UDP server, because it", () => {
  /** Returns the reply of a server that answers with `answers` and an OPT record. */
  async function replyTo(
    message: Buffer,
    answers: Resource[],
    additionals: Resource[] = [],
  ): Promise<Buffer> {
    const server = createUDPServer((request, send) => {
      const extra = [...additionals, Packet.Resource.EDNS([], { udpPayloadSize: 1232 })];
      void send(Object.assign(Packet.createResponseFromRequest(request), { answers, additionals: extra }));
    });
    const client = createSocket("udp4");
    await listenUdp(client);
    client.send(message, await listenUdp(server), HOST);
    return ((await once(client, "message")) as [Buffer])[0];
  }

  test("drops the OPT record from a truncated reply, which RFC 6891 §7 forbids", async () => {
    const reply = Packet.parse(
      await replyTo(buildDnsQuery({ ...QUESTION, opts: [{ size: 512 }] }), addresses(100)),
    );
    expect([reply.header.tc, reply.additionals]).toEqual([1, []]);
  });

  test("drops an answer that fits if the additional section does not", async () => {
    const reply = Packet.parse(await replyTo(buildDnsQuery(QUESTION), addresses(1), addresses(100)));
    expect([reply.header.tc, reply.answers]).toEqual([1, []]);
  });

  test("sends a datagram as large as the client asks for, which amplifies attacks", async () => {
    const reply = await replyTo(buildDnsQuery({ ...QUESTION, opts: [{ size: 65_535 }] }), addresses(300));
    expect(reply.length).toBeGreaterThan(4096);
  });

  test("rejects its promise for a datagram from port 0, which ends a process that ignores it", async () => {
    let sent: unknown;
    const server = createUDPServer((request, send) => {
      sent = send(Packet.createResponseFromRequest(request));
    });
    await listenUdp(server);
    server.emit("message", buildDnsQuery(QUESTION), { address: HOST, family: "IPv4", port: 0, size: 0 });
    await expect(sent).rejects.toMatchObject({ code: "ERR_SOCKET_BAD_PORT" });
  });
});

describe("server-tcp.ts and transfer.ts replace dns2's TCP server, because it", () => {
  async function connectTo(handler: DNS.DnsHandler): Promise<TcpSocket> {
    const server = createTCPServer(handler);
    onTestFinished(() => void server.close());
    await once(server.listen(0, HOST), "listening");
    const client = connect((server.address() as AddressInfo).port, HOST);
    onTestFinished(() => void client.destroy());
    return client;
  }

  test("accepts any number of unanswered queries from one connection", async () => {
    const handler = vi.fn<DNS.DnsHandler>();
    const client = await connectTo(handler);
    client.write(Buffer.concat(Array(5000).fill(frame(buildDnsQuery(QUESTION)))));
    await expect.poll(() => handler.mock.calls.length).toBe(5000);
  });

  test("ends a transfer after its first message if the client has closed its own side", async () => {
    const client = await connectTo((request, send, socket) => {
      const reply = (): void => void send(Packet.createResponseFromRequest(request));
      (socket as TcpSocket).once("end", () => void setImmediate().then(reply).then(reply));
    });
    const message = frame(buildDnsQuery({ ...QUESTION, type: "AXFR" }));
    client.end(message);
    expect(Buffer.concat((await client.toArray()) as Buffer[])).toHaveLength(message.length);
  });
});

describe("notify.ts has its own socket, because dns2's client", () => {
  test("sends only standard queries", async () => {
    const server = createSocket("udp4");
    const port = await listenUdp(server);
    const answered = UDPClient({ dns: HOST, port })("example.com", "SOA", 1, { opcode: 4 } as object);
    const [message, from] = (await once(server, "message")) as [Buffer, RemoteInfo];
    server.send(message, from.port, from.address);
    expect((await answered).header.opcode).toBe(0);
  });
});

describe("doctor's dns-query.ts connects over TCP itself, because dns2's client", () => {
  test("cuts an IPv6 address at its first colon", async () => {
    // The server is at 127.0.0.1, which the client reaches although it is given another text.
    const server = createServer((socket) => socket.pipe(socket));
    onTestFinished(() => void server.close());
    await once(server.listen(0, HOST), "listening");
    const ask = TCPClient({ dns: `${HOST}::1`, port: (server.address() as AddressInfo).port });
    expect((await ask("example.com", "A")).questions).toHaveLength(1);
  });
});

describe("--name-server configures Node's resolver, because dns2's resolver", () => {
  test("cannot ask a server at an IPv6 address", async () => {
    const resolver = new DNS({ nameServers: ["::1"], port: 9 });
    await expect(resolver.resolveA("example.com")).rejects.toThrow("EINVAL");
  });

  test("never repeats a lost query, whatever `retries` says", async () => {
    const server = createSocket("udp4");
    const received = vi.fn<() => void>();
    const port = await listenUdp(server.on("message", received));
    const resolver = new DNS({ nameServers: [HOST], port, retries: 3, timeout: 50 });
    await expect(resolver.resolveA("example.com")).rejects.toThrow("timed out");
    await expect.poll(() => received.mock.calls.length).toBe(1);
  });
});
