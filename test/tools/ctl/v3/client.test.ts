/** What no etcd does on demand: answers in pieces, without a status, from somebody else, or none. */
import { createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { utf8Decode, utf8Encode } from "../../../../src/lib/utf8.ts";
import { Client } from "../../../../src/tools/ctl/v3/client.ts";
import type { Rpc } from "../../../../src/tools/ctl/v3/rpc.ts";

const ECHO: Rpc<string, string> = {
  path: "/test/Echo",
  encode: utf8Encode,
  decode: utf8Decode,
  isRepeatable: false,
};
const HEAD = { ":status": 200, "content-type": "application/grpc" };

/** @param answer To each call, by its turn. */
async function clientOf(
  answer: (stream: ServerHttp2Stream, turn: number, headers: IncomingHttpHeaders) => void,
  user?: { readonly name: string; readonly password: string },
): Promise<Client> {
  let turn = 0;
  const server = createServer().on("stream", (stream, headers) => {
    stream.on("error", () => undefined);
    answer(stream, turn++, headers);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const client = await Client.connect({
    endpoints: [`127.0.0.1:${(server.address() as AddressInfo).port}`],
    isSecure: false,
    tls: () => ({ options: () => ({}) }),
    keepaliveMs: 0,
    keepaliveTimeoutMs: 0,
    dialTimeoutMs: 1000,
    user,
  });
  onTestFinished(() => {
    client.close();
    server.close();
  });
  return client;
}

const ask = async (client: Client, timeoutMs = 30_000): Promise<string> =>
  client.call(ECHO, "hi", { timeoutMs });

function framed(text: string): Buffer {
  return Buffer.concat([Buffer.of(0, 0, 0, 0, text.length), Buffer.from(text)]);
}

test("an answer that comes byte by byte", async () => {
  const client = await clientOf((stream) => {
    stream.respond(HEAD, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    for (const byte of framed("hello")) stream.write(Buffer.of(byte));
    stream.end();
  });
  expect(await ask(client)).toBe("hello");
});

test.for<[string, (stream: ServerHttp2Stream) => void, string, number]>([
  [
    "a refusal without a message",
    (stream) =>
      stream.respond({ ...HEAD, "grpc-status": "5", "grpc-message": "n%C3%B6 %25" }, { endStream: true }),
    "nö %",
    5,
  ],
  [
    "somebody who speaks no gRPC",
    (stream) => stream.respond({ ":status": 404 }, { endStream: true }),
    "unexpected HTTP status code received from server: 404",
    12,
  ],
  [
    "a call that is reset",
    (stream) => stream.close(2),
    "stream terminated by RST_STREAM with error code: 2",
    13,
  ],
  ["a connection that breaks", (stream) => stream.session?.destroy(), "error reading from server: EOF", 14],
])("%s", async ([, answer, message, code]) => {
  await expect(ask(await clientOf(answer))).rejects.toMatchObject({ message, code });
});

test("a member that says nothing is waited for as long as was said, and told so", async () => {
  const timeouts: unknown[] = [];
  const client = await clientOf((stream) => {
    stream.on("aborted", () => timeouts.push(stream.rstCode));
  });
  const failure = { message: "context deadline exceeded", code: 4 };
  await expect(ask(client, 50)).rejects.toMatchObject(failure);
  await expect.poll(() => timeouts).toEqual([8]);
});

test("what a member has not looked at is asked again, whatever it is", async () => {
  const client = await clientOf((stream, turn) => {
    if (turn === 0) stream.close(7);
    else {
      stream.respond(HEAD, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
      stream.end(framed("hello"));
    }
  });
  expect(await ask(client)).toBe("hello");
});

test("a client that is closed ends its streams, and begins none", async () => {
  const client = await clientOf((stream) => {
    stream.respond(HEAD);
    stream.on("data", (bytes: Buffer) => stream.write(bytes));
  });
  const open = await client.talk(ECHO);
  open.write("hello");
  const answers = open[Symbol.asyncIterator]();
  expect(await answers.next()).toEqual({ done: false, value: "hello" });
  const next = answers.next();
  const late = client.talk(ECHO);
  client.close();
  await expect(next).rejects.toThrow("context canceled");
  await expect(late).rejects.toThrow("context canceled");
});

test("a stream that is cancelled ends for whoever reads it", async () => {
  const client = await clientOf((stream) => stream.respond(HEAD));
  const open = await client.talk(ECHO);
  const next = open[Symbol.asyncIterator]().next();
  open.cancel();
  await expect(next).rejects.toThrow("context canceled");
});

test("each stream that goes on has a new token: that of the one before may have ended", async () => {
  const tokens: unknown[] = [];
  const client = await clientOf(
    (stream, turn, headers) => {
      stream.respond(HEAD, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
      if (headers[":path"] === ECHO.path) tokens.push(headers["token"]);
      // An AuthenticateResponse with a token of two letters.
      else stream.end(framed(`\x12\x02t${turn}`));
    },
    { name: "root", password: "secret" },
  );
  for (let i = 0; i < 2; i++) {
    (await client.talk(ECHO)).write("hello");
    await expect.poll(() => tokens.length).toBe(i + 1);
  }
  expect(tokens).toEqual(["t1", "t3"]);
});
