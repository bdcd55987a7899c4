/** Small requests with large responses, which the attacker never reads. */
import type { Socket } from "node:net";
import { HELLO, settings } from "#test/wire/grpc/support/frames.ts";
import { Setting } from "#wire/grpc/http2/http2.ts";
import * as rpc from "#wire/proto/gen/rpc.ts";
import type { Attack } from "./attack.ts";
import { encodeGrpcCalls, FORM, getConnectionAddress, holdConnections, sendOk } from "./traffic.ts";

const CLOSED_WINDOW = Buffer.concat([HELLO, settings([Setting.initialWindowSize, 0])]);
const MEGABYTE = "v".repeat(1_000_000);
const KEY = Buffer.from("large/0");
const FOLDER = { key: Buffer.from("large/"), rangeEnd: Buffer.from("large0") };
const READ = rpc.newRequestOp({ requestRange: rpc.newRangeRequest(FOLDER) });
const WRITE = rpc.newRequestOp({ requestPut: rpc.newPutRequest({ key: Buffer.from("small") }) });
const PREVIOUS = rpc.encodePutRequest(rpc.newPutRequest({ key: KEY, prevKv: true, ignoreValue: true }));

const txn = (...success: rpc.RequestOp[]): Uint8Array => rpc.encodeTxnRequest(rpc.newTxnRequest({ success }));
const post = (port: number, path: string, body: object): Promise<string> =>
  sendOk({ port, method: "POST", path: `/v3/${path}` }, JSON.stringify(body));

async function fill(port: number, megabytes: number): Promise<void> {
  for (let at = 0; at < megabytes; at++)
    await post(port, "kv/put", { key: btoa(`large/${at}`), value: btoa(MEGABYTE) });
}

/**
 * Returns an attack that stores `megabytes` of data, and then sends `calls` on each connection. If there are several
 * connections, each comes from its own address.
 */
function createUnreadAttack(megabytes: number, connections: number, ...calls: Buffer[]): Attack {
  return {
    target: "node",
    async start({ port }) {
      await fill(port, megabytes);
      const bytes = Buffer.concat([CLOSED_WINDOW, ...calls]);
      holdConnections(port, connections, (socket) => socket.resume().write(bytes), getConnectionAddress);
    },
  };
}

function leaveHttpUnread(port: number, target: string, body = ""): void {
  const request = `${target} HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
  holdConnections(port, 300, (socket) => socket.write(request.repeat(8)), getConnectionAddress);
}

export const UNREAD_RESPONSES: Readonly<Record<string, Attack>> = {
  "unread-previous-values": createUnreadAttack(1, 1, encodeGrpcCalls(900, "KV/Put", PREVIOUS)),
  "unread-transactions": createUnreadAttack(1, 1, encodeGrpcCalls(900, "KV/Txn", txn(WRITE, READ))),
  "unread-transactions-on-many-connections": createUnreadAttack(
    20,
    300,
    encodeGrpcCalls(3, "KV/Txn", txn(WRITE, READ, READ)),
  ),
  "unread-huge-ranges-on-many-connections": {
    ...createUnreadAttack(
      100,
      300,
      encodeGrpcCalls(1, "KV/Range", rpc.encodeRangeRequest(rpc.newRangeRequest(FOLDER))),
      encodeGrpcCalls(1, "KV/Txn", txn(WRITE, ...Array.from({ length: 127 }, () => READ)), 3),
    ),
    ownLimits: {
      extraWorstMs: 1000,
      megabytes: 750,
      reason:
        "300 connections each start with a value of 1 MB, which is read in one step and stays until a garbage collection",
    },
  },
  // The transactions are proposed while their key is missing, and applied after the put that creates it.
  "unread-responses-that-grow-on-many-connections": {
    target: "node",
    ownLimits: {
      extraWorstMs: 1000,
      reason:
        "the transactions look cheap until they are applied, and a write cannot overtake them in the log",
    },
    start({ port }) {
      const attack = (socket: Socket, index: number): void => {
        const key = Buffer.from(String(index));
        const put = rpc.encodePutRequest(rpc.newPutRequest({ key, value: new Uint8Array(16_000) }));
        const read = rpc.newRequestOp({ requestRange: rpc.newRangeRequest({ key }) });
        const reads = encodeGrpcCalls(
          30,
          "KV/Txn",
          txn(WRITE, ...Array.from({ length: 127 }, () => read)),
          3,
        );
        socket.resume().write(Buffer.concat([CLOSED_WINDOW, encodeGrpcCalls(1, "KV/Put", put), reads]));
      };
      holdConnections(port, 50, attack, getConnectionAddress);
    },
  },
  "unread-lease-keys-on-many-connections": {
    target: "node",
    async start({ port }) {
      await post(port, "lease/grant", { ID: 1, TTL: 3600 });
      for (const name of "abcde") await post(port, "kv/put", { key: btoa(name + MEGABYTE), lease: 1 });
      const request = rpc.encodeLeaseTimeToLiveRequest({ id: 1n, keys: true });
      const calls = Buffer.concat([CLOSED_WINDOW, encodeGrpcCalls(10, "Lease/LeaseTimeToLive", request)]);
      holdConnections(port, 100, (socket) => socket.resume().write(calls), getConnectionAddress);
    },
  },
  "unread-json-transactions-on-many-connections": {
    target: "node",
    async start({ port }) {
      await fill(port, 10);
      const range = { key: btoa("large/"), range_end: btoa("large0") };
      const success = [{ request_put: { key: "YQ==" } }, { request_range: range }];
      leaveHttpUnread(port, "POST /v3/kv/txn", JSON.stringify({ success }));
    },
  },
  "unread-previous-events-on-many-connections": {
    target: "node",
    ownLimits: {
      extraWorstMs: 1000,
      reason: "a revision's events must be sent together, so each watch copies 20 MB in one step",
    },
    async start({ port }) {
      await fill(port, 20);
      await post(port, "kv/deleterange", { key: btoa("large/"), range_end: btoa("large0") });
      const createRequest = rpc.newWatchCreateRequest({ ...FOLDER, startRevision: 22, prevKv: true });
      const watch = rpc.encodeWatchRequest(rpc.newWatchRequest({ createRequest }));
      const calls = Buffer.concat([CLOSED_WINDOW, encodeGrpcCalls(1, "Watch/Watch", watch)]);
      holdConnections(port, 300, (socket) => socket.resume().write(calls), getConnectionAddress);
    },
  },
  "unread-v2-values-on-many-connections": {
    target: "node",
    async start({ port }) {
      await sendOk({ port, method: "PUT", path: "/v2/keys/a", headers: FORM }, `value=${MEGABYTE.repeat(8)}`);
      leaveHttpUnread(port, "PUT /v2/keys/a?refresh=true&ttl=1000");
    },
  },
};
