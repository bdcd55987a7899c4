import { once } from "node:events";
import { request } from "node:http";
import { describe, expect, test } from "vitest";
import { encodeMessage } from "#raft/codecs/raftpb.ts";
import { type Message, MessageType, NO_BYTES, raftMessage } from "#raft/message.ts";
import { GOOD, headersWithout, openRequest, sendRequest } from "./support/request.ts";
import { openWire } from "./support/wire.ts";

const MIB = 1024 * 1024;
const OWN = 1n;
const STREAM = "/raft/stream/message/3";
const encodeTestMessage = (
  from: bigint,
  to = OWN,
  type: Message["type"] = MessageType.heartbeat,
): Uint8Array => encodeMessage(raftMessage(type, from, to, 1));

describe("the Raft handler", () => {
  test.for([
    ["GET", "/raft", "POST"],
    ["PUT", "/raft/snapshot", "POST"],
    ["POST", STREAM, "GET"],
  ] as const)("answers %s %s with 405 and allows only %s", async ([method, path, allowed]) => {
    const wire = await openWire(OWN);
    const { status, headers, body } = await sendRequest(wire, method, path, {});
    expect([status, headers.allow, body]).toEqual([405, allowed, "Method Not Allowed\n"]);
    expect(headers["x-content-type-options"]).toBe("nosniff");
  });

  test.for([
    ["an older minor version", { ...GOOD, "X-Server-Version": "2.3.8" }],
    ["no version", headersWithout("X-Server-Version")],
    ["no version headers, as from etcd 2.0", headersWithout("X-Server-Version", "X-Min-Cluster-Version")],
    ["a minimum above our version", { ...GOOD, "X-Min-Cluster-Version": "3.6.0" }],
    ["a malformed version", { ...GOOD, "X-Server-Version": "three" }],
  ] as const)("answers 412 incompatible version to a request with %s", async ([, headers]) => {
    const wire = await openWire(OWN);
    for (const [method, path] of [
      ["POST", "/raft"],
      ["POST", "/raft/snapshot"],
      ["GET", STREAM],
    ] as const) {
      const answer = await sendRequest(wire, method, path, headers);
      expect([answer.status, answer.body]).toEqual([412, "incompatible version\n"]);
      expect(answer.headers["x-etcd-cluster-id"]).toBe("c1a5");
    }
  });

  test.for([
    ["another cluster's ID", { ...GOOD, "X-Etcd-Cluster-Id": "c1a6" }],
    ["a leading zero in the cluster ID", { ...GOOD, "X-Etcd-Cluster-Id": "0c1a5" }],
    ["no cluster id", headersWithout("X-Etcd-Cluster-Id")],
  ] as const)("answers 412 cluster ID mismatch to a request with %s", async ([, headers]) => {
    const wire = await openWire(OWN);
    const answer = await sendRequest(wire, "POST", "/raft", headers, encodeTestMessage(3n));
    expect([answer.status, answer.body]).toEqual([412, "cluster ID mismatch\n"]);
    expect(wire.sink.delivered).toEqual([]);
  });

  test("answers 404 for unknown paths under /raft", async () => {
    const wire = await openWire(OWN);
    for (const path of ["/raft/", "/raft/nothing", "/raft/stream"]) {
      expect(await sendRequest(wire, "GET", path)).toMatchObject({
        status: 404,
        body: "404 page not found\n",
      });
    }
    expect(await sendRequest(wire, "GET", "/raftx")).toMatchObject({ status: 404, body: "" });
  });

  test("answers a probe from any client with the current time", async () => {
    const wire = await openWire(OWN);
    const { status, body, headers } = await sendRequest(wire, "GET", "/raft/probing", {});
    expect(status).toBe(200);
    expect(headers["x-etcd-cluster-id"]).toBeUndefined();
    const { OK, Now } = JSON.parse(body) as { readonly OK: boolean; readonly Now: string };
    expect(OK).toBe(true);
    expect(Math.abs(Date.parse(Now) - Date.now())).toBeLessThan(60_000);
  });
});

