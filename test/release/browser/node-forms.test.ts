/** The node's forms under the browser's Back button, and its pages behind nginx. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { afterAll, expect, type TestContext, test } from "vitest";
import { findProgram, quorateNode, requireFound } from "#test/support/lab/binaries.ts";
import { READY, startMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";
import { closeBrowser, visit, waitForHeadline } from "./support/browser.ts";

afterAll(closeBrowser);

async function startNode(context: TestContext): Promise<[Lab, string]> {
  const [lab, node] = openLab(context, quorateNode);
  const peerPort = await getFreePort();
  const flags = [`--initial-cluster=a=http://127.0.0.1:${peerPort}`, "--ui-write", "--enable-v2"];
  const { program, clientUrl } = await startMember(lab, node, { name: "a", peerPort, flags });
  await program.waitForOutput(READY);
  return [lab, clientUrl];
}

async function callGateway(url: string, method: string, request: object): Promise<void> {
  const response = await fetch(`${url}/v3/${method}`, { method: "POST", body: JSON.stringify(request) });
  if (!response.ok) throw new Error(`${method}: ${await response.text()}`);
}

async function enableAuth(url: string): Promise<void> {
  await callGateway(url, "auth/user/add", { name: "root", password: "secret" });
  await callGateway(url, "auth/role/add", { name: "root" });
  await callGateway(url, "auth/user/grant", { user: "root", role: "root" });
  await callGateway(url, "auth/enable", {});
}

async function signIn(page: Page): Promise<void> {
  await page.getByLabel("User name").fill("root");
  await page.getByLabel("Password").fill("secret");
  await page.getByRole("button", { name: "Sign in" }).click();
}

async function edit(page: Page, text: string): Promise<void> {
  await page.getByRole("link", { name: "Edit" }).click();
  await page.getByLabel("Value").fill(text);
}

async function leaveAndReturn(page: Page, meanwhile: () => Promise<unknown>): Promise<void> {
  await page.getByRole("link", { name: "Status" }).click();
  await waitForHeadline(page, "Healthy");
  await meanwhile();
  await page.goBack();
}

const save = (page: Page): Promise<void> => page.getByRole("button", { name: "Save" }).click();

async function expectSaved(page: Page, value: string): Promise<void> {
  await page.getByText("Saved", { exact: true }).waitFor();
  expect(await page.locator(".value").innerText()).toBe(value);
}

test.for([
  ["keys", true],
  ["keys", false],
  ["v2", false],
] as const)(
  "Back keeps the typed text and overwrites nothing (/ui/%s, JavaScript: %s)",
  async ([api, javaScriptEnabled], context) => {
    const [, url] = await startNode(context);
    const put = (value: string): Promise<unknown> =>
      api === "v2"
        ? fetch(`${url}/v2/keys/k?value=${value}`, { method: "PUT" })
        : callGateway(url, "kv/put", { key: btoa("/k"), value: btoa(value) });
    await put("first");
    const page = await visit(context, `${url}/ui/${api}?key=/k`, { javaScriptEnabled });
    const field = page.getByLabel("Value");
    await edit(page, "mine");
    await leaveAndReturn(page, () => put("theirs"));
    await page.getByText("The key has changed").waitFor();
    expect(await field.inputValue()).toBe("mine");
    await save(page);
    await page.getByText("Not saved").waitFor();
    expect([await field.inputValue(), await page.locator(".value").innerText()]).toEqual(["mine", "theirs"]);
    await save(page);
    await expectSaved(page, "mine");
    await page.reload();
    await expectSaved(page, "mine");

    const large = "x".repeat(200_000);
    await edit(page, large);
    await save(page);
    await page.getByText("Not saved, because the form is larger").waitFor();
    await page.goBack();
    expect((await field.inputValue()).length).toBe(large.length);

    // The sign-in ends while the user is on another page.
    await field.fill("typed before");
    await leaveAndReturn(page, () => enableAuth(url));
    await signIn(page);
    await expectSaved(page, "typed before");
  },
);

test("the pages work behind an nginx that ends TLS and adds a path prefix", async (context) => {
  const nginx = requireFound(context, findProgram("nginx"));
  const [lab, url] = await startNode(context);
  const [port, key, cert] = [await getFreePort(), join(lab.dir, "key.pem"), join(lab.dir, "cert.pem")];
  await lab.ok("openssl", [
    "req",
    "-x509",
    "-newkey",
    "rsa:2048",
    "-nodes",
    "-subj",
    "/CN=proxy",
    "-keyout",
    key,
    "-out",
    cert,
  ]);
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (what) => `${what}_temp_path ${lab.dir};`,
  );
  const config = join(lab.dir, "nginx.conf");
  writeFileSync(
    config,
    `daemon off; master_process off; pid ${lab.dir}/nginx.pid; error_log stderr notice; events {}
http { access_log off; ${temporary.join(" ")} server {
  listen 127.0.0.1:${port} ssl; ssl_certificate ${cert}; ssl_certificate_key ${key};
  location /etcd/ui { proxy_pass ${url}/ui; proxy_set_header Host $http_host; }
} }\n`,
  );
  await lab
    .start("nginx", nginx, ["-p", lab.dir, "-e", "stderr", "-c", config])
    .waitForOutput(/using the "epoll"/);
  const base = `https://127.0.0.1:${port}/etcd/ui`;
  await expect.poll(() => lab.ok("curl", ["-ks", "--noproxy", "*", base]).then(() => true)).toBe(true);

  const page = await visit(context, base, { ignoreHTTPSErrors: true });
  await page.getByText("Updates live").waitFor();
  await callGateway(url, "kv/put", { key: btoa("k"), value: btoa("v") });
  await page.locator(".pairs div", { hasText: /^Keys1$/ }).waitFor();
  await enableAuth(url);
  await page.getByRole("link", { name: "Keys", exact: true }).click();
  await signIn(page);
  await page.getByRole("link", { name: "k", exact: true }).click();
  expect(await page.context().cookies()).toMatchObject([{ path: "/etcd/ui", secure: true, httpOnly: true }]);
  await edit(page, "through nginx");
  await save(page);
  await expectSaved(page, "through nginx");
  await page.getByText("Delete this key").click();
  await page.getByRole("button", { name: "Delete permanently" }).click();
  await page.getByText("You have deleted").waitFor();
  await page.goto(`${base}/docs`);
  expect(page.url()).toBe(`${base}/docs/`);
  await page.getByRole("link", { name: "Status", exact: true }).click();
  await page.getByRole("button", { name: "Sign out" }).click();
  await page.getByText("Signed out").waitFor();
  expect(await page.context().cookies()).toEqual([]);
});
