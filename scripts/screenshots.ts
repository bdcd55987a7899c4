/**
 * `npm run screenshots` retakes the pictures in docs/images with Chromium. `npm run screenshots -- FOLDER` also saves
 * every page and state there: at desktop and phone width, light and dark, and all four on one contact sheet.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium } from "playwright-core";
import { findProgram, quorateNode } from "#test/support/lab/binaries.ts";
import { allReady, type Member, startMember } from "#test/support/lab/etcd.ts";
import { Lab } from "#test/support/lab/lab.ts";
import { freePort } from "#test/support/ports.ts";
import { startService } from "#test/system/browser/support/service.ts";

const [folder] = process.argv.slice(2);
if (folder?.startsWith("-") === true) {
  process.stderr.write("Usage: npm run screenshots [-- FOLDER]\n");
  process.exit(2);
}

const DOCS_FOLDER = join(import.meta.dirname, "../docs/images");
/** The pictures that the documentation uses, each with the last element that it shows. */
const IN_DOCS: Readonly<Record<string, string>> = {
  "service-forming": "#members",
  "service-complete": "#folds",
  "node-status": "#load",
};
const SCREENS = { desktop: { width: 920, height: 500 }, phone: { width: 375, height: 667 } };
/** The images are committed, so they must stay small. */
const BYTES_MAX = 100_000;

const chromiumFound = findProgram("chromium");
if (chromiumFound.type === "missing") throw new Error(chromiumFound.reason);
// Disabling subpixel antialiasing halves the size of an image.
const args = ["--no-sandbox", "--disable-gpu", "--disable-lcd-text"];
const browser = await chromium.launch({ executablePath: chromiumFound.value, args });
const [page, sheet] = [await browser.newPage(), await browser.newPage()];

/** Captures `url`, or the page that is open. */
async function take(name: string, url?: string): Promise<void> {
  if (url !== undefined) await page.goto(url);
  await page.getByText("Live updates are off").waitFor({ state: "detached" });
  const last = IN_DOCS[name];
  if (last !== undefined) await saveForDocs(name, last);
  if (folder !== undefined) await saveVariants(name, folder);
  if (last !== undefined || folder !== undefined) process.stdout.write(`${name}\n`);
}

async function takeWhen(text: RegExp, name: string): Promise<void> {
  await page.getByText(text).first().waitFor();
  await take(name);
}

async function saveForDocs(name: string, last: string): Promise<void> {
  await page.setViewportSize(SCREENS.desktop);
  await page.emulateMedia({ colorScheme: "light" });
  const box = await page.locator(last).boundingBox();
  if (box === null) throw new Error(`${name} does not show ${last}`);
  const clip = { x: 0, y: 0, width: SCREENS.desktop.width, height: box.y + box.height + 26 };
  const image = await page.screenshot({ fullPage: true, clip });
  if (image.length > BYTES_MAX)
    throw new Error(`${name}.png has more than ${BYTES_MAX} bytes: show less of the page`);
  writeFileSync(join(DOCS_FOLDER, `${name}.png`), image);
}

async function saveVariants(name: string, into: string): Promise<void> {
  mkdirSync(join(into, "sheets"), { recursive: true });
  let images = "";
  for (const [screen, size] of Object.entries(SCREENS)) {
    await page.setViewportSize(size);
    for (const colorScheme of ["light", "dark"] as const) {
      await page.emulateMedia({ colorScheme });
      const image = await page.screenshot({
        path: join(into, `${name}-${screen}-${colorScheme}.png`),
        fullPage: true,
      });
      images += `<img src="data:image/png;base64,${image.toString("base64")}">`;
    }
  }
  await sheet.setContent(
    `<body style="display: flex; align-items: start; gap: 8px; background: gray">${images}`,
  );
  await sheet.screenshot({ path: join(into, "sheets", `${name}.png`), fullPage: true });
}

async function unfold(): Promise<void> {
  for (const summary of await page.locator("summary").all()) await summary.click();
}

async function captureService(): Promise<void> {
  const service = await startService([
    "--public-url=https://discovery.example.com",
    "--dns-allow-domain=example.com",
  ]);
  const create = async (query: string): Promise<string> =>
    service.url + new URL(await service.newToken(query)).pathname;
  try {
    await take("service-home", service.url);
    await unfold();
    await page.locator("[name=domain]").fill("etcd.example.org");
    await page.locator("[name=member]").fill("infra1=http://10.0.1.11:2380");
    await page.getByRole("button", { name: "Create token" }).click();
    await page.getByRole("alert").waitFor();
    await take("service-refused-form");

    const url = await create("size=3");
    await page.goto(url);
    await page.getByRole("radio", { name: "etcd 3.6 and newer" }).check();
    await take("service-new");
    await service.register(url, "infra1", 1);
    await take("service-forming", url);
    for (const at of [2, 3]) await service.register(url, `infra${at}`, at);
    await take("service-complete", url);

    const pair = await create("size=2");
    await service.register(pair, "infra1", 1);
    // The service refuses the duplicate name.
    await service.register(pair, "infra1", 2).catch(() => undefined);
    await page.goto(pair);
    await unfold();
    await take("service-refusals");
    for (const at of [2, 3]) await service.register(pair, `infra${at}`, at);
    await take("service-late", pair);

    const declared = [1, 2, 3].map((at) => `member=infra${at}=http://10.0.1.1${at}:2380`).join("&");
    await page.goto(await create(`size=3&domain=example.com&${declared}`));
    await page.locator("#dns summary").click();
    await take("service-dns");
    await take("service-docs", `${service.url}/docs/get-started/first-token`);
    await take("service-404", `${service.url}/no/such/page`);

    rmSync(join(service.dataDir, "registry.db"));
    while ((await fetch(`${service.url}/health`)).ok) await sleep(200);
    await take("service-not-writable", service.url);
  } finally {
    await service.close();
  }
}