describe("POST /raft", () => {
  test("delivers the message and answers 204", async () => {
    const wire = await openWire(OWN);
    const answer = await sendRequest(wire, "POST", "/raft?x", GOOD, encodeTestMessage(3n));
    expect([answer.status, answer.body, answer.headers["x-etcd-cluster-id"]]).toEqual([204, "", "c1a5"]);
    expect(wire.sink.delivered).toEqual([raftMessage(MessageType.heartbeat, 3n, OWN, 1)]);
    expect(wire.stats.getCounters(3n).receivedBytes).toBe(encodeTestMessage(3n).length);
  });

  test("counts an append in the statistics", async () => {
    const wire = await openWire(OWN);
    await sendRequest(wire, "POST", "/raft", GOOD, encodeTestMessage(3n, OWN, MessageType.app));
    expect(JSON.parse(wire.stats.renderSelfJson(Date.now()))).toMatchObject({
      leaderInfo: { leader: "3" },
      recvAppendRequestCnt: 1,
    });
  });

  test("answers 400 to a malformed message", async () => {
    const wire = await openWire(OWN);
    const answer = await sendRequest(wire, "POST", "/raft", GOOD, Uint8Array.of(0xff, 0xff));
    expect([answer.status, answer.body]).toEqual([400, "error unmarshalling raft message\n"]);
  });

  test.for([
    ["a removed member", encodeTestMessage(0xdeadn)],
    ["this member itself", encodeTestMessage(OWN)],
    ["member ID 0", encodeTestMessage(0n)],
    ["the local append thread's ID", encodeTestMessage(0xffff_ffff_ffff_ffffn)],
    ["the local apply thread's ID", encodeTestMessage(0xffff_ffff_ffff_fffen)],
  ] as const)("answers a message from %s with 500, never 403, and disconnects", async ([, body]) => {
    const wire = await openWire(OWN);
    wire.sink.removed.add(0xdeadn);
    const answer = await sendRequest(wire, "POST", "/raft", { ...GOOD, Connection: "keep-alive" }, body);
    expect([answer.status, answer.body]).toEqual([500, "error processing raft message\n"]);
    expect(answer.headers.connection).toBe("close");
    expect(wire.sink.delivered).toEqual([]);
  });

  test("answers 500 to a message for another member, or a snapshot without its database", async () => {
    const wire = await openWire(OWN);
    expect((await sendRequest(wire, "POST", "/raft", GOOD, encodeTestMessage(3n, 2n))).status).toBe(500);
    expect(
      (await sendRequest(wire, "POST", "/raft", GOOD, encodeTestMessage(3n, OWN, MessageType.snap))).status,
    ).toBe(500);
    expect(wire.sink.delivered).toEqual([]);
  });

  test("rejects an oversized body and closes the connection", async () => {
    const wire = await openWire(OWN, { messageBytesMax: MIB });
    const answer = await sendRequest(wire, "POST", "/raft", GOOD, new Uint8Array(2 * MIB));
    expect([answer.status, answer.body]).toEqual([400, "error reading raft message\n"]);
    expect(answer.headers.connection).toBe("close");
  });

  test("disconnects a sender that stalls in the middle of the body", async () => {
    const wire = await openWire(OWN, { readTimeoutMs: 150 });
    const headers = { ...GOOD, "Content-Length": "100" };
    const options = { host: "127.0.0.1", port: wire.port, method: "POST", path: "/raft", headers };
    const outgoing = request({ ...options, agent: false });
    outgoing.write(new Uint8Array(50));
    const [error] = (await once(outgoing, "error")) as [Error];
    expect(error.message).toMatch(/hang up|ECONNRESET/);
  });

  test("limits the total size of partly received messages", async () => {
    const wire = await openWire(OWN, { messageBytesMax: MIB, readTimeoutMs: 60_000 });
    const headers = { ...GOOD, "Content-Length": String(MIB) };
    const statuses: number[] = [];
    const options = { host: "127.0.0.1", port: wire.port, method: "POST", path: "/raft", headers };
    const senders = Array.from({ length: 8 }, () => {
      const outgoing = request({ ...options, agent: false });
      outgoing.on("error", () => undefined);
      outgoing.on("response", (response) => {
        statuses.push(response.statusCode ?? 0);
        wire.sink.notifyWaiters();
      });
      outgoing.write(new Uint8Array(MIB - 1));
      return outgoing;
    });
    // The limit is twice the maximum size of a message.
    await wire.sink.waitUntil("refusals", () => statuses.length === 6);
    expect(statuses).toEqual([503, 503, 503, 503, 503, 503]);
    for (const sender of senders) sender.destroy();
  });
});

