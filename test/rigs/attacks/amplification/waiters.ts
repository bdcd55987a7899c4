/** Each kind of request that waits on a token. They use HTTP/2, which fits the most waiters into the memory budget. */
import { once } from "node:events";
import { type ClientHttp2Session, connect, type OutgoingHttpHeaders } from "node:http2";
import { connect as connectTcp } from "node:net";
import { STREAMS_PER_CONNECTION_MAX, WATCHES_PER_STREAM_MAX } from "#discovery/config/limits.ts";
import { WatchCreateRequest_FilterType } from "#etcd-api/proto/gen/rpc_pb.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import { message } from "#test/unit/etcd-api/server/support/frames.ts";
import { encodeWatch, toMembersRange } from "../requests.ts";
import { HOST } from "../traffic.ts";

interface WaiterKind {
  readonly perStream: number;
  readonly request: (token: string) => readonly [headers: OutgoingHttpHeaders, body?: Buffer];
}

/** No event has this index, so the waiter stays. */
const FUTURE = 10 ** 12;
/** More than any service takes. */
const WAITERS_MAX = 2500;

function defineGet(query: string, headers: OutgoingHttpHeaders = {}): WaiterKind {
  return { perStream: 1, request: (token) => [{ ":path": `/${token}${query}`, ...headers }] };
}

function defineWatch(fields: Parameters<typeof encodeWatch>[0]): WaiterKind {
  const headers = {
    ":method": "POST",
    ":path": "/etcdserverpb.Watch/Watch",
    "content-type": "application/grpc",
  };
  const request: WaiterKind["request"] = (token) => {
    const watch = message(encodeWatch({ ...toMembersRange(token), ...fields }));
    return [headers, Buffer.alloc(WATCHES_PER_STREAM_MAX * watch.length, watch)];
  };
  return { perStream: WATCHES_PER_STREAM_MAX, request };
}

const { NOPUT, NODELETE } = WatchCreateRequest_FilterType;

export const WAITERS = {
  "long polls": defineGet(`?wait=true&recursive=true&waitIndex=${FUTURE}`),
  "live pages": defineGet("", { accept: "text/event-stream" }),
  watches: defineWatch({ prevKv: true, progressNotify: true }),
  "watches of the future": defineWatch({ startRevision: BigInt(FUTURE) }),
  "filtered watches": defineWatch({ startRevision: 1n, filters: [NOPUT, NODELETE] }),
};

export interface Attached {
  /** The number of waiters that the service kept. */
  readonly count: number;
  readonly close: () => void;
}

/** Attaches waiters from many networks, until the service rejects one or ends an earlier one. */
export async function attachWaiters(
  { perStream, request }: WaiterKind,
  port: number,
  token: string,
): Promise<Attached> {
  const sessions: ClientHttp2Session[] = [];
  const [headers, body] = request(token);
  let opened = 0;
  const ended = new Set<unknown>();
  while (ended.size === 0 && opened * perStream < WAITERS_MAX) {
    const localAddress = `127.${100 + (sessions.length >> 8)}.${sessions.length % 256}.3`;
    const createConnection = () => connectTcp({ host: HOST, port, localAddress });
    const session = connect(`http://${HOST}`, { createConnection }).on("error", () => undefined);
    sessions.push(session);
    const streams = Array.from({ length: STREAMS_PER_CONNECTION_MAX }, () => {
      const stream = session.request(headers).on("error", () => undefined);
      // A rejected watch keeps its stream, and only says why.
      stream.on("data", (chunk: Buffer) => chunk.includes("signed") && stream.destroy());
      stream.once("end", () => stream.destroy()).once("close", () => ended.add(stream));
      if (body !== undefined) stream.write(body);
      return Promise.race([once(stream, body === undefined ? "response" : "data"), once(stream, "close")]);
    });
    opened += streams.length;
    await Promise.allSettled(streams);
  }
  // The service may still be ending the waiters that the last ones have pushed out.
  await pause(100);
  const close = (): void => {
    for (const session of sessions) session.destroy();
  };
  return { count: (opened - ended.size) * perStream, close };
}
