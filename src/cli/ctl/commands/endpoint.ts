/**
 * `endpoint …` and `cluster-health`: report on individual members. Source: etcd `etcdctl/ctlv3/command/ep_command.go`,
 * `etcdctl/ctlv2/command/cluster_health.go@v3.4.23`.
 */

import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { KV, Maintenance, type Member } from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { RpcMethod } from "#etcd-api/proto/rpc-method.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { boolean } from "#lib/flags/flags.ts";
import { goDecimal } from "#lib/flags/go-values.ts";
import { formatGoDuration } from "#lib/go/duration.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { command } from "../command.ts";
import { listEndpoints } from "../connection/endpoints.ts";
import { CtlError, ExitCode, formatCtlError } from "../exit.ts";
import { findHint, joinHints } from "../explain.ts";
import { fetchMemberList } from "../fetch-member-list.ts";
import { write } from "../output.ts";
import {
  type EndpointHealth,
  type EndpointResult,
  HEALTH,
  hashFormats,
  statusFormats,
} from "../printers/endpoints.ts";
import { printsAs36 } from "../printers/output-style.ts";
import type { CtlSession } from "../session.ts";
import { getAlarmName, LIST_ALARMS } from "./alarm.ts";

const CLUSTER = boolean("use all members of the cluster, not only --endpoints");

export const endpointHealth = command({
  usage: "health",
  more: "A member is healthy if it can serve a quorum read and no alarm is active.",
  flags: { cluster: CLUSTER },
  async run(session, _args, { cluster }) {
    const endpoints = await listEndpoints(session, cluster);
    const all = await Promise.all(endpoints.map((endpoint) => checkHealth(session, endpoint)));
    session.print(HEALTH, all);
    const unhealthy = all.filter(({ error }) => error !== "");
    if (session.values.writeOut === "simple")
      for (const { endpoint, error } of unhealthy)
        process.stderr.write(`${endpoint} is unhealthy: failed to commit proposal: ${error}\n`);
    if (unhealthy.length > 0)
      throw new CtlError(ExitCode.error, "unhealthy cluster", await collectHints(session, unhealthy));
  },
});

type FailedEndpoint = Pick<EndpointHealth, "endpoint" | "error">;

async function collectHints(session: CtlSession, failed: readonly FailedEndpoint[]): Promise<string> {
  const hints = failed.map(({ endpoint, error }) =>
    findHint(session, error.includes("NOSPACE") ? RPC_ERRORS.noSpace.message : error, [endpoint]),
  );
  return joinHints(await Promise.all(hints));
}

async function checkHealth(session: CtlSession, endpoint: string): Promise<EndpointHealth> {
  const begin = performance.now();
  const client = await session.open(endpoint).catch(formatCtlError);
  if (typeof client === "string") return { endpoint, took: "", error: client };
  const read = client.call(KV.method.range, { key: utf8Encode("health") }, session);
  const error = await read.then(() => "", formatCtlError);
  const took = formatGoDuration(performance.now() - begin);
  // A member denies permission only after a quorum read, so that error also proves health.
  if (error !== "" && error !== RPC_ERRORS.permissionDenied.message) return { endpoint, took, error };
  try {
    const { alarms } = await client.call(Maintenance.method.alarm, LIST_ALARMS, session);
    const names = alarms.map((each) => `${getAlarmName(each)} `).join("");
    return { endpoint, took, error: names && `Active Alarm(s): ${names}` };
  } catch {
    return { endpoint, took, error: "Unable to fetch the alarm list" };
  }
}

export const clusterHealth = command({
  usage: "cluster-health",
  more: "The cluster is healthy if all members are, degraded if some are, and otherwise unavailable. The exit code is 5 unless it is healthy.",
  async run(session) {
    const { members } = await fetchMemberList(session);
    const all = await Promise.all(members.map((member) => checkMember(session, member)));
    for (const { line } of all) write(`${toPrintable(line)}\n`);
    const healthy = all.filter(({ isHealthy }) => isHealthy).length;
    if (healthy === all.length) return write("cluster is healthy\n");
    write(`cluster is ${healthy > 0 ? "degraded" : "unavailable"}\n`);
    throw new CtlError(ExitCode.clusterNotHealthy, "", "'quorate doctor CLIENT_URL' looks for the cause");
  },
});

