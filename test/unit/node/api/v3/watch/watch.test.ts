/** Watch streams: IDs, the order of responses, progress, fragments, permissions and slow readers. */

import { type UnknownEnum } from "@bufbuild/protobuf";
import { expect, onTestFinished, test, vi } from "vitest";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  WatchCreateRequest_FilterType as FilterType,
  type WatchCreateRequest,
  WatchRequestSchema,
  type WatchResponse,
  WatchResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { openStream, TestCall, type TestStream, waitTurns } from "../support/calls.ts";
import { WATCH } from "../support/methods.ts";
import type { TestNode } from "../support/node.ts";
import { bytes, enableAuth, logIn, type Op, type Opened, openApi, text } from "../support/open.ts";

function create(
  stream: TestStream,
  key: string,
  more: Partial<Omit<WatchCreateRequest, "$typeName">> = {},
): void {
  const value = { key: bytes(key), ...more };
  stream.send(encodeMessage(WatchRequestSchema, { requestUnion: { case: "createRequest", value } }));
}

function cancel(stream: TestStream, watchId: bigint): void {
  stream.send(
    encodeMessage(WatchRequestSchema, { requestUnion: { case: "cancelRequest", value: { watchId } } }),
  );
}

function requestProgress(stream: TestStream): void {
  stream.send(encodeMessage(WatchRequestSchema, { requestUnion: { case: "progressRequest", value: {} } }));
}

function put(node: TestNode, key: string, value = ""): void {
  node.applyNow("put", { key: bytes(key), value: bytes(value) });
}

/** Removes the responses that have been written, and formats each as `ID@REVISION flags KEY=VALUE …`. */
function takeResponses(stream: TestStream): readonly string[] {
  return stream.written
    .splice(0)
    .map((response) => formatResponse(decodeMessage(WatchResponseSchema, response)));
}

function formatResponse(response: WatchResponse): string {
  const words = [`${response.watchId}@${response.header?.revision ?? "-"}`];
  if (response.created) words.push("created");
  if (response.canceled) words.push("canceled");
  if (response.compactRevision !== 0n) words.push(`compact=${response.compactRevision}`);
  if (response.cancelReason !== "") words.push(`(${response.cancelReason})`);
  if (response.fragment) words.push("fragment");
  for (const { type, kv, prevKv } of response.events) {
    if (kv === undefined) throw new Error("an event without a key");
    const before = prevKv !== undefined ? ` was ${text(prevKv.value)}` : "";
    words.push(type === 1 ? `-${text(kv.key)}${before}` : `${text(kv.key)}=${text(kv.value)}${before}`);
  }
  return words.join(" ");
}

function openWatchStream(
  options: Parameters<typeof openApi>[0] = {},
): Opened & { readonly stream: TestStream } {
  const api = openApi(options);
  return { ...api, stream: openStream(api.api, WATCH) };
}

test("watch IDs count from 0 unless the client chooses one; duplicate IDs and empty ranges are rejected", () => {
  const { stream } = openWatchStream();
  create(stream, "a");
  create(stream, "a", { watchId: 1n });
  create(stream, "a");
  create(stream, "a", { watchId: 1n });
  create(stream, "b", { rangeEnd: bytes("a") });
  create(stream, "b", { rangeEnd: bytes("b") });
  create(stream, "b", { rangeEnd: bytes("\0") });
  cancel(stream, 9n);
  cancel(stream, 1n);
  create(stream, "a", { watchId: 1n });
  expect(takeResponses(stream)).toEqual([
    "0@1 created",
    "1@1 created",
    "2@1 created",
    "-1@1 created canceled (mvcc: duplicate watch ID provided on the WatchStream)",
    "-1@1 created canceled (mvcc: watcher range is empty)",
    "-1@1 created canceled (mvcc: watcher range is empty)",
    "3@1 created",
    "1@1 canceled",
    "1@1 created",
  ]);
});

test("watch IDs beyond 2^53 stay distinct", () => {
  const { stream, node } = openWatchStream();
  create(stream, "a", { watchId: 2n ** 63n - 1n });
  create(stream, "b", { watchId: 2n ** 63n - 2n });
  put(node, "b");
  expect(takeResponses(stream)).toEqual([
    "9223372036854775807@1 created",
    "9223372036854775806@1 created",
    "9223372036854775806@2 b=",
  ]);
});

test("a watch gets new events as they happen, and past events after its created response", () => {
  const { stream, node } = openWatchStream();
  put(node, "a", "1");
  put(node, "a", "2");
  create(stream, "", { rangeEnd: bytes("\0") });
  create(stream, "a", { startRevision: 2n, prevKv: true });
  expect(takeResponses(stream)).toEqual(["0@3 created", "1@3 created"]);
  runToEnd(node.watches.catchUp());
  expect(takeResponses(stream)).toEqual(["1@3 a=1 a=2 was 1"]);
  put(node, "b", "1");
  put(node, "a", "3");
  node.applyNow("deleteRange", { key: bytes("a") });
  expect(takeResponses(stream).toSorted()).toEqual([
    "0@4 b=1",
    "0@5 a=3",
    "0@6 -a",
    "1@5 a=3 was 2",
    "1@6 -a was 3",
  ]);
  create(stream, "a", { startRevision: 2n, filters: [FilterType.NOPUT, 7 as UnknownEnum] });
  create(stream, "a", { startRevision: 2n, filters: [FilterType.NODELETE] });
  while (runToEnd(node.watches.catchUp()));
  expect(takeResponses(stream)).toEqual(["2@6 created", "3@6 created", "2@6 -a", "3@6 a=1 a=2 a=3"]);
});