async function captureExpired(): Promise<void> {
  const service = await startService(["--token-ttl=1s"]);
  try {
    const url = await service.newToken("size=3");
    while ((await fetch(url)).ok) await sleep(200);
    await take("service-expired", url);
  } finally {
    await service.close();
  }
}

async function startCluster(lab: Lab): Promise<readonly Member[]> {
  if (quorateNode.type === "missing") throw new Error(quorateNode.reason);
  const ports = [await freePort(), await freePort(), await freePort()];
  const initial = ports.map((port, at) => `infra${at + 1}=http://127.0.0.1:${port}`).join(",");
  const members: Member[] = [];
  for (const [at, peerPort] of ports.entries()) {
    const flags = ["--initial-cluster", initial, "--ui-write", "--enable-v2=false"];
    members.push(await startMember(lab, quorateNode.value, { name: `infra${at + 1}`, peerPort, flags }));
  }
  await allReady(members);
  return members;
}

/** Captures the first member of three, with enough load to fill its charts. */
async function captureNode(members: readonly Member[]): Promise<void> {
  const url = members[0]?.clientUrl ?? "";
  const call = async (method: string, request: object): Promise<void> => {
    const response = await fetch(`${url}/v3/${method}`, { method: "POST", body: JSON.stringify(request) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method}: ${text}`);
  };
  const put = (key: string, value: string): Promise<void> =>
    call("kv/put", { key: btoa(key), value: btoa(value) });
  const pod = "/registry/pods/default/web-1";
  await put(pod, '{\n  "kind": "Pod",\n  "node": "worker-3"\n}');
  await put("/registry/health", "ok");
  for (let at = 0; at < 300; at++) {
    await put(`/registry/events/${at}`, "x".repeat(500 + at * 20));
    if (at % 110 < 85) await call("kv/range", { key: btoa(pod) });
    await sleep(Math.round(60 + 30 * Math.sin(at / 15)));
  }
  await take("node-status", url);
  await take("node-keys", `${url}/ui/keys?folder=/registry/`);
  await take("node-key", `${url}/ui/keys?key=${pod}`);
  await take("node-key-missing", `${url}/ui/keys?key=/registry/pods/default/web-2`);
  await take("node-refused", `${url}/ui/keys?key=${"k".repeat(5000)}`);
  await take("node-404", `${url}/ui/keys/plain`);

  await call("maintenance/alarm", { action: "ACTIVATE", alarm: "NOSPACE", memberID: "1" });
  await take("node-alarm", url);
  await call("maintenance/alarm", { action: "DEACTIVATE", alarm: "NOSPACE", memberID: "1" });

  await call("auth/user/add", { name: "root", password: "secret" });
  await call("auth/role/add", { name: "root" });
  await call("auth/user/grant", { user: "root", role: "root" });
  await call("auth/user/add", { name: "alice", password: "secret" });
  await call("auth/role/add", { name: "pods" });
  const perm = { permType: "READWRITE", key: btoa("/registry/pods/"), range_end: btoa("/registry/pods0") };
  await call("auth/role/grant", { name: "pods", perm });
  await call("auth/user/grant", { user: "alice", role: "pods" });
  await call("auth/enable", {});
  await take("node-sign-in", `${url}/ui/keys`);
  await signIn("wrong");
  await takeWhen(/Sign-in failed/, "node-sign-in-failed");
  await signIn("secret");
  await takeWhen(/Permission denied/, "node-denied");
  await captureOutage(members, url, pod);
}

async function signIn(password: string): Promise<void> {
  await page.getByLabel("User name").fill("alice");
  await page.getByLabel("Password").fill(password);
  await page.getByRole("button", { name: "Sign in" }).click();
}

async function captureOutage(
  [first, second, third]: readonly Member[],
  url: string,
  key: string,
): Promise<void> {
  await page.goto(url);
  await third?.program.stop("SIGKILL");
  await takeWhen(/Degraded: .* infra[12] leads/, "node-degraded");
  await second?.program.stop("SIGKILL");
  await takeWhen(/No leader/, "node-no-leader");
  await take("node-keys-no-leader", `${url}/ui/keys?folder=/registry/pods/`);
  await take("node-key-no-leader", `${url}/ui/keys?key=${key}`);
  await page.getByRole("button", { name: "Save" }).click();
  await takeWhen(/Request failed/, "node-failed");
  await page.goto(url);
  await page.getByText("Live updates are off").waitFor({ state: "detached" });
  await first?.program.stop("SIGKILL");
  await takeWhen(/Reconnecting/, "node-disconnected");
}

const nodes = new Lab();
try {
  await captureService();
  await captureExpired();
  await captureNode(await startCluster(nodes));
} finally {
  await nodes.close();
  await browser.close();
}
