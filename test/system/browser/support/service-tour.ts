/** Every page and state of the discovery service. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TokenStatus } from "#wire/discovery/token-status.ts";
import { encodeReport, SIGNATURE_HEADER } from "#wire/report/report.ts";
import { newKey, publicKeyOf, signatureOf } from "#wire/report/report-key.ts";
import { type Service, startService } from "./service.ts";
import { unfold, type Visitor } from "./tour.ts";

export async function tourService(visitor: Visitor): Promise<void> {
  await withService(
    ["--public-url=https://discovery.example.com", "--dns-allow-domain=example.com"],
    async (service) => {
      await tourPublic(visitor, service);
    },
  );
  await withService([], async (service) => {
    await tourLocal(visitor, service);
    const keys = join(service.dataDir, "keys");
    writeFileSync(keys, `team-a ${KEY}`);
    await withService([`--new-key=${keys}`, "--require-owner-key"], (guarded) =>
      tourGuarded(visitor, guarded),
    );
  });
}

const KEY = "0123456789abcdef";

async function withService(
  flags: readonly string[],
  tour: (service: Service) => Promise<void>,
): Promise<void> {
  const service = await startService(flags);
  try {
    await tour(service);
  } finally {
    await service.close();
  }
}

async function tourPublic({ open, take }: Visitor, service: Service): Promise<void> {
  const page = await open(service.url);
  const create = async (query: string): Promise<string> =>
    service.url + new URL(await service.newToken(query)).pathname;
  const show = async (name: string, url: string): Promise<void> => {
    await page.goto(url);
    await take(name);
  };
  await take("service-home");
  await unfold(page);
  await page.locator("[name=domain]").fill("etcd.example.org");
  await page.locator("[name=member]").fill("infra1=http://10.0.1.11:2380");
  await page.getByRole("button", { name: "Create token" }).click();
  await page.getByRole("alert").waitFor();
  await take("service-refused-form");

  const pair = await create("size=2");
  await show("service-new", pair);
  await service.register(pair, "infra1", 1);
  // The service refuses the duplicate name.
  await service.register(pair, "infra1", 2).catch(() => undefined);
  await page.goto(pair);
  await unfold(page);
  await take("service-refusals");
  for (const at of [2, 3]) await service.register(pair, `infra${at}`, at);
  await page.goto(pair);
  await unfold(page);
  await take("service-late");

  const declared = [1, 2, 3, 4, 5, 6, 7].map((at) => `member=infra${at}=http://10.0.1.1${at}:2380`).join("&");
  await show("service-dns", await create(`size=7&domain=example.com&${declared}`));
  await show("service-gone", `${service.url}/${"0".repeat(32)}`);
  await show("service-404", `${service.url}/no/such/page`);

  rmSync(join(service.dataDir, "registry.db"));
  while (!(await page.getByText("cannot be written").isVisible())) await page.goto(service.url);
  await take("service-not-writable");
}

async function tourLocal({ open, take }: Visitor, service: Service): Promise<void> {
  const url = await service.newToken("size=3");
  const page = await open(url);
  const register = (at: number): Promise<void> =>
    service.register(url, `infra${at}`, at, `127.0.0.1:${at}2380`);
  await take("service-local");
  await page.getByRole("radio", { name: "DNS SRV" }).check();
  await take("service-local-dns");
  await register(1);
  await page.reload();
  await take("service-forming");
  for (const at of [2, 3]) await register(at);
  await page.reload();
  await take("service-complete");
}

async function tourGuarded({ open, take }: Visitor, service: Service): Promise<void> {
  const page = await open(service.url);
  await take("service-key");
  await page.locator("[name=key]").fill(KEY);
  await page.getByRole("button", { name: "Create token" }).click();
  await page.getByText("Save the owner key").waitFor();
  await take("service-owner-key");
  const ownerKey = await page.locator("pre").innerText();
  await page.getByRole("link", { name: "Continue to the token" }).click();
  await page.getByText("Waiting for the first member").waitFor();
  for (const at of [1, 2, 3]) await service.register(page.url(), `infra${at}`, at);
  await report(page.url(), ownerKey);
  await page.reload();
  await take("service-followed");
}

/** Reports three voters and a learner, as a running cluster does. */
async function report(url: string, ownerKey: string): Promise<void> {
  const status = (await (await fetch(`${url}?status`)).json()) as TokenStatus;
  const members = [1, 2, 3, 4].map((at) => ({
    id: `a${at}`,
    name: `infra${at}`,
    peerUrls: [`http://10.0.1.1${at}:2380`],
    clientUrls: [`http://10.0.1.1${at}:2379`],
    isLearner: at === 4,
  }));
  const key = newKey();
  const [challenge, clusterId] = [status.report?.challenge ?? "", status.cluster_id ?? "c"];
  const body = encodeReport({ challenge, publicKey: publicKeyOf(key), clusterId, members });
  const headers = { [SIGNATURE_HEADER]: signatureOf(body, key), Authorization: `Bearer ${ownerKey}` };
  const response = await fetch(`${url}?report`, { method: "POST", body, headers });
  if (!response.ok) throw new Error(await response.text());
}
