/**
 * The duration histograms that etcd 3.6 and 3.7 added. They time the hottest paths, so they record only while the node
 * presents a version that has them. Source: etcd 3.7 `server/etcdserver/{,txn/,api/v3rpc/}metrics.go`.
 */

import { exponentialBuckets, Histogram, type Registry } from "@prometheus-io/client";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { Metrics } from "#lib/metrics.ts";
import type { ApiMemberStatus } from "../api-member-status.ts";

const BUCKETS = exponentialBuckets(0.001, 2, 14);
const RANGE_BUCKETS = exponentialBuckets(0.0001, 2, 20);

export type WatchWork = "events" | "control" | "progress";

export class RequestTimers {
  readonly #node: ApiMemberStatus;
  readonly #ranges: Histogram<string>;
  readonly #requests: Histogram<string>;
  readonly #watches: Readonly<Record<WatchWork | "perEvent", Histogram<string>>>;
  #cached:
    | { readonly clusterVersion: string | undefined; readonly is36: boolean; readonly is37: boolean }
    | undefined;

  constructor(registry: Registry, node: ApiMemberStatus) {
    const metrics = new Metrics(registry);
    const watch = (name: string, work: string): Histogram<string> =>
      new Histogram({
        name: `etcd_debugging_server_watch_send_loop_${name}_seconds`,
        help: `The time that a watch stream takes to ${work}.`,
        buckets: BUCKETS,
        registers: [registry],
        // A scrape must notice a new version even if no request has.
        collect: () => void this.#presented,
      });
    this.#node = node;
    this.#ranges = metrics.histogram(
      "etcd_server_range_duration_seconds",
      "The time to read a range from the keyspace.",
      ["success"],
      RANGE_BUCKETS,
    );
    this.#requests = metrics.histogram(
      "etcd_server_request_duration_seconds",
      "The time to serve a request, by type.",
      ["success", "type"],
      BUCKETS,
    );
    this.#watches = {
      events: watch("watch_stream_duration", "send a batch of events"),
      perEvent: watch("watch_stream_duration_per_event", "send one event, averaged over its batch"),
      control: watch("control_stream_duration", "answer a request"),
      progress: watch("progress_duration", "send its periodic progress notifications"),
    };
  }

  timeRange<T>(read: () => T): T {
    return this.#presented.is36 ? runTimed(this.#ranges, {}, read) : read();
  }

  /** Times a request. @param kind The value of the `type` label, but with a lower-case first letter. */
  timeRequest<T>(kind: string, serve: () => T): T {
    if (!this.#presented.is37) return serve();
    return runTimed(this.#requests, { type: kind.charAt(0).toUpperCase() + kind.slice(1) }, serve);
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
    this.#watches[work].observe(seconds);
    if (events > 0) this.#watches.perEvent.observe(seconds / events);
  }

  /**
   * Which etcd version the node presents. It is cached because it changes only with the cluster version, which is
   * cheaper to read.
   */
  get #presented(): { readonly is36: boolean; readonly is37: boolean } {
    const { clusterVersion } = this.#node;
    if (this.#cached === undefined || this.#cached.clusterVersion !== clusterVersion) {
      const { serverVersion } = this.#node;
      const is37 = isVersionAtLeast(serverVersion, "3.7");
      // Before 3.7, these histograms have no series at all.
      for (const histogram of Object.values(this.#watches)) {
        if (!is37) histogram.reset();
        else if (this.#cached?.is37 === false) histogram.zero({});
      }
      this.#cached = { clusterVersion, is36: isVersionAtLeast(serverVersion, "3.6"), is37 };
    }
    return this.#cached;
  }
}

/** Times `run` until it returns or throws, or until the promise that it returns has settled. */
function runTimed<T>(histogram: Histogram<string>, labels: { readonly type?: string }, run: () => T): T {
  const start = performance.now();
  const end = (success: boolean): void =>
    histogram.observe({ success: String(success), ...labels }, (performance.now() - start) / 1000);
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
