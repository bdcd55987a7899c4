/** The state of the feature gates as a metric. Source: etcd 3.6 `server/etcdserver/metrics.go`. */

import type { Registry } from "prom-client";
import { Metrics } from "#lib/metrics.ts";
import { FEATURE_GATES, FEATURES, type Features } from "../config/feature-gates.ts";

export function registerFeatureMetrics(registry: Registry, features: Features): void {
  const gauge = new Metrics(registry).gauge(
    "etcd_server_feature_enabled",
    "1 if the feature gate is on, 0 if it is off.",
    ["name", "stage"],
  );
  for (const name of FEATURES) gauge.set({ name, stage: FEATURE_GATES[name].stage }, Number(features[name]));
}
