/**
 * Declares Prometheus metrics. A "computed" metric is read at each scrape, so that hot paths only update plain numbers.
 */

import {
  Counter,
  Gauge,
  Histogram,
  type Metric,
  type MetricValueWithName,
  type Registry,
} from "@prometheus-io/client";
import { Lane } from "./limits/scheduler.ts";
import type { PlainHistogram } from "./plain-histogram.ts";

/** One time series: the values of its labels, in the order of their names, and its value. */
export type MetricSample = readonly [...labels: string[], value: number];

export interface LabelledHistogram {
  readonly labels: Readonly<Record<string, string>>;
  readonly histogram: PlainHistogram;
}

interface Options {
  readonly name: string;
  readonly help: string;
  readonly labelNames: readonly string[];
  readonly registers: Registry[];
}

type Value = MetricValueWithName<string>;
type Read = () => number | Iterable<MetricSample> | Promise<Iterable<MetricSample>>;

/** A metric with more values than this is rendered in its own scheduler turn, after all metrics have been read. */
const SHORT_METRIC_VALUES = 20;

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
    this.#registerComputed(name, help, "counter", () => readValues(read, labelNames));
  }

  computedGauge(name: string, help: string, read: Read, labelNames: readonly string[] = []): void {
    this.#registerComputed(name, help, "gauge", () => readValues(read, labelNames));
  }

  computedHistogram(name: string, help: string, read: () => Iterable<LabelledHistogram>): void {
    this.#registerComputed(name, help, "histogram", () =>
      [...read()].flatMap((each) => toHistogramValues(this.#prefix + name, each)),
    );
  }

  /** Registers a metric with its own `get`. The library's classes would have to be emptied and refilled at each scrape. */
  #registerComputed(
    name: string,
    help: string,
    type: string,
    values: () => Value[] | Promise<Value[]>,
  ): void {
    const head = { name: this.#prefix + name, help, type, aggregator: "sum" };
    const get = async (): Promise<object> => {
      const all = await values();
      if (all.length > SHORT_METRIC_VALUES) await lane.nextTurn();
      return { ...head, values: all };
    };
    this.#registry.registerMetric({ ...head, get, reset: () => {} } as unknown as Metric);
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

async function readValues(read: Read, labelNames: readonly string[]): Promise<Value[]> {
  const result = read();
  // Only await a real promise. That way, the metrics of a scrape are read in the same turn, and are consistent with
  // each other.
  const samples = result instanceof Promise ? await result : result;
  if (typeof samples === "number") return [{ labels: {}, value: samples }];
  const values = new Map<string, Value>();
  for (const sample of samples) {
    const key = sample.slice(0, -1).join("\n");
    const value = values.get(key) ?? { labels: {}, value: 0 };
    for (const [at, name] of labelNames.entries()) value.labels[name] = sample[at] ?? "";
    value.value += sample.at(-1) as number;
    values.set(key, value);
  }
  return values.size === 0 && labelNames.length === 0 ? [{ labels: {}, value: 0 }] : [...values.values()];
}

function toHistogramValues(name: string, { labels, histogram }: LabelledHistogram): Value[] {
  let below = 0;
  const buckets = histogram.bounds.map((le, at) => {
    below += histogram.counts[at] ?? 0;
    return { metricName: `${name}_bucket`, labels: { ...labels, le }, value: below };
  });
  return [
    ...buckets,
    { metricName: `${name}_bucket`, labels: { ...labels, le: "+Inf" }, value: histogram.count },
    { metricName: `${name}_sum`, labels, value: histogram.sum },
    { metricName: `${name}_count`, labels, value: histogram.count },
  ];
}
