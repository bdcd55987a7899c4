/** Over plain HTTP, a browser only sends `Sec-Fetch-Site` to loopback, so this test uses host names. */
import { chromium } from "playwright-core";
import { expect, test } from "vitest";
import { openLab } from "#test/support/lab/lab.ts";
import { serveHttp } from "#test/unit/cli/support/command.ts";
import { chromiumFound, waitForHeadline } from "./support/browser.ts";
import { startService } from "./support/service.ts";

test("over plain HTTP, another website cannot create a DNS token, but a token's own form works", async (context) => {
  const [lab, executablePath] = openLab(context, chromiumFound);
  // With a reverse proxy, the service accepts any host name, as it does on a LAN.
  const service = await startService(["--trust-proxy=127.0.0.9/32", "--follow=off"]);
  lab.onClose(() => service.close());
  const newPath = "/new?member=infra0=http://10.0.1.10:2380";
  const serviceUrl = service.url.replace("127.0.0.1", "discovery.example.com");
  const attacker = await serveHttp((_request, response) => {
    response.writeHead(200, { "Content-Type": "text/html", "Referrer-Policy": "no-referrer" });
    const url = serviceUrl + newPath;
    response.end(`<a href="${url}">Link</a><form method="post" action="${url}"><button>Form</button></form>`);
  });
  lab.onClose(attacker.close);
  const args = ["--disable-gpu", "--no-proxy-server", "--host-resolver-rules=MAP *.example.com 127.0.0.1"];
  const browser = await chromium.launch({ executablePath, args });
  lab.onClose(() => browser.close());
  const page = await browser.newPage();

  for (const text of ["Link", "Form"]) {
    await page.goto(attacker.url.replace("127.0.0.1", "stranger.example.com"));
    await page.getByText(text).click();
    await page.getByText("may come from another website").waitFor();
  }

  const tokenUrl = await (await fetch(service.url + newPath)).text();
  await page.goto(serviceUrl + new URL(tokenUrl).pathname);
  await page.getByRole("button", { name: "Add a member" }).click();
  const form = page.getByRole("dialog");
  const submit = form.getByRole("button", { name: "Add member" });
  await form.getByLabel("Name").fill("infra1");
  await form.getByLabel("Peer URL").fill("http://10.0.1.11:2380");
  const [sent] = await Promise.all([page.waitForRequest(/members$/), submit.click()]);
  await waitForHeadline(page, "Member infra1 added");
  expect(await sent.headerValue("sec-fetch-site")).toBeNull();
  expect(await sent.headerValue("referer")).toBe(`${serviceUrl}/`);
});
