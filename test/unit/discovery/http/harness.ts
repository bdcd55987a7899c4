/** Runs the HTTP app over the real service and the store under test, with a clock that the test controls. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { HttpBindings } from "@hono/node-server";
import { onTestFinished } from "vitest";
import { Access, type AccessOptions } from "#discovery/access/access.ts";
import { ClientAddresses } from "#discovery/access/client-address.ts";
import { OpenPolls, RateLimit, RequestSlots } from "#discovery/access/client-limits.ts";
import { PublicUrls } from "#discovery/access/public-url.ts";
import type { MemoryPlan } from "#discovery/config/memory-plan.ts";
import { readServeOptions, type ServeOptions } from "#discovery/config/serve-flags.ts";
import { formatZoneFile } from "#discovery/dns/zone-file.ts";
import { createApp } from "#discovery/http/app.ts";
import type { App, HttpServices } from "#discovery/http/context.ts";
import type { Registry } from "#discovery/registry/registry.ts";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import { EventLog } from "#discovery/service/event-log.ts";
import { ServiceMetrics } from "#discovery/service/metrics.ts";
import { createDiscovery, type Discovery } from "#discovery/service/service.ts";
import { createV3Methods } from "#discovery/v3/service.ts";
import type { Methods } from "#etcd-api/server/service.ts";
import { must } from "#lib/assert.ts";
import { createLogger } from "#lib/log/logger.ts";
import { openTestRegistry } from "#test/support/test-store.ts";

export interface HarnessOptions {
  readonly access?: AccessOptions;
  readonly publicUrl?: string;
  readonly contact?: string;
  readonly trustProxy?: readonly string[];
  readonly rateLimit?: number;
  readonly clientLimit?: number;
  readonly storageBytesMax?: number;
  readonly trustsClients?: boolean;
  readonly memory?: MemoryPlan;
  readonly waitTimeoutMs?: number;
  readonly allowCustomTokens?: boolean;
  readonly allowedDomains?: readonly string[];
  readonly maxSize?: number;
  readonly tokenTtlMs?: number;
  readonly clusterTtlMs?: number;
  readonly getDomain?: (cluster: TokenCluster) => string | undefined;
  /** The optional services that only the console uses. */
  readonly console?: Partial<HttpServices>;
  /** Replaces parts of the service, to test how the HTTP layer handles their results. */
  readonly wrap?: (discovery: Discovery) => Discovery;
}

export interface Harness {
  readonly app: App;
  readonly services: HttpServices;
  /** Identifies the registry (see test-store.ts). */
  readonly folder: string;
  readonly registry: Registry;
  readonly discovery: Discovery;
  readonly polls: OpenPolls;
  readonly slots: RequestSlots;
  readonly clients: ClientAddresses;
  readonly grpcMethods: Methods;
  /** Every log line so far. */
  readonly logged: string[];
  /** The service's clock, in milliseconds since 1970. */
  readonly clock: { now: number };
  /** A new token's URL path, `/TOKEN`. */
  readonly createToken: (query?: string) => Promise<string>;
  readonly put: (path: string, value: string, env?: HttpBindings) => Promise<Response>;
}

