/**
 * Everything that outlives its request, and the requests that try to make it keep more than it needs. A `large` request
 * has a long value that the server uses, a `padded` one has bytes that it ignores, and a `repetitive` one has many small
 * parts that grow when they are decoded.
 */

import { randomBytes, randomUUID } from "node:crypto";
import { on, once } from "node:events";
import { expect } from "vitest";
import { frame as frameDnsMessage } from "#discovery/dns/server-tcp.ts";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { Election } from "#etcd-api/proto/gen/election_pb.ts";
import { Health } from "#etcd-api/proto/gen/health_pb.ts";
import { Lock } from "#etcd-api/proto/gen/lock_pb.ts";
import { KV, Lease, Watch, type WatchCreateRequest, WatchRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { Writer } from "#etcd-api/proto/wire.ts";
import { FrameFlag, FrameType, Setting } from "#etcd-api/server/http2/http2.ts";
import { concatBytes } from "#lib/bytes/bytes.ts";
import { block, frame, HELLO, message, settings } from "#test/unit/etcd-api/server/support/frames.ts";
import { FrameLog } from "#test/unit/etcd-api/server/support/raw-client.ts";
import { type Headers, type HoldingClient, type HttpRequest, waitForText } from "./client.ts";
import { startAgent, startNode, startProxy, startService } from "./servers.ts";

/** Creates one long-lived thing. `n` is different each time. */
type Hold = (n: number) => Promise<unknown>;

export interface Shape {
  readonly hold: Hold;
  /** The bytes that a limit counts, which the server may keep in addition to `keptBytesMax`. */
  readonly chargedBytes?: number;
}

export interface Kind {
  readonly name: string;
  readonly keptBytesMax: number;
  readonly prepare: (
    client: HoldingClient,
  ) => Promise<Record<string, Shape | Hold>> | Record<string, Shape | Hold>;
}

const KB = 1000;
/** These nearly fill the service's limits on the head of a request, on a gRPC message and on a body. */
const SERVICE_HEAD = 15 * KB;
const SERVICE_MESSAGE = 16 * KB;
const SERVICE_BODY = 65 * KB;
/** The node accepts more, but this is enough to see. */
const NODE_BYTES = 100 * KB;
const GRPC_HEAD = 60 * KB;

/** HPACK cannot compress this letter. */
const fill = (length: number): string => "X".repeat(length);
const toBase64 = (text: string): string => Buffer.from(text).toString("base64");
const toHexId = (n: number): string => n.toString(16).padStart(16, "a");
export const repeatParameters = (count: number): string =>
  Array.from({ length: count }, (_, n) => `&p${n}=v${n}`).join("");

export function repeatHeaders(count: number): Headers {
  return Object.fromEntries(Array.from({ length: count }, (_, n) => [`x-${n}`, `v${n}`]));
}

/** Appends an unknown field to a message. */
function padMessage(bytes: Uint8Array, length: number): Uint8Array {
  const writer = new Writer();
  writer.bytes(1000, new Uint8Array(length));
  return concatBytes([bytes, writer.finish()]);
}

export function encodeWatch(
  key: string,
  fields: Partial<Omit<WatchCreateRequest, "$typeName">> = {},
): Uint8Array {
  const value = { key: Buffer.from(key), ...fields };
  return encodeMessage(WatchRequestSchema, { requestUnion: { case: "createRequest", value } });
}

export async function createWatch(
  client: HoldingClient,
  request: Uint8Array,
  headers?: Headers,
): Promise<void> {
  const [response] = await once(
    client.startCall(getMethodPath(Watch.method.watch), request, headers),
    "data",
  );
  expect(decodeMessage(Watch.method.watch.output, response.subarray(5))).toMatchObject({
    created: true,
    canceled: false,
  });
}

export async function createToken(
  client: HoldingClient,
  request: Partial<HttpRequest> = {},
): Promise<string> {
  const response = await client.fetch({ method: "POST", path: "/new", ...request });
  return response.slice(response.lastIndexOf("/"));
}

/** The variants of a GET that stays open. Its path must already have a query. */
function varyGet(send: (request: HttpRequest) => Promise<unknown>, request: HttpRequest, headBytes: number) {
  const { path, headers } = request;
  return {
    plain: () => send(request),
    "padded header": () => send({ path, headers: { ...headers, padding: fill(headBytes) } }),
    "padded URL": {
      hold: () => send({ ...request, path: `${path}&padding=${fill(headBytes)}` }),
      chargedBytes: headBytes,
    },
    "padded body": () => send({ ...request, body: fill(12 * KB) }),
    "repetitive headers": () => send({ path, headers: { ...headers, ...repeatHeaders(90) } }),
    "repetitive URL": {
      hold: () => send({ ...request, path: path + repeatParameters(990) }),
      chargedBytes: 10 * KB,
    },
  };
}

/** The variants of a finished request whose connection stays open. */
function varyIdleConnection(
  client: HoldingClient,
  path: string,
  headBytes: number,
  status = 200,
  port?: number,
) {
  const send = (more: Partial<HttpRequest>): Promise<unknown> =>
    client.sendHttp1({ path, ...more }, `HTTP/1.1 ${status}`, port);
  return {
    plain: () => send({}),
    "padded header": () => send({ headers: { padding: fill(headBytes) } }),
    "padded body": () => send({ body: fill(60 * KB) }),
    "repetitive headers": () => send({ headers: repeatHeaders(60) }),
  };
}

/** Opens a gRPC connection whose calls fill the header table again and again, and refer to its entries. */
export async function fillHeaderTables(client: HoldingClient, refills: number): Promise<void> {
  // A POST to /a/b with gRPC's content type, encoded so that it does not change the table.
  const start = Buffer.from("\x83\x86\x04\x04/a/b\x0f\x10\x10application/grpc", "latin1");
  const frames: Buffer[] = [HELLO];
  const addCall = (...parts: Buffer[]): void => {
    const flags = FrameFlag.endHeaders | FrameFlag.endStream;
    frames.push(frame(FrameType.headers, flags, 2 * frames.length - 1, Buffer.concat([start, ...parts])));
  };
  addCall();
  for (let n = 0; n < refills; n++) {
    // RFC 7541 §6.2.1: the header "a" with a value of 4,000 bytes, which replaces the previous one in the table.
    addCall(Buffer.from("4001617fa11e", "hex"), Buffer.from(randomBytes(2000).toString("hex")));
    // 0xbe refers to that header, and 0x90 to one in the static table.
    addCall(Buffer.of(0xbe), Buffer.alloc(n, 0x90));
  }
  const socket = client.connect();
  const log = new FrameLog();
  socket.on("data", (bytes: Buffer) => log.read(bytes)).write(Buffer.concat(frames));
  while (!log.seen.some(({ streamId }) => streamId === 2 * frames.length - 3)) await once(socket, "data");
}

/** Asks for a name that the zone lacks. `paddingBytes` go into an EDNS option (RFC 7830). */
async function queryDns(client: HoldingClient, n: number, paddingBytes: number, rest = ""): Promise<void> {
  const question = Buffer.from(`\x10${toHexId(n)}\x09discovery\x08internal\0\0\x01\0\x01`);
  const option = Buffer.from("00002904d0000000000000000c0000", "hex");
  option.writeUInt16BE(paddingBytes + 4, 9);
  option.writeUInt16BE(paddingBytes, 13);
  const header = Buffer.from("000100000001000000000001", "hex");
  const query = frameDnsMessage(Buffer.concat([header, question, option, Buffer.alloc(paddingBytes)]));
  const socket = client.connect(client.server.otherPort);
  socket.write(Buffer.concat([query, Buffer.from(rest)]));
  await waitForText(socket, toHexId(n));
}

const SERVICE_KINDS: readonly Kind[] = [
  {
    name: "v3 watch with its stream",
    keptBytesMax: 10 * KB,
    prepare(client) {
      const key = "/_etcd/registry/token/members/";
      const large = encodeWatch(key + fill(990), { rangeEnd: Buffer.from(`${key}Y${fill(990)}`) });
      const filters = Array.from({ length: SERVICE_MESSAGE }, () => 1 as const);
      return {
        plain: () => createWatch(client, encodeWatch(key)),
        large: () => createWatch(client, large),
        padded: () => createWatch(client, padMessage(encodeWatch(key), SERVICE_MESSAGE)),
        repetitive: () => createWatch(client, encodeWatch(key, { filters })),
        "padded header": () => createWatch(client, encodeWatch(key), { padding: fill(SERVICE_HEAD) }),
        "repetitive headers": () => createWatch(client, encodeWatch(key), repeatHeaders(350)),
      };
    },
  },
  {
    name: "idle HTTP/1.1 connection",
    keptBytesMax: 12 * KB,
    prepare: (client) => varyIdleConnection(client, "/version", SERVICE_HEAD),
  },
  {
    name: "idle gRPC connection",
    keptBytesMax: 30 * KB,
    prepare: (client) => ({
      plain: () => fillHeaderTables(client, 0),
      repetitive: () => fillHeaderTables(client, 64),
    }),
  },
  {
    name: "DNS connection with its cached answer",
    keptBytesMax: 10 * KB,
    prepare: (client) => ({
      plain: (n) => queryDns(client, n, 0),
      padded: (n) => queryDns(client, n, SERVICE_BODY),
      "padded, then one more byte": (n) => queryDns(client, n, SERVICE_BODY, "\0"),
    }),
  },
  {
    name: "token with a member, a refusal and its client's entries",
    keptBytesMax: 10 * KB,
    prepare(client) {
      const use = async (
        n: number,
        padding: { url?: string; body?: string; header?: string },
      ): Promise<void> => {
        const { url = "", body = "", header = "" } = padding;
        const address = `100.${100 + (n >> 7)}.${100 + (n & 127)}.100`;
        const headers = { "x-forwarded-for": `${header},${address}`, "idempotency-key": randomUUID() };
        const token = await createToken(client, { headers, body: `label=the-label-of-token-${n}${body}` });
        const register = (id: number, status: number): Promise<string> => {
          const value = `value=the-name-of-a-member=http://10.0.0.1:2380${body}`;
          return client.fetch(
            { method: "PUT", path: `${token}/${toHexId(id)}?${url}`, headers, body: value },
            status,
          );
        };
        await register(1, 201);
        await register(2, 400);
      };
      return {
        plain: (n) => use(n, {}),
        "padded header": (n) => use(n, { header: fill(SERVICE_HEAD) }),
        "padded URL": (n) => use(n, { url: fill(SERVICE_HEAD) }),
        "padded body": (n) => use(n, { body: `&${fill(SERVICE_BODY)}` }),
        "repetitive body": (n) => use(n, { body: repeatParameters(1000) }),
      };
    },
  },
  {
    name: "custom token",
    keptBytesMax: 6 * KB,
    prepare(client) {
      const create = (n: number, url: string, body: string): Promise<string> => {
        const path = `/v2/keys/custom-${toHexId(n)}/_config/size?${url}`;
        return client.fetch(
          { method: "PUT", path, body: `value=3&label=the-label-of-token-${n}&${body}` },
          201,
        );
      };
      return {
        plain: (n) => create(n, "", ""),
        "padded URL": (n) => create(n, fill(SERVICE_HEAD), ""),
        "padded body": (n) => create(n, "", fill(SERVICE_BODY)),
      };
    },
  },
];

const post = (client: HoldingClient, path: string, fields: object, headers: Headers = {}): Promise<string> =>
  client.fetch({ method: "POST", path, headers, body: JSON.stringify(fields) });

/** Returns a function that starts a call. The client has settled when the node has a watcher for each such call. */
async function countWatchers(client: HoldingClient): Promise<(start: () => unknown) => Promise<void>> {
  const waitFor = async (watchers: number): Promise<void> => {
    const readWatchers = async (): Promise<string | undefined> => {
      const response = await fetch(`http://127.0.0.1:${client.server.port}/metrics`);
      return /^etcd_debugging_mvcc_watcher_total (\d+)/m.exec(await response.text())?.[1];
    };
    await expect.poll(readWatchers).toBe(String(watchers));
  };
  let watchers = 0;
  client.settle = () => waitFor(watchers);
  await client.settle();
  return async (start) => {
    await start();
    watchers++;
  };
}

/** The variants of a watch whose request is JSON. */
function varyJsonWatch(send: (request: HttpRequest) => Promise<unknown>) {
  const watch = (fields: object, more: Partial<HttpRequest> = {}): Promise<unknown> => {
    const body = JSON.stringify({ create_request: { key: toBase64("key"), ...fields } });
    return send({ method: "POST", path: "/v3/watch", body, ...more });
  };
  return {
    plain: () => watch({}),
    large: { hold: (n: number) => watch({ key: toBase64(n + fill(NODE_BYTES)) }), chargedBytes: NODE_BYTES },
    padded: () => watch({ padding: fill(NODE_BYTES) }),
    repetitive: () => watch({ filters: Array.from({ length: 2000 }, () => 1) }),
    "padded header": () => watch({}, { headers: { padding: fill(NODE_BYTES) } }),
    "padded URL": () => watch({}, { path: `/v3/watch?${fill(NODE_BYTES)}` }),
    "repetitive headers": () => watch({}, { headers: repeatHeaders(1900) }),
  };
}

/** Opens a range stream on a connection that never lets the node send. */
async function stallRangeStream(client: HoldingClient, request: Uint8Array): Promise<void> {
  const path = getMethodPath(KV.method.rangeStream);
  const head = block([
    ":method",
    "POST",
    ":scheme",
    "http",
    ":path",
    path,
    "content-type",
    "application/grpc",
  ]);
  const body = message(request);
  const socket = client.connect();
  const log = new FrameLog();
  socket.on("data", (bytes: Buffer) => log.read(bytes));
  socket.write(Buffer.concat([HELLO, settings([Setting.initialWindowSize, 0])]));
  socket.write(frame(FrameType.headers, FrameFlag.endHeaders, 1, head));
  for (let at = 0; at < body.length; at += 16 * KB)
    socket.write(frame(FrameType.data, 0, 1, body.subarray(at, at + 16 * KB)));
  socket.write(frame(FrameType.data, FrameFlag.endStream, 1));
  while (!log.seen.some(({ type }) => type === "headers")) await once(socket, "data");
}

const NODE_KINDS: readonly Kind[] = [
  {
    name: "v3 watch over gRPC",
    keptBytesMax: 10 * KB,
    prepare(client) {
      const filters = Array.from({ length: NODE_BYTES }, () => 1 as const);
      return {
        plain: () => createWatch(client, encodeWatch("key")),
        large: {
          hold: (n) => createWatch(client, encodeWatch(n + fill(NODE_BYTES))),
          chargedBytes: NODE_BYTES,
        },
        padded: () => createWatch(client, padMessage(encodeWatch("key"), NODE_BYTES)),
        repetitive: () => createWatch(client, encodeWatch("key", { filters })),
        "padded header": () => createWatch(client, encodeWatch("key"), { padding: fill(GRPC_HEAD) }),
        "repetitive headers": () => createWatch(client, encodeWatch("key"), repeatHeaders(1400)),
      };
    },
  },
  {
    name: "v3 watch over the gateway",
    keptBytesMax: 25 * KB,
    prepare: (client) => varyJsonWatch((request) => client.sendHttp1(request, '"created":true')),
  },
  {
    name: "v3 watch over a WebSocket",
    keptBytesMax: 25 * KB,
    prepare: (client) =>
      varyJsonWatch(async (request) => once(await client.sendWebSocket(request), "message")),
  },
  {
    name: "v2 watch",
    keptBytesMax: 20 * KB,
    prepare(client) {
      const send = (request: HttpRequest): Promise<unknown> => client.sendHttp1(request, "HTTP/1.1 200");
      return {
        ...varyGet(send, { path: "/v2/keys/the-name-of-a-key?wait=true" }, NODE_BYTES),
        large: {
          hold: (n) => send({ path: `/v2/keys/${n}${fill(NODE_BYTES)}?wait=true` }),
          chargedBytes: NODE_BYTES,
        },
      };
    },
  },
  {
    name: "live status page",
    keptBytesMax: 25 * KB,
    prepare(client) {
      const request = { path: "/ui/?a", headers: { accept: "text/event-stream" } };
      const { plain, ...others } = varyGet(
        (each) => client.sendHttp1(each, "event: change"),
        request,
        NODE_BYTES,
      );
      // A node has at most 100 live pages.
      return { plain, "padded header": others["padded header"] };
    },
  },
  {
    name: "lease keep-alive stream",
    keptBytesMax: 8 * KB,
    prepare(client) {
      const request = encodeMessage(Lease.method.leaseKeepAlive.input, { ID: 1n });
      const renew = (bytes: Uint8Array) =>
        once(client.startCall(getMethodPath(Lease.method.leaseKeepAlive), bytes), "data");
      return { plain: () => renew(request), padded: () => renew(padMessage(request, NODE_BYTES)) };
    },
  },
  {
    name: "health watch",
    keptBytesMax: 8 * KB,
    prepare(client) {
      const watch = (service: string) =>
        once(
          client
            .startCall(
              getMethodPath(Health.method.watch),
              encodeMessage(Health.method.watch.input, { service }),
            )
            .end(),
          "data",
        );
      return { plain: () => watch(""), large: () => watch(fill(NODE_BYTES)) };
    },
  },
  {
    name: "lock waiter",
    keptBytesMax: 25 * KB,
    async prepare(client) {
      const wait = await countWatchers(client);
      const lock = (name: string, padding: number): Promise<void> => {
        const request = padMessage(
          encodeMessage(Lock.method.lock.input, { name: Buffer.from(name), lease: 1n }),
          padding,
        );
        return wait(() => client.startCall(getMethodPath(Lock.method.lock), request).end());
      };
      const json = { name: toBase64("plain"), lease: 1, padding: fill(NODE_BYTES) };
      const overGateway = { method: "POST", path: "/v3/lock/lock", body: JSON.stringify(json) };
      await post(client, "/v3/lease/grant", { ID: 1, TTL: 1000 });
      for (const name of ["plain", fill(50 * KB)])
        await post(client, "/v3/kv/put", { key: toBase64(`${name}/0`) });
      await post(client, "/v3/kv/put", { key: toBase64("held/0"), value: toBase64(fill(NODE_BYTES)) });
      return {
        plain: () => lock("plain", 0),
        large: { hold: () => lock(fill(50 * KB), 0), chargedBytes: 600 * KB },
        padded: () => lock("plain", 100 * KB),
        "padded, over the gateway": () =>
          wait(() => void client.sendHttp1(overGateway, "never").catch(() => undefined)),
        "padded, over a WebSocket": () => wait(() => client.sendWebSocket(overGateway)),
        "plain, behind a large value": () => lock("held", 0),
      };
    },
  },
  {
    name: "election candidate",
    keptBytesMax: 25 * KB,
    async prepare(client) {
      const wait = await countWatchers(client);
      const campaign = (value: string, padding: number): Promise<void> => {
        const fields = { name: Buffer.from(`e${value.length}`), lease: 2n, value: Buffer.from(value) };
        const request = padMessage(encodeMessage(Election.method.campaign.input, fields), padding);
        return wait(() => client.startCall(getMethodPath(Election.method.campaign), request).end());
      };
      await post(client, "/v3/lease/grant", { ID: 2, TTL: 1000 });
      for (const key of ["e0/0", `e${50 * KB}/0`]) await post(client, "/v3/kv/put", { key: toBase64(key) });
      return {
        plain: () => campaign("", 0),
        large: { hold: () => campaign(fill(50 * KB), 0), chargedBytes: 300 * KB },
        padded: () => campaign("", 100 * KB),
      };
    },
  },
  {
    name: "election observer",
    keptBytesMax: 20 * KB,
    async prepare(client) {
      const wait = await countWatchers(client);
      const observe = (name: string, padding: number, responseBytes = 0): Promise<void> => {
        const request = padMessage(
          encodeMessage(Election.method.observe.input, { name: Buffer.from(name) }),
          padding,
        );
        return wait(async () => {
          const stream = client.startCall(getMethodPath(Election.method.observe), request).end();
          let received = 0;
          stream.resume();
          // Unsent bytes would count as kept.
          if (responseBytes === 0) return;
          for await (const [chunk] of on(stream, "data")) {
            received += chunk.length;
            if (received >= responseBytes) return;
          }
        });
      };
      await post(client, "/v3/kv/put", { key: toBase64("led/0"), value: toBase64(fill(NODE_BYTES)) });
      return {
        plain: () => observe("plain", 0),
        large: { hold: () => observe(fill(50 * KB), 0), chargedBytes: 300 * KB },
        padded: () => observe("plain", NODE_BYTES),
        "plain, of a large value": () => observe("led", 0, NODE_BYTES),
      };
    },
  },
  {
    name: "unread range stream with its first part",
    keptBytesMax: 545 * KB,
    async prepare(client) {
      for (let n = 0; n < 20; n++)
        await post(client, "/v3/kv/put", { key: toBase64(`k${n}`), value: toBase64(fill(50 * KB)) });
      const request = encodeMessage(KV.method.rangeStream.input, {
        key: Buffer.from("k"),
        rangeEnd: Buffer.from("l"),
      });
      return {
        plain: () => stallRangeStream(client, request),
        padded: () => stallRangeStream(client, padMessage(request, 60 * KB)),
      };
    },
  },
  {
    name: "stored key",
    keptBytesMax: 8 * KB,
    prepare(client) {
      const putV2 = (n: number, padding: string): Promise<string> =>
        client.fetch(
          {
            method: "PUT",
            path: `/v2/keys/${toHexId(n)}?${padding}`,
            body: `value=${toHexId(n)}&${padding}`,
          },
          201,
        );
      const putV3 = async (n: number, paddingBytes: number): Promise<void> => {
        const key = Buffer.from(toHexId(n));
        const request = encodeMessage(KV.method.put.input, { key, value: key });
        const stream = client
          .startCall(getMethodPath(KV.method.put), padMessage(request, paddingBytes))
          .end();
        await once(stream, "data");
        client.countClosed();
      };
      return {
        "plain, v2": (n) => putV2(n, ""),
        "padded, v2": (n) => putV2(n, fill(NODE_BYTES)),
        "plain, v3": (n) => putV3(n, 0),
        "padded, v3": (n) => putV3(n, NODE_BYTES),
      };
    },
  },
  {
    name: "idle HTTP/1.1 connection",
    keptBytesMax: 12 * KB,
    prepare: (client) => varyIdleConnection(client, "/version", NODE_BYTES),
  },
  // This comes last, because it enables authentication.
  {
    name: "auth token",
    keptBytesMax: 8 * KB,
    async prepare(client) {
      const root = { name: "root", password: "secret" };
      await post(client, "/v3/auth/user/add", root);
      await post(client, "/v3/auth/user/grant", { user: "root", role: "root" });
      await post(client, "/v3/auth/enable", {});
      const use = async (padding: string): Promise<void> => {
        const [, token] = /"token":"([^"]+)"/.exec(await post(client, "/v3/auth/authenticate", root)) ?? [];
        const headers = { cookie: `token=${token}; padding=${padding}` };
        const webSocket = await client.sendWebSocket({
          path: "/v3/kv/range",
          headers,
          body: '{"key":"YQ=="}',
        });
        const [[response]] = await Promise.all([once(webSocket, "message"), once(webSocket, "close")]);
        expect(String(response)).toContain("revision");
        client.countClosed();
      };
      return { plain: () => use(""), "padded cookie": () => use(fill(NODE_BYTES)) };
    },
  },
];

