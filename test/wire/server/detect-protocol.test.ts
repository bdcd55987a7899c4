/** Which protocol a connection speaks. */
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { type DetectedProtocol, whenProtocolIsKnown } from "#wire/server/detect-protocol.ts";

interface Known {
  readonly protocol: DetectedProtocol;
  /** The first bytes, read again by whoever comes next. */
  readonly seen: string;
}

async function open(
  timeoutMs: number,
): Promise<{ readonly client: Socket; readonly known: Promise<Known>; readonly gone: Promise<void> }> {
  let tell: (known: Known) => void;
  const known = new Promise<Known>((resolve) => {
    tell = resolve;
  });
  const server = createServer({ allowHalfOpen: true }, (socket) =>
    whenProtocolIsKnown(socket, timeoutMs, (protocol) => {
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
  ["\x16\x03\x01\x02\x00", "tls"],
  ["\x16", "tls"],
  ["\x00\xff", "http1"],
] as const)("%j is %s, and nothing of it is lost", async (bytes, protocol) => {
  const { client, known } = await open(60_000);
  client.write(bytes, "latin1");
  expect(await known).toEqual({ protocol, seen: bytes });
});

test("a preface in pieces", async () => {
  const { client, known } = await open(60_000);
  for (const byte of PREFACE) await new Promise((resolve) => client.write(byte, resolve));
  expect((await known).protocol).toBe("http2");
});

test.each(["", "PRI * HT"])("one that says no more than %j is sent away", async (bytes) => {
  const { client, gone } = await open(20);
  client.write(bytes);
  await gone;
  expect(client.destroyed).toBe(true);
});

test.each(["", "PRI * HT"])("one that closes after %j is let go", async (bytes) => {
  const { client, gone } = await open(60_000);
  client.end(bytes);
  await gone;
  expect(client.destroyed).toBe(true);
});