/** Everything is closed and removed when the test ends. */
export async function openHarness(options: HarnessOptions = {}): Promise<Harness> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-http-"));
  const clock = { now: Date.UTC(2026, 0, 2, 3, 4, 5) };
  const logged: string[] = [];
  const logger = createLogger("debug", (line) => logged.push(line));
  const registry = await openTestRegistry(folder, {}, logger);
  const service = await createDiscovery({
    registry,
    now: () => clock.now,
    monotonicNow: () => clock.now,
    gcIntervalMs: 0,
    logger,
    clusterTtlMs: options.clusterTtlMs,
    storageBytesMax: options.storageBytesMax,
    trustsClients: options.trustsClients === true,
    ...(options.allowedDomains === undefined ? {} : { allowedDomains: options.allowedDomains }),
    ...(options.maxSize === undefined ? {} : { maxSize: options.maxSize }),
    ...(options.tokenTtlMs === undefined ? {} : { tokenTtlMs: options.tokenTtlMs }),
  });
  const discovery = options.wrap?.(service) ?? service;
  const clients = new ClientAddresses(options.trustProxy ?? []);
  const polls = new OpenPolls(options.clientLimit ?? 0, () => undefined);
  const rateLimit = new RateLimit(options.rateLimit ?? 0, () => clock.now);
  const metrics = new ServiceMetrics(discovery);
  const urls = new PublicUrls(options.publicUrl, clients, "http://127.0.0.1:8087");
  const access = new Access(options.access ?? {}, logger, new EventLog(logger));
  const { getDomain } = options;
  const serveOptions = toServeOptions(options);
  const slots = new RequestSlots(serveOptions.memory.slots);
  const services = {
    options: serveOptions,
    slots,
    access,
    discovery,
    logger,
    metrics,
    clients,
    urls,
    rateLimit,
    polls,
    dns: getDomain && { addresses: [], listRecords: () => [], getClientName: () => undefined, getDomain },
    formatZoneFile,
  };
  const app = createApp({ ...services, ...options.console });
  const grpcMethods = createV3Methods(services);
  onTestFinished(async () => {
    polls.endAll();
    await service.close();
    rmSync(folder, { recursive: true, force: true });
  });
  return {
    app,
    services,
    folder,
    registry,
    discovery,
    polls,
    slots,
    clients,
    grpcMethods,
    logged,
    clock,
    async createToken(query = "") {
      const response = await app.request(`http://quorate.test/new${query}`);
      if (response.status !== 200) throw new Error(`/new${query} answered ${response.status}`);
      return new URL(await response.text()).pathname;
    },
    // A member without an address would look as if it had not registered.
    put: async (path, value, env = fakeConnection("10.0.0.1")) =>
      app.request(path, { method: "PUT", body: form({ value }) }, env),
  };
}

function toServeOptions({ access, allowedDomains = [], ...others }: HarnessOptions): ServeOptions {
  const defaults = must(readServeOptions(["--listen-dns=", "--log-level=debug"], {}), () => "asked for help");
  return {
    ...defaults,
    ...others,
    access: {
      ...defaults.access,
      ...access,
      adminKeyFile: access?.adminKeyFile ?? defaults.access.adminKeyFile,
    },
    dnsAllowedDomains: allowedDomains,
  };
}

export function form(values: Readonly<Record<string, string>>): URLSearchParams {
  return new URLSearchParams(values);
}

/**
 * Fakes a connection from `address`, with only the fields that the app reads.
 * @param to The server's own address.
 */
export function fakeConnection(
  address: string,
  headers: Readonly<Record<string, string>> = {},
  to = "192.0.2.1",
): HttpBindings {
  const socket = { remoteAddress: address, localAddress: to };
  const connection = {
    incoming: { socket, headers: { ...headers }, rawHeaders: [], resume: () => undefined },
    outgoing: { once: () => undefined, destroy: () => undefined },
  };
  return connection as unknown as HttpBindings;
}

export interface V2ResponseBody {
  readonly action?: string;
  readonly node?: {
    readonly key: string;
    readonly value?: string;
    readonly dir?: boolean;
    readonly nodes?: readonly {
      readonly key: string;
      readonly value: string;
      readonly createdIndex: number;
    }[];
    readonly createdIndex: number;
    readonly modifiedIndex: number;
  };
  readonly prevNode?: { readonly value?: string };
  readonly errorCode?: number;
  readonly message?: string;
  readonly cause?: string;
  readonly index?: number;
}

export async function readJson(response: Response | Promise<Response>): Promise<V2ResponseBody> {
  return (await (await response).json()) as V2ResponseBody;
}

/** Returns the status of an error response, with its `errorCode` and cause. */
export async function readRejection(
  response: Response | Promise<Response>,
): Promise<{ status: number; errorCode: number | undefined; cause: string }> {
  const { status } = await response;
  const { errorCode, cause } = await readJson(response);
  return { status, errorCode, cause: cause ?? "" };
}
