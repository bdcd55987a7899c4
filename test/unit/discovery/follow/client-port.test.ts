import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import {
  createServer as createHttp2Server,
  createSecureServer,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from "node:http2";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { Readable } from "node:stream";
import type { MessageInitShape } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { Permit } from "#discovery/access/follow-policy.ts";
import { askClientPort } from "#discovery/follow/client-port.ts";
import { isRefusal } from "#discovery/follow/connect-failure.ts";
import { PeerAsker } from "#discovery/follow/peer-asker.ts";
import type { ClientAnswer } from "#discovery/rules/follow/look.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { StatusResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { must } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import { getFreePort } from "#test/support/ports.ts";
import { SEED } from "#test/support/seed.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { startFakeCluster } from "./support/fake-peers.ts";

type Respond = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void;

const STATUS = "/etcdserverpb.Maintenance/Status";
const HEALTH = "/grpc.health.v1.Health/Check";
const GRPC = { ":status": 200, "content-type": "application/grpc" };
const SETTINGS = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);
const SERVING = Uint8Array.of(8, 1);
const NEVER = new AbortController().signal;
const LOOPBACK: Permit = {
  allowsName: (host: string) => host === "localhost",
  allowsAddress: (address: string) => address === "127.0.0.1",
};

const createAsker = (permit = LOOPBACK, signal = NEVER): PeerAsker =>
  new PeerAsker(permit, signal, () => undefined);
const ask = (url: string, wantsUser = false): Promise<ClientAnswer> =>
  createAsker().askClientPort(url, wantsUser);
const createError = (code: string): Error => Object.assign(new Error(code), { code });

