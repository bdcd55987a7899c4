/**
 * The HTTP entry point for a node's client and metrics listeners. Checks run in etcd's order: host, origin, OPTIONS,
 * path cleaning, routes. Source: etcd `server/embed/serve.go` accessController.
 */
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import type { Registry } from "@prometheus-io/client";
import { RegExpRouter } from "hono/router/reg-exp-router";
import type { Logger } from "pino";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { getStorageVersion } from "#etcd-core/cluster/presented-version.ts";
import { DEFAULT_COST } from "#etcd-core/state/auth/bcrypt.ts";
import { LOG_LEVELS, type LogLevel } from "#lib/log/log-entry.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { failRequest } from "#net/server/fail-request.ts";
import { negotiateResponseKind } from "#net/web/accept.ts";
import { parseTarget, type RequestTarget } from "../http/go-path.ts";
import { HostAndOriginPolicy } from "../http/host-and-origin.ts";
import {
  type ApiRequest,
  BodyLostError,
  type Handler,
  IncomingRequest,
  isEncrypted,
  readJsonBody,
} from "../http/request.ts";
import {
  type ApiResponse,
  emptyResponse,
  type HeaderList,
  jsonResponse,
  type LongResponse,
  messageError,
  methodNotAllowed,
  notFound,
  plainError,
  redirect,
  type StreamResponse,
  textResponse,
} from "../http/response.ts";
import {
  buildMetricsResponse,
  onResponseClosed,
  redirectIfUnclean,
  runWhenClientHasRoom,
  sendBadRequest,
  sendLong,
  sendResponse,
  sendStream,
} from "../http/send.ts";
import { Passwords } from "../passwords.ts";
import { UI_PREFIX, Ui, type UiOptions } from "../ui/ui.ts";
import type { Gateway } from "../v3/gateway/gateway.ts";
import { createApiMetrics } from "./api-metrics.ts";
import { V2AuthStore } from "./auth/auth-store.ts";
import { Authorizer } from "./auth/authorizer.ts";
import { AuthRoutes } from "./auth/routes.ts";
import { createHealth, createHealthChecks, createRangeProbe, createV2Probe } from "./health.ts";
import { findJsonField, isObject, parseFirstJsonValue } from "./json-value.ts";
import { KEYS_PREFIX, KeysHandler } from "./keys.ts";
import { MembersHandler } from "./members.ts";
import type { V2Node } from "./v2-node.ts";

export interface V2ApiOptions {
  readonly node: V2Node;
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
  /** For the pages under `/ui/`. Without them, there are no pages. */
  readonly ui: UiOptions | undefined;
  /** `PUT /config/local/log`. */
  readonly setLogLevel: (level: LogLevel) => void;
  readonly logger: Logger;
}

/** Pairs of path and handler. A path that ends in `/*` also matches everything below it. */
type Routes = readonly (readonly [path: string, handler: Handler])[];

export class V2Api {
  readonly #gateway: Gateway | undefined;
  readonly #ui: Ui | undefined;
  readonly #logger: Logger;
  readonly #access: HostAndOriginPolicy;
  readonly #warnAboutHost = createThrottledLog((fields, msg) => this.#logger.warn(fields, msg));
  readonly #passwords = new Passwords(DEFAULT_COST);
  readonly #keys: KeysHandler | undefined;
  readonly #clientRouter: RegExpRouter<Handler>;
  readonly #metricsRouter: RegExpRouter<Handler>;
  readonly #streams = new Set<ServerResponse>();
  #isClosed = false;

