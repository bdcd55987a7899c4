/** How the service presents the machines that have registered with a full token. */
import { expect, test } from "vitest";
import { formatTokenList } from "#cli/commands/token/text.ts";
import { readServeOptions, type ServeOptions } from "#discovery/config/serve-flags.ts";
import { summarizeToken } from "#discovery/http/token-summary.ts";
import { createServiceWording } from "#discovery/service-wording.ts";
import { openHarness } from "./harness.ts";

async function openWithProxies() {
  const harness = await openHarness();
  const path = await harness.createToken("?size=3");
  for (const n of [1, 2, 3, 4, 5]) await harness.put(`${path}/a${n}`, `m${n}=http://10.0.1.${n}:2380`);
  return { ...harness, path };
}

test("the token's page lists the proxies, and says which ones it cannot see", async () => {
  const { app, path } = await openWithProxies();
  const page = await (await app.request(path, { headers: { accept: "text/html" } })).text();
  expect(page).toMatch(/3 members, 2 proxies.*>Proxies<.*m4.*Proxy<.*m5.*Proxy</s);
  expect(page).toMatch(/is not listed.*cannot restart/s);
});

test("the status and the token list count the proxies, and report no problem", async () => {
  const { app, path, discovery, clock } = await openWithProxies();
  expect(await (await app.request(`${path}?status`)).json()).toMatchObject({ proxy_count: 2, warnings: [] });
  const { clusters } = await discovery.tokens.list({ limit: 1 });
  const tokens = clusters.map((cluster) => summarizeToken(cluster, clock.now));
  expect(formatTokenList(tokens, clock.now)).toMatch(/unobserved +3, 2 proxies .* -$/);
});

test("the counter of proxies starts at zero, so that a rate shows the first one", async () => {
  const { app } = await openHarness();
  expect(await (await app.request("/metrics")).text()).toContain(
    'quorate_registrations_total{role="proxy",repeated="false"} 0',
  );
});

test("the log on a terminal counts a proxy separately from the members", () => {
  const wording = createServiceWording(readServeOptions([], {}) as ServeOptions);
  const fields = { name: "m4", role: "proxy", registered: 4, size: 3 };
  expect(wording("member registered", fields, { level: "info", caller: "" })).toMatchObject({
    text: "proxy m4 registered (3 members, 1 proxy)",
  });
});
