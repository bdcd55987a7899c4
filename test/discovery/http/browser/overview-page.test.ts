/** The content of the console's overview. */
import { expect, test } from "vitest";
import { overviewPage } from "#discovery/http/browser/overview-page.ts";
import { openHarness } from "../harness.ts";

test.for(["day", "month"] as const)("the overview of a %s shows all six figures", async (period) => {
  const { discovery, clock, newToken, put } = await openHarness({ storageBytesMax: 4 * 2 ** 20 });
  const path = await newToken("?size=1");
  clock.now += 45_000;
  await put(`${path}/a1`, "infra1=http://10.0.1.11:2380");
  const page = String(await (await overviewPage(discovery, period)).main);
  expect([...page.matchAll(/<figcaption>(.*?) <b>(.*?)</g)].map((it) => `${it[1]}: ${it[2]}`)).toEqual([
    "Tokens created: 1",
    "Clusters completed: 1",
    "Time to complete: 45 s",
    "Refusals: 0",
    "DNS queries: 0",
    expect.stringMatching(/^Storage: [\d.]+ (?:Ki)?B$/),
  ]);
  expect(page).toContain("of 4 MiB");
});
