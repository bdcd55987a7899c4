/** Which protocol a connection speaks. */
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { type DetectedProtocol, detectProtocol } from "#net/server/detect-protocol.ts";

interface Detection {
  readonly protocol: DetectedProtocol;
  /** The first bytes, as the next reader of the socket sees them. */
  readonly seen: string;
}

async function open(
  timeoutMs: number,
): Promise<{ readonly client: Socket; readonly known: Promise<Detection>; readonly gone: Promise<void> }> {
  let tell: (known: Detection) => void;
  const known = new Promise<Detection>((resolve) => {
    tell = resolve;
  });
  const server = createServer({ allowHalfOpen: true }, (socket) =>
    detectProtocol(socket, timeoutMs, (protocol) => {
      expect(socket.isPaused()).toBe(true);
      socket.once("data", (chunk: Buffer) => tell({ protocol, seen: chunk.toString("latin1") })).resume();
    }),
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  client.on("error", () => undefined);
  const gone = new Promise<void>((resolve) => client.once("close", () => resolve()));
  onTestFinished(() => {
    client.destroy();
    server.close();
  });
  return { client, known, gone };
}

const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

test.each([
  ["GET / HTTP/1.1\r\n", "http1"],
  ["PUT /v2/keys/a", "http1"],
  ["PRI * HTTP/1.1\r\n", "http1"],
  [`${PREFACE}more`, "http2"],
  ["\x16\x03\x01\x00\x01\x01", "tls"],
  ["\x16\x03\x01\xff\xff", "tls"],
  ["\x00\xff", "http1"],
] as const)("%j is detected as %s, and no byte is consumed", async (bytes, protocol) => {
  const { client, known } = await open(60_000);
  client.write(bytes, "latin1");
  expect(await known).toEqual({ protocol, seen: bytes });
});

test("the HTTP/2 preface is detected when it arrives byte by byte", async () => {
  const { client, known } = await open(60_000);
  for (const byte of PREFACE) await new Promise((resolve) => client.write(byte, resolve));
  expect((await known).protocol).toBe("http2");
});

test.each(["", "PRI * HT", "\x16", "\x16\x03\x01\x02\x00"])(
  "protocol detection times out on a client that sends only %j",
  async (bytes) => {
    const { client, gone } = await open(20);
    client.write(bytes);
    await gone;
    expect(client.destroyed).toBe(true);
  },
);

test.each(["", "PRI * HT"])("protocol detection closes a socket that ends after %j", async (bytes) => {
  const { client, gone } = await open(60_000);
  client.end(bytes);
  await gone;
  expect(client.destroyed).toBe(true);
});
