import type { HttpBindings } from "@hono/node-server";
import { expect, test, vi } from "vitest";
import { bootstrap, repeatBootstraps } from "#bench/load/bootstraps.ts";
import { openHarness } from "#test/unit/discovery/http/harness.ts";
import { openServer } from "#test/unit/discovery/http/socket.ts";

test("a simulated bootstrap sends 22 requests over four connections, and its first members wait", async () => {
  const { app } = await openHarness();
  const requests: string[] = [];
  const sockets = new Set<unknown>();
  const fetch: typeof app.fetch = (request, env) => {
    const { pathname, searchParams } = new URL(request.url);
    const key = pathname.replace(/[0-9a-f]{32}/, "TOKEN").replace(/\/[0-9a-f]+$/, "/ID");
    requests.push(`${request.method} ${key}${searchParams.has("wait") ? " wait" : ""}`);
    sockets.add((env as HttpBindings).incoming.socket);
    return app.fetch(request, env);
  };
  const { url } = await openServer({}, { app: { fetch } });
  expect(await repeatBootstraps({ urls: [url], concurrency: 1, seconds: 0 })).toMatchObject({
    bootstraps: 1,
  });
  const counts = [...Map.groupBy(requests, (it) => it)].map(([request, { length }]) => [request, length]);
  expect(Object.fromEntries(counts)).toEqual({
    "GET /new": 1,
    "GET /TOKEN/_config/size": 6,
    "GET /TOKEN": 6,
    "PUT /TOKEN/ID": 3,
    "GET /TOKEN/ID wait": 3,
    "GET /TOKEN wait": 3,
  });
  expect(sockets.size).toBe(4);
});

test.each([
  ["another member", "recursive=true", /saw the members .*stranger/],
  ["its own registration", "recursive=false&wait", /saw its own registration as stranger/],
])("the load generator fails if a member gets a wrong event for %s", async (_title, query, problem) => {
  const { app } = await openHarness();
  const fetch: typeof app.fetch = async (request, env) => {
    const response = await app.fetch(request, env);
    if (!request.url.includes(query)) return response;
    return new Response((await response.text()).replace("infra2", "stranger"));
  };
  const { url } = await openServer({}, { app: { fetch } });
  await expect(repeatBootstraps({ urls: [url], concurrency: 1, seconds: 0 })).rejects.toThrow(problem);
});

test("a bootstrap fails if the service never responds", async () => {
  const { url } = await openServer({}, { app: { fetch: () => new Promise<Response>(() => undefined) } });
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  const hanging = bootstrap([new URL(url)], 0);
  vi.runOnlyPendingTimers();
  vi.useRealTimers();
  await expect(hanging).rejects.toThrow(/did not finish/);
});