test("a watch of a compacted revision reports the compaction, and keeps its ID until canceled", () => {
  const { stream, node } = openWatchStream();
  put(node, "a", "1");
  put(node, "a", "2");
  node.applyNow("compaction", { revision: 3n });
  create(stream, "a", { startRevision: 2n });
  create(stream, "a", { startRevision: 3n });
  runToEnd(node.watches.catchUp());
  expect(takeResponses(stream)).toEqual(["0@3 created", "1@3 created", "0@0 canceled compact=3", "1@3 a=2"]);
  requestProgress(stream);
  expect(takeResponses(stream)).toEqual([]);
  cancel(stream, 0n);
  requestProgress(stream);
  expect(takeResponses(stream)).toEqual(["0@3 canceled", "-1@3"]);
});

test("a progress request is answered only when all watches of the stream have caught up", () => {
  const { stream, node } = openWatchStream();
  requestProgress(stream);
  expect(takeResponses(stream)).toEqual([]);
  put(node, "a", "1");
  create(stream, "a", { startRevision: 1n });
  requestProgress(stream);
  expect(takeResponses(stream)).toEqual(["0@2 created"]);
  runToEnd(node.watches.catchUp());
  requestProgress(stream);
  expect(takeResponses(stream)).toEqual(["0@2 a=1", "-1@2"]);
});

test("a watch with a negative start revision is rejected as compacted", () => {
  const { stream } = openWatchStream();
  create(stream, "a", { startRevision: -1n });
  expect(takeResponses(stream)).toEqual([
    "-1@1 created canceled (etcdserver: mvcc: required revision has been compacted)",
  ]);
});

test("a watch of a future revision gets no progress response before that revision", () => {
  const { stream, node } = openWatchStream();
  create(stream, "a", { startRevision: 3n });
  requestProgress(stream);
  put(node, "a", "1");
  requestProgress(stream);
  expect(takeResponses(stream)).toEqual(["0@1 created"]);
  put(node, "a", "2");
  requestProgress(stream);
  expect(takeResponses(stream)).toEqual(["0@3 a=2", "-1@3"]);
});

test("progress notifications are sent only while a watch is idle", () => {
  vi.useFakeTimers();
  onTestFinished(() => {
    vi.useRealTimers();
  });
  const { stream, node } = openWatchStream({ watchProgressMs: 1000 });
  create(stream, "a", { progressNotify: true });
  create(stream, "a");
  put(node, "b");
  // The interval has up to a tenth of random jitter.
  vi.advanceTimersByTime(1100);
  put(node, "a");
  expect(takeResponses(stream)).toEqual(["0@1 created", "1@1 created", "0@2", "0@3 a=", "1@3 a="]);
  vi.advanceTimersByTime(1100);
  expect(takeResponses(stream)).toEqual([]);
  vi.advanceTimersByTime(1100);
  expect(takeResponses(stream)).toEqual(["0@3"]);
  cancel(stream, 0n);
  vi.advanceTimersByTime(5000);
  expect(takeResponses(stream)).toEqual(["0@3 canceled"]);
});

test("large watch responses are fragmented only on request", () => {
  // Responses may exceed the request limit by 512 KiB.
  const { stream, node } = openWatchStream({ maxRequestBytes: 0 });
  const value = "x".repeat(200 * 1024);
  create(stream, "a", { rangeEnd: bytes("b"), fragment: true });
  create(stream, "a", { rangeEnd: bytes("b") });
  takeResponses(stream);
  const success = ["a1", "a2", "a3", "a4", "a5"].map(
    (key): Op => ({ request: { case: "requestPut", value: { key: bytes(key), value: bytes(value) } } }),
  );
  node.applyNow("txn", { success });
  const dropValues = (response: string): string => response.replaceAll(/=x+/g, "");
  expect(takeResponses(stream).map(dropValues)).toEqual([
    "0@2 fragment a1 a2",
    "0@2 fragment a3 a4",
    "0@2 a5",
    "1@2 a1 a2 a3 a4 a5",
  ]);
  put(node, "a1", "y".repeat(600 * 1024));
  expect(takeResponses(stream).map((response) => response.slice(0, 14))).toEqual([
    "0@3 a1=yyyyyyy",
    "1@3 a1=yyyyyyy",
  ]);
});

