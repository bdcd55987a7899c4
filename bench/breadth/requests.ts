/** The small and the large requests that go to a node, both directly and through a proxy, with and without TLS. */
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { KV, PutRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { runInParallel } from "../keep-alive-client.ts";
import { checkContains } from "../load/check.ts";
import { callUnread, GrpcConnection } from "../load/grpc-connection.ts";
import { Http1Connection } from "../load/http1-connection.ts";
import { call, prepareRange } from "../load/v3-calls.ts";
import { type Load, type Result, watch } from "../load/work.ts";
import { prepare } from "./contenders.ts";
import type { Contender, Group, Measure } from "./group.ts";
import { repeat, repeatCalls, repeatDownload, repeatRequests, type Server, startTiming } from "./measures.ts";

export const CLIENTS = 16;
export const SMALL = { key: Buffer.from("small"), value: Buffer.alloc(256, "quorate") };
export const LARGE = { key: Buffer.from("large"), value: Buffer.alloc(1_000_000, "quorate") };
const V2_KEYS = 2000;

export const getSmall = prepareRange({ key: SMALL.key }, 1, SMALL.value.length);

/** Returns the servers with the keys `SMALL` and `LARGE`. */
export function withKeys(servers: readonly Contender<Server>[]): Contender<Server>[] {
  return prepare(servers, async (server) => {
    using connection = await GrpcConnection.open(server.url);
    for (const pair of [SMALL, LARGE]) await call(connection, KV.method.put, pair);
    return server;
  });
}

function repeatPuts(clients: number, pair: typeof SMALL): Measure<Server> {
  const path = getMethodPath(KV.method.put);
  const message = encodeMessage(PutRequestSchema, pair);
  return repeatCalls(clients, (connection) => callUnread(connection, path, message));
}

/**
 * Runs one of the loads of the subject `v3` in this process.
 * @param work Calls `onReady` to leave its preparations out of the measurement.
 */
export function repeatLoad(
  work: (load: Load, onReady: () => void) => Promise<Result>,
  clients: number,
  connections = 1,
): Measure<Server> {
  return async (server, ms) => {
    const load = {
      url: server.url,
      clients,
      connections,
      seconds: ms / 1000,
      warmUpSeconds: 0,
      keys: 100,
      valueBytes: SMALL.value.length,
    };
    let finish = startTiming(server);
    const { answers } = await work(load, () => (finish = startTiming(server)));
    return finish(answers);
  };
}

/** These need `withKeys`. */
export const V3_REQUESTS = {
  "get, 1 client": repeatCalls(1, getSmall),
  [`get, ${CLIENTS} clients`]: repeatCalls(CLIENTS, getSmall),
  [`put, ${CLIENTS} clients`]: repeatPuts(CLIENTS, SMALL),
  "get of 1 MB": repeatCalls(2, prepareRange({ key: LARGE.key }, 1, LARGE.value.length)),
  "put of 1 MB": repeatPuts(2, LARGE),
  "event for 50 watchers": repeatLoad(watch, 50, 10),
} satisfies Record<string, Measure<Server>>;

/** This needs `withKeys`. */
export const getOnNewConnections = repeat(4, async ({ url }: Server) => {
  using connection = await GrpcConnection.open(url);
  await getSmall(connection);
});

export const checkHealthOnNewConnections = repeat(4, async ({ url }: Server) => {
  using connection = new Http1Connection(new URL(url));
  // Both programs send another status if they are not healthy.
  await connection.get("/health");
});

export const scrapeMetrics = repeatDownload("/metrics", (text) =>
  checkContains(text, "\nprocess_cpu_seconds_total "),
);

export async function compareV2(
  group: Group,
  servers: readonly Contender<Server>[],
  aim?: number,
): Promise<void> {
  const value = SMALL.value.toString();
  const keys = group.scale(V2_KEYS);
  const filled = prepare(servers, async (server) => {
    await runInParallel(keys, (client, at) =>
      client.send("PUT", `${server.url}/v2/keys/list/${at}`, `value=${value}`),
    );
    return server;
  });
  const put = repeatRequests(CLIENTS, async (connection) =>
    checkContains((await connection.put("/v2/keys/small", `value=${value}`)).body, value),
  );
  const get = repeatRequests(CLIENTS, async (connection) =>
    checkContains((await connection.get("/v2/keys/list/0")).body, value),
  );
  const list = repeatDownload("/v2/keys/list?recursive=true", (text) =>
    checkContains(text, '"value":', keys),
  );
  await group.compare({ title: `v2 put, ${CLIENTS} clients`, aim }, filled, put);
  await group.compare({ title: `v2 get, ${CLIENTS} clients`, aim }, filled, get);
  await group.compare({ title: `v2 list of ${formatCount(keys)}`, aim }, filled, list);
}

export const formatCount = (count: number): string => count.toLocaleString("en-US");
