/** `GET /admin/targets` lists the members of all running clusters for Prometheus' HTTP service discovery. */
import { ownLane } from "#lib/limits/scheduler.ts";
import { listTargetGroups, type TargetGroup } from "../rules/admin/scrape-targets.ts";
import type { TokenCluster } from "../rules/cluster.ts";
import type { Discovery } from "../service/service.ts";
import type { HttpContext, HttpServices } from "./context.ts";
import { NO_STORE, plainTextError } from "./responses.ts";

/** Further members are left out. Those of silent clusters come last. */
const TARGETS_MAX = 30_000;
/** Other requests get a turn after this many tokens. */
const STEP_TOKENS = 100;

export async function serveTargets(
  { discovery, options, follower }: HttpServices,
  c: HttpContext,
): Promise<Response> {
  // After an error, Prometheus keeps the targets that it has. It would drop those that a partial list lacks.
  if (discovery.observed.isLoading || discovery.storage.state.isCounting)
    return plainTextError(503, "the service is still reading its tokens; try again in a minute");
  const groups: TargetGroup[] = [];
  for await (const cluster of readCandidates(discovery, c.req.raw.signal)) {
    // On a public service, a stranger could otherwise make the operator's Prometheus connect to any address.
    if (options.publicHost !== undefined && cluster.createdBy === undefined) continue;
    groups.push(...listTargetGroups(cluster, options.clientPort, discovery.systemNow(), follower));
    if (groups.length >= TARGETS_MAX) break;
  }
  return c.json(groups, 200, NO_STORE);
}

/** Ends early if the client has gone. Otherwise the searches of a Prometheus that times out would pile up. */
async function* readCandidates(discovery: Discovery, gone: AbortSignal): AsyncGenerator<TokenCluster> {
  const { tokens, observed, health } = discovery;
  // Only a search finds the signed tokens, so skip it if there are none.
  let cursor: string | undefined;
  if (Object.values(health).some((count) => count > 0))
    do {
      const step = await tokens.list({ skipsOrdinary: true, limit: STEP_TOKENS, cursor });
      yield* step.clusters.filter(({ kind }) => kind === "signed");
      cursor = step.next;
      await ownLane.nextTurn();
    } while (cursor !== undefined && !gone.aborted);
  const entries = [...observed.list()]
    .filter(([, { state, fault }]) => state === "healthy" || fault !== undefined)
    .toSorted(([, a], [, b]) => Number(a.state === "silent") - Number(b.state === "silent"));
  for (const [at, [token]] of entries.entries()) {
    if (at % STEP_TOKENS === 0) await ownLane.nextTurn();
    if (gone.aborted) return;
    const cluster = await tokens.findLive(token);
    if (cluster !== undefined) yield cluster;
  }
}
