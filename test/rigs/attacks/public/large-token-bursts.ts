/** Bursts of small requests that cost the service much, because their token is large or has many waiters. */
import { randomInt } from "node:crypto";
import type { Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { STREAMS_PER_CONNECTION_MAX, WATCHES_PER_STREAM_MAX } from "#discovery/config/limits.ts";
import { frame as toDnsFrame } from "#discovery/dns/server-tcp.ts";
import { toHashedLabel } from "#discovery-api/signed/token-domain.ts";
import { WatchCreateRequest_FilterType } from "#etcd-api/proto/gen/rpc_pb.ts";
import { must } from "#lib/assert.ts";
import { data, HELLO, message } from "#test/unit/etcd-api/server/support/frames.ts";
import { createResponseReader } from "../floods/response-reader.ts";
import { buildSrvQuery, encodeWatch, encodeWatchCalls, toMembersRange } from "../requests.ts";
import { runEvery } from "../traffic.ts";
import { HOST, NETWORK_COUNT, pickSpreadAddress } from "./addresses.ts";
import type { AttackerClient } from "./attacker-client.ts";
import { createSignedTokens, createToken, fillToken, fillWithAnnouncements, makeId } from "./large-tokens.ts";

/** More large tokens than the service's caches hold. */
const QUERIED_TOKENS = 300;
const DNS_CONNECTIONS = 500;
const PIPELINED_QUERIES = 64;
/** Below a long zone, the service builds the records twice, because it first checks that their names will fit. */
const LONG_ZONE = `${"z.".repeat(90)}test`;
/** These requests come to about 15 KB/s. */
const ZONE_INTERVAL_MS = 25;
/** Together they hold 1,984 watches, just below the `--client-limit` of a network. */
const WATCH_CONNECTIONS = 62;
const PARALLEL_PROXIES = 8;
/** Enough for the service to notice closed connections, and to let a network create tokens again. */
const RETRY_MS = 250;

/** Each query that waits for its turn may hold a copy of its token. */
export async function pipelineSrvQueries(client: AttackerClient): Promise<void> {
  const keys = await createSignedTokens(client, QUERIED_TOKENS, "names");
  const queries = keys.map(({ token }) => toDnsFrame(buildSrvQuery(`${toHashedLabel(token)}.d.${HOST}`, 1)));
  const pickQuery = (): Uint8Array => must(queries[randomInt(queries.length)], () => "there is no query");
  const keepAsking = (socket: Socket): void => {
    const read = createResponseReader(
      "dns",
      (code) => client.count(`DNS code ${code}`),
      () => socket.write(pickQuery()),
    );
    socket.on("data", read).write(Buffer.concat(Array.from({ length: PIPELINED_QUERIES }, pickQuery)));
  };
  let opened = 0;
  let closed = 0;
  runEvery(RETRY_MS, () => {
    while (opened - closed < DNS_CONNECTIONS)
      void client.hold(pickSpreadAddress(opened++), 53, keepAsking).then(() => closed++);
  });
}

/** Each request names another zone, so the service has to build all records of the token again. */
export async function requestZoneFiles(client: AttackerClient): Promise<void> {
  const [key] = await createSignedTokens(client, 1, "addresses");
  await fillWithAnnouncements(client, pickSpreadAddress(0), key);
  let sent = 0;
  runEvery(ZONE_INTERVAL_MS, () => {
    const from = pickSpreadAddress(sent++ % 50);
    void client.send(from, `HEAD /${key.token}?zone=a${sent}.${LONG_ZONE}`);
  });
}

/** While a token is incomplete, a founder's registration and its confirmation each store the whole token again. */
export async function repeatRegistrations(client: AttackerClient): Promise<void> {
  const prepare = async (from: string): Promise<() => Promise<never>> => {
    const token = must(await createToken(client, from, 9), () => "the attacker got no token");
    const register = (): Promise<string | undefined> =>
      client.send(from, `PUT /${token}/abc`, "value=a=http://a.test:2380");
    const index = must(
      /"createdIndex":(\d+)/.exec((await register()) ?? "")?.[1],
      () => "the founder was rejected",
    );
    await fillToken(client, from, token, 7);
    return async () => {
      for (;;) {
        await client.send(from, `GET /${token}/abc?wait=true&waitIndex=${index}`);
        await register();
      }
    };
  };
  const loops = await Promise.all(
    Array.from({ length: NETWORK_COUNT }, (_, at) => prepare(pickSpreadAddress(at))),
  );
  for (const loop of loops) void loop();
}

/**
 * Registers proxies in a token whose watches filter out every event, so that the attacker has nothing to read. When the
 * service rejects a proxy, the attack begins again with a new token.
 */
export async function writeToWatchedTokens(client: AttackerClient): Promise<void> {
  const struck = Promise.withResolvers<void>();
  const registerProxies = async (token: string): Promise<void> => {
    for (let isAccepted = true; isAccepted;) {
      const id = makeId();
      const from = pickSpreadAddress(randomInt(50));
      isAccepted = (await client.send(from, `PUT /${token}/${id}`, `value=p=http://h${id}:1`)) !== undefined;
    }
  };
  const keepWriting = async (): Promise<never> => {
    for (;;) {
      const token = await createToken(client, pickSpreadAddress(randomInt(50)), 1);
      const sockets = token === undefined ? [] : await openFilteredWatches(client, token);
      await pause(RETRY_MS);
      struck.resolve();
      if (token === undefined) continue;
      await Promise.all(Array.from({ length: PARALLEL_PROXIES }, () => registerProxies(token)));
      for (const socket of sockets) socket.destroy();
    }
  };
  void keepWriting();
  await struck.promise;
}

/** A service that allows fewer watches on a token ends the others, so the token has as many as it can have. */
async function openFilteredWatches(client: AttackerClient, token: string): Promise<Socket[]> {
  const watch = { ...toMembersRange(token), filters: [WatchCreateRequest_FilterType.NOPUT] };
  const others = Buffer.concat(
    Array.from({ length: WATCHES_PER_STREAM_MAX - 1 }, () => message(encodeWatch(watch))),
  );
  const frames = Buffer.concat([
    HELLO,
    encodeWatchCalls(STREAMS_PER_CONNECTION_MAX, watch),
    ...Array.from({ length: STREAMS_PER_CONNECTION_MAX }, (_, at) => data(2 * at + 1, others, false)),
  ]);
  const sockets: Socket[] = [];
  const open = (at: number): Promise<unknown> =>
    new Promise((resolve) => {
      const send = (socket: Socket): void => {
        sockets.push(socket);
        socket.write(frames, resolve);
      };
      void client.hold(pickSpreadAddress(at), "h2", send).then(resolve);
    });
  await Promise.all(Array.from({ length: WATCH_CONNECTIONS }, (_, at) => open(at)));
  return sockets;
}