test("a slow watch client gets all events later, and its requests are paused meanwhile", () => {
  const { stream, node } = openWatchStream();
  create(stream, "a");
  takeResponses(stream);
  stream.room = 2;
  for (const value of ["1", "2", "3", "4"]) put(node, "a", value);
  create(stream, "b");
  expect(takeResponses(stream)).toEqual(["0@2 a=1", "0@3 a=2"]);
  expect(stream.isPaused).toBe(true);
  runToEnd(node.watches.catchUp());
  expect(takeResponses(stream)).toEqual([]);
  stream.drain();
  expect(stream.isPaused).toBe(false);
  runToEnd(node.watches.catchUp());
  expect(takeResponses(stream)).toEqual(["1@5 created", "0@5 a=3 a=4"]);
});

test("a watch requires read permission for its whole range", async () => {
  const { api, node, stream } = openWatchStream();
  await enableAuth(api);
  create(stream, "a");
  const denied = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
  const { revision } = node.machine.kv;
  expect(takeResponses(stream)).toEqual([
    `-1@${revision} created canceled (rpc error: code = InvalidArgument desc = etcdserver: user name is empty)`,
  ]);
  const ofAlice = openStream(api, WATCH, (await logIn(api, "alice", "a"))());
  create(ofAlice, "a", { rangeEnd: bytes("b") });
  create(ofAlice, "a", { rangeEnd: bytes("\0") });
  create(ofAlice, "");
  expect(takeResponses(ofAlice)).toEqual([
    `0@${revision} created`,
    `-1@${revision} created canceled (${denied})`,
    `-1@${revision} created canceled (${denied})`,
  ]);
  const ofNobody = openStream(api, WATCH, new TestCall(WATCH, { token: "abc.1" }));
  create(ofNobody, "a");
  expect(takeResponses(ofNobody)).toEqual([
    `-1@${revision} created canceled (rpc error: code = Unauthenticated desc = etcdserver: invalid auth token)`,
  ]);
});

test("watch requests are paused until the caller's token has been checked", async () => {
  const { api, node } = openApi();
  await enableAuth(api);
  // The token refers to an entry that this member has not applied yet.
  const stream = openStream(api, WATCH, new TestCall(WATCH, { token: `abc.${node.applied + 5}` }));
  create(stream, "a");
  create(stream, "b");
  expect([takeResponses(stream), stream.isPaused]).toEqual([[], true]);
  await waitTurns();
  expect(takeResponses(stream).map((response) => response.split(" ")[0])).toEqual(["-1@1", "-1@1"]);
});

test("a watch stream's watches are removed when the stream ends", async () => {
  const { api, node, stream, registry } = openWatchStream();
  create(stream, "a");
  create(stream, "b");
  expect(node.watches.watchCount).toBe(2);
  expect(await registry.getSingleMetricAsString("etcd_debugging_mvcc_watch_stream_total")).toContain(
    "total 1",
  );
  stream.call.cancel();
  expect(node.watches.watchCount).toBe(0);
  put(node, "a");
  expect(takeResponses(stream)).toEqual(["0@1 created", "1@1 created"]);
  const other = openStream(api, WATCH);
  create(other, "a");
  api.close();
  expect([other.status, node.watches.watchCount]).toEqual([RPC_ERRORS.stopped, 0]);
  expect(await registry.getSingleMetricAsString("etcd_debugging_mvcc_watch_stream_total")).toContain(
    "total 0",
  );
});

test("a watch stream that requires a leader is closed after a period without one", async () => {
  const { api, node } = openApi();
  const patient = openStream(api, WATCH);
  const needy = openStream(api, WATCH, new TestCall(WATCH, { hasleader: "true" }));
  node.leader = 0n;
  await expect.poll(() => needy.status).toBe(RPC_ERRORS.noLeader);
  expect(patient.status).toBeUndefined();
  expect(() => openStream(api, WATCH, new TestCall(WATCH, { hasleader: "true" }))).toThrow(
    RPC_ERRORS.noLeader,
  );
});

test("beyond the memory limit only small streams get watches, until others are cancelled or closed", () => {
  const { api, stream, logged } = openWatchStream({ watchBytesMax: 10_000 });
  const other = openStream(api, WATCH);
  const isRejected = (on: TestStream, keyBytes: number): boolean => {
    create(on, "k".repeat(keyBytes));
    return takeResponses(on).join().includes("too many watches");
  };
  expect([isRejected(stream, 8500), isRejected(stream, 1), isRejected(other, 1)]).toEqual([
    false,
    true,
    false,
  ]);
  expect(logged.join()).toMatch(/too many watches on this member.*127\.0\.0\.1:50000/);
  cancel(stream, 0n);
  expect([isRejected(stream, 7000), isRejected(other, 7000)]).toEqual([false, true]);
  stream.call.cancel();
  expect(isRejected(other, 7000)).toBe(false);
});

test("a long history counts as shared work for its connection, but live events do not", () => {
  const { stream, node } = openWatchStream();
  const note = vi.spyOn(stream.call.lane, "noteSharedWork");
  create(stream, "a");
  for (let count = 0; count < 1500; count++) put(node, "a");
  node.watches.flush();
  expect(note).not.toHaveBeenCalled();
  create(stream, "a", { startRevision: 1n });
  runToEnd(node.watches.catchUp());
  expect(note).toHaveBeenCalledOnce();
});
