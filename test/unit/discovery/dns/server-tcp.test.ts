/** DNS over TCP: the behaviour that RFC 7766 requires, and the limits on abusive clients. */
import { once } from "node:events";
import { type AddressInfo, connect, type Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { TCP_LIMITS, type TcpHandler, type TcpLimits, TcpServer } from "#discovery/dns/server-tcp.ts";
import { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { Lane, ownLane } from "#lib/limits/scheduler.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { loopbackNetwork } from "#test/support/host/features.ts";
import { requireFound } from "#test/support/lab/binaries.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { TcpClient, withLength } from "./support/ask.ts";

interface Running {
  readonly tcp: TcpServer;
  readonly errors: unknown[];
  readonly open: () => Promise<TcpClient>;
}

async function serve(answer: TcpHandler, limits: Partial<TcpLimits> = {}): Promise<Running> {
  const errors: unknown[] = [];
  const tcp = new TcpServer(answer, (error) => errors.push(error), {
    ...TCP_LIMITS,
    connectionsMax: 2000,
    ...limits,
  });
  tcp.server.listen(0, "127.0.0.1");
  await once(tcp.server, "listening");
  onTestFinished(() => tcp.close(0));
  const { port } = tcp.server.address() as AddressInfo;
  const open = async (): Promise<TcpClient> => {
    const client = await TcpClient.open({ host: "127.0.0.1", port });
    onTestFinished(() => client.close());
    return client;
  };
  return { tcp, errors, open };
}

/** Builds distinguishable messages that are at least as long as a DNS header. */
const numberedMessage = (i: number, bytes = 16): Buffer => {
  const message = Buffer.alloc(bytes, i);
  message.writeUInt32BE(i, 0);
  return message;
};
/** Yields to the event loop, so that pending socket I/O can run. */
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const echo: TcpHandler = (query) => query;

test("many pipelined queries are all answered", async () => {
  const client = await (await serve(echo)).open();
  const queries = Array.from({ length: 5000 }, (_value, i) => numberedMessage(i));
  client.write(...queries);
  for (const query of queries) expect(await client.next()).toEqual(query);
});

test("a query that comes byte by byte is answered", async () => {
  const client = await (await serve(echo)).open();
  for (const byte of withLength(numberedMessage(7))) {
    client.socket.write(Buffer.of(byte));
    await turn();
  }
  expect(await client.next()).toEqual(numberedMessage(7));
});

test("answers may be sent out of order", async () => {
  const slow = Promise.withResolvers<Buffer>();
  const { open } = await serve((query) => (query[3] === 1 ? slow.promise : query));
  const client = await open();
  client.write(numberedMessage(1), numberedMessage(2));
  expect(await client.next()).toEqual(numberedMessage(2));
  slow.resolve(numberedMessage(1));
  expect(await client.next()).toEqual(numberedMessage(1));
});

test("after a half-close, the server answers the pending queries and then closes", async () => {
  const slow = Promise.withResolvers<Buffer>();
  const { open } = await serve((query) => (query[3] === 1 ? slow.promise : query));
  const client = await open();
  client.write(numberedMessage(1), numberedMessage(2));
  client.socket.end();
  expect(await client.next()).toEqual(numberedMessage(2));
  slow.resolve(numberedMessage(1));
  expect(await client.next()).toEqual(numberedMessage(1));
  expect(await client.next()).toBeUndefined();
  expect(await client.ended).toBe("end");
});

test.each([
  ["an empty message", Buffer.of(0, 0)],
  ["a message shorter than a header", withLength(Buffer.alloc(11))],
])("%s closes the connection after the earlier queries are answered", async (_name, garbage) => {
  const { open } = await serve(echo);
  const client = await open();
  client.socket.write(
    Buffer.concat([withLength(numberedMessage(1)), garbage, withLength(numberedMessage(2))]),
  );
  expect(await client.next()).toEqual(numberedMessage(1));
  expect(await client.next()).toBeUndefined();
  expect(await client.ended).toBe("end");
});

test("an HTTP request to the DNS port gets no answer, and is closed at the idle timeout", async () => {
  const { open } = await serve(echo, { idleMs: 50 });
  const client = await open();
  client.socket.write("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
  expect(await client.next()).toBeUndefined();
});

test("an ignored query gets no answer, and the next query is still answered", async () => {
  const { open } = await serve((query) => (query[3] === 1 ? undefined : query));
  const client = await open();
  client.write(numberedMessage(1), numberedMessage(2));
  expect(await client.next()).toEqual(numberedMessage(2));
});

test("a connection without a whole query is closed, also when bytes keep trickling in", async () => {
  const { tcp, open } = await serve(echo, { idleMs: 50 });
  const client = await open();
  const trickle = setInterval(() => client.socket.write(Buffer.of(0)), 5);
  onTestFinished(() => clearInterval(trickle));
  client.socket.write(Buffer.of(0xff, 0xff));
  await client.ended;
  clearInterval(trickle);
  expect(tcp.connections).toBe(0);
});

test("an active connection stays open beyond the idle timeout", async () => {
  stopClock("setInterval", "clearInterval");
  const { open } = await serve(echo, { idleMs: 300 });
  const client = await open();
  const startedAt = performance.now();
  for (let i = 0; performance.now() - startedAt < 1000; i++) {
    expect(await client.ask(numberedMessage(i))).toEqual(numberedMessage(i));
    vi.advanceTimersByTime(10);
  }
});

test("the server applies back-pressure to a client that does not read, and closes it eventually", async () => {
  stopClock();
  const asked = Promise.withResolvers<void>();
  let answered = 0;
  const { tcp, open } = await serve(
    () => {
      asked.resolve();
      answered++;
      return Buffer.alloc(60_000);
    },
    { idleMs: 300 },
  );
  const client = await open();
  client.socket.pause();
  const queries = 20_000;
  client.write(...Array.from({ length: queries }, (_value, i) => numberedMessage(i)));
  await asked.promise;
  while (tcp.connections > 0) {
    vi.advanceTimersByTime(10);
    await turn();
  }
  // The socket buffers of both sides hold only a small part of 1.2 GB.
  expect(answered).toBeLessThan(queries / 10);
});

test("the number of queries in flight is bounded, and all are answered eventually", async () => {
  const waiting: (() => void)[] = [];
  const { open } = await serve(
    (query) =>
      new Promise((resolve) => {
        waiting.push(() => resolve(query));
      }),
    { inFlightMax: 4 },
  );
  const client = await open();
  client.write(...Array.from({ length: 20 }, (_value, i) => numberedMessage(i)));
  const seen = new Set<number>();
  while (seen.size < 20) {
    while (waiting.length === 0) await turn();
    expect(waiting.length).toBeLessThanOrEqual(4);
    for (const answer of waiting.splice(0)) {
      answer();
      seen.add((await client.next())?.readUInt32BE(0) ?? -1);
    }
  }
});

test("a connection beyond the per-client limit is closed, until the client closes another", async () => {
  const { tcp, open } = await serve(echo, { connectionsPerClientMax: 3 });
  const clients = [await open(), await open(), await open()];
  for (const client of clients) expect(await client.ask(numberedMessage(1))).toEqual(numberedMessage(1));
  const fourth = await open();
  expect(await fourth.next()).toBeUndefined();
  expect(tcp.connections).toBe(3);
  clients[0]?.close();
  while (tcp.connections === 3) await turn();
  expect(await (await open()).ask(numberedMessage(2))).toEqual(numberedMessage(2));
});

test("at the connection limit, the least recently used connection is closed for a new one", async () => {
  const { tcp, open } = await serve(echo, { connectionsMax: 2 });
  const first = await open();
  await first.ask(numberedMessage(1));
  const second = await open();
  await second.ask(numberedMessage(2));
  await first.ask(numberedMessage(3));
  const third = await open();
  expect(await third.ask(numberedMessage(4))).toEqual(numberedMessage(4));
  expect(await second.next()).toBeUndefined();
  expect(await first.ask(numberedMessage(5))).toEqual(numberedMessage(5));
  expect(tcp.connections).toBe(2);
});

test("at the connection limit, the heaviest network loses a connection, not the quietest client", async (context) => {
  requireFound(context, loopbackNetwork);
  const { tcp } = await serve(echo, { connectionsMax: 3 });
  const { port } = tcp.server.address() as AddressInfo;
  const openFrom = async (localAddress: string): Promise<TcpClient> => {
    const client = new TcpClient(connect({ host: "127.0.0.1", port, localAddress }));
    onTestFinished(() => client.close());
    await client.ask(numberedMessage(1));
    return client;
  };
  const resolver = await openFrom("127.0.1.1");
  for (let n = 1; n <= 4; n++) await openFrom(`127.0.2.${n}`);
  expect(await resolver.ask(numberedMessage(2))).toEqual(numberedMessage(2));
  expect(tcp.connections).toBe(3);
});

test("a streamed answer applies back-pressure, and stops when the client disconnects", async () => {
  let sent = 0;
  const returned = Promise.withResolvers<void>();
  async function* endless(): AsyncGenerator<Uint8Array> {
    try {
      for (;;) {
        sent++;
        yield await Promise.resolve(Buffer.alloc(60_000));
      }
    } finally {
      returned.resolve();
    }
  }
  const { open, errors } = await serve(() => endless());
  const client = await open();
  client.write(numberedMessage(1));
  await client.next();
  client.socket.pause();
  let before = -1;
  while (before !== sent) {
    before = sent;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  expect(sent).toBeLessThan(1000);
  client.close();
  await returned.promise;
  expect(errors).toEqual([]);
});

test("a streamed answer takes no turns in its client's lane, for which the building of its records would rest", async () => {
  async function* twoMessages(): AsyncGenerator<Uint8Array> {
    for (const i of [1, 2]) yield await Promise.resolve(numberedMessage(i));
  }
  const nextTurn = vi.spyOn(Lane.prototype, "nextTurn");
  onTestFinished(() => nextTurn.mockRestore());
  const client = await (await serve(() => twoMessages())).open();
  await client.ask(numberedMessage(1));
  expect(await client.next()).toEqual(numberedMessage(2));
  expect(nextTurn.mock.contexts[0]).toBe(ownLane);
});

test("a streamed answer that fails closes the connection, and the error is reported", async () => {
  async function* failing(): AsyncGenerator<Uint8Array> {
    yield await Promise.resolve(numberedMessage(1));
    throw new Error("disk on fire");
  }
  const { open, errors } = await serve(() => failing());
  const client = await open();
  expect(await client.ask(numberedMessage(1))).toEqual(numberedMessage(1));
  expect(await client.next()).toBeUndefined();
  expect(errors).toEqual([new Error("disk on fire")]);
});

test("closing the server answers the queries in flight, and closes idle connections", async () => {
  const slow = Promise.withResolvers<Buffer>();
  const asked = Promise.withResolvers<void>();
  const { tcp, open } = await serve(() => {
    asked.resolve();
    return slow.promise;
  });
  const stubborn = await open();
  const client = await open();
  client.write(numberedMessage(1));
  await asked.promise;
  const closed = tcp.close(500);
  slow.resolve(numberedMessage(1));
  expect(await client.next()).toEqual(numberedMessage(1));
  expect(await client.next()).toBeUndefined();
  expect(await stubborn.next()).toBeUndefined();
  await closed;
  expect(tcp.connections).toBe(0);
});

test("unread replies count against the memory budget", async () => {
  const budget = new MemoryBudget({ softBytes: 1000, hardBytes: 1000 }, silentLogger);
  const { tcp } = await serve(() => Buffer.alloc(60_000), { budget, idleMs: 3_600_000 });
  const socket = connect((tcp.server.address() as AddressInfo).port, "127.0.0.1").on("error", () => {});
  onTestFinished(() => void socket.destroy());
  await once(tcp.server, "connection");
  socket.write(Buffer.concat(Array.from({ length: 1000 }, (_, at) => withLength(numberedMessage(at)))));
  await expect.poll(() => tcp.connections).toBe(0);
});

test("a pipelining client gets only a few slow answers in each turn of the event loop", async () => {
  stopClock();
  let inThisTurn = 0;
  let most = 0;
  const server = await serve(() => {
    if (inThisTurn++ === 0)
      setImmediate(() => {
        inThisTurn = 0;
      });
    most = Math.max(most, inThisTurn);
    vi.advanceTimersByTime(1);
    return numberedMessage(0);
  });
  const client = await server.open();
  client.write(...Array.from({ length: 100 }, (_value, i) => numberedMessage(i)));
  for (let i = 0; i < 100; i++) await client.next();
  expect(most).toBeLessThanOrEqual(10);
});

test("only a few short replies wait for a client that does not read, and they keep no shared buffer alive", async () => {
  const { tcp, open } = await serve(echo);
  const accepted = once(tcp.server, "connection");
  const client = await open();
  const [socket] = (await accepted) as [Socket];
  // A corked socket keeps its writes, as it does when the kernel's buffer is full.
  socket.cork();
  const write = vi.spyOn(socket, "write");
  client.write(...Array.from({ length: 5000 }, (_value, i) => numberedMessage(i)));
  await expect.poll(() => socket.writableNeedDrain).toBe(true);
  expect.soft(write.mock.calls.length).toBeLessThan(300);
  expect(write.mock.calls.every(([reply]) => (reply as Buffer).buffer.byteLength === reply.length)).toBe(
    true,
  );
});
