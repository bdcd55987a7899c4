/** Tests long polls, live pages and watches when the service's memory budget is full. */

import { once } from "node:events";
import { type ClientHttp2Stream, connect } from "node:http2";
import { expect, onTestFinished, test } from "vitest";
import { SIZES } from "#discovery/config/memory-plan.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { Watch, WatchRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { trickle } from "#test/support/hostile/trickle.ts";
import { message } from "#test/unit/etcd-api/server/support/frames.ts";
import { openServer, type Wire } from "./socket.ts";

const MEMBER = "192.0.2.1";
const ATTACKER = "198.51.100.1";

/** Starts a service whose clients all come through one trusted proxy. */
async function serve(hardBytes: number) {
  const budget = new MemoryBudget({ softBytes: hardBytes, hardBytes, sizes: SIZES }, silentLogger);
  const evicted = new Set<string>();
  budget.onEvicted = (ip) => evicted.add(ip);
  const server = await openServer({ trustProxy: ["127.0.0.1"] }, { budget });
  return { ...server, budget, evicted, path: await server.createToken() };
}

test.for([
  ["long polls", "?wait=true&recursive=true", "*/*", /200 OK/],
  ["live pages", "", "text/event-stream", /event: change/],
] as const)("the network with the most %s loses them, and an older poll is still served", async (row) => {
  const [, query, accept, opened] = row;
  const { connect: openWire, budget, evicted, path, put } = await serve(500_000);
  const get = async (target: string, from: string, type: string, expected: RegExp) => {
    const wire = await openWire();
    wire.write(`GET ${target} HTTP/1.1\r\nHost: q\r\nAccept: ${type}\r\nX-Forwarded-For: ${from}\r\n\r\n`);
    await wire.waitFor(expected);
    return wire;
  };
  const member = await get(`${path}?wait=true&recursive=true`, MEMBER, "*/*", /200 OK/);
  const wires: Wire[] = [];
  for (let more = 0; more < 30; more++) wires.push(await get(path + query, ATTACKER, accept, opened));

  // A response that ends properly would make etcd poll again at once.
  expect(await Promise.race(wires.map(({ closed }) => closed))).not.toMatch(/\r\n0\r\n\r\n$/);
  expect([...evicted]).toEqual([ATTACKER]);
  await put(`${path}/abc`, "m1=http://10.0.0.1:2380");
  await member.waitFor(/m1=/);
  for (const { socket } of [member, ...wires]) socket.destroy();
  await expect.poll(() => budget.bytes).toBe(0);
});

test.for(["watches", "long polls"])(
  "behind an HTTP/2 proxy, only the network with the most %s loses connections",
  async (kind) => {
    const { url, budget, evicted, path, put } = await serve(500_000);
    const folder = `/_etcd/registry${path}/members`;
    const value = {
      key: Buffer.from(`${folder}/`),
      rangeEnd: Buffer.from(`${folder}0`),
    };
    const open = async (from: string): Promise<ClientHttp2Stream> => {
      const session = connect(url).on("error", () => undefined);
      onTestFinished(() => session.destroy());
      const grpc = {
        ":method": "POST",
        ":path": getMethodPath(Watch.method.watch),
        "content-type": "application/grpc",
      };
      const head = kind === "watches" ? grpc : { ":path": `${path}?wait=true&recursive=true` };
      const stream = session.request({ ...head, "x-forwarded-for": from }).on("error", () => undefined);
      if (kind === "watches")
        stream.write(
          message(encodeMessage(WatchRequestSchema, { requestUnion: { case: "createRequest", value } })),
        );
      await once(stream, kind === "watches" ? "data" : "response");
      return stream;
    };
    const member = await open(MEMBER);
    const streams: ClientHttp2Stream[] = [];
    for (let more = 0; more < 60; more++) streams.push(await open(ATTACKER));

    expect(streams.some(({ destroyed }) => destroyed)).toBe(true);
    expect([...evicted]).toEqual([ATTACKER]);
    const [[event]] = await Promise.all([
      once(member, "data"),
      put(`${path}/abc`, "m1=http://10.0.0.1:2380"),
    ]);
    expect(String(event)).toContain("m1=");
    for (const { session } of [member, ...streams]) session?.destroy();
    await expect.poll(() => budget.bytes).toBe(0);
  },
);

test.for([
  ["a long poll", ""],
  ["a request behind a long poll", "\r\nPOST /new HTTP/1.1\r\nHost: q\r\n"],
])("the unread chunks of %s are charged until its response ends", async ([, next]) => {
  const { connect: openWire, budget, path, put } = await serve(5_000_000);
  const wire = await openWire();
  wire.write(`GET ${path}?wait=true HTTP/1.1\r\nHost: q\r\n${next}Transfer-Encoding: chunked\r\n\r\n`);
  await wire.waitFor(/200 OK/);
  await trickle(wire.socket, 1000);
  wire.write("0\r\n\r\n");
  await expect.poll(() => budget.bytes).toBeGreaterThan(400_000);
  await put(`${path}/abc`, "m1=http://10.0.0.1:2380");
  await expect.poll(() => budget.bytes).toBeLessThan(100_000);
});
