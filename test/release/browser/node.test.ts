/** The pages of a real node as people use them: one browser and one node for all tests. */
import { afterAll, expect, type TestContext, test } from "vitest";
import { quorateNode } from "#test/support/lab/binaries.ts";
import { READY, startMember } from "#test/support/lab/etcd.ts";
import { Lab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";
import { closeBrowser, visit, waitForHeadline } from "./support/browser.ts";
import { measureLegibility, SMALL } from "./support/legibility.ts";

const lab = new Lab();
afterAll(async () => {
  await closeBrowser();
  await lab.close();
});

interface Urls {
  readonly http: string;
  readonly https: string;
}
let started: Promise<Urls> | undefined;

async function start(): Promise<Urls> {
  if (quorateNode.type === "missing") throw new Error(quorateNode.reason);
  const peerPort = await getFreePort();
  const clientPort = await getFreePort();
  const tlsPort = await getFreePort();
  const urls = { http: `http://127.0.0.1:${clientPort}`, https: `https://127.0.0.1:${tlsPort}` };
  const flags = [
    `--initial-cluster=infra1=http://127.0.0.1:${peerPort}`,
    `--listen-client-urls=${urls.http},${urls.https}`,
    "--auto-tls",
    "--ui-write",
  ];
  const { program } = await startMember(lab, quorateNode.value, {
    name: "infra1",
    peerPort,
    clientPort,
    flags,
  });
  await program.waitForOutput(READY);
  return urls;
}

/** Returns the node's URLs, or skips the test if no node can run here. */
function getNodeUrls(context: TestContext): Promise<Urls> {
  if (quorateNode.type === "missing") return context.skip(quorateNode.reason);
  started ??= start();
  return started;
}

/** Calls the JSON gateway. */
async function callGateway(
  url: string,
  method: string,
  request: Readonly<Record<string, unknown>>,
): Promise<void> {
  const response = await fetch(`${url}/v3/${method}`, { method: "POST", body: JSON.stringify(request) });
  if (!response.ok) throw new Error(`${method}: ${await response.text()}`);
}

test("the status page updates its revision live, and draws a chart of writes", async (context) => {
  const { http } = await getNodeUrls(context);
  const page = await visit(context, `${http}/ui`);
  await waitForHeadline(page, "Healthy: 1 of 1 member");
  await page.getByText("Leader: infra1").waitFor();
  const revision = page.locator(".pairs div", { hasText: "Revision" }).locator("dd");
  const before = Number(await revision.innerText());
  await callGateway(http, "kv/put", { key: btoa("k"), value: btoa("v") });
  await revision.filter({ hasText: String(before + 1) }).waitFor();
  const chart = page.getByRole("img", { name: /^Writes in the last minutes: now / });
  await chart.waitFor();
  expect(await chart.locator("polyline").getAttribute("points")).toMatch(/^[\d.]+,[\d.]+/);
});

test("the documentation is served under /ui/", async (context) => {
  const { http } = await getNodeUrls(context);
  const page = await visit(context, `${http}/ui/docs`, { javaScriptEnabled: false });
  await page.locator(".chapters summary", { hasText: "Start" }).click();
  await page.locator(".chapters").getByRole("link", { name: "How it works" }).click();
  await waitForHeadline(page, "How it works");
  expect(page.url()).toBe(`${http}/ui/docs/start/how-it-works`);
});

test("the key browser creates, changes and deletes keys without JavaScript", async (context) => {
  const { http } = await getNodeUrls(context);
  const page = await visit(context, `${http}/ui/keys`, { javaScriptEnabled: false });
  await page.getByText("New key").click();
  await page.getByLabel("Key", { exact: true }).fill("/app/greeting");
  await page.getByLabel("Value").fill("hello\n<b>you</b>");
  await page.getByRole("button", { name: "Save" }).click();
  await waitForHeadline(page, "/app/greeting");
  await page.getByRole("link", { name: "Edit" }).click();
  expect(await page.getByLabel("Value").inputValue()).toBe("hello\n<b>you</b>");
  await page.getByLabel("Value").fill("good night");
  await page.getByRole("button", { name: "Save" }).click();
  expect(await page.locator(".value").innerText()).toBe("good night");
  await page.getByText("Delete this key").click();
  await page.getByRole("button", { name: "Delete permanently" }).click();
  await waitForHeadline(page, "/app/");
  expect(await page.getByText("No keys found").isVisible()).toBe(true);
});

test("over TLS, the status page loads with HTTP/2 and updates live", async (context) => {
  const { https } = await getNodeUrls(context);
  const page = await visit(context, `${https}/ui/`, { ignoreHTTPSErrors: true });
  expect(await page.evaluate("performance.getEntriesByType('navigation')[0].nextHopProtocol")).toBe("h2");
  await page.getByRole("status").getByText("Updates live").waitFor();
});

test("the node's pages are legible on a phone in light and dark mode", async (context) => {
  const { http } = await getNodeUrls(context);
  await callGateway(http, "kv/put", { key: btoa("/a/long/key/".repeat(9)), value: btoa("v".repeat(500)) });
  const page = await visit(context, `${http}/ui/`, { viewport: SMALL });
  for (const place of ["keys", `keys?key=${"/a/long/key/".repeat(9)}`, "keys?key=absent", "keys/plain", ""]) {
    await page.goto(`${http}/ui/${place}`);
    expect(await measureLegibility(page)).toEqual({ faint: [], width: SMALL.width });
  }
});

test("with authentication enabled, a user signs in, edits a key and signs out", async (context) => {
  const { http } = await getNodeUrls(context);
  await callGateway(http, "auth/user/add", { name: "root", password: "secret" });
  await callGateway(http, "auth/role/add", { name: "root" });
  await callGateway(http, "auth/user/grant", { user: "root", role: "root" });
  await callGateway(http, "auth/enable", {});
  const page = await visit(context, `${http}/ui/keys?key=k`);
  await waitForHeadline(page, "Sign in");
  await page.getByLabel("Name").fill("root");
  await page.getByLabel("Password").fill("secret");
  await page.keyboard.press("Enter");
  await waitForHeadline(page, "k");
  await page.getByRole("link", { name: "Edit" }).click();
  await page.getByLabel("Value").fill("by root");
  await page.getByRole("button", { name: "Save" }).click();
  expect(await page.locator(".value").innerText()).toBe("by root");
  expect(await page.evaluate("document.cookie")).toBe("");
  await page.getByRole("button", { name: "Sign out" }).click();
  await page.getByRole("link", { name: "Keys", exact: true }).click();
  await waitForHeadline(page, "Sign in");
});
