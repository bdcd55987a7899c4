/** `npm run screenshots`: regenerates the pictures in docs/images with a real browser. */
import { mkdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium, type Page } from "playwright-core";
import { startService } from "../test/browser/support/service.ts";
import { findProgram, quorateNode } from "../test/interop/support/binaries.ts";
import { allReady, type Member, startMember } from "../test/interop/support/etcd.ts";
import { Lab } from "../test/interop/support/lab.ts";
import { freePort } from "../test/support/ports.ts";

const FOLDER = join(import.meta.dirname, "../docs/images");
/** The images are committed, so they must stay small. */
const BYTES_MAX = 100_000;

const chromiumFound = findProgram("chromium");
if (chromiumFound.type === "missing") throw new Error(chromiumFound.reason);
// Disabling subpixel antialiasing halves the size of an image.
const args = ["--no-sandbox", "--disable-gpu", "--disable-lcd-text"];
const browser = await chromium.launch({ executablePath: chromiumFound.value, args });
mkdirSync(FOLDER, { recursive: true });

async function open(url: string, colorScheme: "light" | "dark", height: number): Promise<Page> {
  const profile = await browser.newContext({ colorScheme, viewport: { width: 880, height } });
  const page = await profile.newPage();
  await page.goto(url);
  return page;
}

async function take(page: Page, name: string): Promise<void> {
  const path = join(FOLDER, `${name}.png`);
  await page.screenshot({ path });
  const bytes = statSync(path).size;
  process.stdout.write(`docs/images/${name}.png: ${bytes} bytes\n`);
  if (bytes > BYTES_MAX)
    throw new Error(`${name}.png has more than ${BYTES_MAX} bytes: show less of the page`);
}

async function captureService(): Promise<void> {
  const flags = ["--public-url=http://discovery.example.com:8087", "--dns-allow-domain=example.com"];
  const service = await startService(flags);
  await take(await open(service.url, "light", 780), "service-home");
  const token = new URL(await service.newToken("size=3")).pathname;
  const url = service.url + token;
  await service.register(url, "infra1", 1);
  const page = await open(url, "light", 820);
  await page.getByText("Live").waitFor();
  await take(page, "service-forming");
  for (const at of [2, 3]) await service.register(url, `infra${at}`, at);
  const complete = await open(url, "dark", 700);
  await complete.getByText("Live").waitFor();
  await take(complete, "service-complete");
  const shown = async (query: string): Promise<string> =>
    service.url + new URL(await service.newToken(query)).pathname;
  const declared = "member=infra1=http://10.0.1.11:2380&member=infra2=http://10.0.1.12:2380";
  const byDns = await shown(`size=2&domain=example.com&${declared}`);
  await take(await open(byDns, "light", 830), "service-declared");
  const full = await shown("size=2");
  for (const at of [1, 2, 3]) await service.register(full, `infra${at}`, at);
  await take(await open(full, "light", 760), "service-unwise");
  await fetch(full, { method: "DELETE" });
  await take(await open(full, "dark", 640), "service-gone");
  await service.close();
}

/** Captures one member of a three-node cluster, with enough load to fill its charts. */
async function captureNode(): Promise<void> {
  if (quorateNode.type === "missing") throw new Error(quorateNode.reason);
  const lab = new Lab();
  const ports = [await freePort(), await freePort(), await freePort()];
  const initial = ports.map((port, at) => `infra${at + 1}=http://127.0.0.1:${port}`).join(",");
  const members: Member[] = [];
  for (const [at, peerPort] of ports.entries()) {
    const flags = ["--initial-cluster", initial, "--ui-write"];
    members.push(await startMember(lab, quorateNode.value, { name: `infra${at + 1}`, peerPort, flags }));
  }
  await allReady(members);
  const url = members[0]?.clientUrl ?? "";
  const put = async (key: string, value: string): Promise<void> => {
    const body = JSON.stringify({ key: btoa(key), value: btoa(value) });
    await (await fetch(`${url}/v3/kv/put`, { method: "POST", body })).text();
  };
  await put("/registry/pods/default/web-1", '{\n  "kind": "Pod",\n  "node": "worker-3"\n}');
  const page = await open(`${url}/ui/`, "light", 760);
  for (let at = 0; at < 400; at++) {
    await put(`/registry/events/${at}`, "x".repeat(500 + at * 20));
    await sleep(Math.round(60 + 50 * Math.sin(at / 15)));
  }
  await take(page, "node-status");
  await take(await open(`${url}/ui/keys?key=/registry/pods/default/web-1`, "dark", 620), "node-key");
  await take(await open(`${url}/ui/keys?folder=/registry/`, "light", 480), "node-keys");
  await members[2]?.program.stop("SIGKILL");
  await page.locator("h1", { hasText: "infra3 cannot be reached" }).waitFor();
  await take(page, "node-away");
  await members[1]?.program.stop("SIGKILL");
  await page.locator("h1", { hasText: "There is no leader" }).waitFor();
  await take(page, "node-no-leader");
  await lab.close();
}

await captureService();
await captureNode();
await browser.close();