/** Checks a member through the first of its client URLs that answers. The lines begin as in etcdctl 2. */
async function checkMember(
  session: CtlSession,
  { ID: id, clientURLs, isLearner }: Member,
): Promise<{ readonly isHealthy: boolean; readonly line: string }> {
  const report = (state: "healthy" | "unhealthy" | "unreachable", why: string) => ({
    isHealthy: state === "healthy",
    line: `member ${formatId(id)} is ${state}: ${why}`,
  });
  if (clientURLs.length === 0) return report("unreachable", "no available published client urls");
  const client = await session.client();
  for (const endpoint of clientURLs) {
    const options = { timeoutMs: session.timeoutMs, endpoint };
    const status = await client.call(Maintenance.method.status, {}, options).catch(formatCtlError);
    // With a URL such as localhost, another member may answer.
    if (typeof status === "string" || status.header?.memberId !== id) continue;
    // A learner rejects quorum reads, so its own status has to do.
    const error = isLearner ? status.errors.join(", ") : (await checkHealth(session, endpoint)).error;
    if (error === "") return report("healthy", `got healthy result from ${endpoint}`);
    return report("unhealthy", `got unhealthy result from ${endpoint} (${error.trim()})`);
  }
  return report("unreachable", `[${clientURLs.join(" ")}] are all unreachable`);
}

export const endpointStatus = command({
  usage: "status",
  more:
    "Columns: endpoint, ID, version, database size, is leader, is learner, Raft term, index, applied " +
    "index, errors. Members of 3.6 or later add storage version, space in use, quota and downgrade; see --write-out=table.",
  flags: { cluster: CLUSTER },
  async run(session, _args, { cluster }) {
    const { results, failed } = await callEach(session, cluster, "status", Maintenance.method.status, {});
    const isNew = results.some(({ downgradeInfo }) => downgradeInfo !== undefined);
    session.print(statusFormats(printsAs36(session.values, isNew)), results);
    if (failed.length > 0) throw new CtlError(ExitCode.error, "", await collectHints(session, failed));
  },
});

export const endpointHashKv = command({
  usage: "hashkv",
  more: "Members with the same keys and history have the same hash, at the same --rev.",
  flags: { cluster: CLUSTER, rev: goDecimal("last revision to hash; 0 means the latest") },
  async run(session, _args, { cluster, rev }) {
    const { results, failed } = await callEach(session, cluster, "hash", Maintenance.method.hashKV, {
      revision: BigInt(rev),
    });
    const isNew = results.some(({ hashRevision }) => hashRevision !== 0n);
    session.print(hashFormats(printsAs36(session.values, isNew)), results);
    const last = failed.at(-1);
    if (last !== undefined)
      throw new CtlError(ExitCode.error, last.error, await collectHints(session, failed));
  },
});

/** Calls the endpoints one at a time and prints each failure. */
async function callEach<I extends DescMessage, O extends DescMessage>(
  session: CtlSession,
  isCluster: boolean,
  what: string,
  method: RpcMethod<I, O>,
  request: MessageInitShape<I>,
) {
  const client = await session.client();
  const results: EndpointResult<MessageShape<O>>[] = [];
  const failed: FailedEndpoint[] = [];
  for (const endpoint of await listEndpoints(session, isCluster)) {
    try {
      results.push({
        ...(await client.call(method, request, { timeoutMs: session.timeoutMs, endpoint })),
        endpoint,
      });
    } catch (cause) {
      const error = formatCtlError(cause);
      failed.push({ endpoint, error });
      process.stderr.write(`Failed to get the ${what} of endpoint ${endpoint} (${error})\n`);
    }
  }
  return { results, failed };
}
