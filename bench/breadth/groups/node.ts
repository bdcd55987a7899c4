/** Requests to a node with few keys, through gRPC, the JSON gateway and the v2 API, beside etcd. */

import { checkContains, checkEqual } from "#bench/load/check.ts";
import { GrpcConnection } from "#bench/load/grpc-connection.ts";
import { awaitEvents, call } from "#bench/load/v3-calls.ts";
import { keepAlive, runUnary } from "#bench/load/work.ts";
import { Lock } from "#etcd-api/proto/gen/lock_pb.ts";
import { KV, Lease } from "#etcd-api/proto/gen/rpc_pb.ts";
import { listNodes, startMember } from "../contenders.ts";
import type { Group, Measure } from "../group.ts";
import { repeatCalls, repeatDownload, repeatRequests, type Server, timeWork } from "../measures.ts";
import {
  CLIENTS,
  compareV2,
  formatCount,
  LARGE,
  repeatLoad,
  SMALL,
  scrapeMetrics,
  V3_REQUESTS,
  withKeys,
} from "../requests.ts";

const EXPIRING_LEASES = 500;
/** etcd grants no shorter lease. */
const SHORT_TTL = 2n;
const LONG_TTL = 600n;

export async function compareNode(group: Group): Promise<void> {
  const nodes = withKeys(listNodes(group, "v3", (kind) => startMember(group, kind)));
  const leases = group.scale(EXPIRING_LEASES);
  const rows = {
    ...V3_REQUESTS,
    [`txn, ${CLIENTS} clients`]: repeatLoad((load) => runUnary("txn", load), CLIENTS),
    "lease grant, put and revoke": repeatCalls(CLIENTS, useLease),
    "lease renewal": repeatLoad(keepAlive, CLIENTS),
    "lock and unlock, 4 rivals": repeatCalls(4, useLock),
    [`JSON put, ${CLIENTS} clients`]: repeatJson(CLIENTS, "put", SMALL, '"revision"'),
    [`JSON get, ${CLIENTS} clients`]: repeatJson(
      CLIENTS,
      "range",
      { key: SMALL.key },
      SMALL.value.toString("base64"),
    ),
    "JSON put of 1 MB": repeatJson(1, "put", LARGE, '"revision"'),
    "JSON get of 1 MB": repeatDownload("/v3/kv/range", checkLargeValue, toJson({ key: LARGE.key })),
  };
  for (const [title, measure] of Object.entries(rows)) await group.compare({ title }, nodes, measure);
  await group.compare({ title: "/metrics", aim: 2 }, nodes, scrapeMetrics);
  await group.compare(
    { title: `${formatCount(leases)} leases of 2 s expire`, rounds: 1 },
    nodes,
    expireLeases(leases),
  );
  await compareV2(
    group,
    listNodes(group, "v2", (kind) => startMember(group, kind)),
  );
}

function toJson(fields: Readonly<Record<string, Buffer>>): string {
  return JSON.stringify(
    Object.fromEntries(Object.entries(fields).map(([name, bytes]) => [name, bytes.toString("base64")])),
  );
}

const LARGE_BASE64 = LARGE.value.toString("base64");

function checkLargeValue(text: string): void {
  checkEqual(
    "the value is intact",
    (JSON.parse(text) as { kvs?: { value: string }[] }).kvs?.[0]?.value === LARGE_BASE64,
    true,
  );
}

function repeatJson(
  clients: number,
  method: string,
  request: Readonly<Record<string, Buffer>>,
  expected: string,
): Measure<Server> {
  const json = toJson(request);
  return repeatRequests(clients, async (connection) =>
    checkContains((await connection.post(`/v3/kv/${method}`, json)).body, expected),
  );
}

/** Grants a lease, and attaches a key below `prefix`. */
async function putWithLease(connection: GrpcConnection, prefix: string, TTL: bigint) {
  const { ID } = await call(connection, Lease.method.leaseGrant, { TTL });
  const { header } = await call(connection, KV.method.put, { key: Buffer.from(`${prefix}${ID}`), lease: ID });
  return { ID, revision: header?.revision ?? 0n };
}

async function useLease(connection: GrpcConnection): Promise<void> {
  const { ID } = await putWithLease(connection, "leased/", LONG_TTL);
  await call(connection, Lease.method.leaseRevoke, { ID });
}

async function useLock(connection: GrpcConnection): Promise<void> {
  const { ID } = await call(connection, Lease.method.leaseGrant, { TTL: LONG_TTL });
  const { key } = await call(connection, Lock.method.lock, { name: Buffer.from("lock"), lease: ID });
  checkContains(Buffer.from(key).toString(), "lock/");
  await call(connection, Lock.method.unlock, { key });
}

function expireLeases(count: number): Measure<Server> {
  return async (server) => {
    using connection = await GrpcConnection.open(server.url);
    return await timeWork(server, async () => {
      const grants = await Promise.all(
        Array.from({ length: count }, () => putWithLease(connection, "expiring/", SHORT_TTL)),
      );
      const startRevision = BigInt(Math.min(...grants.map(({ revision }) => Number(revision))));
      // Each key has one event for its creation, and one for its deletion.
      await awaitEvents(
        connection,
        { key: Buffer.from("expiring/"), rangeEnd: Buffer.from("expiring0"), startRevision },
        2 * count,
      );
      return 1;
    });
  };
}