async function listen(server: Server, scheme = "http"): Promise<string> {
  server.on("connection", (socket) => socket.on("error", () => undefined));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const serveTcp = (accept: (socket: Socket) => unknown): Promise<string> =>
  listen(createServer((socket) => void accept(socket.resume())));
const serveGrpc = (respond: Respond): Promise<string> =>
  listen(
    createHttp2Server().on("stream", (stream: ServerHttp2Stream, headers) =>
      respond(
        stream.on("error", () => undefined),
        headers,
      ),
    ),
  );

const sendBody =
  (body: Uint8Array): Respond =>
  (stream) => {
    stream.respond(GRPC, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" })).end(body);
  };
const sendMessage = (message: Uint8Array): Respond =>
  sendBody(Buffer.concat([Uint8Array.of(0, 0, 0, message.length >> 8, message.length), message]));
const sendStatus = (fields: MessageInitShape<typeof StatusResponseSchema> = {}): Respond =>
  sendMessage(
    encodeMessage(StatusResponseSchema, {
      header: { clusterId: 0xabn, revision: 7n },
      ...fields,
    } as typeof fields),
  );
const sendError =
  (code: number, text: string): Respond =>
  (stream) =>
    stream.respond({ ...GRPC, "grpc-status": code, "grpc-message": encodeURI(text) }, { endStream: true });

describe("Status", () => {
  test("gives the IDs, the version, the counters and the alarms", async () => {
    const errors = [
      "memberID:18446744073709551615 alarm:NOSPACE ",
      "memberID:16  alarm:CORRUPT",
      "alarm:NOSPACE ",
    ];
    const fields = { leader: 2n ** 64n - 1n, version: "3.5.21", dbSize: 4096n, raftIndex: 2n ** 60n, errors };
    expect(
      await ask(await serveGrpc(sendStatus({ ...fields, raftTerm: 2n, storageVersion: "3.6.0" }))),
    ).toEqual({
      type: "status",
      clusterId: "ab",
      leaderId: "ffffffffffffffff",
      version: "3.5.21",
      revision: 7n,
      raftIndex: 2n ** 60n,
      dbBytes: 4096,
      alarms: [
        { member: "ffffffffffffffff", type: "NOSPACE" },
        { member: "10", type: "CORRUPT" },
        { member: "0", type: "NOSPACE" },
      ],
    });
  });

  test("of a member without a leader has no leader's ID, and no alarm", async () => {
    const url = await serveGrpc(sendStatus({ errors: ["etcdserver: no leader"] }));
    expect(await ask(url)).toMatchObject({ type: "status", leaderId: undefined, alarms: [] });
  });

  test("loses an invalid version, invalid and repeated alarms, and all beyond the sixteenth", async () => {
    const invalid = ["alarm:<b>", `alarm:${"A".repeat(17)}`, "memberID:99999999999999999999 alarm:NOSPACE"];
    const valid = Array.from({ length: 100 }, (_, n) => `memberID:${n >> 1} alarm:NOSPACE`);
    const url = await serveGrpc(sendStatus({ version: "3.5\u001b[2J", errors: [...invalid, ...valid] }));
    const alarms = Array.from({ length: 16 }, (_, n) => ({ member: n.toString(16), type: "NOSPACE" }));
    expect(await ask(url)).toMatchObject({ version: undefined, alarms });
  });

  test("is read from padded and continued frames that arrive byte by byte", async () => {
    const frame = (type: number, flags: number, ...payload: number[]): number[] => [
      0,
      0,
      payload.length,
      type,
      flags,
      0,
      0,
      0,
      1,
      ...payload,
    ];
    const bytes = [
      ...SETTINGS,
      // The flags are PADDED, PRIORITY and END_HEADERS, and 0x88 is the status 200.
      ...frame(1, 0x2c, 2, 0, 0, 0, 0, 9, 0x88, 0, 0),
      ...frame(0, 0x08, 1, 0, 0, 0, 0, 0),
      ...frame(0, 0, 4, 0x0a, 2, 8, 0x2b),
      ...frame(1, 0x01, 0, 11, ...Buffer.from("grpc-")),
      ...frame(9, 0x04, ...Buffer.from("status"), 1, 0x30),
    ];
    const url = await serveTcp(async (socket) => {
      for (const byte of bytes)
        await new Promise((done) => socket.setNoDelay().write(Uint8Array.of(byte), () => setImmediate(done)));
    });
    expect(await ask(url)).toMatchObject({ type: "status", clusterId: "2b" });
  });
});

describe("the health check", () => {
  test.for([
    [3, "etcdserver: user name is empty"],
    [2, "auth: user name is empty"],
    [7, "etcdserver: permission denied"],
  ] as const)("follows if Status fails with %i %s, and neither has credentials", async ([code, text]) => {
    const requests: IncomingHttpHeaders[] = [];
    const url = await serveGrpc((stream, headers) => {
      requests.push(Object.fromEntries(Object.entries(headers)));
      (headers[":path"] === STATUS ? sendError(code, text) : sendMessage(SERVING))(stream, headers);
    });
    expect(await ask(url)).toEqual({ type: "health", hasLeader: true });
    const common = {
      ":method": "POST",
      ":scheme": "http",
      ":authority": new URL(url).host,
      te: "trailers",
      "content-type": "application/grpc",
      "user-agent": "quorate",
    };
    expect(requests).toEqual([
      { ...common, ":path": STATUS },
      { ...common, ":path": HEALTH, hasleader: "true" },
    ]);
  });

  test("is the only call if Status is known to want a user, and tells that there is no leader", async () => {
    const respond = vi.fn<Respond>(sendError(14, "etcdserver: no leader"));
    expect(await ask(await serveGrpc(respond), true)).toEqual({ type: "health", hasLeader: false });
    expect(respond.mock.calls.map(([, headers]) => headers[":path"])).toEqual([HEALTH]);
  });
});

test.for<[string, ClientAnswer["type"], Respond]>([
  ["is stopping", "unclear", sendError(14, "etcdserver: server stopped")],
  ["is a learner", "unclear", sendError(9, "etcdserver: rpc not supported for learner")],
  ["has other gRPC services", "locked", sendError(12, "unknown service")],
  ["responds with 404", "locked", (stream) => stream.respond({ ":status": 404 })],
  ["responds with a page", "locked", (stream) => void stream.end("<html>")],
  ["sends no gRPC status", "locked", (stream) => stream.respond(GRPC, { endStream: true })],
  ["sends no message", "locked", sendBody(new Uint8Array(0))],
  ["sends half a message", "locked", sendBody(Uint8Array.of(0, 255, 255, 255, 255, 1))],
  ["sends a compressed message", "locked", sendBody(Uint8Array.of(1, 0, 0, 0, 4, 0x0a, 2, 8, 1))],
  ["sends a malformed message", "locked", sendMessage(Uint8Array.of(0x0a, 99))],
  ["names no cluster", "locked", sendStatus({ header: {} })],
  ["sends a huge message", "locked", sendStatus({ version: "3".repeat(20_000) })],
  ["resets the call", "closed", (stream) => stream.close(7)],
  ["ends the connection", "closed", (stream) => stream.session?.destroy()],
])("an HTTP/2 server that %s counts as %s", async ([, type, respond]) => {
  expect(await ask(await serveGrpc(respond))).toEqual({ type });
});

function* floodWithSettings(): Generator<Buffer> {
  for (;;) yield Buffer.concat(Array.from({ length: 1000 }, () => SETTINGS));
}

test.for<[string, ClientAnswer["type"], (socket: Socket) => unknown]>([
  ["closes at once", "closed", (socket) => socket.end()],
  ["resets the connection", "closed", (socket) => socket.once("data", () => socket.resetAndDestroy())],
  ["speaks SSH", "locked", (socket) => socket.write("SSH-2.0-OpenSSH\r\n")],
  ["sends a TLS alert", "locked", (socket) => socket.end(Uint8Array.of(21, 3, 3, 0, 2, 2, 10))],
  ["sends frames without end", "locked", (socket) => Readable.from(floodWithSettings()).pipe(socket)],
  [
    "sends invalid headers",
    "locked",
    (socket) => socket.write(Uint8Array.of(...SETTINGS, 0, 0, 1, 1, 4, 0, 0, 0, 1, 255)),
  ],
])("a server that %s counts as %s", async ([, type, accept]) => {
  expect(await ask(await serveTcp(accept))).toEqual({ type });
});

test("random frames never make a call fail", async () => {
  let response = Buffer.alloc(0);
  const url = await serveTcp((socket) => socket.end(response));
  const frame = fc
    .tuple(fc.nat(10), fc.nat(255), fc.uint8Array({ maxLength: 20 }))
    .map(([type, flags, payload]) =>
      Buffer.from([0, 0, payload.length, type, flags, 0, 0, 0, 1, ...payload]),
    );
  const property = fc.asyncProperty(fc.array(frame), async (frames) => {
    response = Buffer.concat([SETTINGS, ...frames]);
    expect(["locked", "closed"]).toContain((await ask(url)).type);
  });
  await fc.assert(property, { seed: SEED, numRuns: 300 });
});

test("an HTTP/1 server is locked under both schemes", async () => {
  const url = await listen(createHttpServer((_request, response) => response.end()));
  expect([await ask(url), await ask(url.replace("http", "https"))]).toEqual([
    { type: "locked" },
    { type: "locked" },
  ]);
});

test("a TLS port answers whoever has signed its certificate, unless it demands one from us", async () => {
  const { certFile, keyFile } = makeAuthority().issue("member");
  const serve = (requestCert: boolean): Promise<string> => {
    const options = {
      cert: readFileSync(certFile),
      key: readFileSync(keyFile),
      requestCert,
      rejectUnauthorized: true,
    };
    return listen(createSecureServer(options).on("stream", sendStatus()), "https");
  };
  expect(await ask(await serve(false))).toMatchObject({ type: "status" });
  expect(await ask(await serve(true))).toEqual({ type: "locked" });
});

test("a closed port has refused", async () => {
  expect(await ask(`http://127.0.0.1:${await getFreePort()}`)).toEqual({ type: "refused" });
});

test.for(["http", "https"])(
  "a server that accepts %s and says nothing is mute after two seconds",
  async (scheme) => {
    stopClock("setTimeout", "clearTimeout");
    const server = createServer();
    const answer = ask(await listen(server, scheme));
    const [socket] = (await once(server, "connection")) as [Socket];
    await once(socket, "data");
    vi.advanceTimersByTime(2000);
    expect(await answer).toEqual({ type: "mute" });
  },
);

test("a connection that is not established in time is unclear", async () => {
  const resolver = { addresses: () => new Promise<never>(() => undefined) };
  const target = must(parseDialTarget("http://member.test:2379"), () => "the URL is valid");
  expect(await askClientPort(target, false, { timeoutMs: 4, signal: NEVER, resolver })).toEqual({
    type: "unclear",
  });
});

test("stopping the service ends a call, which proves nothing", async () => {
  const stopping = new AbortController();
  const url = await serveGrpc(() => stopping.abort());
  expect(await createAsker(LOOPBACK, stopping.signal).askClientPort(url, false)).toEqual({ type: "unclear" });
});

test("a connection is closed without a reset, even if the server goes on writing", async () => {
  const ending = Promise.withResolvers<unknown>();
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.resume().write("HTTP/1.1 400 Bad Request\r\n");
    socket.on("end", () => socket.write("a", () => setImmediate(() => socket.end("b"))));
    socket.on("error", ending.resolve).on("close", () => ending.resolve("closed"));
  });
  stopClock("setTimeout", "clearTimeout");
  await ask(await listen(server));
  expect(await ending.promise).toBe("closed");
});

