/** The attacker's mix of traffic. Together, the rates come to more than its bandwidth. */

import { randomBytes, randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { isIPv6, type Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { STREAMS_PER_CONNECTION_MAX } from "#discovery/config/limits.ts";
import { frame as toDnsFrame } from "#discovery/dns/server-tcp.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { FrameFlag, FrameType } from "#etcd-api/server/http2/http2.ts";
import { must } from "#lib/assert.ts";
import { retryUntilAccepted } from "#test/support/lab/eventually.ts";
import { frame, HELLO } from "#test/unit/etcd-api/server/support/frames.ts";
import { EVENTS, PAGE } from "../floods/flood.ts";
import { createResponseReader } from "../floods/response-reader.ts";
import {
  buildHttpRequest,
  buildSrvQuery,
  encodeGets,
  encodeWatchCalls,
  NO_WINDOW,
  toMembersRange,
} from "../requests.ts";
import {
  ATTACKER_NETWORKS,
  ATTACKER_SOCKETS_MAX,
  HOST,
  NETWORK_COUNT,
  pickAttackerAddress,
} from "./addresses.ts";
import { type AttackerClient, getServiceAddress } from "./attacker-client.ts";
import { buildFrameFloods, openWindowByteByByte, sendFrameFlood } from "./http2-floods.ts";
import {
  countMembersPer8Kb,
  createToken,
  fillToken,
  makeId,
  post,
  registerLargeMember,
} from "./large-tokens.ts";

export interface Tactic {
  readonly perSecond: number;
  /** The most calls of `act` that may be unfinished. Most are a little above one of the service's limits. */
  readonly openMax: number;
  /** Starts before the others, because it needs long connections, which a full memory budget would reset. */
  readonly hasHeadStart?: boolean;
  readonly act: (client: AttackerClient) => Promise<unknown>;
}

/** The last network only creates the shared tokens, which the others fill. It thus stays too light for eviction. */
const CREATOR = ATTACKER_NETWORKS - 1;
const SHARED_TOKENS = 12;
/** With this many large bootstraps from each of the founders' networks, a registry of 16 MiB is full. */
const FILLING_BOOTSTRAPS = 72;
/** Enough tokens to get past the limits for each token. */
const IDLE_TOKENS_MAX = 100;
/** The sockets of all tactics but the long polls. */
const OTHER_SOCKETS = 13_500;
const SLOW_READER_MS = 60_000;
/** A whole TLS record with the first bytes of a ClientHello that claims to have 65,535. */
const UNFINISHED_HANDSHAKE = Buffer.from("16030100060100ffff0303", "hex");
const YEAR_MS = 365 * 86_400_000;

const pick = <T>(list: readonly T[]): T => must(list[randomInt(list.length)], () => "the list is empty");
/** Each new connection comes from another address. */
const pickAddress = (): string => pickAttackerAddress(randomInt(ATTACKER_NETWORKS), randomInt(65_536));
/** Requests come from few addresses of each network, so that they can reuse connections. */
const pickSender = (first = 0, end = ATTACKER_NETWORKS): string =>
  pickAttackerAddress(randomInt(first, end), randomInt(4));
/** A network whose protected tokens have used up its limit cannot start a bootstrap, so the networks divide the work. */
const pickHoarder = (): string => pickSender(0, CREATOR / 2);
const pickFounder = (): string => pickSender(CREATOR / 2, CREATOR);

/** Sends a request now and at every interval, which keeps the connection open. */
function keepRequesting(
  client: AttackerClient,
  socket: Socket,
  protocol: "http" | "dns",
  request: Uint8Array,
): void {
  const timer = setInterval(() => socket.write(request), protocol === "http" ? 60_000 : 8000);
  const read = createResponseReader(
    protocol,
    (status) => client.count(status),
    () => undefined,
  );
  socket.on("data", read).on("close", () => clearInterval(timer));
  socket.write(request);
}

/** Returns a request, several times in a row. */
function buildRequest(route: string, times: number): Buffer {
  return Buffer.concat(Array.from({ length: times }, () => buildHttpRequest(route, "", { Host: HOST })));
}

function sendOnce(client: AttackerClient, to: 443 | "http/1.1", bytes: Buffer): Promise<void> {
  return client.hold(pickAddress(), to, (socket) => socket.write(bytes));
}

/** Starts HTTP/2 with these frames, and keeps the connection open. */
function holdHttp2(client: AttackerClient, ...frames: readonly Buffer[]): Promise<void> {
  return client.hold(pickAddress(), "h2", (socket) => {
    socket.write(Buffer.concat([HELLO, ...frames]));
    // The service pings only a silent connection, so the frame arrives alone.
    socket.on("data", (chunk: Buffer) => {
      if (chunk.length === 17 && chunk[3] === FrameType.ping)
        socket.write(frame(FrameType.ping, FrameFlag.ack, 0, chunk.subarray(9)));
    });
  });
}

/** Fills a token, watches it without reading, and deletes it. The service must not keep the token for those watches. */
async function deleteWatchedToken(client: AttackerClient): Promise<void> {
  const from = pickFounder();
  const token = await createToken(client, from, 1);
  if (token === undefined) return;
  await fillToken(client, from, token);
  const watch = { ...toMembersRange(token), startRevision: 1n, prevKv: true };
  const closed = holdHttp2(client, NO_WINDOW, encodeWatchCalls(2, watch));
  await pause(1000);
  if ((await client.send(from, `DELETE /${token}`)) !== undefined) client.count("deleted");
  await closed;
}

async function bootstrapLargeToken(client: AttackerClient, from: string): Promise<void> {
  const size = countMembersPer8Kb();
  const token = await createToken(client, from, size);
  if (token !== undefined) await fillToken(client, from, token, size);
}

/** The tactics alone would need minutes to fill the registry, which a short run does not have. */
async function fillRegistry(client: AttackerClient): Promise<void> {
  const fillFrom = async (network: number): Promise<void> => {
    for (let at = 0; at < FILLING_BOOTSTRAPS; at++)
      await bootstrapLargeToken(client, pickAttackerAddress(network, at % 8));
  };
  await Promise.all(Array.from({ length: CREATOR / 2 }, (_, at) => fillFrom(CREATOR / 2 + at)));
}

/** Creates the tokens that make requests expensive, and returns the tactics by name. */
export async function prepareTactics(setup: AttackerClient): Promise<Readonly<Record<string, Tactic>>> {
  const shared: string[] = [];
  const describeFailure = (): string => `the attacker could not prepare: ${[...setup.outcomes].join(" ")}`;
  for (let at = 0; at < SHARED_TOKENS; at++) {
    // An earlier wave of the attack may have left the registry too crowded for this network.
    const token = await retryUntilAccepted(/\b429\b/, async () =>
      must(await createToken(setup, pickAttackerAddress(CREATOR, at), at === 0 ? 9 : 1), describeFailure),
    );
    await fillToken(setup, pickHoarder(), token, at === 0 ? Number.POSITIVE_INFINITY : 1);
    shared.push(token);
  }
  const [large] = shared;
  const idle = [...shared];
  const domain = must(await setup.send(pickSender(), `GET /${large}?domain`), describeFailure).trim();
  // A single network cannot fill the registry, and would only use up the writes that its tactics need.
  if (NETWORK_COUNT > 1) await fillRegistry(setup);
  const makeQuery = (): Buffer =>
    buildSrvQuery(pick([domain, `${randomBytes(16).toString("hex")}.d.${HOST}`]), 1);
  const udpSockets = Array.from({ length: ATTACKER_NETWORKS }, (_, network) => {
    const from = pickAttackerAddress(network, 0);
    return {
      socket: createSocket(isIPv6(from) ? "udp6" : "udp4").bind(0, from),
      to: getServiceAddress(from),
    };
  });
  const holdRequest = (
    client: AttackerClient,
    to: 80 | "http/1.1",
    route: string,
    headers = {},
  ): Promise<void> =>
    client.hold(pickAddress(), to, (socket) =>
      keepRequesting(client, socket, "http", buildHttpRequest(route, "", { Host: HOST, ...headers })),
    );

  const frameFloods = Object.entries(buildFrameFloods()).map(([name, flood]): [string, Tactic] => [
    `${name} flood`,
    {
      perSecond: 0.1,
      openMax: 5,
      hasHeadStart: true,
      act: (client) => client.hold(pickAddress(), "h2", (socket) => sendFrameFlood(socket, flood)),
    },
  ]);

  return {
    ...Object.fromEntries(frameFloods),
    "windows of one byte": {
      perSecond: 2,
      openMax: 8,
      hasHeadStart: true,
      act: (client) => client.hold(pickAddress(), "h2", (socket) => void openWindowByteByByte(socket)),
    },
    "watches of deleted tokens": { perSecond: 3, openMax: 200, hasHeadStart: true, act: deleteWatchedToken },
    "large bootstraps": {
      perSecond: 50,
      openMax: 200,
      act: (client) => bootstrapLargeToken(client, pickFounder()),
    },
    "unused tokens": {
      perSecond: 20,
      openMax: 100,
      async act(client) {
        const token = await createToken(client, pickHoarder(), 9);
        if (token !== undefined && idle.length < IDLE_TOKENS_MAX) idle.push(token);
      },
    },
    "large proxies": {
      perSecond: 3,
      openMax: 20,
      act: (client) => registerLargeMember(client, pickHoarder(), pick(shared)),
    },
    "signed reports": {
      perSecond: 15,
      openMax: 100,
      act(client) {
        const urls = { peerUrls: ["http://a.test:2380"], clientUrls: ["http://a.test:2379"] };
        const members = [{ id: makeId(), name: "a", isLearner: false, ...urls }];
        const report = {
          size: 9,
          time: Date.now(),
          clusterId: makeId(),
          generation: 1,
          sequence: 1,
          members,
        };
        return post(client, pickHoarder(), new TokenKey(), { purpose: "report", ...report });
      },
    },
    "signed tombstones": {
      perSecond: 15,
      openMax: 100,
      async act(client) {
        const from = pickHoarder();
        const key = new TokenKey();
        const time = Date.now();
        const created = await post(client, from, key, {
          purpose: "descriptor",
          size: 1,
          time,
          foundUntil: time + YEAR_MS,
        });
        if (created !== undefined) await post(client, from, key, { purpose: "deletion", time });
      },
    },
    "expensive pages": {
      perSecond: 150,
      openMax: 200,
      act(client) {
        const path = pick([
          `/${large}`,
          `/${pick(shared)}?status`,
          `/docs/search?q=cluster+membr+${makeId()}`,
          "/",
        ]);
        return client.send(pickSender(), `GET ${path}`, "", PAGE.headers);
      },
    },
    "malformed forms": {
      perSecond: 4,
      openMax: 20,
      act: (client) => client.send(pickSender(), "POST /new", "%ff&".repeat(16_000)),
    },
    "guessed keys": {
      perSecond: 50,
      openMax: 100,
      act: (client) =>
        client.send(pickSender(), "GET /admin/tokens", "", { Authorization: `Bearer ${makeId()}` }),
    },
    "TLS handshakes": {
      perSecond: 30,
      openMax: 200,
      act: (client) => client.hold(pickAddress(), "http/1.1", (socket) => socket.destroy()),
    },
    "connections that end at once": {
      perSecond: 1000,
      openMax: 300,
      act: (client) => client.hold(pickAddress(), 443, (socket) => socket.resetAndDestroy()),
    },
    "silent connections": {
      perSecond: 200,
      openMax: 2000,
      act: (client) => client.hold(pickAddress(), 443, () => undefined),
    },
    "idle connections to port 80": {
      perSecond: 50,
      openMax: 1000,
      act: (client) => holdRequest(client, 80, "GET /"),
    },
    "long polls": {
      perSecond: 150,
      openMax: Math.min(20_000, ATTACKER_SOCKETS_MAX - OTHER_SOCKETS),
      act: (client) => holdRequest(client, "http/1.1", `GET /${pick(idle)}?wait=true&recursive=true`),
    },
    "long polls over HTTP/2": {
      perSecond: 20,
      openMax: 200,
      act: (client) => holdHttp2(client, encodeGets(`/${pick(idle)}?wait=true&recursive=true`)),
    },
    "30 requests behind a long poll": {
      perSecond: 15,
      openMax: 1000,
      act: (client) =>
        sendOnce(client, "http/1.1", buildRequest(`GET /${pick(idle)}?wait=true&recursive=true`, 31)),
    },
    "slow readers": {
      perSecond: 2,
      openMax: 200,
      act: (client) =>
        client.hold(pickAddress(), "http/1.1", (socket) => {
          socket.pause().write(buildRequest(`GET /${large}`, 30));
          // A paused socket does not notice that the service has closed it.
          socket.setTimeout(SLOW_READER_MS, () => socket.destroy());
        }),
    },
    "slow readers over HTTP/2": {
      perSecond: 5,
      openMax: 100,
      act: (client) => holdHttp2(client, NO_WINDOW, encodeGets(`/${large}`)),
    },
    "unfinished handshakes": {
      perSecond: 30,
      openMax: 400,
      act: (client) => sendOnce(client, 443, UNFINISHED_HANDSHAKE),
    },
    "unfinished requests": {
      perSecond: 15,
      openMax: 500,
      act: (client) =>
        sendOnce(client, "http/1.1", buildHttpRequest("POST /new", "a".repeat(2000), {}).subarray(0, -1)),
    },
    // A TLS connection keeps a buffer the size of its largest response.
    "idle after a large response": {
      perSecond: 20,
      openMax: 1300,
      act: (client) => holdRequest(client, "http/1.1", `GET /${large}`),
    },
    "live pages": {
      perSecond: 40,
      openMax: 2100,
      act: (client) => holdRequest(client, "http/1.1", `GET /${pick(shared)}`, EVENTS.headers),
    },
    "connections full of watches": {
      perSecond: 10,
      openMax: 1100,
      act: (client) =>
        holdHttp2(client, encodeWatchCalls(STREAMS_PER_CONNECTION_MAX, toMembersRange(pick(idle)))),
    },
    "DNS over TCP": {
      perSecond: 60,
      openMax: 2100,
      act: (client) =>
        client.hold(pickAddress(), 53, (socket) =>
          keepRequesting(client, socket, "dns", toDnsFrame(makeQuery())),
        ),
    },
    "DNS over UDP": {
      perSecond: 1500,
      openMax: 1000,
      act(client) {
        const { socket, to } = pick(udpSockets);
        client.count("sent");
        return new Promise((resolve) => socket.send(makeQuery(), 53, to, resolve));
      },
    },
  };
}
