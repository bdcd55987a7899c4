/**
 * Opens the agent's port and its local socket. If that fails, it retries in the background, because the member must
 * start anyway.
 */

import { chmodSync, existsSync } from "node:fs";
import { dirname } from "node:path";
import type { Logger } from "pino";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import {
  EnvironmentError,
  formatProblem,
  getErrorCode,
  getErrorMessage,
  type Problem,
  toError,
  toProblem,
} from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { type ShortPath, shortenSocketPath } from "#lib/files/socket-file.ts";
import type { ServerTls } from "#net/pki/tls.ts";
import type { Listener } from "#net/server/listener.ts";
import type { AgentNetwork } from "../machine.ts";
import type { AgentSettings, MemberSettings } from "../member/settings/agent-settings.ts";
import type { AgentApi } from "../rules/agent-api.ts";
import { DEFAULT_AGENT_PORT } from "../rules/contact.ts";
import { type AgentApp, createAgentApp, trustLocalCallers, trustSignedCallers } from "./agent-app.ts";
import { AgentClient } from "./agent-client.ts";
import { getSocketPath, readPortRecord, toClientFiles, writePortRecord } from "./port-record.ts";
import { findPeerFiles, openPortTls, type PortTls } from "./port-tls.ts";
import { serveApp } from "./serve-app.ts";

export interface AgentPortOptions {
  readonly settings: Pick<AgentSettings, "member" | "agentPort"> & {
    readonly credentials?: AgentSettings["credentials"];
    readonly token: Pick<AgentSettings["token"], "name" | "previousName">;
  };
  /** Called again until it succeeds. The key is then cached. */
  readonly openKey: () => TokenKey;
  readonly logger: Logger;
}

const RETRY_MS = 2000;
/** Calls that are still in flight this long after `close` are cut off. */
const DRAIN_MS = 500;
const ANY_FREE_PORT = 0;

export class AgentPort {
  readonly #options: AgentPortOptions;
  readonly #client: AgentClient;
  #key: TokenKey | undefined;
  #tls: Promise<PortTls> | undefined;
  #port: number | undefined;
  #chosenPort: number | undefined;
  #listeners: readonly Listener[] = [];
  #local: Listener | undefined;
  #localPath: ShortPath | undefined;
  #opening: Promise<void> | undefined;
  #retry: NodeJS.Timeout | undefined;
  #fault: Problem | undefined;

