import { Registry } from "@prometheus-io/client";
import { expect, test } from "vitest";
import { Metrics, renderMetrics } from "#lib/metrics.ts";

test("computed metrics show the current values, and forget the series that are gone", async () => {
  const registry = new Registry();
  const metrics = new Metrics(registry, "app_");
  const calls = new Map([["get", 2]]);
  metrics.computedCounter("calls", "Calls.", () => calls, ["method"]);
  metrics.computedGauge("idle", "Idle workers.", () => 0);
  metrics.computedGauge("up", "Peers.", () => Promise.resolve([["a", "b", 0]]), ["from", "to"]);
  await registry.metrics();
  calls.clear();
  calls.set("put", 3);
  const lines = (await registry.metrics()).split("\n").filter((line) => line.startsWith("app_"));
  expect(lines).toEqual(['app_calls{method="put"} 3', "app_idle 0", 'app_up{from="a",to="b"} 0']);
});

test("concurrent scrapes share one rendering, and a later scrape gets newer values", async () => {
  const registry = new Registry();
  let reads = 0;
  new Metrics(registry).computedGauge("reads", "Reads.", () => ++reads);
  const texts = await Promise.all(Array.from({ length: 30 }, () => renderMetrics(registry)));
  expect(new Set(texts.map((text) => text.trim().split("\n").at(-1)))).toEqual(new Set(["reads 1"]));
  expect(await renderMetrics(registry)).toContain("reads 2");
});
