/**
 * The duration histograms that etcd 3.6 and 3.7 added. They time the hottest paths, so they record only while the node
 * presents a version that has them. Source: etcd 3.7 `server/etcdserver/{,txn/,api/v3rpc/}metrics.go`.
 */

import type { Registry } from "@prometheus-io/client";
import { type LabelledHistogram, Metrics } from "#lib/metrics.ts";
import { exponentialBounds, PlainHistogram } from "#lib/plain-histogram.ts";
import { isVersionAtLeast } from "#wire/proto/etcd-version.ts";
import type { ApiMemberStatus } from "../api-member-status.ts";

const BOUNDS = exponentialBounds(0.001, 2, 14);
const RANGE_BOUNDS = exponentialBounds(0.0001, 2, 20);

export type WatchWork = "events" | "control" | "progress";
type ObserveOutcome = (type: string, success: boolean, seconds: number) => void;

export class RequestTimers {
  readonly #node: ApiMemberStatus;
  readonly #ranges: ObserveOutcome;
  readonly #requests: ObserveOutcome;
  readonly #watches: Readonly<Record<WatchWork | "perEvent", PlainHistogram>>;
  #cached:
    | { readonly clusterVersion: string | undefined; readonly is36: boolean; readonly is37: boolean }
    | undefined;

  constructor(registry: Registry, node: ApiMemberStatus) {
    const metrics = new Metrics(registry);
    const watch = (name: string, work: string): PlainHistogram => {
      const histogram = new PlainHistogram(BOUNDS);
      metrics.computedHistogram(
        `etcd_debugging_server_watch_send_loop_${name}_seconds`,
        `The time that a watch stream takes to ${work}.`,
        () => (this.#presented.is37 ? [{ labels: {}, histogram }] : []),
      );
      return histogram;
    };
    this.#node = node;
    this.#ranges = registerOutcomes(
      metrics,
      "range",
      "The time to read a range from the keyspace.",
      RANGE_BOUNDS,
    );
    this.#requests = registerOutcomes(metrics, "request", "The time to serve a request, by type.", BOUNDS);
    this.#watches = {
      events: watch("watch_stream_duration", "send a batch of events"),
      perEvent: watch("watch_stream_duration_per_event", "send one event, averaged over its batch"),
      control: watch("control_stream_duration", "answer a request"),
      progress: watch("progress_duration", "send its periodic progress notifications"),
    };
  }

  timeRange<T>(read: () => T): T {
    return this.#presented.is36 ? runTimed(this.#ranges, "", read) : read();
  }

  /** Times a request. @param kind The value of the `type` label, but with a lower-case first letter. */
  timeRequest<T>(kind: string, serve: () => T): T {
    if (!this.#presented.is37) return serve();
    return runTimed(this.#requests, kind.charAt(0).toUpperCase() + kind.slice(1), serve);
  }

  /**
   * Times a watch stream's work.
   * @param events The number of events that `run` sends. Unless it is 0, the time per event is also recorded.
   */
  timeWatch(work: WatchWork, run: () => void, events = 0): void {
    const start = this.#presented.is37 ? performance.now() : undefined;
    run();
    if (start === undefined) return;
    const seconds = (performance.now() - start) / 1000;
    this.#watches[work].add(seconds);
    if (events > 0) this.#watches.perEvent.add(seconds / events);
  }

  /**
   * Which etcd version the node presents. It is cached because it changes only with the cluster version, which is
   * cheaper to read.
   */
  get #presented(): { readonly is36: boolean; readonly is37: boolean } {
    const { clusterVersion } = this.#node;
    if (this.#cached === undefined || this.#cached.clusterVersion !== clusterVersion) {
      const { serverVersion } = this.#node;
      this.#cached = {
        clusterVersion,
        is36: isVersionAtLeast(serverVersion, "3.6"),
        is37: isVersionAtLeast(serverVersion, "3.7"),
      };
    }
    return this.#cached;
  }
}

function registerOutcomes(
  metrics: Metrics,
  name: string,
  help: string,
  bounds: readonly number[],
): ObserveOutcome {
  const all = new Map<string, LabelledHistogram>();
  metrics.computedHistogram(`etcd_server_${name}_duration_seconds`, help, () => all.values());
  return (type, success, seconds) => {
    const key = `${type} ${success}`;
    if (!all.has(key)) {
      const labels = { success: String(success), ...(type !== "" && { type }) };
      all.set(key, { labels, histogram: new PlainHistogram(bounds) });
    }
    all.get(key)?.histogram.add(seconds);
  };
}

/** Times `run` until it returns or throws, or until the promise that it returns has settled. */
function runTimed<T>(observe: ObserveOutcome, type: string, run: () => T): T {
  const start = performance.now();
  const end = (success: boolean): void => observe(type, success, (performance.now() - start) / 1000);
  try {
    const result = run();
    if (result instanceof Promise)
      result.then(
        () => end(true),
        () => end(false),
      );
    else end(true);
    return result;
  } catch (error) {
    end(false);
    throw error;
  }
}
