/**
 * The service's memory budget charges each long-lived thing at least what it really takes (`SIZES` in
 * src/discovery/config/memory-plan.ts). To see the measurements, run this file with `--silent=false`.
 */

import { once } from "node:events";
import { expect, test } from "vitest";
import { WATCHES_PER_STREAM_MAX } from "#discovery/config/limits.ts";
import { Watch } from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import { nothing } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { computeMedian } from "#test/support/lab/rig/measure.ts";
import { message } from "#test/unit/etcd-api/server/support/frames.ts";
import { HoldingClient, type HttpRequest, waitForText } from "./client.ts";
import {
  createToken,
  createWatch,
  encodeWatch,
  fillHeaderTables,
  repeatHeaders,
  repeatParameters,
} from "./kinds.ts";
import { startService } from "./servers.ts";

/** Native memory grows in large steps, so a batch must take megabytes. The first batch only warms the service up. */
const BATCHES = 4;
const BATCH_SIZE = 200;
/** The kernel's memory for an idle socket. It counts against a cgroup, but is not part of the process. */
const KERNEL_SOCKET_BYTES = 4096;
/** A token has at most 200 live pages. */
const TOKENS = 20;

interface ChargedKind {
  readonly name: string;
  readonly isSecure?: boolean;
  /** Whether each one has a connection of its own. */
  readonly hasSocket: boolean;
  /** Replaces BATCH_SIZE if that many would fill the budget. */
  readonly batchSize?: number;
  readonly hold: (client: HoldingClient, token: string) => Promise<unknown>;
}

const poll = (client: HoldingClient, token: string): Promise<string> =>
  client.sendHttp1({ path: `${token}?wait=true` }, "HTTP/1.1 200");
const openPage = (client: HoldingClient, token: string): Promise<string> =>
  client.sendHttp1({ path: token, headers: { accept: "text/event-stream" } }, "event: change");
const encodeTokenWatch = (token: string): Uint8Array => encodeWatch(`/_etcd/registry${token}/members/`);

const PADDING = "X".repeat(15_000);
/** A request stays in memory for as long as its response is open. */
const PADDED_REQUESTS: Readonly<Record<string, (path: string) => HttpRequest>> = {
  "a padded header": (path) => ({ path, headers: { padding: PADDING } }),
  // Escaping makes each quote three times as long.
  "a padded URL": (path) => ({ path: `${path}&padding=${PADDING.replaceAll("X", '"')}` }),
  "a URL that only just counts as ordinary": (path) => ({ path: `${path}&padding=${'"'.repeat(1700)}` }),
  "a padded body": (path) => ({ path, body: PADDING }),
  "many headers": (path) => ({ path, headers: repeatHeaders(90) }),
  "many parameters": (path) => ({ path: path + repeatParameters(990) }),
};

const PADDED_KINDS = Object.entries(PADDED_REQUESTS).flatMap(([padding, pad]): ChargedKind[] => [
  {
    name: `a long poll with ${padding}`,
    hasSocket: true,
    hold: (client, token) => client.sendHttp1(pad(`${token}?wait=true`), "HTTP/1.1 200"),
  },
  {
    name: `a long poll over HTTP/2 with ${padding}`,
    hasSocket: false,
    hold: (client, token) => client.sendHttp2(pad(`${token}?wait=true`)),
  },
  {
    name: `a live page with ${padding}`,
    hasSocket: true,
    hold(client, token) {
      const request = pad(`${token}?a`);
      const headers = { ...request.headers, accept: "text/event-stream" };
      return client.sendHttp1({ ...request, headers }, "event: change");
    },
  },
]);

