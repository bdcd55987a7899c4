import { Registry } from "@prometheus-io/client";
import { expect, test, vi } from "vitest";
import { Lane } from "#lib/limits/scheduler.ts";
import { buildMetricsResponse } from "#node/api/http/send.ts";

test("the metrics count as shared work for the scraper's connection", async () => {
  const lane = new Lane("192.0.2.1");
  const note = vi.spyOn(lane, "noteSharedWork");
  await buildMetricsResponse(new Registry(), lane);
  expect(note).toHaveBeenCalledOnce();
});