  constructor(options: V2ApiOptions) {
    const { node, enableV2, registry } = options;
    const logger = options.logger.child({ caller: "node/api/v2" });
    const metrics = createApiMetrics(registry, node);
    const store = new V2AuthStore(node, this.#passwords, logger);
    const authorizer = new Authorizer(store, this.#passwords, options.clientCertAuth, logger);
    this.#gateway = options.gateway;
    this.#logger = logger;
    this.#access = new HostAndOriginPolicy(options.cors, options.hostWhitelist);
    this.#keys = enableV2 ? new KeysHandler({ node, authorizer, metrics, logger }) : undefined;
    this.#ui = options.ui && new Ui(options.ui, this.#keys && { authorizer, keys: this.#keys });

    const health = { node, metrics, logger };
    const v3Health: Routes = [
      ["/health", createHealth(createRangeProbe(node), health)],
      ...createHealthChecks(health),
    ];
    const apiRoutes: Routes = enableV2
      ? [
          ["/health", createHealth(createV2Probe(node), health)],
          ...createV2Routes(node, store, authorizer, logger),
        ]
      : [...v3Health, ["/v2/*", createV2Disabled(logger)]];
    const serveMetrics: Handler = ({ lane }) => buildMetricsResponse(registry, lane);
    this.#metricsRouter = createRouter([["/metrics", serveMetrics], ...v3Health]);
    this.#clientRouter = createRouter([
      ["/version", createVersion(node)],
      ["/metrics", serveMetrics],
      ["/config/local/log", createLogLevelHandler(options.setLogLevel, logger)],
      ...apiRoutes,
    ]);
  }

