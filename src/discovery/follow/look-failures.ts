/** Explains, counts and logs the looks that have failed through the service's own fault, and so say nothing about a cluster. */
import { Registry as MetricRegistry } from "@prometheus-io/client";
import type { Logger } from "pino";
import { EnvironmentError, hasCode, RefusedError } from "#lib/errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { Metrics } from "#lib/metrics.ts";
import { StoreError } from "../registry/store.ts";

const REASONS = {
  sockets: "it cannot open any more connections",
  store: "it cannot read or write its registry",
  registry_full: "its registry is full",
  token_size: "what it has seen is too large for a token",
  bug: "it has a bug",
};
/** Each reason is logged at most this often, because it usually fails every look. */
const LOG_INTERVAL_MS = 600_000;

export type LookFailure = keyof typeof REASONS;

export class LookFailures {
  readonly metrics = new MetricRegistry();
  readonly #counter = new Metrics(this.metrics).counter(
    "quorate_look_failures_total",
    "Looks at clusters that the service could not make or store, through a fault of its own",
    ["reason"],
  );
  readonly #loggedAt = new Map<LookFailure, number>();
  readonly #logger: Logger;

  constructor(logger: Logger) {
    this.#logger = logger;
    for (const reason of Object.keys(REASONS)) this.#counter.inc({ reason }, 0);
  }

  record(error: unknown): LookFailure {
    const reason = classify(error);
    this.#counter.inc({ reason });
    const now = performance.now();
    if (now - (this.#loggedAt.get(reason) ?? Number.NEGATIVE_INFINITY) < LOG_INTERVAL_MS) return reason;
    this.#loggedAt.set(reason, now);
    if (reason === "bug") logBug(this.#logger, "look at a cluster", error);
    else
      this.#logger.warn({ reason, error }, `the service cannot follow clusters, because ${REASONS[reason]}`);
    return reason;
  }
}

/** Returns the warning for a token whose last look has failed. */
export function explainLookFailure(reason: LookFailure): string {
  return `the service cannot follow this cluster at the moment, because ${REASONS[reason]}, so the members' state and the client records may be out of date; that is no fault of the cluster, so tell the service's operator`;
}

function classify(error: unknown): LookFailure {
  if (error instanceof RefusedError)
    return hasCode(error, "too_many_members") ? "token_size" : "registry_full";
  if (error instanceof StoreError) return "store";
  // The askers only throw for what this machine lacks. A member's failure is one of their results.
  return error instanceof EnvironmentError ? "sockets" : "bug";
}
