/** Traffic that is cheap to send, and that once crashed or stalled the discovery service, or used up its memory. */

import { createSocket } from "node:dgram";
import type { Socket } from "node:net";
import { STREAMS_PER_CONNECTION_MAX } from "#discovery/config/limits.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { FORM } from "#test/support/lab/rig/http.ts";
import { HELLO } from "#test/unit/etcd-api/server/support/frames.ts";
import type { Attacks, Victim } from "./attack.ts";
import {
  buildSrvQuery,
  encodeGets,
  encodeGrpcCalls,
  encodeUnread,
  encodeWatchCalls,
  formatLargeMember,
  LONG_DOMAIN,
  toMembersRange,
  URL_COUNTS,
} from "./requests.ts";
import {
  getAttackerAddress,
  getConnectionAddress,
  HOST,
  holdConnections,
  onStop,
  type Port,
  PROXY_ADDRESS,
  pipeline,
  repeat,
  resetRapidly,
  runEvery,
  send,
  sendAndHold,
  sendOk,
} from "./traffic.ts";

/** With `--public`, clients on the internet reach the API only over TLS. */
const http1 = ({ tlsPort }: Victim): Port => ({ tlsPort, protocol: "http/1.1" });
const http2 = ({ tlsPort }: Victim): Port => ({ tlsPort, protocol: "h2" });

const ONE_BYTE_CHUNK = "1\r\na\r\n";
const formatChunkedHead = (target: string): string =>
  `GET ${target} HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n`;

export const SERVICE_ATTACKS: Attacks = {
  "duplicate-member-id": {
    target: "service",
    async start(victim) {
      const { port } = victim;
      const token = await createToken(port, 1);
      await register(port, token, "abc");
      const put = {
        key: Buffer.from(`/_etcd/registry/${token}/members/abc`),
        value: Buffer.from("b=http://b.test:2380"),
      };
      sendAndLeave(
        http2(victim),
        1,
        encodeGrpcCalls(1, "KV/Put", encodeMessage(rpc.PutRequestSchema, put)),
        10,
      );
    },
  },
  "service-rapid-reset": { target: "service", start: ({ port }) => resetRapidly(port, 1) },
  "tls-handshakes": {
    target: "service",
    start: (victim) => holdConnections(http1(victim), 32, (socket) => socket.destroy()),
  },
  "rapid-reset-over-tls": { target: "service", start: (victim) => resetRapidly(http2(victim), 1) },
  "unread-http2-responses": {
    target: "service",
    async start(victim) {
      const requests = encodeGets(`/${await createLargeToken(victim.port)}`);
      sendAndHold(http2(victim), 200, encodeUnread(requests));
    },
  },
  "abandoned-http2-polls": {
    target: "service",
    async start(victim) {
      const requests = encodeGets(`/${await createToken(victim.port, 3)}?wait=true`);
      // Unlike in a rapid reset, these requests have started when their client leaves.
      sendAndLeave(http2(victim), 8, requests, 50);
    },
  },
  "pipelined-redirects": {
    target: "service",
    start: ({ redirectPort }) => pipeline(redirectPort, "GET /new", "Accept: text/html\r\n"),
  },
  "service-pipelined-metrics": {
    target: "service",
    start: (victim) => pipeline(http1(victim), "GET /metrics"),
  },
  "pipelining-beyond-the-limit": {
    target: "default-service",
    start({ port }) {
      const request = "GET / HTTP/1.1\r\nHost: x\r\n\r\n";
      // Only a connection's first bytes wait for a turn, so the flood follows the first response.
      holdConnections(port, 100, (socket) => {
        socket.once("data", () => socket.write(request.repeat(2400))).write(request);
      });
    },
  },
  "chunks-after-the-response": {
    target: "default-service",
    start({ port }) {
      const chunks = Buffer.from(ONE_BYTE_CHUNK.repeat(350_000));
      holdConnections(port, 20, (socket) => {
        socket.once("data", () => socket.end(chunks)).write(formatChunkedHead("/health"));
      });
    },
  },
  "chunks-in-separate-packets": {
    target: "default-service",
    async start({ port }) {
      // A long poll never reads its body.
      const head = formatChunkedHead(`/${await createToken(port, 3)}?wait=true`);
      holdConnections(port, 100, (socket) => {
        const timer = setInterval(() => socket.write(ONE_BYTE_CHUNK), 1);
        socket.on("close", () => clearInterval(timer));
        socket.setNoDelay().resume().write(head);
      });
    },
  },
  "large-dns-answers": {
    target: "service",
    async start({ port, dnsPort }) {
      const query = buildSrvQuery(await fetchDomain(port, await createLargeToken(port, 9)), 1);
      const socket = createSocket("udp4").bind(0, getAttackerAddress());
      runEvery(5, () => socket.send(query, dnsPort, HOST));
      onStop(() => socket.close());
    },
  },
  "open-pages": {
    target: "service",
    async start(victim) {
      const { port } = victim;
      const token = await createLargeToken(port);
      holdConnections(http1(victim), 190, (socket, index) => {
        socket.write(`GET /${token} HTTP/1.1\r\nHost: h${index}.test\r\nAccept: text/event-stream\r\n\r\n`);
      });
      void repeat({ port, path: `/${token}`, headers: { Accept: "text/html" } });
    },
  },
  "open-pages-with-many-spellings": {
    target: "default-service",
    async start({ port }) {
      const token = await createTokenWithLargePage(port);
      const open = (socket: Socket, index: number): void => {
        const target = `/${token}${"/".repeat(index)}?n=${index}`;
        socket.write(
          `GET ${target} HTTP/1.1\r\nHost: h${index % 10}.test\r\nAccept: text/event-stream\r\n\r\n`,
        );
      };
      holdConnections(port, 950, open, (index) => getConnectionAddress(index % 5));
    },
  },
  "busy-addresses-of-an-ipv6-network": {
    target: "newcomer-service",
    start({ port }) {
      for (let index = 0; index < 1000; index++) {
        const headers = { "X-Forwarded-For": `2001:db8:1:${index.toString(16)}::1` };
        void repeat({ port, path: "/about", localAddress: PROXY_ADDRESS, headers });
      }
    },
  },
  "busy-addresses-of-ipv4-networks": {
    target: "newcomer-service",
    // Expect a delay: a newcomer waits in the kernel's queue behind 1,000 connections that open at once.
    start({ port }) {
      for (let index = 0; index < 1000; index++)
        void repeat({ port, path: "/about", localAddress: getConnectionAddress(index) });
    },
  },
  "service-unread-watches": { target: "service", start: (victim) => watchLargeToken(victim, http2(victim)) },
  "default-service-unread-watches": { target: "default-service", start: watchLargeToken },
};