  /** Serves the client URLs. */
  readonly listener = this.#guard((incoming, outgoing) => {
    const url = incoming.url ?? "";
    const target = url === "*" ? WHOLE_SERVER : replaceBetaPrefix(parseTarget(url));
    if (target === undefined) {
      sendBadRequest(outgoing);
      return;
    }
    if (!isEncrypted(incoming.socket)) {
      const host = target.host ?? incoming.headers.host ?? "";
      const rejection = this.#access.checkHost(host);
      if (rejection !== undefined) {
        this.#warnAboutHost({ host }, "rejecting HTTP request to prevent DNS rebinding attacks");
        sendResponse(outgoing, rejection, []);
        return;
      }
    } else if (this.#gateway !== undefined && target.path.startsWith(GATEWAY_PREFIX)) {
      const rejection = this.#gateway.checkCertificateNames(
        new IncomingRequest(incoming).getCertificateNames(),
      );
      if (rejection !== undefined) {
        sendResponse(outgoing, rejection, []);
        return;
      }
    }
    const extra = this.#access.corsHeaders(incoming.headers.origin ?? "");
    if (incoming.method === "OPTIONS") sendResponse(outgoing, emptyResponse(200), extra);
    else if (target === WHOLE_SERVER)
      sendResponse(outgoing, emptyResponse(400, ["Connection", "close"]), extra);
    else if (!redirectIfUnclean(outgoing, target, extra))
      this.#routeClient(incoming, outgoing, target, extra);
  });

  /** Serves `--listen-metrics-urls`, which has only `/metrics` and the health checks. */
  readonly metricsListener = this.#guard((incoming, outgoing) => {
    const target = parseTarget(incoming.url ?? "");
    if (target === undefined) sendBadRequest(outgoing);
    else if (!redirectIfUnclean(outgoing, target, []))
      this.#route(
        this.#metricsRouter,
        new IncomingRequest(incoming, target.path, target.query),
        outgoing,
        [],
      );
  });

  /** Ends all watches and pending password checks. Other requests continue. */
  close(): void {
    this.#isClosed = true;
    // Clients mistake a watch that ends cleanly for an empty event. Like etcd, break the connection instead.
    for (const outgoing of this.#streams) outgoing.destroy();
    this.#ui?.close();
    this.#passwords.close();
  }

  #routeClient(
    incoming: IncomingMessage,
    outgoing: ServerResponse,
    { path, query }: RequestTarget,
    extra: HeaderList,
  ): void {
    if (this.#gateway !== undefined && `${path}/`.startsWith(GATEWAY_PREFIX)) {
      if (path.startsWith(GATEWAY_PREFIX)) this.#gateway.handle(incoming, outgoing, path, extra);
      else sendResponse(outgoing, redirect(incoming.method ?? "", GATEWAY_PREFIX, query), extra);
      return;
    }
    const keys = this.#keys;
    const request = new IncomingRequest(incoming, path, query);
    if (keys !== undefined && isKeyPath(path)) {
      keys.handle(request, {
        send: (response) => this.#send(outgoing, response, extra),
        fail: (error) => this.#fail(outgoing, error),
        whenRoom: (bytes, work) => runWhenClientHasRoom(outgoing, bytes, extra, work),
      });
    } else if (this.#ui !== undefined && `${path}/`.startsWith(UI_PREFIX)) {
      if (path.startsWith(UI_PREFIX)) this.#ui.handle(incoming, outgoing, extra);
      else sendResponse(outgoing, redirect(request.method, `.${UI_PREFIX}`, query), extra);
    } else if (this.#ui !== undefined && path === "/" && isFromBrowser(request)) {
      sendResponse(
        outgoing,
        { status: 302, headers: ["Location", `.${UI_PREFIX}`, "Vary", "Accept"], body: "" },
        extra,
      );
    } else this.#route(this.#clientRouter, request, outgoing, extra);
  }

  #route(
    router: RegExpRouter<Handler>,
    request: ApiRequest,
    outgoing: ServerResponse,
    extra: HeaderList,
  ): void {
    const [[match]] = router.match("ALL", request.path);
    const response = match === undefined ? notFound() : match[0](request);
    if (response instanceof Promise)
      response
        .then((settled) => sendResponse(outgoing, settled, extra))
        .catch((error: unknown) => this.#fail(outgoing, error));
    else sendResponse(outgoing, response, extra);
  }

  #send(
    outgoing: ServerResponse,
    response: ApiResponse | LongResponse | StreamResponse,
    extra: HeaderList,
  ): void {
    if ("start" in response) {
      this.#streams.add(outgoing);
      onResponseClosed(outgoing, () => this.#streams.delete(outgoing));
      sendStream(outgoing, response, extra);
      if (this.#isClosed) outgoing.destroy();
    } else if ("pieces" in response)
      sendLong(outgoing, { ...response, pieces: this.#guardPieces(outgoing, response) }, extra);
    else sendResponse(outgoing, response, extra);
  }

  #fail(outgoing: ServerResponse, error: unknown): void {
    if (error instanceof BodyLostError) outgoing.destroy();
    else failRequest(this.#logger, outgoing, error);
  }

  /**
   * Wraps a listener so that an exception fails only its own request. Each listener needs its own guard, because it is
   * also called for HTTP/2 requests and for requests queued during start-up.
   */
  #guard(listener: RequestListener): RequestListener {
    return (incoming, outgoing) => {
      try {
        listener(incoming, outgoing);
      } catch (error) {
        this.#fail(outgoing, error);
      }
    };
  }

  /**
   * Catches exceptions in a long response. `#guard` cannot, because the pieces are generated in later turns of the
   * event loop.
   */
  *#guardPieces(outgoing: ServerResponse, { pieces }: LongResponse): Generator<string, void, void> {
    try {
      yield* { [Symbol.iterator]: () => pieces };
    } catch (error) {
      this.#fail(outgoing, error);
    }
  }
}

/**
 * Uses hono's router without the rest of hono, whose Request and Response cannot reproduce Go's headers, lengths and
 * HEAD responses.
 */
function createRouter(routes: Routes): RegExpRouter<Handler> {
  const router = new RegExpRouter<Handler>();
  // Handlers check the method themselves, because each path has its own response to a wrong method.
  for (const [path, handler] of routes) router.add("ALL", path, handler);
  return router;
}

/** Source: etcd `server/etcdserver/api/v2http/client.go`. */
function createV2Routes(node: V2Node, store: V2AuthStore, authorizer: Authorizer, logger: Logger): Routes {
  const members = new MembersHandler(node, authorizer, logger);
  const auth = new AuthRoutes(store, authorizer, node.clusterId, logger);
  return [
    ["/v2/members/*", (request) => members.handle(request)],
    ["/v2/machines", createMachines(node)],
    ["/v2/stats/self", createStats(() => node.stats.self())],
    ["/v2/stats/leader", createStats(() => node.stats.leader())],
    ["/v2/stats/store", createStats(() => node.stats.store())],
    ["/v2/auth/users/*", (request) => auth.handleRecords("users", request)],
    ["/v2/auth/roles/*", (request) => auth.handleRecords("roles", request)],
    ["/v2/auth/enable", (request) => auth.handleEnable(request)],
  ];
}

/** Source: etcd `server/etcdserver/api/etcdhttp/version.go`. */
function createVersion(node: V2Node): Handler {
  return ({ method }) => {
    if (method !== "GET") return methodNotAllowed("GET");
    const { serverVersion: etcdserver, clusterVersion } = node;
    const storage = clusterVersion === undefined ? "unknown" : getStorageVersion(clusterVersion);
    const versions = { etcdserver, etcdcluster: clusterVersion ?? "not_decided" };
    return jsonResponse(
      200,
      JSON.stringify(isVersionAtLeast(etcdserver, "3.6") ? { ...versions, storage } : versions),
    );
  };
}

/** Serves `/v2/machines`: the client URLs of all members, sorted. */
function createMachines(node: V2Node): Handler {
  return ({ method }) => {
    if (method !== "GET" && method !== "HEAD") return methodNotAllowed("GET,HEAD");
    const urls = node.members.flatMap(({ clientUrls }) => clientUrls);
    return textResponse(urls.toSorted().join(", "));
  };
}

/**
 * Serves a page of `/v2/stats`.
 * @param read Returns undefined on a follower for statistics that only the leader has.
 */
function createStats(read: () => string | undefined): Handler {
  return ({ method }) => {
    if (method !== "GET") return methodNotAllowed("GET");
    const body = read();
    return body === undefined ? messageError(403, "not current leader") : jsonResponse(200, body);
  };
}

/** Serves `/v2/*` when `--enable-v2` is off. The status and the first line of the body are etcd's. */
function createV2Disabled(logger: Logger): Handler {
  const advice = "the v2 API is disabled; start the members with --enable-v2, or use the v3 API";
  let isLogged = false;
  return (request) => {
    if (!isLogged)
      logger.warn({ "user-agent": request.header("user-agent") }, `rejected a request: ${advice}`);
    isLogged = true;
    return plainError(404, `404 page not found\n${advice}`);
  };
}

function isFromBrowser(request: ApiRequest): boolean {
  return request.method === "GET" && negotiateResponseKind(request.header("accept")) === "page";
}

const GATEWAY_PREFIX = "/v3/";
/** The prefix of etcd 3.3, which every later release still accepts (`server/embed/serve.go`). */
const BETA_PREFIX = "/v3beta/";

function replaceBetaPrefix(target: RequestTarget | undefined): RequestTarget | undefined {
  if (target?.path.startsWith(BETA_PREFIX) !== true) return target;
  return { ...target, path: target.path.replace(BETA_PREFIX, GATEWAY_PREFIX) };
}

/** `OPTIONS *`, RFC 9110 §9.3.7. */
const WHOLE_SERVER: RequestTarget = { path: "*", query: "", host: undefined };

function isKeyPath(path: string): boolean {
  return (
    path.startsWith(KEYS_PREFIX) && (path.length === KEYS_PREFIX.length || path[KEYS_PREFIX.length] === "/")
  );
}

/** For each of our log levels, the names, letters and numbers of the capnslog levels that map to it. */
const NAMES: Readonly<Record<LogLevel, readonly string[]>> = {
  error: ["CRITICAL", "C", "ERROR", "E", "0"],
  warn: ["WARNING", "W", "1"],
  info: ["NOTICE", "N", "2", "INFO", "I", "3"],
  debug: ["DEBUG", "D", "4", "TRACE", "T", "5"],
};

/** `PUT /config/local/log`, as in etcd 3.4. Source: etcd `etcdserver/api/etcdhttp/base.go` logHandleFunc. */
function createLogLevelHandler(setLogLevel: (level: LogLevel) => void, logger: Logger): Handler {
  return async (request) => {
    if (request.method !== "PUT") return methodNotAllowed("PUT");
    const body = await readJsonBody(request);
    const json = body instanceof Buffer ? parseFirstJsonValue(body.toString()) : undefined;
    if (json !== null && !isObject(json)) return messageError(400, "Invalid json body");
    const given = findJsonField(json, "Level") ?? "";
    if (typeof given !== "string") return messageError(400, "Invalid json body");
    const level = LOG_LEVELS.find((each) => NAMES[each].includes(given.toUpperCase()));
    if (level === undefined) return messageError(400, `Invalid log level ${given}`);
    setLogLevel(level);
    logger.info({ "log-level": level }, "set the log level");
    return emptyResponse(204);
  };
}
