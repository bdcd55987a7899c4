/** The proxy tunnels HTTP/2 connections to a member as raw bytes. */
import { connect as connectHttp2, createServer as createHttp2Server } from "node:http2";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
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

test("the proxy closes an HTTP/2 connection if no member is reachable or it is read-only", async () => {
  expect(await exchange((await openProxy([])).port, PREFACE)).toBe("");
  const proxy = await openProxy([await findUnusedUrl()]);
  expect(await exchange(proxy.port, PREFACE)).toBe("");
  expect(proxy.failed).toHaveLength(1);
  const readonly = await openProxy([await openHttp2Member()], { isReadonly: true });
  expect(await exchange(readonly.port, PREFACE)).toBe("");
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

test("a tunnel applies back-pressure when the member does not read", async () => {
  const one = await openRawMember();
  const { port } = await openProxy([one.url]);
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
  let received = 0;
  const done = new Promise<void>((resolve) => {
    member.on("data", (chunk: Buffer) => {
      received += chunk.length;
      if (received === total + PREFACE.length) resolve();
    });
  });
  member.resume();
  await done;
});
