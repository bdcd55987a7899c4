/**
 * The HTTP entry point for a node's client and metrics listeners. Checks run in etcd's order: host, origin, OPTIONS,
 * path cleaning, routes. Source: etcd `server/embed/serve.go` accessController.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Http2ServerRequest, Http2ServerResponse } from "node:http2";
import type { Logger, LogLevel } from "../../../lib/logger.ts";
import type { Registry } from "../../../lib/prom-client.ts";
import { throttledLog } from "../../../lib/throttled-log.ts";
import { TimeShare } from "../../../lib/time-share.ts";
import { failRequest } from "../../../wire/net/fail-request.ts";
import { ApiError } from "../../replica/api-error.ts";
import { DEFAULT_COST } from "../../state/auth/bcrypt.ts";
import {
  type Answer,
  emptyAnswer,
  type Headers,
  type LongAnswer,
  notFound,
  redirect,
  type StreamAnswer,
} from "../http/answer.ts";
import {
  BodyLostError,
  type Exchange,
  type Handler,
  hostOf,
  isEncrypted,
  NodeExchange,
} from "../http/exchange.ts";
import { muxPath, parseTarget, type Target } from "../http/go-path.ts";
import { createAccess } from "../http/host-and-origin.ts";
import { type Outgoing, sendAnswer, sendBadRequest, sendLong, sendStream, whenClosed } from "../http/send.ts";
import { createPasswords, type PasswordRefusals } from "../passwords.ts";
import { type LazyUi, UI_PREFIX } from "../ui/lazy-ui.ts";
import type { Gateway } from "../v3/gateway/gateway.ts";
import { createApiMetrics } from "./api-metrics.ts";
import { createAuthStore } from "./auth/auth-store.ts";
import { createGate } from "./auth/gate.ts";
import { createAuthRoutes } from "./auth/routes.ts";
import { createHealth, createHealthChecks, rangeProbe, v2Probe } from "./health.ts";
import { createKeys, KEYS_PREFIX } from "./keys.ts";
import { createLogLevel } from "./log-level.ts";
import { createMembers } from "./members.ts";
import type { NodePort } from "./node-port.ts";
import { createMachines, createStats, createV2Disabled, createVersion } from "./pages.ts";
import { createRoutes, type Routes } from "./routes.ts";

/** A listener for `node:http`, `node:https` and the compatibility API of `node:http2`. */
export type RequestListener = (
  incoming: IncomingMessage | Http2ServerRequest,
  outgoing: ServerResponse | Http2ServerResponse,
) => void;

export interface V2ApiOptions {
  readonly node: NodePort;
  /** `--enable-v2`. If false, `/v2/*` returns 404. */
  readonly enableV2: boolean;
  /** `--cors`. */
  readonly cors: readonly string[];
  /** `--host-whitelist`. */
  readonly hostWhitelist: readonly string[];
  /** `--client-cert-auth`: a client without a password is identified by its certificate. */
  readonly clientCertAuth: boolean;
  /** The registry that `/metrics` prints. It also holds the node's own metrics. */
  readonly registry: Registry;
  /** Serves `/v3/`, if enabled. */
  readonly gateway: Gateway | undefined;
  /** Serves `/ui/`, if enabled. */
  readonly ui: LazyUi | undefined;
  /** `PUT /config/local/log`. */
  readonly setLogLevel: (level: LogLevel) => void;
  readonly logger: Logger;
}

export interface V2Api {
  /** For the client listeners. */
  readonly listener: RequestListener;
  /** For `--listen-metrics-urls`: `/metrics` and the health pages only. */
  readonly metricsListener: RequestListener;
  /** Ends all watches and what is being authenticated; other answers go on. */
  close(): Promise<void>;
}

const PASSWORD_REFUSALS: PasswordRefusals = {
  tooMany: () => new ApiError("tooManyRequests", "etcdserver: too many requests"),
  stopped: () => new ApiError("stopped", "etcdserver: server stopped"),
};

type AnyAnswer = Answer | LongAnswer | StreamAnswer;

