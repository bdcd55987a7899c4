import { html } from "hono/html";
import { expect, test } from "vitest";
import { listMissingFounders, renderMissingFounder } from "#discovery/http/browser/observed-view.ts";
import type { ObservedCondition, StatusObserved } from "#discovery-api/messages/token-status.ts";

async function render(
  condition: ObservedCondition,
  source: StatusObserved["source"],
  founderId = "a3",
): Promise<string> {
  const member = {
    id: "a3",
    name: "infra3",
    peer_urls: ["http://typo:2380"],
    client_urls: [],
    role: "member",
    condition,
  } as const;
  const missing = listMissingFounders({ state: "degraded", source, members: [member] }, [{ id: founderId }]);
  return String(await html`${missing.map(renderMissingFounder)}`);
}

test("a founder that has never started or answered gets the steps that replace it", async () => {
  expect(await render("unstarted", "sync")).toMatch(
    /infra3 has never started.*typo:2380 is wrong.*member remove a3/,
  );
  expect(await render("unknown", "service")).toMatch(
    /infra3 has joined, but has never answered.*member remove a3/,
  );
});

test("a founder that answers, a new member, and one that a sync did not ask get no such advice", async () => {
  expect(
    await Promise.all([
      render("answers", "service"),
      render("unstarted", "service", "b1"),
      render("unknown", "sync"),
    ]),
  ).toEqual(["", "", ""]);
});
