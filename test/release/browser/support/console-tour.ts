/** Every page and state of the console. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { tourFleet } from "./fleet-tour.ts";
import type { Service } from "./service.ts";
import { KEY, withService } from "./service-tour.ts";
import type { Visitor } from "./tour.ts";

const ATTACKER_NETWORK = "203.0.113.0/24";

export async function tourConsole(visitor: Visitor): Promise<void> {
  await withService([], async ({ url, dataDir }) => {
    await visitor.open(`${url}/admin`);
    await visitor.take("console-disabled");
    const keys = join(dataDir, "keys");
    writeFileSync(keys, `ops ${KEY}`);
    const flags = [`--admin-key=${keys}`, "--dns-allow-domain=example.com", "--trust-proxy=127.0.0.1"];
    await withService(flags, (it) => tour(visitor, it));
    await tourFleet(visitor, keys, KEY);
  });
}

async function tour({ open, take }: Visitor, service: Service): Promise<void> {
  const page = await open(`${service.url}/admin/list`);
  /** Clicks a button or link, and waits for a text on the next page. */
  const press = async (name: string, text: string, state?: string): Promise<void> => {
    await page.getByRole("button", { name }).or(page.getByRole("link", { name })).first().click();
    await page.getByText(text).first().waitFor();
    await page.waitForLoadState();
    if (state !== undefined) await take(`console-${state}`);
  };
  await take("console-sign-in");
  await page.getByLabel("Admin key").fill("wrong");
  await press("Sign in", "Sign-in failed", "sign-in-failed");
  await page.getByLabel("Admin key").fill(KEY);
  await press("Sign in", "There are no tokens", "empty");
  await press("Overview", "Tokens created", "overview-empty");
  await press("Networks", "No network uses any storage", "networks-empty");
  await press("Tokens", "There are no tokens");

  const payments = await createTokens(service);
  await page.reload();
  await take("console-list");
  await press("Next page", "First page");
  await page.getByRole("searchbox").fill("no-such-label");
  await press("Search", "No token matches", "no-match");
  await page.getByRole("searchbox").fill("payments");
  await press("Search", "is taken", "search");
  await page.getByRole("searchbox").fill(payments);
  await press("Search", "This token needs attention", "token");
  await page.getByLabel("Time to add").selectOption("30 days");
  await press("Extend…", "Extend payments?", "extend");
  await press("Extend token", "Token extended", "extended");
  const deleted = page.url();
  await press("Delete…", "Delete payments?", "delete");
  await press("Delete token", "Token deleted");
  await press("Needs attention", "Needs attention", "attention");
  await press("Overview", "Tokens created", "overview");
  await press("Networks", "Delete tokens in bulk", "networks");
  await press("Preview…", "no filter is set", "purge-no-filter");
  await press(ATTACKER_NETWORK, "will be kept", "purge-protected");
  await press("Preview with protected tokens…", "Protected tokens are included", "purge");
  await press("Delete tokens", "Tokens deleted", "purged");
  await page.goto(deleted);
  await press("Show all tokens", "Next page");
  await page.goto(deleted);
  await take("console-missing");
  await press("Sign out", "Admin console");
}

/** Creates several tokens, and returns the discovery URL of one that has rejected a member. */
async function createTokens(service: Service): Promise<string> {
  const create = async (query: string, names: readonly string[]): Promise<string> => {
    const url = await service.createToken(query);
    // The service rejects a repeated name.
    for (const [at, name] of names.entries()) await service.register(url, name, at).catch(() => undefined);
    return url;
  };
  for (const address of ["203.0.113.7", "203.0.113.8", "2001:db8:1234:5678::1"])
    await fetch(`${service.url}/new`, { headers: { "X-Forwarded-For": address } });
  const payments = await create("size=3&label=payments", ["infra1", "infra2", "infra1"]);
  await create(`size=1&label=${"long-label-".repeat(5)}`, ["a", "b"]);
  await create("size=5&label=search", ["infra1", "infra2"]);
  for (let count = 0; count < 24; count++) await create("size=3", []);
  await create("size=3&label=kubernetes/staging", ["a", "b", "c"]);
  await create("size=1&domain=etcd.example.com", ["a"]);
  return payments;
}