const PROXY_KINDS: readonly Kind[] = [
  {
    name: "forwarded watch",
    keptBytesMax: 40 * KB,
    prepare(client) {
      const shapes = varyJsonWatch((request) => client.sendHttp1(request, '"created":true'));
      return {
        plain: shapes.plain,
        padded: shapes.padded,
        // The request to the member has its own copy of the headers.
        "padded header": { hold: shapes["padded header"], chargedBytes: 2 * NODE_BYTES },
        "padded, over gRPC": () => createWatch(client, padMessage(encodeWatch("key"), NODE_BYTES)),
      };
    },
  },
];

/** These bounds have more room, because an agent is busy with its own checks during the measurements. */
const AGENT_KINDS: readonly Kind[] = [
  {
    name: "idle connection to its port",
    keptBytesMax: 35 * KB,
    prepare: (client) => varyIdleConnection(client, "/v1/ping", 7 * KB, 403),
  },
  {
    name: "idle connection to its status port",
    keptBytesMax: 25 * KB,
    prepare: (client) => varyIdleConnection(client, "/", 7 * KB, 404, client.server.otherPort),
  },
];

export const PROGRAMS = [
  { program: "service", start: startService, kinds: SERVICE_KINDS },
  { program: "node", start: startNode, kinds: NODE_KINDS },
  { program: "proxy", start: startProxy, kinds: PROXY_KINDS },
  { program: "agent", start: startAgent, kinds: AGENT_KINDS },
];
