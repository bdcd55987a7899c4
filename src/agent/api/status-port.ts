/** Serves `--listen-status`. If it cannot open that port, it keeps trying, because the member must start anyway. */

import { setTimeout as sleep } from "node:timers/promises";
import { type Context, Hono } from "hono";
import type { Logger } from "pino";
import { formatProblem, isExpectedError, toProblem } from "#lib/errors.ts";
import { type HostPort, joinHostPort } from "#lib/host-port.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import type { Listener } from "#net/server/listener.ts";
import { assessServing, type Readiness } from "../rules/health/readiness.ts";
import type { MachineStatus } from "../rules/machine-status.ts";
import { formatMetrics, METRICS_CONTENT_TYPE } from "./metrics.ts";
import { serveApp } from "./serve-app.ts";

const RETRY_MS = 2000;
/** Requests that are still in flight this long after `close` are cut off. */
const DRAIN_MS = 500;

export class StatusPort {
  readonly #address: HostPort;
  readonly #app: Hono;
  readonly #logger: Logger;
  #opening: Promise<Listener | undefined>;
  #retry: NodeJS.Timeout | undefined;
  #loggedProblem: string | undefined;

  /** Opens the port in the background. */
  constructor(address: HostPort, getSource: () => StatusSource | undefined, logger: Logger) {
    this.#address = address;
    this.#app = createStatusApp(getSource, logger);
    this.#logger = logger;
    this.#opening = this.#tryToOpen();
  }

  async close(): Promise<void> {
    const listener = await this.#opening;
    clearTimeout(this.#retry);
    await listener?.close(DRAIN_MS);
  }

  async #tryToOpen(): Promise<Listener | undefined> {
    const address = this.#address;
    const logger = this.#logger;
    const namedBy = `--listen-status ${quoteForShell(joinHostPort(address.host, address.port))}`;
    try {
      const listener = await serveApp(this.#app, { address, namedBy, tls: undefined, logger });
      logger.info({ urls: listener.urls }, "the status port is open");
      return listener;
    } catch (error) {
      const problem = formatProblem(toProblem(error));
      if (problem !== this.#loggedProblem)
        logger.warn({ error: problem }, "cannot open the status port; retrying");
      this.#loggedProblem = problem;
      this.#retry = setTimeout(() => {
        this.#opening = this.#tryToOpen();
      }, RETRY_MS).unref();
      return undefined;
    }
  }
}

export interface StatusSource {
  status(): Promise<MachineStatus>;
  checkStop(): Promise<Readiness>;
}

/** However many requests arrive, these routes ask the member, or the other agents, at most once in this time. */
const INTERVAL_MS = { member: 250, agents: 1000 };
const STARTING: Readiness = { isReady: false, reason: "the agent is starting" };
const FAILED: Readiness = { isReady: false, reason: "the agent cannot answer; see its log" };

/**
 * Creates the routes. Callers need no certificate, so the routes change nothing, and reveal no secret, path or bucket.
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

/**
 * Wraps `run`, so that each caller gets the result of a run that began after its call. A cache would be quicker, but it
 * could tell a script that has just stopped one machine that it is safe to stop another.
 * @param intervalMs The minimum time between the starts of two runs. Runs never overlap.
 */
export function shareNextRun<T>(run: () => Promise<T>, intervalMs: number): () => Promise<T> {
  let next: Promise<T> | undefined;
  let turn: Promise<unknown> = Promise.resolve();
  const start = (): Promise<T> => {
    next = undefined;
    const result = run();
    turn = Promise.allSettled([result, sleep(intervalMs, undefined, { ref: false })]);
    return result;
  };
  return () => {
    next ??= turn.then(start);
    return next;
  };
}
