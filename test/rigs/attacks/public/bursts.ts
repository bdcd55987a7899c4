/**
 * Short attacks that depend on their timing, or need more than the attacker's usual bandwidth. Each runs alone, because
 * the other tactics would get its connections reset before it strikes.
 */
import { randomBytes } from "node:crypto";
import type { Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { STREAMS_PER_CONNECTION_MAX } from "#discovery/config/limits.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { PutRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { must } from "#lib/assert.ts";
import { HELLO } from "#test/unit/etcd-api/server/support/frames.ts";
import { PAGE } from "../floods/flood.ts";
import { createResponseReader } from "../floods/response-reader.ts";
import { buildHttpRequest, encodeGrpcCalls } from "../requests.ts";
import { runEvery } from "../traffic.ts";
import { ATTACKER_NETWORKS, HOST, pickAttackerAddress } from "./addresses.ts";
import { AttackerClient } from "./attacker-client.ts";
import {
  pipelineSrvQueries,
  repeatRegistrations,
  requestZoneFiles,
  writeToWatchedTokens,
} from "./large-token-bursts.ts";

export interface Burst {
  /** Freezes an etcd store for the first seconds. */
  readonly freezesStore?: boolean;
  /** Leaves the service a third of a core, as on a small virtual machine. */
  readonly slowsService?: boolean;
  /** Attacks a new service with the default `--storage-limit`, because it uses up the attacker's storage or its writes. */
  readonly needsOwnService?: boolean;
  /** How long the users keep booting clusters. By default, they boot once. */
  readonly seconds?: number;
  /** Resolves at the moment at which the attack strikes. Its traffic ends with the attacker's process. */
  readonly start: (client: AttackerClient, token: string) => Promise<unknown> | void;
}

/** How many connections are set up at the same time. */
const PARALLEL = 8;

export const BURSTS: Readonly<Record<string, Burst>> = {
  "a flood from new addresses": { start: floodFromNewNetworks },
  "190 forms of plus signs": {
    start: (client, token) => endBodiesTogether(client, token, 190, 1, Buffer.alloc(65_000, "+")),
  },
  "900 forms of invalid UTF-8": {
    start: (client, token) => endBodiesTogether(client, token, 900, 5, Buffer.alloc(65_000, 0xff)),
  },
  "cancelled Puts": { start: cancelPuts, freezesStore: true },
  "536 unread downloads": { start: fillSendBuffers },
  "900 unread bodies of 1,000 chunks": { start: sendUnreadChunks },
  "pipelined SRV queries for large tokens": { start: pipelineSrvQueries, needsOwnService: true, seconds: 28 },
  "requests for the zone files of large tokens": {
    start: requestZoneFiles,
    needsOwnService: true,
    slowsService: true,
    seconds: 12,
  },
  "repeated registrations in large tokens": { start: repeatRegistrations, needsOwnService: true, seconds: 6 },
  "proxies for large tokens with 1,984 watches": {
    start: writeToWatchedTokens,
    needsOwnService: true,
    seconds: 12,
  },
};

/** Starts a burst. Returns a function that describes what the attacker has got. */
export async function sendBurst(name: string): Promise<() => string> {
  const client = new AttackerClient();
  const url = await new AttackerClient().send(pickAttackerAddress(0, 0), "GET /new?size=9");
  const token = must(url, () => "the attacker got no token").slice(-32);
  await must(BURSTS[name], () => `no burst is named ${name}`).start(client, token);
  return () => client.describeOutcomes();
}

/**
 * Opens connections from the first addresses of as many networks, and returns those that were established.
 * @param prepare Calls `done` when the connection is ready for the attack.
 */
async function openConnections(
  client: AttackerClient,
  count: number,
  networks: number,
  prepare: (socket: Socket, done: () => void) => void,
): Promise<Socket[]> {
  const sockets: Socket[] = [];
  let opened = 0;
  const keepOpening = async (): Promise<void> => {
    while (opened < count) {
      const prepared = Promise.withResolvers<void>();
      const closed = client.hold(pickAttackerAddress(1 + (opened++ % networks), 0), "http/1.1", (socket) => {
        sockets.push(socket);
        prepare(socket, prepared.resolve);
      });
      await Promise.race([prepared.promise, closed]);
    }
  };
  await Promise.all(Array.from({ length: PARALLEL }, keepOpening));
  return sockets;
}

function countResponses(client: AttackerClient, socket: Socket, onEnd = (): unknown => undefined): void {
  socket.on(
    "data",
    createResponseReader("http", (status) => client.count(status), onEnd),
  );
}

/** Each network stays below the number of waiting connections at which it would lose its credit. */
async function floodFromNewNetworks(client: AttackerClient): Promise<void> {
  const networks = ATTACKER_NETWORKS - 1;
  const request = buildHttpRequest("GET /docs/search?q=cluster+membr", "", { Host: HOST, ...PAGE.headers });
  // The first search builds the index.
  await client.send(pickAttackerAddress(0, 0), "GET /docs/search?q=cluster");
  for (const socket of await openConnections(client, 6 * networks, networks, (_, done) => done())) {
    countResponses(client, socket, () => socket.write(request));
    socket.write(request);
  }
}

/** Registers a value on each connection, but holds back each last byte, and then sends those together. */
async function endBodiesTogether(
  client: AttackerClient,
  token: string,
  count: number,
  networks: number,
  value: Buffer,
): Promise<void> {
  const body = Buffer.concat([Buffer.from("value="), value]);
  const request = buildHttpRequest(`PUT /${token}/abc`, body, { Host: HOST });
  const sockets = await openConnections(client, count, networks, (socket, done) => {
    countResponses(client, socket);
    socket.write(request.subarray(0, -1), done);
  });
  await pause(500);
  for (const socket of sockets) socket.write(request.subarray(-1));
}

/** Each connection ends as soon as the service has had the time to read its calls. */
function cancelPuts(client: AttackerClient): void {
  let opened = 0;
  let closed = 0;
  runEvery(4, () => {
    if (opened - closed >= 100) return;
    const key = Buffer.from(`/_etcd/registry/${randomBytes(16).toString("hex")}/members/abc`);
    const value = Buffer.alloc(opened % 4 === 0 ? 1900 : 16_000, 0xff);
    const put = encodeMessage(PutRequestSchema, { key, value });
    const send = (socket: Socket): void => {
      socket.write(Buffer.concat([HELLO, encodeGrpcCalls(STREAMS_PER_CONNECTION_MAX, "KV/Put", put)]));
      setTimeout(() => socket.destroy(), 100);
    };
    void client.hold(pickAttackerAddress(1 + (opened++ % 5), 0), "h2", send).then(() => closed++);
  });
}

/** The first downloads make the kernel enlarge the connection's send buffer, and the later ones fill it. */
function fillSendBuffers(client: AttackerClient): Promise<unknown> {
  const request = buildHttpRequest("GET /docs/images/node-status.png", "", { Host: HOST });
  const requests = Buffer.alloc(30 * request.length, request);
  return openConnections(client, 536, 5, (socket, done) => {
    let responses = 0;
    countResponses(client, socket, () => {
      if (++responses === 30) socket.pause().write(requests, done);
    });
    socket.write(requests);
  });
}

/** Node keeps each chunk as a Buffer of its own, and a long poll never reads them. */
function sendUnreadChunks(client: AttackerClient, token: string): Promise<unknown> {
  const head = `GET /${token}?wait=true HTTP/1.1\r\nHost: ${HOST}\r\nTransfer-Encoding: chunked\r\n\r\n`;
  return openConnections(client, 900, 5, (socket, done) => {
    socket.write(`${head}${"1\r\na\r\n".repeat(1000)}0\r\n\r\n`, done);
  });
}
