/** The routes for load balancers, Prometheus and `quorate doctor`. */
import { Hono } from "hono";
import type { About } from "#discovery-api/messages/about.ts";
import { cacheResult } from "#lib/limits/cache-result.ts";
import { renderMetrics } from "#lib/metrics.ts";
import { VERSION } from "#lib/version.ts";
import { listServedZones } from "../config/zones.ts";
import { describeForClient } from "../registry/store.ts";
import type { App, HttpEnv, HttpServices } from "./context.ts";
import { allowOnlyReads } from "./middleware.ts";
import { buildWarningHeader, NO_STORE, plainText, plainTextError } from "./responses.ts";

/** The health check writes to the registry, so all requests within this time share one check. */
const HEALTH_CACHE_MS = 1000;

/** Resolves to the reason why registrations cannot be stored, or to undefined if they can. */
export type HealthCheck = () => Promise<string | undefined>;

export function createHealthCheck({ discovery }: HttpServices): HealthCheck {
  return cacheResult(HEALTH_CACHE_MS, () =>
    discovery.checkWritable().then(() => undefined, describeForClient),
  );
}

export function monitoringRoutes(services: HttpServices, checkHealth: HealthCheck): App {
  const { access, clients, discovery, metrics, options, urls } = services;
  const app = new Hono<HttpEnv>();

  app.get("/health", async () => {
    const reason = await checkHealth();
    if (reason !== undefined) return plainTextError(503, `registrations cannot be stored: ${reason}`);
    // A full registry only adds a warning. Existing tokens still work, and a failed check would restart the container.
    const { problem, warning } = discovery.storage.state;
    return plainText("OK", buildWarningHeader([problem ?? warning ?? []].flat()));
  });

  // A full store is still ready for traffic, because waiting members need their reads.
  app.get("/readyz", () => {
    try {
      discovery.tokens.checkReady();
      return plainText("OK");
    } catch (error) {
      return plainTextError(503, `not ready: ${describeForClient(error)}`);
    }
  });

  app.get("/metrics", async (c) => {
    if (options.privateMetrics && !clients.isLocal(c)) access.authenticateAdmin(c.get("credentials"));
    return plainText(await renderMetrics(metrics.registry), { "Content-Type": metrics.registry.contentType });
  });

  app.get("/version", (c) => c.json({ quorate: VERSION, node: process.version }, 200, NO_STORE));

  app.get("/about", (c) => {
    const about: About = {
      url: urls.getBaseUrl(c),
      public: options.publicHost !== undefined,
      acme: options.acme !== undefined,
      contact: options.contact,
      zones: listServedZones(options),
    };
    return c.json(about, 200, NO_STORE);
  });

  return allowOnlyReads(app);
}
