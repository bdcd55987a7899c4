/** Metrics whose values are read at scrape time, so that hot paths only update plain numbers. */
import type { MetricObjectWithValues, MetricValueWithName } from "prom-client";
import type { PlainHistogram } from "#lib/plain-histogram.ts";
import { Counter, Gauge, Histogram, type Registry } from "#lib/prom-client.ts";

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

export function registerPlainHistograms(registry: Registry, metric: HistogramSource): void {
  registry.registerMetric(new ComputedHistogram(metric));
}

type Values = MetricObjectWithValues<MetricValueWithName<string>>;

class ComputedHistogram extends Histogram {
  readonly #metric: HistogramSource;

  constructor(metric: HistogramSource) {
    super({ name: metric.name, help: metric.help, registers: [] });
    this.#metric = metric;
  }

  override get(): Promise<Values> {
    const values = [...this.#metric.histograms()].flatMap((each) => lines(this.#metric.name, each));
    const { name, help } = this.#metric;
    // The library declares this type as an enum that does not exist at run time.
    const type = "histogram" as unknown as Values["type"];
    return Promise.resolve({ name, help, type, values, aggregator: "sum", collect: () => undefined });
  }

  /** prom-client internal: a registry calls this method instead of `get`. computed-metrics.test.ts checks the output. */
  getForPromString(): Promise<Values> {
    return this.get();
  }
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