const KINDS: readonly ChargedKind[] = [
  ...PADDED_KINDS,
  {
    name: "an idle connection",
    hasSocket: true,
    hold: (client) => client.sendHttp1({ path: "/version" }, "HTTP/1.1 200"),
  },
  { name: "a long poll", hasSocket: true, hold: poll },
  { name: "a long poll over TLS", isSecure: true, hasSocket: true, hold: poll },
  { name: "a live page", hasSocket: true, hold: openPage },
  { name: "a live page over TLS", isSecure: true, hasSocket: true, hold: openPage },
  {
    name: "an idle TLS connection after a large response",
    isSecure: true,
    hasSocket: true,
    hold: (client) => client.sendHttp1({ path: "/openapi.json" }, '"components"'),
  },
  {
    name: "an idle TLS connection after a large request",
    isSecure: true,
    hasSocket: true,
    hold: (client) =>
      client.sendHttp1({ method: "POST", path: "/new?size=x", body: "x".repeat(65_000) }, "HTTP/1.1 400"),
  },
  {
    name: "a long poll with 30 requests behind it",
    batchSize: 50,
    hasSocket: true,
    hold(client, token) {
      const socket = client.connect();
      socket.write(`GET ${token}?wait=true HTTP/1.1\r\nHost: localhost\r\n\r\n`.repeat(31));
      return waitForText(socket, "HTTP/1.1 200");
    },
  },
  {
    name: "a long poll with an unread body of 1,000 chunks",
    batchSize: 50,
    hasSocket: true,
    hold(client, token) {
      const socket = client.connect();
      const head = `GET ${token}?wait=true HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n`;
      socket.write(`${head}${"1\r\na\r\n".repeat(1000)}0\r\n\r\n`);
      return waitForText(socket, "HTTP/1.1 200");
    },
  },
  {
    name: "an idle HTTP/2 connection",
    hasSocket: true,
    hold: (client) => fillHeaderTables(client, 4),
  },
  {
    name: "a long poll over HTTP/2",
    hasSocket: false,
    hold: (client, token) => client.sendHttp2({ path: `${token}?wait=true` }),
  },
  {
    name: "a watch with its stream",
    hasSocket: false,
    hold: (client, token) => createWatch(client, encodeTokenWatch(token)),
  },
  {
    name: "a stream with all the watches that it may have",
    hasSocket: false,
    async hold(client, token) {
      const stream = client.startCall(getMethodPath(Watch.method.watch), encodeTokenWatch(token));
      for (let watches = 1; watches < WATCHES_PER_STREAM_MAX; watches++) {
        await once(stream, "data");
        stream.write(message(encodeTokenWatch(token)));
      }
      await once(stream, "data");
    },
  },
];

test.for(KINDS)(
  "$name is charged at least what it takes",
  async ({ name, isSecure, hasSocket, batchSize = BATCH_SIZE, hold }, context) => {
    context.skip(process.platform !== "linux", "native memory is only measured on Linux");
    const [lab] = openLab(context, nothing);
    const certificate = isSecure === true ? makeAuthority().issue("service") : undefined;
    const server = await startService(lab, { certificate });
    const client = new HoldingClient(server);
    const tokens: string[] = [];
    while (tokens.length < TOKENS) tokens.push(await createToken(client));

    const taken: number[] = [];
    const charged: number[] = [];
    for (let n = 0; taken.length < BATCHES;) {
      for (let left = batchSize; left > 0; left--) await hold(client, tokens[n++ % TOKENS] ?? "");
      taken.push(await server.measureBytes("with native memory"));
      charged.push(await client.readMetric('quorate_memory_bytes{of="used"}'));
    }
    const takenBytes = getMedianGrowth(taken, batchSize) + (hasSocket ? KERNEL_SOCKET_BYTES : 0);
    const chargedBytes = getMedianGrowth(charged, batchSize);
    console.log(`| ${name} | ${takenBytes} taken | ${chargedBytes} charged |`);
    expect(client.countClosed(), "closed by the service").toBe(0);
    expect(chargedBytes).toBeGreaterThan(takenBytes);
  },
);

/** Returns the growth for each thing in the median batch. */
function getMedianGrowth(totals: readonly number[], batchSize: number): number {
  const growths = totals.slice(1).map((total, at) => total - (totals[at] ?? 0));
  return Math.round(computeMedian(growths) / batchSize);
}