let tokens = 0;

/**
 * Creates a token. Each request comes from a different network, because `--public` limits the rate per network.
 * @param more Additional query parameters.
 */
export async function createToken(port: number, size: number, more = ""): Promise<string> {
  const localAddress = `127.2.${tokens++ % 256}.1`;
  return new URL(await sendOk({ port, localAddress, path: `/new?size=${size}${more}` })).pathname.slice(1);
}

export async function fetchDomain(port: number, token: string): Promise<string> {
  return (await sendOk({ port, path: `/${token}?domain` })).trim();
}

export async function register(
  port: number,
  token: string,
  id: string,
  value = "a=http://a.test:2380",
): Promise<void> {
  await sendOk({ port, method: "PUT", path: `/${token}/${id}`, headers: FORM }, `value=${value}`);
}

/** Registers the largest members that the service accepts, but only as many as fit if the service is public. */
export async function createLargeToken(port: number, members = 32): Promise<string> {
  const token = await createToken(port, 9);
  // Filling a token takes a good part of what one network may write to a public service.
  const localAddress = `127.3.${tokens % 256}.1`;
  let urlCount: number = URL_COUNTS[0];
  for (let member = 1; member <= members; member++) {
    const request = { port, localAddress, method: "PUT", path: `/${token}/${member}`, headers: FORM };
    let response = await send(request, `value=${formatLargeMember(member, urlCount)}`);
    if (response.status !== 201 && member === 1) {
      urlCount = URL_COUNTS[1];
      response = await send(request, `value=${formatLargeMember(member, urlCount)}`);
    }
    const { status, body } = response;
    if (status === 403 && member > 1) break;
    if (status !== 201) throw new Error(`${request.path}: ${status} ${body}`);
  }
  return token;
}

/**
 * Creates a DNS token whose page is very large. The page has commands for the first members, and
 * its forms repeat the name of every member.
 */
async function createTokenWithLargePage(port: number): Promise<string> {
  const members = Array.from(
    { length: 100 },
    (_, at) => `member=${`m${at}`.padEnd(63, "n")}=http://m${at}.${LONG_DOMAIN}:2380`,
  );
  const headers = { "Content-Type": "application/x-www-form-urlencoded" };
  const url = await sendOk({ port, method: "POST", path: "/new", headers }, members.join("&"));
  return new URL(url).pathname.slice(1);
}

/** Sends HTTP/2 frames, and replaces each connection when it has been idle for `idleMs`. */
function sendAndLeave(port: Port, connections: number, frames: Buffer, idleMs: number): void {
  holdConnections(port, connections, (socket) => {
    socket.resume().write(Buffer.concat([HELLO, frames]));
    socket.setTimeout(idleMs, () => socket.destroy());
  });
}

/** Opens watches on the whole history of a large token, and reads none of it. */
async function watchLargeToken({ port }: Victim, to: Port = port): Promise<void> {
  const members = toMembersRange(await createLargeToken(port));
  sendAndHold(
    to,
    200,
    encodeUnread(encodeWatchCalls(STREAMS_PER_CONNECTION_MAX, { ...members, startRevision: 1n })),
  );
}
