/** Traffic that is cheap to send, and that once crashed or stalled a node, or used up its memory. */

import { rmSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { FORM } from "#test/support/lab/rig/http.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import type { Attack, Attacks } from "./attack.ts";
import { encodeGrpcCalls, encodeUnread, encodeWatchCalls, toFolderRange } from "./requests.ts";
import {
  getConnectionAddress,
  holdConnections,
  pipeline,
  postV3,
  repeat,
  resetRapidly,
  runEvery,
  send,
  sendAndHold,
  sendOk,
} from "./traffic.ts";

const MEGABYTE = "v".repeat(1_000_000);
const LARGE = toFolderRange("large");
const LARGE_JSON = { key: btoa("large/"), range_end: btoa("large0") };
const READ = create(rpc.RequestOpSchema, { request: { case: "requestRange", value: LARGE } });
const WRITE = create(rpc.RequestOpSchema, {
  request: { case: "requestPut", value: { key: Buffer.from("small") } },
});
const PREVIOUS = { key: Buffer.from("large/0"), prevKv: true, ignoreValue: true };
const DELETED_JSON = { key: btoa("k"), range_end: btoa("l") };
const DELETION_SETTLE_MS = 1000;

const times = <T>(length: number, item: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => item(at));
const encodeRanges = (count: number, fields: MessageInitShape<typeof rpc.RangeRequestSchema>): Buffer =>
  encodeGrpcCalls(count, "KV/Range", encodeMessage(rpc.RangeRequestSchema, fields));
const encodePuts = (count: number, fields: MessageInitShape<typeof rpc.PutRequestSchema>): Buffer =>
  encodeGrpcCalls(count, "KV/Put", encodeMessage(rpc.PutRequestSchema, fields));
const encodeTxns = (count: number, success: rpc.RequestOp[], firstId = 1): Buffer =>
  encodeGrpcCalls(count, "KV/Txn", encodeMessage(rpc.TxnRequestSchema, { success }), firstId);

/** Small requests with large responses, which the attacker never reads. */
const UNREAD_RESPONSES: Attacks = {
  "node-unread-watches": leaveUnread(
    putLargeValue,
    50,
    encodeWatchCalls(100, { ...LARGE, startRevision: 1n }),
  ),
  "unread-ranges": leaveUnread(putLargeValue, 5, encodeRanges(1000, { key: Buffer.from("large/a") })),
  "unread-ranges-on-many-connections": leaveUnread(putLargeFolder, 200, encodeRanges(1, LARGE)),
  "unread-json-on-many-connections": {
    target: "node",
    async start({ port }) {
      await putLargeFolder(port);
      const request = formatRequest("POST /v3/kv/range", JSON.stringify(LARGE_JSON));
      holdConnections(port, 200, (socket) => socket.write(request));
    },
  },
  // Expect a delay: 1,000 connections open at once, and each gets a batch of 1 MB that is copied in one step.
  "unread-watches-on-many-connections": leaveUnread(
    putLargeFolder,
    1000,
    encodeWatchCalls(1, { ...LARGE, startRevision: 1n }),
  ),
  "unread-previous-values": leaveMegabytesUnread(1, 1, encodePuts(900, PREVIOUS)),
  "unread-transactions": leaveMegabytesUnread(1, 1, encodeTxns(900, [WRITE, READ])),
  "unread-transactions-on-many-connections": leaveMegabytesUnread(
    20,
    300,
    encodeTxns(3, [WRITE, READ, READ]),
  ),
  "unread-huge-ranges-on-many-connections": {
    ...leaveMegabytesUnread(
      100,
      300,
      encodeRanges(1, LARGE),
      encodeTxns(1, [WRITE, ...times(127, () => READ)], 3),
    ),
    // 300 connections each start with a value of 1 MB, which is read in one step and stays until a garbage collection.
    megabytesMax: 750,
  },
  // The transactions are proposed while their key is missing, and applied after the put that creates it.
  "unread-responses-that-grow-on-many-connections": {
    target: "node",
    // Expect a delay: the transactions look cheap until they are applied, and a write cannot overtake them in the log.
    start({ port }) {
      const attack = (socket: Socket, index: number): void => {
        const key = Buffer.from(String(index));
        const put = encodePuts(1, { key, value: new Uint8Array(16_000) });
        const read = create(rpc.RequestOpSchema, { request: { case: "requestRange", value: { key } } });
        const reads = encodeTxns(30, [WRITE, ...times(127, () => read)], 3);
        socket.resume().write(encodeUnread(put, reads));
      };
      holdConnections(port, 50, attack, getConnectionAddress);
    },
  },
  "unread-lease-keys-on-many-connections": {
    target: "node",
    async start({ port }) {
      await postV3(port, "lease/grant", { ID: 1, TTL: 3600 });
      for (const name of "abcde") await postV3(port, "kv/put", { key: btoa(name + MEGABYTE), lease: 1 });
      const request = encodeMessage(rpc.LeaseTimeToLiveRequestSchema, { ID: 1n, keys: true });
      const calls = encodeGrpcCalls(10, "Lease/LeaseTimeToLive", request);
      sendAndHold(port, 100, encodeUnread(calls), getConnectionAddress);
    },
  },
  "unread-json-transactions-on-many-connections": {
    target: "node",
    async start({ port }) {
      await putMegabytes(port, 10);
      const success = [{ request_put: { key: "YQ==" } }, { request_range: LARGE_JSON }];
      leaveHttpUnread(port, "POST /v3/kv/txn", JSON.stringify({ success }));
    },
  },
  "unread-previous-events-on-many-connections": {
    target: "node",
    // Expect a delay: a revision's events must be sent together, so each watch copies 20 MB in one step.
    async start({ port }) {
      await putMegabytes(port, 20);
      await postV3(port, "kv/deleterange", LARGE_JSON);
      const watch = encodeWatchCalls(1, { ...LARGE, startRevision: 22n, prevKv: true });
      sendAndHold(port, 300, encodeUnread(watch), getConnectionAddress);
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

/** Short requests that are slow to apply. */
const HIDDEN_COSTS: Attacks = {
  // 60 MB is more than the backend's caches hold.
  "comparing-large-values": repeatNestedTxn((port) => putMegabytes(port, 60, "v"), {
    compare: times(60, (at) => ({ key: btoa(`v${at}`), target: "VALUE", result: "NOT_EQUAL", value: "" })),
  }),
  "comparing-deleted-keys": repeatNestedTxn(putAndDeleteKeys, { compare: times(60, () => DELETED_JSON) }),
  "deleting-deleted-keys": repeatNestedTxn(putAndDeleteKeys, {
    success: times(60, () => ({ request_delete_range: DELETED_JSON })),
  }),
};

export const NODE_ATTACKS: Attacks = {
  "node-rapid-reset": { target: "node", start: ({ port }) => resetRapidly(port, 4) },
  "node-pipelined-metrics": { target: "node", start: ({ port }) => pipeline(port, "GET /metrics") },
  ...UNREAD_RESPONSES,
  ...HIDDEN_COSTS,
  "slashes-in-a-key": {
    target: "node",
    start: ({ port }) => void repeat({ port, path: `/ui/keys?key=${"/".repeat(60_000)}` }),
  },
  "upgrade-then-page": {
    target: "node",
    needsCopy: true,
    start({ port, installation }) {
      for (const folder of ["dist", "src", "public"]) rmSync(join(installation, folder), { recursive: true });
      runEvery(20, () => void send({ port, path: "/ui/" }).catch(() => undefined));
    },
  },
  "bodies-that-never-come": {
    target: "node",
    start: ({ port }) =>
      sendAndHold(port, 200, "POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"),
  },
  "huge-json-number": {
    target: "node",
    start({ port }) {
      const body = Buffer.from(`{"key":"YQ==","limit":${"9".repeat(8_000_000)}}`);
      void repeat({ port, method: "POST", path: "/v3/kv/range" }, body);
    },
  },
};

type Prepare = (port: number) => Promise<unknown>;

/** Returns an attack that sends these gRPC calls on each connection. */
function leaveUnread(
  prepare: Prepare,
  connections: number,
  calls: Buffer,
  getAddress?: (index: number) => string,
): Attack {
  return {
    target: "node",
    async start({ port }) {
      await prepare(port);
      sendAndHold(port, connections, encodeUnread(calls), getAddress);
    },
  };
}

/** Like `leaveUnread`, after storing `megabytes` of data. Each connection comes from its own address. */
function leaveMegabytesUnread(megabytes: number, connections: number, ...calls: Buffer[]): Attack {
  const prepare: Prepare = (port) => putMegabytes(port, megabytes);
  return leaveUnread(prepare, connections, Buffer.concat(calls), getConnectionAddress);
}

function formatRequest(route: string, body: string): string {
  return `${route} HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
}

function leaveHttpUnread(port: number, route: string, body = ""): void {
  const requests = formatRequest(route, body).repeat(8);
  holdConnections(port, 300, (socket) => socket.write(requests), getConnectionAddress);
}

function repeatNestedTxn(prepare: Prepare, txn: object): Attack {
  return {
    target: "node",
    async start({ port }) {
      await prepare(port);
      const body = JSON.stringify(nestTxns(() => txn));
      void repeat({ port, method: "POST", path: "/v3/kv/txn" }, Buffer.from(body));
    },
  };
}

/** Returns a write with sixty nested transactions, which stays within `--max-txn-ops`. */
function nestTxns(txn: (at: number) => object): object {
  return { success: [{ request_put: { key: btoa("w") } }, ...times(60, (at) => ({ request_txn: txn(at) }))] };
}

async function putLargeValue(port: number, name = "a"): Promise<void> {
  await postV3(port, "kv/put", { key: btoa(`large/${name}`), value: btoa("v".repeat(258_000)) });
}

/** Stores 5 MB, which is more than the operating system buffers for a connection. */
async function putLargeFolder(port: number): Promise<void> {
  for (let at = 0; at < 20; at++) await putLargeValue(port, String(at));
}

async function putMegabytes(port: number, megabytes: number, prefix = "large/"): Promise<void> {
  for (let at = 0; at < megabytes; at++)
    await postV3(port, "kv/put", { key: btoa(prefix + at), value: btoa(MEGABYTE) });
}

async function putAndDeleteKeys(port: number): Promise<void> {
  for (let round = 0; round < 10; round++) {
    const putKeys = (at: number): object => ({
      success: times(60, (key) => ({ request_put: { key: btoa(`k${round}.${at}.${key}`) } })),
    });
    await postV3(port, "kv/txn", nestTxns(putKeys));
  }
  await postV3(port, "kv/deleterange", DELETED_JSON);
  // The members store this large deletion after its response. That pause is a known limit, and not the attack's doing.
  await pause(DELETION_SETTLE_MS);
}
