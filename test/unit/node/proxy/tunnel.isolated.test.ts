/** The proxy tunnels HTTP/2 connections to a member as raw bytes. */
import { once } from "node:events";
import { connect as connectHttp2, createServer as createHttp2Server } from "node:http2";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { exchange, findUnusedUrl, openProxy } from "./support.ts";

const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

async function openHttp2Member(): Promise<string> {
  const server = createHttp2Server((incoming, outgoing) => outgoing.end(`second ${incoming.url}`));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    server.close();
  });
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Opens a member that only accepts connections, and reports the first one. */
async function openRawMember(): Promise<{ readonly url: string; readonly accepted: Promise<Socket> }> {
  const server = createServer();
  const accepted = new Promise<Socket>((resolve) => server.once("connection", resolve));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    server.close();
  });
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, accepted };
}

test("the proxy tunnels HTTP/2 to the first live member", async () => {
  const dead = await findUnusedUrl();
  const proxy = await openProxy([dead, await openHttp2Member()]);
  const session = connectHttp2(proxy.url);
  onTestFinished(() => session.destroy());
  const stream = session.request({ ":path": "/a" }).setEncoding("utf8");
  expect(await new Promise((resolve) => stream.once("data", resolve))).toBe("second /a");
  expect(proxy.failed).toEqual([dead]);
});

test("the proxy sends no byte to a member that fails its check", async () => {
  const stray = await openRawMember();
  const proxy = await openProxy([stray.url, await openHttp2Member()], {
    verify: ({ url }) => (url.text === stray.url ? Promise.reject(new Error("stray")) : Promise.resolve()),
  });
  const session = connectHttp2(proxy.url);
  onTestFinished(() => session.destroy());
  expect(await text(session.request({ ":path": "/a" }))).toBe("second /a");
  expect(await text(await stray.accepted)).toBe("");
});

test("without a member, a gRPC call waits, fails with the reason, and its connection is closed", async () => {
  const proxy = await openProxy([await findUnusedUrl()]);
  const session = connectHttp2(proxy.url);
  onTestFinished(() => session.destroy());
  const startedAt = performance.now();
  const settled = once(session, "remoteSettings").then(() => performance.now() - startedAt);
  const closed = once(session, "close");
  const [headers] = await once(
    session.request({ ":method": "POST", ":path": "/a" }).end().resume(),
    "response",
  );
  expect(headers).toMatchObject({ "grpc-status": "14", "grpc-message": "proxy: 100%25 lost; look again" });
  expect(await settled).toBeGreaterThan(2900);
  await closed;
  expect(proxy.failed).toHaveLength(1);
});

test("the proxy only gives its reason to 64 gRPC clients at a time, and closes the others", async () => {
  const { port } = await openProxy([]);
  const received = await Promise.all(Array.from({ length: 70 }, () => exchange(port, PREFACE)));
  expect(received.filter((bytes) => bytes !== "")).toHaveLength(64);
});

test("the proxy closes a refused connection even if its client never does", async () => {
  const { port } = await openProxy([]);
  const client = connect({ port, host: "127.0.0.1", allowHalfOpen: true }).resume();
  onTestFinished(() => void client.destroy());
  // An empty SETTINGS frame, and then pings until a write fails.
  client.write(`${PREFACE}\0\0\0\x04\0\0\0\0\0`, "latin1");
  const pings = setInterval(() => client.write("\0\0\x08\x06\0\0\0\0\u000012345678", "latin1"), 200);
  onTestFinished(() => clearInterval(pings));
  expect(await once(client, "error")).toMatchObject([{ code: expect.stringMatching(/EPIPE|ECONNRESET/) }]);
});

test("a read-only proxy fails a gRPC call with the reason", async () => {
  const readonly = await openProxy([await openHttp2Member()], { isReadonly: true });
  const session = connectHttp2(readonly.url);
  onTestFinished(() => session.destroy());
  const [headers] = await once(session.request({ ":method": "POST" }).end().resume(), "response");
  expect(headers).toMatchObject({ "grpc-status": "9", "grpc-message": expect.stringContaining("read-only") });
  expect(readonly.failed).toEqual([]);
});

test("a tunnel closes the client when the member ends, and both sides when the proxy closes", async () => {
  const one = await openRawMember();
  const asked = exchange((await openProxy([one.url])).port, PREFACE);
  const member = await one.accepted;
  member.end("goodbye");
  expect(await asked).toBe("goodbye");

  const two = await openRawMember();
  const { port, tunnels } = await openProxy([two.url]);
  const cut = exchange(port, PREFACE);
  const other = await two.accepted;
  const ended = new Promise((resolve) => other.once("close", resolve));
  other.on("error", () => undefined).resume();
  tunnels.close();
  expect(await cut).toBe("");
  await ended;
});

test("a tunnel closes the client when the member's connection is reset", async () => {
  const { url, accepted } = await openRawMember();
  const asked = exchange((await openProxy([url])).port, PREFACE);
  const member = await accepted;
  await once(member, "data");
  member.resetAndDestroy();
  expect(await asked).toBe("");
});

test("a tunnel applies back-pressure when the member does not read, and charges its client for the buffers", async () => {
  const one = await openRawMember();
  const { port, budget } = await openProxy([one.url]);
  const client = connect(port, "127.0.0.1");
  onTestFinished(() => {
    client.destroy();
  });
  client.write(PREFACE);
  const member = await one.accepted;
  member.pause();
  const total = 64 * 1024 * 1024;
  const block = Buffer.alloc(1024 * 1024);
  let left = total;
  const before = process.memoryUsage().arrayBuffers;
  const pump = (): void => {
    while (left > 0) {
      left -= block.length;
      if (!client.write(block)) return;
    }
  };
  client.on("drain", pump);
  pump();
  await expect
    .poll(() => client.writableNeedDrain, {
      interval: 50,
      message: "the tunnel keeps reading from the client",
    })
    .toBe(true);
  await new Promise((resolve) => {
    setTimeout(resolve, 200);
  });
  // The bytes that were accepted are in the kernel's socket buffers.
  expect(left).toBeGreaterThan(total / 2);
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(16 * 1024 * 1024);
  await expect.poll(() => budget.bytes).toBeGreaterThan(128 * 1024);
  let received = 0;
  const done = new Promise<void>((resolve) => {
    member.on("data", (chunk: Buffer) => {
      received += chunk.length;
      if (received === total + PREFACE.length) resolve();
    });
  });
  member.resume();
  await done;
  await expect.poll(() => budget.bytes).toBe(0);
});
