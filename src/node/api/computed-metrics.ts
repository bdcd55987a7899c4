/** Metrics whose values are read at scrape time, so that hot paths only update plain numbers. */

import { Counter, Gauge, type Metric, type MetricValueWithName, type Registry } from "prom-client";
import type { PlainHistogram } from "#lib/plain-histogram.ts";

type Register = (name: string, help: string, value: () => number) => void;

/** Returns a function that registers gauges whose names start with `prefix`. */
export function computedGauges(registry: Registry, prefix = ""): Register {
  return (name, help, value) =>
    void new Gauge({
      name: prefix + name,
      help,
      registers: [registry],
      collect() {
        this.set(value());
      },
    });
}

/** Returns a function that registers counters whose names start with `prefix`. */
export function computedCounters(registry: Registry, prefix: string): Register {
  return (name, help, value) =>
    void new Counter({
      name: prefix + name,
      help,
      registers: [registry],
      collect() {
        this.reset();
        this.inc(value());
      },
    });
}

export interface LabelledHistogram {
  readonly labels: Readonly<Record<string, string>>;
  readonly histogram: PlainHistogram;
}

export interface HistogramSource {
  readonly name: string;
  readonly help: string;
  /** Called at every scrape. */
  readonly histograms: () => Iterable<LabelledHistogram>;
}

/** prom-client's `Histogram` can only observe single values, so this registers a metric with its own `get`. */
export function registerPlainHistograms(
  registry: Registry,
  { name, help, histograms }: HistogramSource,
): void {
  const get = (): Promise<object> => {
    const values = [...histograms()].flatMap((each) => lines(name, each));
    return Promise.resolve({ name, help, type: "histogram", values, aggregator: "sum" });
  };
  registry.registerMetric({ name, help, type: "histogram", get, reset: () => {} } as unknown as Metric);
}

function lines(name: string, { labels, histogram }: LabelledHistogram): MetricValueWithName<string>[] {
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
