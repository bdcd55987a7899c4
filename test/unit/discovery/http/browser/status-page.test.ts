/** The public status page, and the counters that reach it from the protocols. */
import { Resolver } from "node:dns/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { addCounts, parseHour } from "#discovery/rules/admin/activity.ts";
import { startServing } from "#discovery/server.ts";
import { must } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { getStoreFlags, openTestRegistry } from "#test/support/test-store.ts";
import { type Harness, openHarness } from "../harness.ts";

const fetchStatusPage = async ({ app }: Harness): Promise<string> => (await app.request("/status")).text();

test("the status page shows totals but no token, and the home page links to it", async () => {
  const harness = await openHarness();
  const path = await harness.createToken("?size=1&label=secret-team");
  await harness.put(`${path}/a1`, "infra1=http://10.0.1.11:2380");
  const page = await fetchStatusPage(harness);
  expect(page).toMatch(/All systems operational.*Tokens created <b>1<.*Clusters completed <b>1</s);
  expect(page).not.toMatch(new RegExp(`${path.slice(1)}|secret-team|infra1|10\\.0\\.1`));
  const home = await harness.app.request("/", { headers: { Accept: "text/html" } });
  expect(await home.text()).toContain('<a href="status">Status</a>');
});

test("visitors of the status page share one reading of the registry", async () => {
  const harness = await openHarness();
  stopClock();
  const read = vi.spyOn(harness.discovery.activity, "read");
  await Promise.all([fetchStatusPage(harness), fetchStatusPage(harness)]);
  await fetchStatusPage(harness);
  expect(read).toHaveBeenCalledOnce();
});

test("the status page says when the registry is full or failing", async () => {
  expect(await fetchStatusPage(await openHarness({ storageBytesMax: 1 }))).toContain("The service is full");
  const failing = await openHarness();
  const error = new EnvironmentError("disk_error", "the disk has failed");
  vi.spyOn(failing.discovery, "checkWritable").mockRejectedValue(error);
  vi.spyOn(failing.discovery.activity, "read").mockRejectedValue(error);
  expect(await fetchStatusPage(failing)).toMatch(/The service is failing.*The totals are unavailable/s);
});

test("a stopping service stores its DNS queries and the refusals of --rate-limit", async () => {
  const folder = createTemporaryFolder();
  const listen = ["--listen-http=http://127.0.0.1:0", "--listen-dns=127.0.0.1:0"];
  const options = readServeOptions([...listen, "--rate-limit=1", ...getStoreFlags(folder)], {});
  const service = await startServing(
    must(options, () => "asked for help"),
    silentLogger,
  );
  let created = 0;
  try {
    const resolver = new Resolver({ tries: 1, timeout: 20_000 });
    resolver.setServers(service.dnsAddresses);
    await resolver.resolveSoa("discovery.internal");
    while ((await fetch(`${service.httpAddresses[0]}/new`)).ok) created++;
  } finally {
    await service.close();
  }
  const registry = await openTestRegistry(folder);
  onTestFinished(() => registry.close());
  const hours = [...(await registry.readActivity()).values()].map((text) => parseHour(text)?.counts);
  expect(addCounts(hours)).toEqual({ queries: 1, created, refused: 1 });
});

test("a new service's charts leave the time before its first start blank", async () => {
  const page = await fetchStatusPage(await openHarness());
  expect(page).toContain("No data before");
  const charts = page.match(/<svg[^>]* role="img".*?<\/svg>/g) ?? [];
  // The only shape is today's stub for zero.
  expect(charts).toHaveLength(3);
  for (const chart of charts) expect(chart.match(/<path[^>]*? d=/g)).toEqual(['<path class="zero" d=']);
});