test("a lack of file descriptors is our own failure", async () => {
  const resolver = { addresses: () => Promise.reject(createError("EMFILE")) };
  const target = must(parseDialTarget("http://member.test:2379"), () => "the URL is valid");
  await expect(askClientPort(target, false, { timeoutMs: 2000, signal: NEVER, resolver })).rejects.toThrow(
    EnvironmentError,
  );
});

test("a name with several addresses has refused, unless one of them has timed out", () => {
  const fail = (...codes: string[]): Error => new AggregateError(codes.map(createError));
  expect(isRefusal(fail("ENETUNREACH", "ECONNREFUSED"))).toBe(true);
  expect(isRefusal(fail("ECONNREFUSED", "ETIMEDOUT"))).toBe(false);
});

describe("the permit", () => {
  test("keeps the service from a forbidden client port, by address and by name", async () => {
    const accept = vi.fn<(socket: Socket) => void>();
    const url = await serveTcp(accept);
    const named = url.replace("127.0.0.1", "localhost");
    const noAddress = createAsker({ ...LOOPBACK, allowsAddress: () => false });
    const noName = createAsker({ ...LOOPBACK, allowsName: () => false });
    const answers = [
      noAddress.askClientPort(url, false),
      noAddress.askClientPort(named, true),
      noName.askClientPort(named, false),
    ];
    for (const answer of answers) expect(await answer).toEqual({ type: "unclear" });
    expect(accept).not.toHaveBeenCalled();
    expect(await noName.lookUp("localhost")).toBeUndefined();
    expect(await noAddress.lookUp("LocalHost")).toContain("127.0.0.1");
  });

  test("lets an allowed name through, and the request is counted", async () => {
    const url = (await serveGrpc(sendStatus())).replace("127.0.0.1", "localhost");
    const changes: number[] = [];
    const asker = new PeerAsker(LOOPBACK, NEVER, (change) => changes.push(change));
    expect(await asker.askClientPort(url, false)).toMatchObject({ type: "status" });
    expect(changes).toEqual([1, -1]);
  });

  test("leaves peer addresses unasked, and only an allowed name gets an entry among the answers", async () => {
    const url = (await startFakeCluster(1)).members[0]?.peerUrls[0] ?? "";
    const urls = [url, url.replace("127.0.0.1", "localhost")];
    const asker = createAsker({ ...LOOPBACK, allowsAddress: () => false });
    await asker.askForMembers(urls);
    await asker.askForMembers(urls);
    expect(asker).toMatchObject({
      unasked: urls,
      refused: [],
      answers: [{ url: urls[1], failure: expect.any(String) }],
    });
  });
});

test("only a peer address that refuses the connection is listed as refused", async () => {
  const closed = `http://127.0.0.1:${await getFreePort()}`;
  const asker = createAsker();
  await asker.askForMembers([closed, await serveTcp((socket) => socket.end())]);
  expect(asker).toMatchObject({ refused: [closed], unasked: [], answers: { length: 2 } });
});
