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
    this.#addComputed("counter", this.#buildOptions(name, help, labelNames), read);
  }

  computedGauge(name: string, help: string, read: Read, labelNames: readonly string[] = []): void {
    this.#addComputed("gauge", this.#buildOptions(name, help, labelNames), read);
  }

  #addComputed(type: "counter" | "gauge", options: Options, read: Read): void {
    const config = { ...options, collect: refill(read, options.labelNames) };
    const metric = type === "counter" ? new Counter(config) : new Gauge(config);
    formatters.set(metric, async () => formatMetric(type, options, await readSeries(read)));
  }

  #buildOptions(name: string, help: string, labelNames: readonly string[]): Options {
    return { name: this.#prefix + name, help, labelNames, registers: [this.#registry] };
  }
}

/**
 * Formats each computed metric without the library, which would first store and check all its series. A node has about a
 * thousand of them.
 */
const formatters = new WeakMap<object, () => Promise<string>>();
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
      return formatRegistry(registry);
    });
  renderings.set(registry, next);
  return next;
}

/** Returns the same text as `registry.metrics()`. */
async function formatRegistry(registry: Registry): Promise<string> {
  const texts = registry
    .getMetricsAsArray()
    .map((metric) => formatters.get(metric)?.() ?? registry.getSingleMetricAsString(metric.name));
  return `${(await Promise.all(texts)).join("\n\n")}\n`;
}

function formatMetric(
  type: string,
  { name, help, labelNames }: Options,
  series: readonly MetricSample[],
): string {
  // Like the library, add up the samples that have the same labels.
  const sums = new Map<string, number>(labelNames.length === 0 ? [["", 0]] : []);
  for (const sample of series) {
    const labels = labelNames
      .map((label, at) => `${label}="${escapeLabel(String(sample[at] ?? ""))}"`)
      .join();
    sums.set(labels, (sums.get(labels) ?? 0) + (sample.at(-1) as number));
  }
  let text = `# HELP ${name} ${help.replace(/[\\\n]/g, escapeCharacter)}\n# TYPE ${name} ${type}`;
  for (const [labels, sum] of sums)
    text += labels === "" ? `\n${name} ${sum}` : `\n${name}{${labels}} ${sum}`;
  return text;
}

const SPECIAL = /["\\\n]/;
const escapeCharacter = (character: string): string => JSON.stringify(character).slice(1, -1);
const escapeLabel = (value: string): string =>
  SPECIAL.test(value) ? value.replace(new RegExp(SPECIAL, "g"), escapeCharacter) : value;

async function readSeries(read: Read): Promise<readonly MetricSample[]> {
  const result = read();
  // Only await a real promise. That way, the metrics of a scrape are read in the same turn, and are consistent with each
  // other.
  const samples = result instanceof Promise ? await result : result;
  const series: MetricSample[] = typeof samples === "number" ? [[samples]] : [...samples];
  if (series.length > SHORT_METRIC_SERIES) await lane.nextTurn();
  return series;
}

/** Returns a `collect` function that replaces all series of its metric. */
function refill(read: Read, labelNames: readonly string[]) {
  return async function (this: Counter<string> | Gauge<string>): Promise<void> {
    const series = await readSeries(read);
    this.reset();
    for (const sample of series) {
      const labels = Object.fromEntries(labelNames.map((name, at) => [name, sample[at] ?? ""]));
      this.inc(labels, sample.at(-1) as number);
    }
  };
}
