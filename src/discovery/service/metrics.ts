/**
 * The service's Prometheus metrics. The three `endpoint_*` counters match those of discovery.etcd.io, so that its
 * dashboards keep working. Our own metrics begin with `quorate_`.
 */

import { type Counter, Registry as MetricRegistry } from "@prometheus-io/client";
import { type MetricSample, Metrics } from "#lib/metrics.ts";
import { registerProcessMetrics } from "#lib/process-metrics.ts";
import type { MemoryPlan } from "../config/memory-plan.ts";
import type { MemberRole } from "../rules/cluster.ts";
import type { LiveTokens } from "./live-tokens.ts";
import type { Discovery } from "./service.ts";

export type EndpointLabel = "new" | "token" | "health";

/** Other methods share one label, so that clients cannot create unlimited time series. */
const METHODS: ReadonlySet<string> = new Set(["GET", "HEAD", "PUT", "POST", "DELETE", "OPTIONS"]);

const SECONDS = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5];

export class ServiceMetrics {
  readonly registry = new MetricRegistry();
  readonly #metrics = new Metrics(this.registry);
  readonly lostResponses = this.#metrics.counter(
    "quorate_registration_answers_lost_total",
    "v3 registrations whose response was lost because the connection closed",
  );
  readonly clientLimitRejections = this.#metrics.counter(
    "quorate_client_limit_refusals_total",
    "Connections and requests rejected by --client-limit",
    ["of"],
  );
  readonly guardResets = this.#metrics.counter(
    "quorate_memory_guard_resets_total",
    "Times that the memory guard reset the connections of one network, or of all",
    ["of"],
  );
  readonly openPages = this.#metrics.gauge("quorate_pages_open", "Browser pages receiving live updates");
  readonly #registrations = this.#metrics.counter("quorate_registrations_total", "Successful registrations", [
    "role",
    "repeated",
  ]);
  readonly #durations = this.#metrics.histogram(
    "quorate_http_request_duration_seconds",
    "Time from request headers to response, excluding long polls",
    ["endpoint"],
    SECONDS,
  );
  readonly #responses = {
    new: this.#createResponseCounter("new"),
    token: this.#createResponseCounter("token"),
    health: this.#createResponseCounter("health"),
  };

  constructor(discovery: Discovery) {
    registerProcessMetrics(this.registry);
    for (const role of ["member", "proxy"]) this.#registrations.inc({ role, repeated: "false" }, 0);
    for (const scope of ["network", "all"]) this.guardResets.inc({ of: scope }, 0);
    for (const kind of ["connections", "polls"]) this.clientLimitRejections.inc({ of: kind }, 0);
    this.#metrics.computedGauge(
      "quorate_long_polls_open",
      "Long polls waiting for an event",
      () => discovery.waiting,
    );
    this.#metrics.computedGauge(
      "quorate_registry_index",
      "Index of the last durable event",
      () => discovery.tokens.index,
    );
    this.#collectSize(discovery);
    this.#metrics.computedGauge(
      "quorate_clusters",
      "Clusters that have reported to their signed token, by health",
      () => Object.entries(discovery.health).filter(([health]) => health !== "down"),
      ["health"],
    );
    this.#metrics.computedGauge(
      "quorate_clusters_down",
      "The degraded clusters in which no voter serves",
      () => discovery.health.down,
    );
    this.#metrics.computedGauge(
      "quorate_observed_clusters",
      "Clusters of open and DNS tokens that were seen in the last week, by state",
      () => Object.entries(discovery.observed.count().states),
      ["state"],
    );
    this.#metrics.computedGauge(
      "quorate_observed_faults",
      "The observed clusters that need attention, by their worst fault",
      () => Object.entries(discovery.observed.count().faults),
      ["fault"],
    );
    this.#metrics.computedGauge(
      "quorate_storage_bytes",
      "The storage limit, the part of it that is free for new tokens, and the size and limit of strangers' signed and permanent tokens",
      () => {
        const { state } = discovery.storage;
        return Object.entries({
          limit: state.limit,
          free: state.free,
          protected: state.protected,
          protected_limit: state.protectedLimit,
          permanent: state.permanent,
          permanent_limit: state.permanentLimit,
        });
      },
      ["of"],
    );
    this.#metrics.computedGauge(
      "quorate_registry_counting",
      "1 while this front end is still counting the stored tokens, so that its figures about them are too low",
      () => Number(discovery.storage.state.isCounting || discovery.observed.isLoading),
    );
    this.#metrics.computedCounter(
      "quorate_storage_refusals_total",
      "Changes rejected because a network had reached its limit, or the whole registry was full",
      () => Object.entries(discovery.storage.state.refused),
      ["of"],
    );
    this.#metrics.computedCounter(
      "quorate_storage_evictions_total",
      "Tokens and tombstones that were evicted from the networks that use the most storage",
      () => Object.entries(discovery.evictor.evicted),
      ["of"],
    );
  }

  /** Publishes the use of the memory budget. @returns the counter for its evictions. */
  trackMemory({ budgetBytes, clients }: MemoryPlan, budget: { readonly bytes: number }): { inc(): void } {
    this.#metrics.computedGauge(
      "quorate_memory_bytes",
      "The memory budget, the part of it that is for clients, and how much of that part they use",
      () => Object.entries({ budget: budgetBytes, clients: clients.hardBytes, used: budget.bytes }),
      ["of"],
    );
    return this.#metrics.counter(
      "quorate_memory_evictions_total",
      "Connections that were reset to stay within the memory budget",
    );
  }

  trackSlots(slots: { readonly delayedCounts: MemoryPlan["slots"] }): void {
    this.#metrics.computedCounter(
      "quorate_requests_delayed_total",
      "Requests that had to wait because too many of their size were being handled",
      () => Object.entries(slots.delayedCounts),
      ["size"],
    );
  }

  /** Adds the metrics that another component keeps. */
  include(other: MetricRegistry): void {
    for (const { name } of other.getMetricsAsArray()) {
      const metric = other.getSingleMetric(name);
      if (metric !== undefined) this.registry.registerMetric(metric);
    }
  }

  /** Counts a response. `startedAt` is from `performance.now()`, or undefined for a long poll, which is not timed. */
  countResponse(
    endpoint: EndpointLabel,
    method: string,
    status: number,
    startedAt: number | undefined,
  ): void {
    const label = METHODS.has(method) ? method.toLowerCase() : "unknown";
    this.#responses[endpoint].inc({ code: status, method: label });
    if (startedAt !== undefined)
      this.#durations.observe({ endpoint }, (performance.now() - startedAt) / 1000);
  }

  countRegistration(role: MemberRole, created: boolean): void {
    this.#registrations.inc({ role, repeated: String(!created) });
  }

  #createResponseCounter(name: EndpointLabel): Counter<string> {
    const help = `Number of requests for /${name}`;
    return this.#metrics.counter(`endpoint_${name}_requests_total`, help, ["code", "method"]);
  }

  #collectSize(discovery: Discovery): void {
    // Both gauges of a scrape share one reading, so that they agree.
    let reading: ReturnType<LiveTokens["stats"]> | undefined;
    const read: LiveTokens["stats"] = () => {
      reading ??= discovery.tokens.stats().finally(() => {
        reading = undefined;
      });
      return reading;
    };
    const sizes = async (): Promise<MetricSample[]> => {
      const stats = await read();
      return (["clusters", "members", "bytes"] as const).map((kind) => [kind, stats[kind]]);
    };
    const states = async (): Promise<MetricSample[]> => {
      const { clusters, complete } = await read();
      return Object.entries({ waiting: Math.max(0, clusters - complete), complete });
    };
    this.#metrics.computedGauge(
      "quorate_registry_size",
      "Registry size: clusters, members and bytes on disk",
      sizes,
      ["of"],
    );
    this.#metrics.computedGauge("quorate_tokens", "Stored tokens by state", states, ["state"]);
  }
}