describe("a Raft stream request", () => {
  test.for([
    ["/raft/stream/other/3", 404, "invalid path\n"],
    ["/raft/stream/3", 404, "invalid path\n"],
    ["/raft/stream/message/three", 404, "invalid from\n"],
    ["/raft/stream/message/", 404, "invalid from\n"],
    ["/raft/stream/message/10000000000000000", 404, "invalid from\n"],
    ["/raft/stream/message/dead", 410, "removed member\n"],
    ["/raft/stream/message/4", 404, "error sender not found\n"],
  ] as const)("for %s gets %i %s", async ([path, status, body]) => {
    const wire = await openWire(OWN);
    wire.sink.removed.add(0xdeadn);
    const answer = await sendRequest(wire, "GET", path);
    expect([answer.status, answer.body]).toEqual([status, body]);
    expect(answer.headers["x-server-version"]).toBe("3.5.16");
  });

  test("for another member, or without a recipient, gets 412", async () => {
    const wire = await openWire(OWN);
    wire.transport.addPeer(3n, ["http://127.0.0.1:1"]);
    for (const headers of [{ ...GOOD, "X-Raft-To": "2" }, headersWithout("X-Raft-To")]) {
      expect(await sendRequest(wire, "GET", STREAM, headers)).toMatchObject({
        status: 412,
        body: "to field mismatch\n",
      });
    }
  });

  test("from a peer gets the headers at once, then link heartbeats", async () => {
    const wire = await openWire(OWN, { readTimeoutMs: 150 });
    wire.transport.addPeer(3n, ["http://127.0.0.1:1"]);
    const response = await openRequest(wire, "GET", "/raft/stream/msgapp/3");
    expect([response.statusCode, response.headers["transfer-encoding"]]).toEqual([200, "chunked"]);
    expect(response.headers).toMatchObject({ "x-server-version": "3.5.16", "x-etcd-cluster-id": "c1a5" });
    const [first] = (await once(response, "data")) as [Buffer];
    expect([...first]).toEqual([0]);
    response.destroy();
  });
});

test("the transport learns an unknown sender's URLs from its request, so that it can reply", async () => {
  const wire = await openWire(OWN);
  const other = await openWire(4n);
  const headers = { ...GOOD, "X-Server-From": "4", "X-Peerurls": `not a url,${other.url}` };
  await sendRequest(wire, "GET", "/raft/stream/message/4", headers);
  wire.transport.send([raftMessage(MessageType.appResp, OWN, 4n, 1)]);
  await other.sink.waitUntil("the answer", () => other.sink.delivered.length === 1);
  expect(other.sink.delivered[0]).toMatchObject({ type: MessageType.appResp, from: OWN });
});

test("the transport remembers only the latest 64 unknown senders", async () => {
  const wire = await openWire(OWN);
  const other = await openWire(0x41n);
  for (let id = 2; id <= 0x42; id += 1) {
    const headers = { ...GOOD, "X-Server-From": id.toString(16), "X-Peerurls": other.url };
    await sendRequest(wire, "POST", "/raft", headers, encodeTestMessage(BigInt(id)));
  }
  wire.transport.send(
    [2n, 0x41n].map((to) => raftMessage(MessageType.appResp, OWN, to, 1, { context: NO_BYTES })),
  );
  await other.sink.waitUntil("the answer to the latest", () => other.sink.delivered.length === 1);
  expect(other.sink.delivered.map(({ to }) => to)).toEqual([0x41n]);
});