export function createV2Api(options: V2ApiOptions): V2Api {
  const { node, enableV2, registry, gateway, ui, setLogLevel } = options;
  const logger = options.logger.named("v2http/client");
  const metrics = createApiMetrics(registry, node);
  const share = new TimeShare();
  const passwords = createPasswords(DEFAULT_COST, PASSWORD_REFUSALS);
  const store = createAuthStore(node, passwords, logger);
  const gate = createGate(store, passwords, options.clientCertAuth, logger);
  const access = createAccess(options.cors, options.hostWhitelist);
  const warnOfHost = throttledLog((msg, fields) => logger.warn(msg, fields));
  const streams = new Set<Outgoing>();
  let isClosed = false;

  const health = { node, metrics, logger };
  const rangeHealth = createHealth(rangeProbe(node), health);
  const checks = createHealthChecks(health);
  const metricsPage: Handler = async () => ({
    status: 200,
    headers: ["Content-Type", registry.contentType],
    body: await registry.metrics(),
  });

  const clientTable = new Map<string, Handler>([
    ["/version", createVersion(node)],
    ["/metrics", metricsPage],
    ["/config/local/log", createLogLevel(setLogLevel, logger)],
    ["/health", enableV2 ? createHealth(v2Probe(node), health) : rangeHealth],
    ...(enableV2 ? [] : checks),
  ]);
  if (enableV2) {
    const { clusterId } = node;
    const auth = createAuthRoutes({ store, gate, clusterId, logger });
    clientTable
      .set("/v2/members/*", createMembers({ node, gate, logger }))
      .set("/v2/machines", createMachines(node))
      .set(
        "/v2/stats/self",
        createStats(() => node.stats.self()),
      )
      .set(
        "/v2/stats/leader",
        createStats(() => node.stats.leader()),
      )
      .set(
        "/v2/stats/store",
        createStats(() => node.stats.store()),
      )
      .set("/v2/auth/users/*", auth.users)
      .set("/v2/auth/roles/*", auth.roles)
      .set("/v2/auth/enable", auth.enable);
  } else clientTable.set("/v2/*", createV2Disabled(logger));
  const keys = enableV2 ? createKeys({ node, gate, metrics, share, logger }) : undefined;
  const clientRoutes = createRoutes(clientTable);
  const metricsRoutes = createRoutes(
    new Map([["/metrics", metricsPage], ["/health", rangeHealth], ...checks]),
  );

  const fail = (outgoing: Outgoing, error: unknown): void => {
    if (error instanceof BodyLostError) outgoing.destroy();
    else failRequest(logger, outgoing, error);
  };

  /** The listeners are also called for HTTP/2 requests, and for requests that waited for the start. */
  const guarded =
    (listener: RequestListener): RequestListener =>
    (incoming, outgoing) => {
      try {
        listener(incoming, outgoing);
      } catch (error) {
        fail(outgoing, error);
      }
    };

  /** The pieces of a long answer are made in later turns of the event loop. */
  function* guardedPieces(outgoing: Outgoing, { pieces }: LongAnswer): Generator<string, void, void> {
    try {
      yield* { [Symbol.iterator]: () => pieces };
    } catch (error) {
      fail(outgoing, error);
    }
  }

  const send = (outgoing: Outgoing, made: AnyAnswer, extra: Headers): void => {
    if ("start" in made) {
      streams.add(outgoing);
      whenClosed(outgoing, () => streams.delete(outgoing));
      sendStream(outgoing, made, extra);
      if (isClosed) outgoing.destroy();
    } else if ("pieces" in made)
      sendLong(outgoing, { ...made, pieces: guardedPieces(outgoing, made) }, extra, share);
    else sendAnswer(outgoing, made, extra);
  };

  /** Runs a handler and sends what it answers. */
  const answer = (outgoing: Outgoing, exchange: Exchange, handler: Handler, extra: Headers): void => {
    const made = handler(exchange);
    if (!(made instanceof Promise)) sendAnswer(outgoing, made, extra);
    else {
      const sendSettled = (settled: Answer): void => sendAnswer(outgoing, settled, extra);
      made.then(sendSettled).catch((error: unknown) => fail(outgoing, error));
    }
  };

  /** @returns undefined where the request has its answer already. */
  const cleaned = (
    outgoing: Outgoing,
    method: string,
    target: Target,
    extra: Headers,
  ): string | undefined => {
    const path = muxPath(target.path);
    if (path === target.path) return path;
    sendAnswer(outgoing, redirect(method, path, target.query), extra);
    return undefined;
  };

  const byRoute = (
    routes: Routes,
    incoming: IncomingMessage | Http2ServerRequest,
    outgoing: Outgoing,
    target: Target,
    extra: Headers,
  ): void => {
    const path = cleaned(outgoing, incoming.method ?? "", target, extra);
    if (path === undefined) return;
    if (gateway !== undefined && routes === clientRoutes && `${path}/`.startsWith(GATEWAY_PREFIX)) {
      if (path.startsWith(GATEWAY_PREFIX)) gateway.handle(incoming, outgoing, path, extra);
      else sendAnswer(outgoing, redirect(incoming.method ?? "", GATEWAY_PREFIX, target.query), extra);
      return;
    }
    const exchange = new NodeExchange(incoming, path, target.query);
    if (keys !== undefined && routes === clientRoutes && isKeyPath(path)) {
      keys(
        exchange,
        (made) => send(outgoing, made, extra),
        (error) => fail(outgoing, error),
      );
    } else if (ui !== undefined && routes === clientRoutes && `${path}/`.startsWith(UI_PREFIX)) {
      const v2 = keys === undefined ? undefined : { gate, keys, share };
      if (path.startsWith(UI_PREFIX)) ui.handle(incoming, outgoing, v2, extra);
      else sendAnswer(outgoing, redirect(exchange.method, UI_PREFIX, target.query), extra);
    } else answer(outgoing, exchange, routes.find(path) ?? notFound, extra);
  };

  return {
    listener: guarded((incoming, outgoing) => {
      const url = incoming.url ?? "";
      const target = url === "*" ? WHOLE_SERVER : parseTarget(url);
      if (target === undefined) {
        sendBadRequest(outgoing);
        return;
      }
      if (!isEncrypted(incoming.socket)) {
        const host = target.host ?? hostOf(incoming);
        const refusal = access.refuseHost(host);
        if (refusal !== undefined) {
          warnOfHost("rejecting HTTP request to prevent DNS rebinding attacks", { host });
          sendAnswer(outgoing, refusal, []);
          return;
        }
      } else if (gateway !== undefined && target.path.startsWith(GATEWAY_PREFIX)) {
        const refusal = gateway.refuseNames(new NodeExchange(incoming, "", "").certificateNames());
        if (refusal !== undefined) {
          sendAnswer(outgoing, refusal, []);
          return;
        }
      }
      const extra = access.corsHeaders(incoming.headers.origin ?? "");
      if (incoming.method === "OPTIONS") sendAnswer(outgoing, emptyAnswer(200), extra);
      else if (target === WHOLE_SERVER)
        sendAnswer(outgoing, emptyAnswer(400, ["Connection", "close"]), extra);
      else byRoute(clientRoutes, incoming, outgoing, target, extra);
    }),
    metricsListener: guarded((incoming, outgoing) => {
      const target = parseTarget(incoming.url ?? "");
      if (target === undefined) sendBadRequest(outgoing);
      else byRoute(metricsRoutes, incoming, outgoing, target, []);
    }),
    async close() {
      isClosed = true;
      // Clients take a watch that ends in order for an empty event. Like etcd, break the connection instead.
      for (const outgoing of streams) outgoing.destroy();
      ui?.close();
      await passwords.close();
    },
  };
}

const GATEWAY_PREFIX = "/v3/";

/** `OPTIONS *`, RFC 9110 §9.3.7. */
const WHOLE_SERVER: Target = { path: "*", query: "", host: undefined };

function isKeyPath(path: string): boolean {
  return (
    path.startsWith(KEYS_PREFIX) && (path.length === KEYS_PREFIX.length || path[KEYS_PREFIX.length] === "/")
  );
}
