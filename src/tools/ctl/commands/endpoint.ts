/** `endpoint …`: reports on individual members. Source: etcd `etcdctl/ctlv3/command/ep_command.go`. */

import { utf8Encode } from "#lib/bytes/utf8.ts";
import { boolean } from "#lib/flags/flags.ts";
import { goDecimal } from "#lib/flags/go-values.ts";
import { formatGoDuration } from "#lib/go/duration.ts";
import type { CallOptions, GrpcClient } from "#wire/client/grpc-client.ts";
import {
  AlarmAction,
  AlarmType,
  KV,
  Maintenance,
  newAlarmRequest,
  newRangeRequest,
} from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import { command } from "../command.ts";
import { endpointsOf } from "../connection/endpoints.ts";
import { ExitCode, Failure } from "../exit.ts";
import { hintFor, textOf } from "../explain.ts";
import { write } from "../output.ts";
import { printsAs36 } from "../printers/output-style.ts";
import type { EndpointHealth, EndpointResult } from "../printers/results.ts";
import type { Session } from "../session.ts";

const CLUSTER = boolean("use all members of the cluster, not only --endpoints");

export const endpointHealth = command({
  usage: "health",
  more: "A member is healthy if it can serve a quorum read and no alarm is active.",
  flags: { cluster: CLUSTER },
  async run(session, _args, { cluster }) {
    const print = await session.printer();
    const flags = await session.cluster();
    const endpoints = await endpointsOf(session, cluster);
    const all = await Promise.all(
      endpoints.map(async (endpoint) => healthOf(session, { ...flags, endpoints: [endpoint] })),
    );
    write(print("endpointHealth", all));
    const unhealthy = all.filter(({ error }) => error !== "");
    if (session.values.writeOut === "simple")
      for (const { endpoint, error } of unhealthy)
        process.stderr.write(`${endpoint} is unhealthy: failed to commit proposal: ${error}\n`);
    if (unhealthy.length > 0)
      throw new Failure(ExitCode.error, "unhealthy cluster", await adviceOn(session, unhealthy));
  },
});

/** Collects the distinct hints for the failed endpoints. */
async function adviceOn(
  session: Session,
  failed: readonly { readonly endpoint: string; readonly error: string }[],
): Promise<{ readonly hint?: string }> {
  const hints = await Promise.all(
    failed.map(async ({ endpoint, error }) =>
      hintFor(session, error.includes("NOSPACE") ? RPC_ERRORS.noSpace.message : error, [endpoint]),
    ),
  );
  const distinct = new Set(hints.filter((hint) => hint !== undefined));
  return distinct.size === 0 ? {} : { hint: [...distinct].join("\nhint: ") };
}

async function healthOf(session: Session, cluster: Parameters<Session["open"]>[0]): Promise<EndpointHealth> {
  const [endpoint = ""] = cluster.endpoints;
  let client: GrpcClient;
  const begin = performance.now();
  const took = (): string => formatGoDuration(performance.now() - begin);
  try {
    client = await session.open(cluster);
  } catch (error) {
    return { endpoint, isHealthy: false, took: "", error: textOf(error) };
  }
  try {
    await client.call(KV.Range, newRangeRequest({ key: utf8Encode("health") }), session);
  } catch (error) {
    // A member denies permission only after a quorum read, so that error also proves health.
    const isRefused = error instanceof RpcError && error.message === RPC_ERRORS.permissionDenied.message;
    if (!isRefused) return { endpoint, isHealthy: false, took: took(), error: textOf(error) };
  }
  const healthy = { endpoint, isHealthy: true, took: took(), error: "" };
  try {
    const { alarms } = await client.call(
      Maintenance.Alarm,
      newAlarmRequest({ action: AlarmAction.get }),
      session,
    );
    if (alarms.length === 0) return healthy;
    const names = alarms.map(({ alarm }) => ALARMS[alarm] ?? "UNKNOWN");
    return {
      ...healthy,
      isHealthy: false,
      error: `Active Alarm(s): ${names.map((name) => `${name} `).join("")}`,
    };
  } catch {
    return { ...healthy, isHealthy: false, error: "Unable to fetch the alarm list" };
  }
}

const ALARMS: Readonly<Record<number, string>> = {
  [AlarmType.nospace]: "NOSPACE",
  [AlarmType.corrupt]: "CORRUPT",
};

export const endpointStatus = command({
  usage: "status",
  more:
    "Columns: endpoint, ID, version, database size, is leader, is learner, Raft term, index, applied " +
    "index, errors. Members of 3.6 or later add storage version, space in use, quota and downgrade; see --write-out=table.",
  flags: { cluster: CLUSTER },
  async run(session, _args, { cluster }) {
    const { client, show } = await session.connect();
    const { results, failed } = await callEach(session, cluster, "status", (options) =>
      client.call(Maintenance.Status, {}, options),
    );
    const isNew = results.some(({ response }) => response.downgradeInfo !== undefined);
    show(printsAs36(session.values, isNew) ? "endpointStatus36" : "endpointStatus", results);
    if (failed.length > 0) throw new Failure(ExitCode.error, "", await adviceOn(session, failed));
  },
});

export const endpointHashKv = command({
  usage: "hashkv",
  more: "Members with the same keys and history have the same hash, at the same --rev.",
  flags: { cluster: CLUSTER, rev: goDecimal("last revision to hash; 0 means the latest") },
  async run(session, _args, { cluster, rev }) {
    const { client, show } = await session.connect();
    const { results, failed } = await callEach(session, cluster, "hash", (options) =>
      client.call(Maintenance.HashKV, { revision: rev }, options),
    );
    const isNew = results.some(({ response }) => response.hashRevision !== 0);
    show(printsAs36(session.values, isNew) ? "endpointHashKv36" : "endpointHashKv", results);
    const last = failed.at(-1);
    if (last !== undefined) throw last.cause;
  },
});

interface EndpointFailure {
  readonly endpoint: string;
  readonly error: string;
  readonly cause: unknown;
}

/** Calls the endpoints one at a time and prints each failure. */
async function callEach<R>(
  session: Session,
  isCluster: boolean,
  what: string,
  call: (options: CallOptions) => Promise<R>,
): Promise<{ readonly results: readonly EndpointResult<R>[]; readonly failed: readonly EndpointFailure[] }> {
  const results: EndpointResult<R>[] = [];
  const failed: EndpointFailure[] = [];
  for (const endpoint of await endpointsOf(session, isCluster)) {
    try {
      results.push({ endpoint, response: await call({ timeoutMs: session.timeoutMs, endpoint }) });
    } catch (cause) {
      const error = textOf(cause);
      failed.push({ endpoint, error, cause });
      process.stderr.write(`Failed to get the ${what} of endpoint ${endpoint} (${error})\n`);
    }
  }
  return { results, failed };
}
