import { Registry } from "@prometheus-io/client";
import { expect, test } from "vitest";
import { Lane } from "#lib/limits/scheduler.ts";
import { Metrics } from "#lib/metrics.ts";
import { buildMetricsResponse } from "#node/api/http/send.ts";

test("a scraper stays light after an ordinary scrape, but not after a lot of rendering", async () => {
  const scrape = async (address: string, characters: number): Promise<boolean> => {
    const registry = new Registry();
    new Metrics(registry).gauge("long", "x".repeat(characters));
    const lane = new Lane(address);
    await buildMetricsResponse(registry, lane);
    return lane.client.usage.isHeavy;
  };
  expect([await scrape("10.1.0.1", 200_000), await scrape("10.2.0.1", 4_000_000)]).toEqual([false, true]);
});
