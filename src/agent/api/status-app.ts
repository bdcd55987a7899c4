/**
 * The routes of `--listen-status`. Callers need no certificate, so the routes change nothing, and reveal no secret,
 * path or bucket.
 */
import { type Context, Hono } from "hono";
import { isExpectedError } from "#lib/errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import type { Logger } from "#lib/log/logger.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { assessServing, type Readiness } from "../rules/health/readiness.ts";
import type { MachineStatus } from "../rules/machine-status.ts";
import { formatMetrics, METRICS_CONTENT_TYPE } from "./metrics.ts";
import { shareNextRun } from "./share-next-run.ts";

export interface StatusSource {
  status(): Promise<MachineStatus>;
  checkStop(): Promise<Readiness>;
}

/** However many requests arrive, these routes ask the member, or the other agents, at most once in this time. */
const INTERVAL_MS = { member: 250, agents: 1000 };
const STARTING: Readiness = { isReady: false, reason: "the agent is starting" };
const FAILED: Readiness = { isReady: false, reason: "the agent cannot answer; see its log" };

/**
 * Creates the app.
 * @param getSource Returns undefined until the agent has chosen its settings and read its disk.
 */
export function createStatusApp(getSource: () => StatusSource | undefined, logger: Logger): Hono {
  const readStatus = shareNextRun(() => Promise.resolve(getSource()?.status()), INTERVAL_MS.member);
  const checkStop = shareNextRun(
    async () => (await getSource()?.checkStop()) ?? STARTING,
    INTERVAL_MS.agents,
  );
  const app = new Hono();

  app.get("/readyz", async (c) => {
    const status = await readStatus();
    return respond(c, status === undefined ? STARTING : assessServing(status));
  });
  app.get("/safe-to-stop", async (c) => respond(c, await checkStop()));
  app.get("/metrics", async (c) => {
    const [status, stop] = await Promise.all([readStatus(), checkStop()]);
    const headers = { "content-type": METRICS_CONTENT_TYPE, "cache-control": "no-store" };
    return c.body(await formatMetrics(status, stop), 200, headers);
  });

  app.notFound((c) => c.text("not found; this port serves GET /readyz, /safe-to-stop and /metrics\n", 404));
  app.onError((error, c) => {
    if (!isExpectedError(error)) logBug(logger, `GET ${c.req.path}`, error);
    return respond(c, FAILED);
  });
  return app;
}

function respond(c: Context, { isReady, reason }: Readiness): Response {
  return c.text(`${toPrintable(reason)}\n`, isReady ? 200 : 503, { "cache-control": "no-store" });
}
