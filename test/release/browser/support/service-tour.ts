/** Every page and state of the discovery service. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import { signForUrl } from "#test/support/sign-for-service.ts";
import {
  DAY_MS,
  descriptor,
  health,
  member,
  registration,
  report,
  reportWithHealth,
  withUnreachable,
} from "#test/unit/discovery/support/signed-messages.ts";
import { tourActivity } from "./activity-tour.ts";
import { type Service, startService } from "./service.ts";
import { unfold, type Visitor } from "./tour.ts";

export async function tourService(visitor: Visitor): Promise<void> {
  await withService(
    ["--public-url=https://discovery.example.com", "--dns-allow-domain=example.com"],
    async (service) => {
      await tourPublic(visitor, service);
    },
  );
  await tourActivity(visitor);
  await withService([], async (service) => {
    await tourLocal(visitor, service);
    const keys = join(service.dataDir, "keys");
    writeFileSync(keys, `team-a ${KEY}`);
    await withService([`--new-key=${keys}`, "--require-owner-key"], (guarded) =>
      tourGuarded(visitor, guarded),
    );
  });
}

export const KEY = "0123456789abcdef";

export async function withService(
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
    service.url + new URL(await service.createToken(query)).pathname;
  const show = async (name: string, url: string): Promise<void> => {
    await page.goto(url);
    await take(name);
  };
  await take("service-home");
  await page.getByRole("link", { name: "By its members" }).click();
  await page.getByLabel("Members").waitFor();
  await take("service-home-members");
  await unfold(page);
  await page.locator("[name=domain]").fill("etcd.example.org");
  await page.locator("[name=member]").fill("infra1=http://10.0.1.11:2380");
  await page.getByRole("button", { name: "Create token" }).click();
  await page.getByRole("alert").waitFor();
  await take("service-refused-form");

  const pair = await create("size=2");
  await show("service-new", pair);
  await service.register(pair, "infra1", 1);
  // The service rejects the duplicate name.
  await service.register(pair, "infra1", 2).catch(() => undefined);
  await page.goto(pair);
  await unfold(page);
  await take("service-refusals");
  for (const at of [2, 3]) await service.register(pair, `infra${at}`, at);
  await page.goto(pair);
  await unfold(page);
  await take("service-late");

  const listed = [1, 2, 3, 4, 5, 6, 7].map((at) => `member=infra${at}=http://10.0.1.1${at}:2380`).join("&");
  await show("service-dns", await create(listed));
  await unfold(page);
  await take("service-dns-unfolded");
  await page.reload();
  const form = page.getByRole("dialog");
  await page.getByRole("button", { name: "Add a member" }).click();
  await take("service-dns-add");
  await form.getByRole("button", { name: "Cancel" }).click();
  await page.getByRole("button", { name: "Remove infra7" }).click();
  await take("service-dns-remove");
  await form.getByRole("button", { name: "Remove member" }).click();
  await page.getByRole("heading", { name: "Member infra7 removed" }).waitFor();
  await take("service-dns-edited");
  await page.getByRole("link", { name: "Back to the token" }).click();
  await page.getByRole("button", { name: "Move infra1", exact: true }).click();
  await take("service-dns-move");
  await form.getByLabel("Peer URL").fill("http://10.0.1.12:2380");
  await form.getByRole("button", { name: "Move member" }).click();
  await page.getByRole("heading", { name: "The edit failed" }).waitFor();
  await take("service-dns-edit-failed");
  await show("service-gone", `${service.url}/${"0".repeat(32)}`);
  await show("service-404", `${service.url}/no/such/page`);

  rmSync(join(service.dataDir, "registry.db"));
  while (!(await page.getByText("cannot be written").isVisible())) await page.goto(service.url);
  await take("service-not-writable");
  await show("status-failing", `${service.url}/status`);
}

async function tourLocal({ open, take }: Visitor, service: Service): Promise<void> {
  const url = await service.createToken("size=3");
  const page = await open(url);
  const register = (at: number): Promise<void> =>
    service.register(url, `infra${at}`, at, `127.0.0.1:${at}2380`);
  await take("service-local");
  await register(1);
  await page.reload();
  await take("service-forming");
  for (const at of [2, 3]) await register(at);
  await page.reload();
  await take("service-complete");

  await page.goto(await service.createToken("member=a=http://10.0.1.10:2380"));
  await page.getByRole("button", { name: "Add a member" }).click();
  await page.getByRole("dialog").getByLabel("Name").fill("b");
  await page.getByRole("dialog").getByLabel("Peer URL").fill("http://10.0.1.10:2380");
  await page.getByRole("button", { name: "Add member" }).click();
  await page.getByText("The edit failed").waitFor();
  await take("service-edit-failed");
}

async function tourGuarded({ open, take }: Visitor, service: Service): Promise<void> {
  const page = await open(service.url);
  await take("service-key");
  await page.locator("[name=key]").fill(KEY);
  await page.getByRole("button", { name: "Create token" }).click();
  await page.getByText("Save the owner key").waitFor();
  await take("service-owner-key");
  await page.reload();
  await take("service-sent-twice");
  await page.getByRole("link", { name: "Continue to the token" }).click();
  await page.getByText("Waiting for the first member").waitFor();

  const key = new TokenKey();
  const url = `${service.url}/${key.token}`;
  const post = async (message: Unsigned): Promise<void> => {
    const body = JSON.stringify(await signForUrl(service.url, key, message));
    const headers = { Authorization: `Bearer ${KEY}` };
    const response = await fetch(`${url}?signed`, { method: "POST", body, headers });
    if (!response.ok) throw new Error(await response.text());
  };
  await post(descriptor(Date.now()));
  await post(registration(Date.now(), 1));
  await page.goto(url);
  await take("service-signed");
  await post(
    report(Date.now(), 1, {
      members: [1, 2, 3, 4].map((at) => member(at, { isLearner: at === 4 })),
      health: health(Date.now() - DAY_MS, withUnreachable(2)),
    }),
  );
  await page.reload();
  await take("service-followed");
  const now = Date.now();
  const certificate = { from: now - DAY_MS, until: now + 300 * DAY_MS };
  const members = health(now).members.map((each) => ({ ...each, certificate }));
  await post({ ...reportWithHealth(now, 2, { members }), lastBackup: now - 3_600_000 });
  await page.reload();
  await take("service-healthy");
  const backupFault = "the last backup failed on m1";
  await post(
    reportWithHealth(now, 3, {
      ...withUnreachable(2),
      alarms: [{ member: "a1", type: "NOSPACE" }],
      backupFault,
    }),
  );
  await page.reload();
  await take("service-degraded");
}
