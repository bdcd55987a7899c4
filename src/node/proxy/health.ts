/**
 * Moves clients away from members that cannot serve. A member whose disk hangs, or that is cut off from the others, still
 * accepts connections and reports the right cluster ID. Only its `/health` shows the problem.
 */

import type { Logger } from "pino";
import { getErrorMessage } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import type { DialTarget } from "#net/client/dial-target.ts";
import { type MemberRequestOptions, PeerUnreachableError, requestMember } from "#net/client/http-client.ts";
import type { Endpoint, Endpoints } from "./endpoints.ts";

/** When an election ends, the members recover one after another. This pause lets the last one catch up. */
const RECHECK_MS = 1000;
/** Enough to outlast an election. A cluster that fails for longer is only checked at each refresh. */
const RECHECKS_MAX = 5;
/** A full database fails the check at every member, which would hide the one that really cannot serve. */
const REQUEST = { method: "GET", path: "/health?exclude=NOSPACE", responseBytesMax: 4096 } as const;

export interface HealthOptions {
  readonly endpoints: Endpoints;
  /** Returns why a member is not healthy, or undefined if it is. */
  readonly ask: (endpoint: Endpoint) => Promise<string | undefined>;
  /** Closes the established connections to a client URL. */
  readonly disconnect: (reason: string, url: DialTarget) => void;
  readonly logger: Logger;
}

export class HealthChecks {
  readonly #options: HealthOptions;
  #isRunning = false;

  constructor(options: HealthOptions) {
    this.#options = options;
  }

  /** Closes the connections to each member that does worse than another one twice in a row. */
  async run(): Promise<void> {
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      await this.#checkUntilSettled();
    } finally {
      this.#isRunning = false;
    }
  }

  /**
   * A leader that hangs causes an election, during which no member does better than it. If we then waited for the next
   * refresh, its clients would wait that much longer. So we also check again when all members have just begun to fail.
   */
  async #checkUntilSettled(): Promise<void> {
    const hasHealthy = (): boolean => this.#options.endpoints.all.some(({ isHealthy }) => isHealthy);
    const hadHealthy = hasHealthy();
    let suspects: ReadonlyMap<Endpoint, string> = new Map();
    for (let rechecks = 0; ; rechecks++) {
      const worse = await this.#findWorse();
      const confirmed = [...worse].filter(([each]) => each.illness !== undefined || suspects.has(each));
      this.#leave(new Map(confirmed));
      const isSettled = confirmed.length === worse.size && (hasHealthy() || !hadHealthy);
      if (isSettled || rechecks === RECHECKS_MAX) return;
      suspects = worse;
      await new Promise((resolve) => setTimeout(resolve, RECHECK_MS).unref());
    }
  }

  /**
   * Returns the members that do worse than one that could take over their clients, each with the reason. If all fail
   * alike, as during an election, there are none. But a member that is also silent at its peer URL is worse than one that
   * answers there, which matters if the client URLs only serve gRPC, and so have no `/health`.
   */
  async #findWorse(): Promise<ReadonlyMap<Endpoint, string>> {
    const { endpoints, ask } = this.#options;
    const results = await Promise.all(
      endpoints.all.map(async (endpoint) => ({ endpoint, problem: await ask(endpoint) })),
    );
    const alternatives = results.filter(({ endpoint }) => endpoint.isReachable);
    const hasHealthy = alternatives.some(({ problem }) => problem === undefined);
    const worse = new Map<Endpoint, string>();
    for (const { endpoint, problem } of results) {
      endpoint.isHealthy = problem === undefined;
      const isWorse = hasHealthy || (alternatives.length > 0 && endpoint.mismatch !== undefined);
      if (problem !== undefined && isWorse) worse.set(endpoint, problem);
    }
    return worse;
  }

  #leave(unhealthy: ReadonlyMap<Endpoint, string>): void {
    const { endpoints, disconnect, logger } = this.#options;
    for (const endpoint of endpoints.all) {
      const reason = unhealthy.get(endpoint);
      const fields = { endpoint: endpoint.url.text, reason };
      if (reason !== undefined && endpoint.illness === undefined)
        logger.warn(fields, "not forwarding to an unhealthy member");
      if (reason === undefined && endpoint.illness !== undefined)
        logger.info(fields, "no longer avoiding a member");
      endpoint.illness = reason;
      if (reason !== undefined) disconnect(reason, endpoint.url);
    }
    endpoints.rebalance();
  }
}

/** Returns why a member is not healthy, or undefined if it is. Source: etcd `server/etcdserver/api/etcdhttp/health.go`. */
export async function askHealth(
  endpoint: Endpoint,
  options: MemberRequestOptions,
): Promise<string | undefined> {
  const { text } = endpoint.url;
  const describe = (detail: string): string => `${text} fails its health check (${detail})`;
  try {
    const { status, body } = await requestMember(text, REQUEST, options);
    endpoint.tlsProblem = undefined;
    if (status === 200) return undefined;
    const reason = parseJsonObject(body)?.["reason"];
    return describe(typeof reason === "string" && reason !== "" ? reason : `status ${status}`);
  } catch (error) {
    endpoint.tlsProblem = endpoint.findTlsProblem(error);
    return describe(error instanceof PeerUnreachableError ? error.reason : getErrorMessage(error));
  }
}
