/** Opens `--listen-status`, and keeps trying if it cannot, because the member must start anyway. */
import type { Hono } from "hono";
import { formatProblem, toProblem } from "#lib/errors.ts";
import { type HostPort, joinHostPort } from "#lib/host-port.ts";
import type { Logger } from "#lib/log/logger.ts";
import type { Listener } from "#wire/server/listener.ts";
import { serveApp } from "./serve-app.ts";
import { createStatusApp, type StatusSource } from "./status-app.ts";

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
    const namedBy = `--listen-status ${joinHostPort(address.host, address.port)}`;
    try {
      const listener = await serveApp(this.#app, { address, namedBy, tls: undefined, logger });
      logger.info("the status port is open", { urls: listener.urls });
      return listener;
    } catch (error) {
      const problem = formatProblem(toProblem(error));
      if (problem !== this.#loggedProblem)
        logger.warn("cannot open the status port; retrying", { error: problem });
      this.#loggedProblem = problem;
      this.#retry = setTimeout(() => {
        this.#opening = this.#tryToOpen();
      }, RETRY_MS).unref();
      return undefined;
    }
  }
}
