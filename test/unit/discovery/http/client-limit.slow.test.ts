/** One client's share of the service: what it may have open, and how many members it may register. */

import { once } from "node:events";
import { constants } from "node:http2";
import { connect, type Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { TokenWatchStream } from "#discovery/v3/watch-stream.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { utf8, V3TestClient } from "#test/unit/discovery/v3/client.ts";
import { fakeConnection, openHarness, readRejection } from "./harness.ts";
import { openClient } from "./http2-client.ts";
import { openServer } from "./socket.ts";

/** Connects from `localAddress`. Each address in 127.0.0.0/8 counts as a separate client. */
function connectFrom(localAddress: string, port: number): Socket {
  const socket = connect({ port, host: "127.0.0.1", localAddress });
  socket.on("error", () => undefined);
  onTestFinished(() => {
    socket.destroy();
  });
  return socket;
}

/** Sends a request. Returns the first line of the response, or undefined if the server closes the connection. */
async function sendRequest(socket: Socket): Promise<string | undefined> {
  return new Promise((resolve) => {
    socket.once("data", (data) => resolve(data.toString().split("\r\n", 1)[0]));
    if (socket.closed) resolve(undefined);
    socket.once("close", () => resolve(undefined));
    socket.write("GET /version HTTP/1.1\r\nHost: q\r\n\r\n");
  });
}

test("a client at its connection limit is rejected until it closes one, and others are unaffected", async () => {
  const { port } = await openServer({ clientLimit: 2 });
  const first = connectFrom("127.0.0.2", port);
  expect(await sendRequest(first)).toBe("HTTP/1.1 200 OK");
  expect(await sendRequest(connectFrom("127.0.0.2", port))).toBe("HTTP/1.1 200 OK");
  expect(await sendRequest(connectFrom("127.0.0.2", port))).toBeUndefined();
  expect(await sendRequest(connectFrom("127.0.0.3", port))).toBe("HTTP/1.1 200 OK");
  first.destroy();
  await expect
    .poll(() => sendRequest(connectFrom("127.0.0.2", port)), { interval: 5 })
    .toBe("HTTP/1.1 200 OK");
});

test("the addresses of an IPv6 /48 or an IPv4 /24 share ten times --client-limit", async () => {
  let client = "";
  const clients = {
    getDirectAddress: () => client,
    getForwardedAddress: () => undefined,
    getForwardedCallAddress: () => undefined,
  };
  const { port } = await openServer({ clientLimit: 1 }, { clients });
  const sendAs = (address: string, socket = connectFrom("127.0.0.1", port)): Promise<string | undefined> => {
    client = address;
    return sendRequest(socket);
  };
  const first = connectFrom("127.0.0.1", port);
  expect(await sendAs("2001:db8:1::1", first)).toBe("HTTP/1.1 200 OK");
  for (let at = 1; at < 10; at++) expect(await sendAs(`2001:db8:1:${at}00::1`)).toBe("HTTP/1.1 200 OK");
  expect(await sendAs("2001:db8:1:ffff::1")).toBeUndefined();
  expect(await sendAs("2001:db8:2::1")).toBe("HTTP/1.1 200 OK");
  for (let at = 1; at <= 10; at++) expect(await sendAs(`192.0.2.${at}`)).toBe("HTTP/1.1 200 OK");
  expect(await sendAs("192.0.2.11")).toBeUndefined();
  first.destroy();
  await expect.poll(() => sendAs("2001:db8:1:ffff::1"), { interval: 5 }).toBe("HTTP/1.1 200 OK");
});

test("a trusted proxy is exempt from --client-limit, but the clients behind it are not", async () => {
  const harness = await openServer({ clientLimit: 1, trustProxy: ["127.0.0.2"] });
  for (const socket of [1, 2, 3].map(() => connectFrom("127.0.0.2", harness.port)))
    expect(await sendRequest(socket)).toBe("HTTP/1.1 200 OK");

  const path = await harness.createToken();
  const poll = async (client: string): Promise<Response> =>
    harness.app.request(
      `${path}?wait=true&waitIndex=3`,
      {},
      fakeConnection("127.0.0.2", { "x-forwarded-for": client }),
    );
  const waiting = await poll("192.0.2.7");
  expect(waiting.status).toBe(200);
  const tooMany = await poll("192.0.2.7");
  expect(tooMany.headers.get("retry-after")).toBe("2");
  expect(await readRejection(tooMany)).toMatchObject({
    status: 503,
    cause: "too many long polls and watches from your address (--client-limit); try again later",
  });
  expect((await poll("192.0.2.8")).status).toBe(200);
  await waiting.body?.cancel();
  expect((await poll("192.0.2.7")).status).toBe(200);
});

test("a long poll whose event already exists is answered even at the client limit", async () => {
  const { app, createToken, put } = await openHarness({ clientLimit: 1 });
  const path = await createToken();
  const from = fakeConnection("10.0.0.1");
  await app.request(`${path}?wait=true&waitIndex=9`, {}, from);
  expect((await put(`${path}/a1`, "m1=http://10.0.0.1:2380", from)).status).toBe(201);
  const own = await app.request(`${path}/a1?wait=true&waitIndex=3`, {}, from);
  expect([own.status, await own.text()]).toEqual([200, expect.stringContaining("m1=")]);
});

test("HTTP/2 requests count against the client limit across all of a client's connections", async () => {
  const { url, port } = await openServer({ clientLimit: 3 });
  const [one, two] = [1, 2].map(() =>
    openClient(url, { createConnection: () => connectFrom("127.0.0.2", port) }),
  );
  const open = [1, 2, 3].map(() => one?.send("POST", "/new", null));
  await one?.request("GET", "/version");
  expect((await two?.request("GET", "/version"))?.resetCode).toBe(constants.NGHTTP2_REFUSED_STREAM);
  expect((await openClient(url).request("GET", "/version")).status).toBe(200);
  for (const sent of open) sent?.stream.end("size=3");
  for (const sent of open) expect((await sent?.answer)?.status).toBe(200);
  expect((await two?.request("GET", "/version"))?.status).toBe(200);
});

test("a gRPC stream beyond the client limit is reported with its sender", async () => {
  const onClientLimit = vi.fn<(of: string, ip: string) => void>();
  const client = new V3TestClient((await openServer({ clientLimit: 1 }, { onClientLimit })).url);
  client.watch();
  await client.watch().ended;
  expect(onClientLimit).toHaveBeenCalledWith("polls", "127.0.0.1");
});

test("a watch beyond the client limit ends with UNAVAILABLE", async () => {
  const harness = await openServer({ clientLimit: 1, trustProxy: ["127.0.0.1"] });
  const client = new V3TestClient(harness.url);
  const folder = `/_etcd/registry${await harness.createToken()}`;
  const value = {
    key: utf8(`${folder}/members`),
    rangeEnd: utf8(`${folder}/membert`),
  };
  const first = client.watch();
  const second = client.watch();
  first.send({ case: "createRequest", value });
  expect(await first.next()).toMatchObject({ created: true });
  second.send({ case: "createRequest", value });
  expect(await second.ended).toMatch(/^14 too many long polls and watches from your address/);
});

test("a watch beyond the client limit is forgotten as soon as it is cancelled", async () => {
  const { url, polls } = await openServer();
  const add = vi.spyOn(polls, "add").mockReturnValue(undefined);
  const fail = vi.spyOn(TokenWatchStream.prototype, "fail");
  const { send, session } = openClient(url);
  stopClock("setTimeout", "clearTimeout");
  const { stream, answer } = send("POST", "/etcdserverpb.Watch/Watch", null, {
    "content-type": "application/grpc",
  });
  await once(session, "connect");
  while (add.mock.calls.length === 0) await new Promise((resolve) => session.settings({}, resolve));
  stream.close();
  await answer;
  await new Promise((resolve) => session.settings({}, resolve));
  vi.advanceTimersByTime(2000);
  expect(fail).not.toHaveBeenCalled();
});

test("a page's event stream beyond the client limit ends at once", async () => {
  const { app, createToken, polls } = await openHarness({ clientLimit: 1 });
  const path = await createToken();
  const openEventStream = async (): Promise<Response> =>
    app.request(path, { headers: { accept: "text/event-stream" } }, fakeConnection("10.0.0.1"));
  const first = await openEventStream();
  expect(await (await openEventStream()).text()).toBe("");
  expect(polls.size).toBe(1);
  await first.body?.cancel();
  expect(polls.size).toBe(0);
});

test("in a full registry, new tokens and proxies get 429 or RESOURCE_EXHAUSTED, and /health warns", async () => {
  const harness = await openServer({ storageBytesMax: 40_000 });
  const path = await harness.createToken("?size=1");
  let response = await harness.app.request("/new");
  for (let n = 0; n < 20 && response.ok; n++) response = await harness.app.request("/new");
  expect([response.status, response.headers.get("retry-after")]).toEqual([429, "60"]);
  const health = await harness.app.request("/health");
  expect([health.status, health.headers.get("x-quorate-warning")]).toEqual([
    200,
    (await response.text()).trim(),
  ]);
  expect(await (await harness.app.request("/metrics")).text()).toContain(
    'quorate_storage_refusals_total{of="total"} 1',
  );

  const put = (n: number): Promise<Response> =>
    harness.put(`${path}/a${n}`, `m${n}=http://10.0.0.${n}:2380`, fakeConnection("10.0.0.1"));
  expect((await put(1)).status).toBe(201);
  expect(await readRejection(await put(2))).toMatchObject({
    status: 429,
    cause: expect.stringContaining("--storage-limit"),
  });
  const client = new V3TestClient(harness.url);
  expect(
    await client.catchStatus(client.put(`/_etcd/registry${path}/members/b1`, "m3=http://10.0.0.3:2380")),
  ).toMatch(/^8 the registry is nearly full/);
});
