/**
 * Declares Prometheus metrics. A "computed" metric reads its values from other state at each scrape.
 */

import { Counter, Gauge, Histogram, type Registry } from "@prometheus-io/client";
import { Lane } from "./limits/scheduler.ts";

/** One time series: the values of its labels, in the order of their names, and its value. */
export type MetricSample = readonly [...labels: string[], value: number];

interface Options {
  readonly name: string;
  readonly help: string;
  readonly labelNames: readonly string[];
  readonly registers: Registry[];
}

type Read = () => number | Iterable<MetricSample> | Promise<Iterable<MetricSample>>;

/** A computed metric with more series than this is rendered in its own scheduler turn, after all have been read. */
const SHORT_METRIC_SERIES = 20;

export class Metrics {
  readonly #registry: Registry;
  readonly #prefix: string;

  /** @param prefix The start of every metric's name. */
  constructor(registry: Registry, prefix = "") {
    this.#registry = registry;
    this.#prefix = prefix;
  }

  counter(name: string, help: string, labelNames: readonly string[] = []): Counter<string> {
    return new Counter(this.#buildOptions(name, help, labelNames));
  }

  gauge(name: string, help: string, labelNames: readonly string[] = []): Gauge<string> {
    return new Gauge(this.#buildOptions(name, help, labelNames));
  }

  /** @param buckets Upper bounds. The default is the library's, from 5 ms to 10 s. */
  histogram(
    name: string,
    help: string,
    labelNames: readonly string[],
    buckets?: number[],
  ): Histogram<string> {
    return new Histogram({ ...this.#buildOptions(name, help, labelNames), ...(buckets && { buckets }) });
  }

  computedCounter(name: string, help: string, read: Read, labelNames: readonly string[] = []): void {
    void new Counter({ ...this.#buildOptions(name, help, labelNames), collect: refill(read, labelNames) });
  }

  computedGauge(name: string, help: string, read: Read, labelNames: readonly string[] = []): void {
    void new Gauge({ ...this.#buildOptions(name, help, labelNames), collect: refill(read, labelNames) });
  }

  #buildOptions(name: string, help: string, labelNames: readonly string[]): Options {
    return { name: this.#prefix + name, help, labelNames, registers: [this.#registry] };
  }
}

const renderings = new WeakMap<Registry, Promise<string>>();
/** All scrapers together get the time of one client. */
const lane = new Lane("metrics");

/**
 * Returns the text of `/metrics`. Concurrent callers share one rendering. It starts after their requests, so nobody
 * gets stale values.
 */
export function renderMetrics(registry: Registry): Promise<string> {
  const next =
    renderings.get(registry) ??
    lane.nextTurn().then(() => {
      renderings.delete(registry);
      return registry.metrics();
    });
  renderings.set(registry, next);
  return next;
}

/** Returns a `collect` function that replaces all series of its metric. */
function refill(read: Read, labelNames: readonly string[]) {
  return async function (this: Counter<string> | Gauge<string>): Promise<void> {
    const result = read();
    // Only await a real promise. That way, the metrics of a scrape are read in the same turn, and are consistent with
    // each other.
    const samples = result instanceof Promise ? await result : result;
    const series = typeof samples === "number" ? [[samples]] : [...samples];
    if (series.length > SHORT_METRIC_SERIES) await lane.nextTurn();
    this.reset();
    for (const sample of series) {
      const labels = Object.fromEntries(labelNames.map((name, at) => [name, sample[at] ?? ""]));
      this.inc(labels, sample.at(-1) as number);
    }
  };
}
