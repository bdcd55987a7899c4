/** A page whose server hangs or is gone says so in its heading and title, and recovers by itself. */
import type { Page } from "playwright-core";
import { afterAll, expect, test } from "vitest";
import { quorateNode } from "#test/support/lab/binaries.ts";
import { startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { closeBrowser, visit, waitForHeadline } from "./support/browser.ts";

afterAll(closeBrowser);

async function expectSilence(page: Page, last: string): Promise<void> {
  await page.locator("h1", { hasText: "No answer since" }).waitFor({ timeout: 10_000 });
  expect(await page.title()).toMatch(/^No answer since/);
  expect(await page.locator(".verdict").innerText()).toContain(`It last said: ${last}`);
}

test("a token's page stays live while nothing changes, and notices a service that is paused", async (context) => {
  const [lab] = openLab(context, quorateNode);
  const service = await Quorate.start(lab);
  const page = await visit(context, await service.newToken());
  await page.getByRole("status").getByText("Updates live").waitFor();
  const [heading, title] = [await page.locator("h1").innerText(), await page.title()];
  await expect(page.getByText("No answer").first().waitFor({ timeout: 10_000 })).rejects.toThrow("Timeout");
  service.program.kill("SIGSTOP");
  await expectSilence(page, heading).finally(() => service.program.kill("SIGCONT"));
  await waitForHeadline(page, heading);
  expect(await page.title()).toBe(title);
});

test("the pages without live updates notice a service that is paused, and keep what was typed", async (context) => {
  const [lab] = openLab(context, quorateNode);
  const service = await Quorate.start(lab);
  const status = await visit(context, `${service.url}/status`);
  const home = await visit(context, `${service.url}/?by=members`);
  await home.getByLabel("Members").fill("typed");
  await expect(status.getByText("No answer").first().waitFor({ timeout: 9000 })).rejects.toThrow("Timeout");
  service.program.kill("SIGSTOP");
  await Promise.all([
    expectSilence(status, "All systems operational"),
    waitForHeadline(home, "No answer since"),
  ]).finally(() => service.program.kill("SIGCONT"));
  await expect
    .poll(() => Promise.all([status.title(), home.title()]), { timeout: 10_000 })
    .toEqual(["Status · quorate", "Start an etcd cluster · quorate"]);
  expect(await status.locator(".verdict.good h1").innerText()).toBe("All systems operational");
  expect(await home.getByLabel("Members").inputValue()).toBe("typed");
});

test("a member's page links to the others when that member is paused, and when it is killed", async (context) => {
  const [lab, node] = openLab(context, quorateNode);
  const flags = ["--discovery", await (await Quorate.start(lab)).newToken()];
  const [own, ...others] = await Promise.all(
    ["a", "b", "c"].map((name) => startMember(lab, node, { name, flags })),
  );
  await waitUntilReady(others);
  const page = await visit(context, `${own?.clientUrl}/ui/`);
  for (const signal of ["SIGSTOP", "SIGKILL"] as const) {
    await waitForHeadline(page, "Healthy: 3 of 3");
    own?.program.kill(signal);
    await expectSilence(page, "Healthy: 3 of 3").finally(() => own?.program.kill("SIGCONT"));
    const links = await page.locator(".verdict a").all();
    expect(await Promise.all(links.map((link) => link.getAttribute("href")))).toEqual(
      others.map(({ clientUrl }) => `${clientUrl}/ui/`),
    );
  }
});
