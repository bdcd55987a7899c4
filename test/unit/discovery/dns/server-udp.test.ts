import { describe, expect, onTestFinished, test } from "vitest";
import { bindUdp } from "#discovery/dns/server.ts";
import { type UdpHandler, UdpServer } from "#discovery/dns/server-udp.ts";
import { findLoopback } from "#test/support/host/features.ts";
import { requireFound } from "#test/support/lab/binaries.ts";
import { UdpClient } from "./support/ask.ts";

async function serve(host: string, answer: UdpHandler): Promise<{ udp: UdpServer; client: UdpClient }> {
  const udp = new UdpServer(host, answer);
  const port = await bindUdp(udp.socket, host, 0);
  const client = new UdpClient({ host, port });
  onTestFinished(() => client.close());
  return { udp, client };
}

describe.each(["127.0.0.1", "::1"])("the UDP server on %s", (host) => {
  test("delivers immediate and delayed replies, and sends none for an ignored message", async (context) => {
    requireFound(context, findLoopback(host));
    const { udp, client } = await serve(host, (query, from) => {
      expect(from).toBe(host);
      if (query[0] === 0) return undefined;
      return query[0] === 1 ? Promise.resolve(Buffer.from("later")) : Buffer.from("at once");
    });
    onTestFinished(() => udp.close(0));
    await client.send(Buffer.of(0));
    expect(String(await client.ask(Buffer.of(1)))).toBe("later");
    expect(String(await client.ask(Buffer.of(2)))).toBe("at once");
    expect(client.waiting).toBe(0);
  });

  test("answers a burst from two clients with each reply to its own client", async (context) => {
    requireFound(context, findLoopback(host));
    const senders = new Set<string>();
    const { udp, client } = await serve(host, (query, from) => {
      senders.add(from);
      const reply = Buffer.from(`${query[0]} ${query.length}`);
      if (query[1] === 0) return undefined;
      return query[1] === 1 ? Promise.resolve(reply) : reply;
    });
    const other = new UdpClient({ host, port: udp.socket.address().port });
    onTestFinished(() => other.close());
    onTestFinished(() => udp.close(0));
    await Promise.all([client, other].map((each) => each.ask(Buffer.of(0, 2))));

    const queries = Array.from({ length: 80 }, (_, at) => {
      const query = Buffer.alloc(at === 42 ? 60_000 : 2 + at);
      query.set([at, at % 5]);
      return query;
    });
    // The server runs on this thread, so it reads nothing until all queries are sent.
    await Promise.all(queries.map((query, at) => (at % 2 === 0 ? client : other).send(query)));
    for (const [parity, each] of [client, other].entries()) {
      const expected = queries
        .filter((query, at) => at % 2 === parity && query[1] !== 0)
        .map((query) => `${query[0]} ${query.length}`);
      const replies = await Promise.all(expected.map(() => each.next()));
      expect(replies.map(String).toSorted()).toEqual(expected.toSorted());
    }
    expect([...senders]).toEqual([host]);
  });
});

test("closing the UDP server waits for the answers in flight", async () => {
  const slow = Promise.withResolvers<Buffer>();
  const asked = Promise.withResolvers<void>();
  const { udp, client } = await serve("127.0.0.1", () => {
    asked.resolve();
    return slow.promise;
  });
  await client.send(Buffer.of(1));
  await asked.promise;
  const closed = udp.close(60_000);
  slow.resolve(Buffer.from("answer"));
  await closed;
  expect(String(await client.next())).toBe("answer");
});

test("an answer that is ready only after close is dropped", async () => {
  const slow = Promise.withResolvers<Buffer>();
  const asked = Promise.withResolvers<void>();
  const { udp, client } = await serve("127.0.0.1", () => {
    asked.resolve();
    return slow.promise;
  });
  await client.send(Buffer.of(1));
  await asked.promise;
  await udp.close(0);
  slow.resolve(Buffer.from("too late"));
  await slow.promise;
  expect(client.waiting).toBe(0);
});

test("a datagram from port 0 is ignored, and the server keeps answering", async () => {
  const { udp, client } = await serve("127.0.0.1", (query) => query);
  onTestFinished(() => udp.close(0));
  udp.socket.emit("message", Buffer.of(9), { address: "127.0.0.1", family: "IPv4", port: 0, size: 1 });
  expect([...(await client.ask(Buffer.of(1)))]).toEqual([1]);
});

test("an answer too large for a datagram is dropped, and the next one is delivered", async () => {
  const { udp, client } = await serve("127.0.0.1", (query) =>
    query[0] === 1 ? Buffer.alloc(65_535) : query,
  );
  onTestFinished(() => udp.close(0));
  await client.send(Buffer.of(1));
  expect([...(await client.ask(Buffer.of(2)))]).toEqual([2]);
});
