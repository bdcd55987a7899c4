/** The part of a v2 response that is not written yet counts against the memory budget. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { Http1Meter } from "#lib/limits/http1-meter.ts";
import { KEYSPACE_LIMITS, MemoryBudget } from "#lib/limits/memory-budget.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { type Served, serveApi } from "./support/serve.ts";

/**
 * Sends a GET whose response is never flushed. Returns a function that measures the bytes held for it outside the
 * socket.
 */
async function leaveUnread({ server, port }: Served, path: string): Promise<() => number> {
  const client = connect(port, "127.0.0.1").on("error", () => undefined);
  onTestFinished(() => void client.destroy());
  const [socket] = (await once(server, "connection")) as [Socket];
  socket.cork();
  const account = new MemoryBudget(KEYSPACE_LIMITS, silentLogger).open(socket);
  Http1Meter.attach(socket, account);
  client.write(`GET ${path} HTTP/1.1\r\nHost: q\r\n\r\n`);
  await expect.poll(() => socket.writableLength).toBeGreaterThan(0);
  return () => {
    account.measure();
    return account.bytes - socket.writableLength - socket.bytesRead;
  };
}

async function putTenKeys({ url }: Served): Promise<void> {
  const body = new URLSearchParams({ value: "v".repeat(100_000) });
  for (let at = 0; at < 10; at++) await (await fetch(`${url}/v2/keys/${at}`, { method: "PUT", body })).text();
}

test("unsent events of a v2 watch count against the memory budget", async () => {
  const served = await serveApi();
  const debt = await leaveUnread(served, "/v2/keys/?wait=true&stream=true&recursive=true");
  await putTenKeys(served);
  expect(debt()).toBeGreaterThan(900_000);
});

test("unsent nodes of a v2 listing count against the memory budget", async () => {
  const served = await serveApi();
  await putTenKeys(served);
  const debt = await leaveUnread(served, "/v2/keys/");
  expect(debt()).toBeGreaterThan(1000);
});

test("a v2 write waits for room for its previous value before it is proposed", async () => {
  const served = await serveApi();
  const url = `${served.url}/v2/keys/a`;
  await (
    await fetch(url, { method: "PUT", body: new URLSearchParams({ value: "v".repeat(100_000) }) })
  ).text();
  const { room } = new MemoryBudget(KEYSPACE_LIMITS, silentLogger);
  const hog = { client: { network: "192.0.2.1", address: "192.0.2.1" }, heldBytes: 0 };
  room.record(hog, KEYSPACE_LIMITS.hardBytes);
  served.server.on("connection", (socket: Socket) => {
    Http1Meter.attach(
      socket,
      Object.assign(new MemoryBudget(KEYSPACE_LIMITS, silentLogger), { room }).open(socket),
    );
  });
  const { index } = served.node.store;
  const client = connect(served.port, "127.0.0.1");
  onTestFinished(() => void client.destroy());
  client.write("DELETE /v2/keys/a HTTP/1.1\r\nHost: q\r\n\r\n");
  await expect
    .poll(() => room.hasOtherWaiters(hog), { message: "no other client waits for room" })
    .toBe(true);
  expect(served.node.store.index).toBe(index);
  room.record(hog, -KEYSPACE_LIMITS.hardBytes);
  expect(String(await once(client, "data"))).toContain("200 OK");
});

test.each(["", "?wait=true&waitIndex=1"])(
  "a long value is escaped only as fast as the client of GET /a%s reads it",
  async (query) => {
    const served = await serveApi();
    const url = `${served.url}/v2/keys/a`;
    const value = "<".repeat(1_000_000);
    const put = await fetch(url, { method: "PUT", body: new URLSearchParams({ value }) });
    expect(put.status).toBe(201);
    await put.text();
    const text = await (await fetch(url + query)).text();
    expect([text.includes(`"${"\\u003c".repeat(value.length)}"`), text.slice(-3)]).toEqual([true, "}}\n"]);
    const debt = await leaveUnread(served, `/v2/keys/a${query}`);
    expect(debt()).toBe(value.length);
  },
);