  constructor(options: AgentPortOptions) {
    this.#options = options;
    this.#chosenPort = readPortRecord(options.settings.member.dataDir)?.chosenPort;
    this.#client = new AgentClient({
      openKey: () => this.#openKey(),
      openTls: async () => (await this.#openTls()).caller,
    });
  }

  /** Undefined until the port is open, and for a member that only listens on Unix sockets. */
  get port(): number | undefined {
    return this.#port;
  }

  get network(): AgentNetwork {
    return this.#client;
  }

  /**
   * Opens the port and the socket. Resolves after the first try, and never rejects.
   * @param onFault Called with each new reason why the port or the socket is closed, and with undefined once both are
   * open.
   */
  open(api: AgentApi, onFault: (fault: Problem | undefined) => void): Promise<void> {
    this.#opening = this.#tryToOpen(api, onFault);
    return this.#opening;
  }

  async close(): Promise<void> {
    await this.#opening;
    clearTimeout(this.#retry);
    this.#client.close();
    await Promise.all([this.#local?.close(DRAIN_MS), closeAll(this.#listeners)]);
    this.#releaseLocalPath();
  }

  async #tryToOpen(api: AgentApi, onFault: (fault: Problem | undefined) => void): Promise<void> {
    const { logger } = this.#options;
    const localFault = await this.#openLocal(api).then(() => undefined, toProblem);
    const portFault = await this.#openPort(api).then(() => undefined, toProblem);
    // If we could not open the socket, the folder may belong to another agent that is still running, so leave it alone.
    if (localFault === undefined) await this.#writeRecord();
    const fault = portFault ?? localFault;
    if (fault !== undefined) this.#retry = setTimeout(() => void this.open(api, onFault), RETRY_MS).unref();
    if (fault?.problem === this.#fault?.problem) return;
    this.#fault = fault;
    if (fault !== undefined)
      logger.warn({ error: formatProblem(fault) }, "cannot open the agent's port; retrying");
    onFault(fault);
  }

  async #openLocal(api: AgentApi): Promise<void> {
    if (this.#local !== undefined) return;
    const { settings, logger } = this.#options;
    const path = getSocketPath(settings.member.dataDir);
    this.#releaseLocalPath();
    try {
      makeDirectory(dirname(path));
      // Reset the folder's mode, which is all that protects the socket. Copying the folder, or setting a volume's
      // group, may have widened the mode.
      chmodSync(dirname(path), 0o700);
      this.#localPath = shortenSocketPath(path);
    } catch (cause) {
      const advice = "check the data directory's path, owner and free space";
      throw new EnvironmentError("listen_failed", `cannot create ${path}: ${getErrorMessage(cause)}`, {
        advice,
        cause,
      });
    }
    const tokens = [settings.token.name, settings.token.previousName].filter((name) => name !== undefined);
    const app = createAgentApp(api, trustLocalCallers(tokens), logger);
    this.#local = await serveApp(app, { address: this.#localPath, namedBy: path, tls: undefined, logger });
  }

  async #openPort(api: AgentApi): Promise<void> {
    const { settings, logger } = this.#options;
    if (this.#port !== undefined || listHosts(settings.member).length === 0) return;
    const app = createAgentApp(api, trustSignedCallers(this.#openKey()), logger);
    const { server } = await this.#openTls();
    try {
      await this.#listenOnPreferredPort(app, server);
    } catch (error) {
      if (settings.agentPort !== undefined || !isPortInUse(error)) throw error;
      await this.#listen(app, server, ANY_FREE_PORT);
      logger.warn(
        { "port-in-use": this.#chosenPort ?? DEFAULT_AGENT_PORT, "agent-port": this.#port },
        "the agent's port is in use, so it has taken a free one; behind a firewall, set --agent-port",
      );
      this.#chosenPort = this.#port;
    }
    logger.info({ urls: this.#listeners.flatMap(({ urls }) => urls) }, "the agent's port is open");
  }

  /**
   * Listens on `--agent-port`, on the port that an earlier start chose, or on the default port.
   *
   * A member keeps a chosen port even if the default has become free, because the other members remember it. A machine
   * that has not joined yet tries the default first, because it may just have been started with the wrong address.
   */
  async #listenOnPreferredPort(app: AgentApp, tls: ServerTls): Promise<void> {
    const { agentPort, member } = this.#options.settings;
    const chosenPort = this.#chosenPort;
    if (agentPort !== undefined) return this.#listen(app, tls, agentPort);
    if (chosenPort !== undefined && existsSync(getDataPaths(member).member))
      return this.#listen(app, tls, chosenPort);
    try {
      await this.#listen(app, tls, DEFAULT_AGENT_PORT);
      this.#chosenPort = undefined;
    } catch (error) {
      if (chosenPort === undefined || !isPortInUse(error)) throw error;
      await this.#listen(app, tls, chosenPort);
    }
  }

  /** Listens on the same port on every host. If one host fails, it closes the other listeners again. */
  async #listen(app: AgentApp, tls: ServerTls, wanted: number): Promise<void> {
    const { settings, logger } = this.#options;
    const listeners: Listener[] = [];
    let port = wanted;
    try {
      for (const host of listHosts(settings.member)) {
        const listener = await serveApp(app, {
          address: { host, port },
          namedBy: `--agent-port ${port} of ${host}`,
          tls,
          logger,
        });
        listeners.push(listener);
        port = Number(listener.urls[0]?.split(":").at(-1));
      }
    } catch (error) {
      await closeAll(listeners);
      throw error;
    }
    this.#listeners = listeners;
    this.#port = port;
  }

  async #writeRecord(): Promise<void> {
    const { member, token, agentPort, credentials } = this.#options.settings;
    const chosenPort = agentPort === undefined ? this.#chosenPort : undefined;
    try {
      await writePortRecord(member.dataDir, {
        token: token.name ?? "",
        previousToken: token.previousName,
        chosenPort,
        peerFiles: findPeerFiles(member),
        clientFiles: credentials && !member.derivedTls.client ? toClientFiles(credentials) : undefined,
      });
    } catch (error) {
      if (this.#fault === undefined)
        this.#options.logger.warn({ error: getErrorMessage(error) }, "cannot remember the agent's port");
    }
  }

  #openKey(): TokenKey {
    this.#key ??= this.#options.openKey();
    return this.#key;
  }

  #openTls(): Promise<PortTls> {
    const { settings, logger } = this.#options;
    this.#tls ??= openPortTls(settings.member, () => this.#openKey(), logger).catch((error: unknown) => {
      this.#tls = undefined;
      throw error;
    });
    return this.#tls;
  }

  #releaseLocalPath(): void {
    this.#localPath?.release();
    this.#localPath = undefined;
  }
}

/** Returns the hosts of `--listen-peer-urls`, without those that a wildcard address already covers. */
function listHosts({ listenPeerUrls }: MemberSettings): readonly string[] {
  const urls = listenPeerUrls.filter(({ scheme }) => scheme === "http" || scheme === "https");
  const hosts = new Set(urls.map(({ host }) => (host === "localhost" ? "127.0.0.1" : host)));
  if (hosts.has("::")) return ["::"];
  return hosts.has("0.0.0.0") ? ["0.0.0.0"] : [...hosts];
}

async function closeAll(listeners: readonly Listener[]): Promise<void> {
  await Promise.all(listeners.map((listener) => listener.close(DRAIN_MS)));
}

function isPortInUse(error: unknown): boolean {
  return getErrorCode(toError(error).cause) === "EADDRINUSE";
}
