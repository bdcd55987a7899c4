/**
 * `/health`, `/livez` and `/readyz` in the format of etcd 3.5. Like etcd, a node serves the last two on its client port
 * only if the v2 API is disabled. Source: etcd `server/etcdserver/api/etcdhttp/health.go`.
 */

import type { Logger } from "pino";
import { EMPTY_REQUEST } from "#etcd-api/proto/request.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { ApiError } from "#node/replica/api-error.ts";
import { getParameterValues } from "../http/go-query.ts";
import type { Handler } from "../http/request.ts";
import { type ApiResponse, methodNotAllowed, plainError, textResponse } from "../http/response.ts";
import type { ApiMetrics } from "./api-metrics.ts";
import { isLearner, type V2Node } from "./v2-node.ts";

/** How long the probe of the v2 API may take. */
const PROBE_MS = 1000;

/** Resolves to the reason why the node is unhealthy, or to undefined. */
type Probe = (serializable: boolean) => Promise<string | undefined>;

export interface HttpHealthOptions {
  readonly node: V2Node;
  readonly metrics: ApiMetrics;
  readonly logger: Logger;
}

/** Serves `/health`, with the parameters `exclude=ALARM` and `serializable=true`. */
export function createHealth(probe: Probe, { node, metrics, logger }: HttpHealthOptions): Handler {
  const check = async (query: string): Promise<string | undefined> => {
    const excluded = getParameterValues(query, "exclude");
    const alarm = node.alarms.find((name) => !excluded.includes(name));
    if (alarm !== undefined) return `ALARM ${alarm}`;
    const serializable = getParameterValues(query, "serializable")[0] === "true";
    if (!serializable && node.leader === 0n) return "RAFT NO LEADER";
    return probe(serializable);
  };
  return async ({ method, query }) => {
    if (method !== "GET") {
      logger.warn({ "status-code": 405 }, "/health error");
      return methodNotAllowed("GET");
    }
    const reason = await check(query);
    metrics.countHealthProbe(reason === undefined);
    if (reason === undefined) return textResponse('{"health":"true","reason":""}');
    const output = `{"health":"false","reason":${toGoJsonString(reason)}}`;
    logger.warn({ output, "status-code": 503 }, "/health error");
    return plainError(503, output);
  };
}

/**
 * Returns a probe that reads through the log. If the cluster cannot accept v2 entries, it does a linearizable read
 * instead.
 */
export function createV2Probe(node: V2Node): Probe {
  const read = async (): Promise<unknown> => {
    try {
      return await node.propose({ ...EMPTY_REQUEST, method: "QGET", path: "" }, PROBE_MS);
    } catch (error) {
      if (!(error instanceof ApiError && error.reason === "endsMembers")) throw error;
      return node.linearize(PROBE_MS);
    }
  };
  return () => describeFailure("QGET ERROR:", read());
}

/** Returns a probe that does a linearizable read. With `serializable`, the probe always succeeds. */
export function createRangeProbe(node: V2Node): Probe {
  return async (serializable) =>
    serializable ? undefined : describeFailure("RANGE ERROR:", node.linearize());
}

async function describeFailure(prefix: string, reading: Promise<unknown>): Promise<string | undefined> {
  try {
    await reading;
    return undefined;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return prefix + error.message;
  }
}

// ---- /livez, /readyz

/** Returns the reason for a failure, or undefined. */
type Check = () => string | undefined | Promise<string | undefined>;

const CHECKS = {
  livez: ["serializable_read"],
  readyz: ["data_corruption", "serializable_read", "linearizable_read", "non_learner"],
} as const;
type CheckName = (typeof CHECKS)[keyof typeof CHECKS][number];

/** Returns the handlers for `/livez`, `/readyz` and their individual checks, by path. */
export function createHealthChecks({
  node,
  metrics,
  logger,
}: HttpHealthOptions): ReadonlyMap<string, Handler> {
  const checks: Readonly<Record<CheckName, Check>> = {
    data_corruption: () => (node.alarms.includes("CORRUPT") ? "alarm activated: CORRUPT" : undefined),
    serializable_read: () => undefined,
    linearizable_read: () => describeFailure("", node.linearize()),
    non_learner: () => (isLearner(node) ? "not supported for learner" : undefined),
  };

  const serve =
    (path: string, type: string, names: readonly CheckName[], isRoot: boolean): Handler =>
    async ({ method, query }): Promise<ApiResponse> => {
      if (method !== "GET") return methodNotAllowed("GET");
      const excluded = isRoot ? getParameterValues(query, "exclude") : [];
      let reason = "";
      let isFailed = false;
      for (const name of names.filter((each) => !excluded.includes(each))) {
        const failure = await checks[name]();
        metrics.recordHealthCheck(type, name, failure === undefined);
        reason += failure === undefined ? `[+]${name} ok\n` : `[-]${name} failed: ${failure}\n`;
        isFailed ||= failure !== undefined;
      }
      if (isFailed) {
        logger.error({ path, reason, "status-code": 503 }, "Health check error");
        return plainError(503, reason);
      }
      const details = getParameterValues(query, "verbose").length > 0 ? reason : "";
      return { ...plainError(200, ""), body: `${details}ok\n` };
    };

  const handlers = new Map<string, Handler>();
  for (const [type, names] of Object.entries(CHECKS)) {
    handlers.set(`/${type}`, serve(`/${type}`, type, names, true));
    for (const name of names)
      handlers.set(`/${type}/${name}`, serve(`/${type}/${name}`, type, [name], false));
  }
  return handlers;
}
