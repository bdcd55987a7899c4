/** Tests the slots over real sockets, because only there does a body arrive in parts, or a client disconnect. */
import { expect, onTestFinished, test, vi } from "vitest";
import { planMemory } from "#discovery/config/memory-plan.ts";
import { ActivityView } from "#discovery/http/browser/activity-view.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { KV, Watch } from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { LazyDocumentation } from "#net/web/lazy-documentation.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { openClient } from "#test/unit/discovery/http/http2-client.ts";
import { formatRegistration, openServer } from "#test/unit/discovery/http/socket.ts";
import { message } from "#test/unit/etcd-api/server/support/frames.ts";

const OFTEN = { interval: 2 };
const PADDING = "x".repeat(9000);

/** One network gets one slot of each size, and leaves one for the others. */
async function serve() {
  const memory = { ...planMemory(), slots: { small: 2, medium: 2, large: 2 } };
  const server = await openServer({ memory, trustProxy: ["127.0.0.1"] });
  const send = async (text: string) => {
    const wire = await server.connect();
    wire.write(text);
    return wire;
  };
  const get = (path: string, headers = "") => send(`GET ${path} HTTP/1.1\r\nHost: q\r\n${headers}\r\n`);
  const expectReady = async (headers?: string) =>
    expect(await (await get("/readyz", headers)).waitFor(/\r\n\r\n/)).toContain("200 OK");
  return { ...server, send, get, expectReady, path: await server.createToken() };
}

/** Makes all reads of the registry wait until `thaw` is called. */
function freezeReads({ registry }: Awaited<ReturnType<typeof serve>>) {
  const { promise, resolve: thaw } = Promise.withResolvers<void>();
  const read = registry.read.bind(registry);
  const spy = vi.spyOn(registry, "read").mockImplementation((...args) => promise.then(() => read(...args)));
  onTestFinished(() => thaw());
  return { thaw, countReads: () => spy.mock.calls.length };
}

test("a network's excess requests wait for the store, while another network is served", async () => {
  const server = await serve();
  const { thaw, countReads } = freezeReads(server);
  const wires = await Promise.all([1, 2, 3].map(() => server.get(server.path)));
  await expect.poll(() => server.slots.delayedCounts, OFTEN).toEqual({ small: 2, medium: 0, large: 0 });
  await server.expectReady("X-Forwarded-For: 192.0.2.1\r\n");
  expect(countReads()).toBe(1);
  thaw();
  await Promise.all(wires.map((wire) => wire.waitFor(/200 OK/)));
});

test.for([
  ["URL", `?${PADDING} HTTP/1.1\r\nHost: q\r\n\r\n`],
  ["header", ` HTTP/1.1\r\nHost: q\r\nCookie: ${PADDING}\r\n\r\n`],
  ["body", ` HTTP/1.1\r\nHost: q\r\nContent-Length: 9000\r\n\r\n${PADDING}`],
  ["chunk", ` HTTP/1.1\r\nHost: q\r\nTransfer-Encoding: chunked\r\n\r\n2328\r\n${PADDING}\r\n0\r\n\r\n`],
])("requests with a long %s take large slots, and leave the others free", async ([, rest]) => {
  const server = await serve();
  freezeReads(server);
  await Promise.all([1, 2].map(() => server.send(`DELETE ${server.path}${rest}`)));
  await expect.poll(() => server.slots.delayedCounts, OFTEN).toEqual({ small: 0, medium: 0, large: 1 });
  await server.expectReady();
  await server.expectReady(`Padding: ${"x".repeat(5000)}\r\n`);
});

test("an unfinished body, a long poll and a live page hold no slot", async () => {
  const { send, get, path, expectReady } = await serve();
  const registration = formatRegistration(`${path}/abc`, "m1=http://10.0.0.1:2380");
  const member = await send(registration.slice(0, -1));
  const poll = await get(`${path}?wait=true`);
  await poll.waitFor(/200 OK/);
  await (await get(path, "Accept: text/event-stream\r\n")).waitFor(/event: change/);
  await expectReady();
  member.write(registration.slice(-1));
  expect(await poll.waitFor(/"create".*\}/)).toContain("m1=");
});

test.for([
  ["/status", () => vi.spyOn(ActivityView, "open")],
  ["/docs/", () => vi.spyOn(LazyDocumentation.prototype, "respond")],
] as const)("a request for %s holds no slot while its page is being prepared", async ([path, spyOn]) => {
  const { get, expectReady } = await serve();
  const prepare = spyOn().mockReturnValue(new Promise<never>(() => undefined));
  await get(path);
  await expect.poll(() => prepare.mock.calls.length, OFTEN).toBe(1);
  await expectReady();
});

test("a founder's poll holds no slot while it pauses after a failure of the store", async () => {
  const { get, path, discovery, expectReady } = await serve();
  const failed = Promise.withResolvers<void>();
  vi.spyOn(discovery, "confirm").mockImplementation(() => {
    failed.resolve();
    return Promise.reject(new EnvironmentError("disk_full", "the disk is full"));
  });
  stopClock("setTimeout", "clearTimeout");
  const poll = await get(`${path}/abc?wait=true&waitIndex=3`);
  await failed.promise;
  await expectReady();
  expect(poll.text()).toBe("");
});

test("an excessive declared length gets 413 before any of the body has arrived", async () => {
  const wire = await (await serve()).send("POST /new HTTP/1.1\r\nHost: q\r\nContent-Length: 65537\r\n\r\n");
  expect(await wire.closed).toMatch(/^HTTP\/1.1 413 .*longer than 65536 bytes/s);
});

test("a disconnect removes a waiting request, but does not free a running handler's slot", async () => {
  const server = await serve();
  const { thaw, countReads } = freezeReads(server);
  for (let sent = 1; sent <= 3; sent++) {
    const { socket } = await server.get(`/${"0".repeat(32)}`);
    await expect.poll(() => countReads() + server.slots.delayedCounts.small, OFTEN).toBe(sent);
    socket.resetAndDestroy();
    await expect.poll(() => server.latestSocket().closed, OFTEN).toBe(true);
  }
  await expect
    .poll(() => server.logged.filter((line) => line.includes('"status":503')), OFTEN)
    .toHaveLength(2);
  thaw();
  await server.expectReady();
  expect(countReads()).toBe(1);
});

const key = Buffer.from("/_etcd/registry/custom/members/abc");
const createRequest = { case: "createRequest", value: { key } } as const;

test.for([
  [getMethodPath(KV.method.put), encodeMessage(KV.method.put.input, { key })],
  [getMethodPath(KV.method.range), encodeMessage(KV.method.range.input, { key })],
  [
    getMethodPath(Watch.method.watch),
    encodeMessage(Watch.method.watch.input, { requestUnion: createRequest }),
  ],
] as const)("cancelled calls of %s do not pile up at a frozen store", async ([path, request]) => {
  const server = await serve();
  const { thaw, countReads } = freezeReads(server);
  for (let sent = 1; sent <= 3; sent++) {
    const { send, session } = openClient(server.url);
    const { stream, answer } = send("POST", path, null, { "content-type": "application/grpc" });
    stream.end(message(request));
    await expect.poll(() => countReads() + server.slots.delayedCounts.small, OFTEN).toBe(sent);
    stream.close();
    await answer;
    // The service has seen the cancellation once it answers a later frame.
    await new Promise((resolve) => session.ping(resolve));
  }
  thaw();
  await server.expectReady();
  expect(countReads()).toBe(1);
});
