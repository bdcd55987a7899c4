/** v2 watches on real connections: when their headers are sent, what ends them, and that they are cleaned up. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { type Served, serveApi } from "./support/serve.ts";

/** The length of the tail that is kept of a large response. */
const TAIL = 20_000;

/** A connection that collects bytes as they arrive. */
class Wire {
  readonly socket: Socket;
  #chunks: string[] = [];
  #tail = "";
  #wake: () => void = () => undefined;

  constructor(port: number) {
    this.socket = connect(port, "127.0.0.1");
    this.socket.setEncoding("utf8").on("data", (chunk: string) => {
      this.#chunks.push(chunk);
      this.#tail = (this.#tail + chunk).slice(-TAIL);
      this.#wake();
    });
    this.socket.on("close", () => this.#wake());
    onTestFinished(() => {
      this.socket.destroy();
    });
  }

  get(target: string): void {
    this.#chunks = [];
    this.#tail = "";
    this.socket.write(`GET /v2/keys${target} HTTP/1.1\r\nHost: x\r\n\r\n`);
  }

  /** Waits until the end of the received data matches. Returns everything that has arrived since the request. */
  async waitFor(pattern: RegExp): Promise<string> {
    while (!pattern.test(this.#tail)) {
      if (this.socket.destroyed) throw new Error(`closed without ${pattern}: ${this.#tail}`);
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    return this.#chunks.join("");
  }
}

const countWatchers = ({ node }: Served): number => node.store.metrics.watchers;
const FOREVER = { expiration: undefined, refresh: false };
const set = ({ node }: Served, path: string, value: string): void => {
  node.store.set(`/1${path}`, false, value, FOREVER, 0n);
};

/** Waits until no watcher is left. The server only notices the end of a watch in a later turn of the event loop. */
async function waitForNoWatchers(served: Served): Promise<void> {
  for (let turn = 0; countWatchers(served) > 0; turn++) {
    if (turn > 1000) throw new Error("a watch stays behind");
    await new Promise((resolve) => setImmediate(resolve));
  }
}

test("a v2 watch sends its headers at once and ends after the first event", async () => {
  const served = await serveApi();
  const wire = new Wire(served.port);
  wire.get("/a?wait=true");
  const head = await wire.waitFor(/\r\n\r\n/);
  expect(head).toContain("HTTP/1.1 200 OK\r\n");
  expect(head).toContain("X-Etcd-Index: 3\r\n");
  expect(head).toContain("Transfer-Encoding: chunked\r\n");
  expect(head).toContain("X-Raft-Term: 2\r\n");
  set(served, "/b", "not this");
  set(served, "/a", "this");
  expect(await wire.waitFor(/\r\n0\r\n\r\n$/)).toContain(
    '{"action":"set","node":{"key":"/a","value":"this","modifiedIndex":5,"createdIndex":5}}\n',
  );
  expect(countWatchers(served)).toBe(0);
  // The connection can be reused.
  wire.get("/a");
  await wire.waitFor(/"value":"this"/);
});

test("a streaming v2 watch sends one line per event, in order", async () => {
  const served = await serveApi();
  const wire = new Wire(served.port);
  wire.get("/dir?wait=true&stream=true&recursive=true");
  await wire.waitFor(/\r\n\r\n/);
  for (let at = 0; at < 5; at++) set(served, `/dir/${at}`, "v");
  const text = await wire.waitFor(/"\/dir\/4"/);
  expect([...text.matchAll(/"key":"\/dir\/(\d)"/g)].map((match) => match[1])).toEqual([
    "0",
    "1",
    "2",
    "3",
    "4",
  ]);
  expect(countWatchers(served)).toBe(1);
});

test("a v2 watch is removed when its client disconnects", async () => {
  const served = await serveApi();
  const wires = [1, 2, 3].map(() => new Wire(served.port));
  for (const [at, wire] of wires.entries()) {
    wire.get(at === 0 ? "/a?wait=true" : "/a?wait=true&stream=true&recursive=true");
    await wire.waitFor(/\r\n\r\n/);
  }
  expect(countWatchers(served)).toBe(3);
  for (const wire of wires) wire.socket.destroy();
  await waitForNoWatchers(served);
});

test("a v2 client that disconnects during its password check leaves no watch", async () => {
  const served = await serveApi();
  const body = JSON.stringify({ user: "root", password: "r" });
  await fetch(`${served.url}/v2/auth/users/root`, { method: "PUT", body });
  await fetch(`${served.url}/v2/auth/enable`, { method: "PUT" });
  const socket = connect(served.port, "127.0.0.1");
  const authorization = `Authorization: Basic ${btoa("root:r")}`;
  socket.write(`GET /v2/keys/a?wait=true HTTP/1.1\r\nHost: x\r\n${authorization}\r\n\r\n`);
  await once(served.server, "request");
  socket.destroy();
  while (served.node.store.metrics.watchRequests === 0) await new Promise((resolve) => setImmediate(resolve));
  await waitForNoWatchers(served);
  expect(countWatchers(served)).toBe(0);
});

test("a streaming v2 watch is ended when its reader falls too far behind", async () => {
  const served = await serveApi();
  const wire = new Wire(served.port);
  wire.get("/a?wait=true&stream=true");
  await wire.waitFor(/\r\n\r\n/);
  wire.socket.pause();
  const value = "v".repeat(200_000);
  for (let written = 0; countWatchers(served) > 0; written++) {
    expect(written).toBeLessThan(2000);
    set(served, "/a", value);
    await new Promise((resolve) => setImmediate(resolve));
  }
  wire.socket.resume();
  await wire.waitFor(/\r\n0\r\n\r\n$/);
});

test("a slow reader of a streaming v2 watch misses no event", async () => {
  const served = await serveApi();
  const wire = new Wire(served.port);
  wire.get("/a?wait=true&stream=true");
  await wire.waitFor(/\r\n\r\n/);
  wire.socket.pause();
  for (let at = 0; at < 60; at++) set(served, "/a", `${at}-${"v".repeat(100_000)}`);
  wire.socket.resume();
  // Early releases of Node 26 send the final newline as a chunk of its own.
  const text = await wire.waitFor(/"modifiedIndex":62,"createdIndex":62\}\}(?:\r\n1\r\n)?\n\r\n$/);
  expect(
    [...text.matchAll(/"node":\{"key":"\/a","value":"(\d+)-/g)].map((match) => Number(match[1])),
  ).toEqual(Array.from({ length: 60 }, (_, at) => at));
});

test("v2 watches end when the store is restored from a snapshot", async () => {
  const served = await serveApi();
  const first = new Wire(served.port);
  first.get("/a?wait=true");
  await first.waitFor(/\r\n\r\n/);
  served.node.store.recover(served.node.store.save());
  // No event: an empty body.
  expect(await first.waitFor(/\r\n0\r\n\r\n$/)).not.toContain("{");
  await waitForNoWatchers(served);
});

test("a stopping node breaks the connections of open watches and of watches that arrive later", async () => {
  const served = await serveApi();
  const open = new Wire(served.port);
  open.get("/a?wait=true");
  await open.waitFor(/\r\n\r\n/);
  served.api.close();
  await expect(open.waitFor(/\r\n0\r\n\r\n$/)).rejects.toThrow("closed without");
  const late = new Wire(served.port);
  late.get("/a?wait=true");
  await expect(late.waitFor(/\r\n0\r\n\r\n$/)).rejects.toThrow("closed without");
  await waitForNoWatchers(served);
});

test("a v2 watch from a cleared index fails with error 401", async () => {
  const served = await serveApi();
  for (let at = 0; at < 1100; at++) set(served, "/a", "v");
  const response = await fetch(`${served.url}/v2/keys/a?wait=true&waitIndex=5`);
  expect([response.status, response.headers.get("x-etcd-index")]).toEqual([400, "1103"]);
  expect(await response.json()).toEqual({
    errorCode: 401,
    message: "The event in requested index is outdated and cleared",
    cause: "the requested history has been cleared [104/5]",
    index: 1103,
  });
});

test("a v2 write is not proposed if the client disconnects in the middle of the body", async () => {
  const served = await serveApi();
  const socket = connect(served.port, "127.0.0.1");
  socket.write("PUT /v2/keys/a HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\nContent-Type: ");
  socket.write("application/x-www-form-urlencoded\r\n\r\nvalue=half");
  await once(served.server, "request");
  socket.destroy();
  await once(socket, "close");
  expect((await fetch(`${served.url}/v2/keys/a`)).status).toBe(404);
  expect(served.node.proposed).toEqual([]);
});
