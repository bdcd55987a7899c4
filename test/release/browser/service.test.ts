/** The discovery service's pages as people use them: one browser and one service for all tests. */

import { writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import { etcd34, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { paste } from "#test/support/lab/paste.ts";
import { getFreePort } from "#test/support/ports.ts";
import { signForUrl } from "#test/support/sign-for-service.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import {
  FOLLOW_LOOPBACK,
  foundCluster,
  startFakeCluster,
} from "#test/unit/discovery/follow/support/fake-peers.ts";
import { descriptor, member, report } from "#test/unit/discovery/support/signed-messages.ts";
import { chromiumFound, closeBrowser, launch, visit, waitForHeadline } from "./support/browser.ts";
import { measureLegibility, SMALL } from "./support/legibility.ts";
import { type Service, startService } from "./support/service.ts";

let service: Service;
beforeAll(async () => {
  service = await startService(["--dns-allow-domain=example.com"]);
});
afterAll(async () => {
  await closeBrowser();
  await service.close();
});

test("the token page's commands start a cluster, and the page shows each registration live", async (context) => {
  const [lab] = openLab(context, requireBoth(chromiumFound, requireBoth(etcd34, quorateNode)));
  const page = await visit(context, await service.createToken("size=2"));
  // Starts the first missing member, on ports that no other test uses.
  const start = async (program: string): Promise<void> => {
    await page.getByRole("radio", { name: program }).check();
    const text = (await page.locator("#start pre:visible").textContent()) ?? "";
    const onPeerPort = text.replaceAll(/(?<=peer-urls \S+:)\d+/g, `${await getFreePort()}`);
    paste(lab, onPeerPort.replaceAll(/(?<=client-urls \S+:)\d+/g, `${await getFreePort()}`));
  };
  await page.evaluate("window.isSameDocument = true");
  expect(await page.locator(".missing").count()).toBe(2);

  await start("etcd 3.5 and older");
  await waitForHeadline(page, "1 of 2 members registered");
  expect(await page.locator(".here b").allTextContents()).toEqual(["local1"]);
  await start("quorate node");
  await waitForHeadline(page, "Complete: 2 of 2 members registered");
  expect(await page.locator("#result code").last().textContent()).toMatch(
    /^local1=http:\/\/127\.0\.0\.1:\d+,local2=http:\/\/127\.0\.0\.1:\d+$/,
  );
  expect(await page.title()).toBe("Complete: 2 of 2 members registered · quorate");
  expect(await page.evaluate("window.isSameDocument")).toBe(true);
});

test("the page follows what the service sees of the cluster, live", async (context) => {
  openLab(context, chromiumFound);
  const looking = await startService([FOLLOW_LOOPBACK]);
  onTestFinished(() => looking.close());
  const cluster = await startFakeCluster(3);
  for (const peer of cluster.peers) peer.respond = (_, response) => response.writeHead(503).end();
  const page = await visit(context, await foundCluster(looking.url, cluster));
  await page.getByText("has not seen this cluster").waitFor();

  for (const peer of cluster.peers) peer.respond = undefined;
  await waitForHeadline(page, "The cluster is healthy");
  expect(await page.locator("#members .badge").allTextContents()).toEqual(["Answers", "Answers", "Answers"]);
  expect(await page.locator("#use pre:visible").textContent()).toContain("127.0.0.1:1003");
  expect(await page.locator("#notices").textContent()).not.toContain("has not seen");
});

test("the page of a signed token follows the reports, and its main button copies the join command", async (context) => {
  const key = new TokenKey();
  const url = `${service.url}/${key.token}`;
  const post = async (message: Unsigned) =>
    fetch(`${url}?signed`, {
      method: "POST",
      body: JSON.stringify(await signForUrl(service.url, key, message)),
    });
  await post(descriptor(Date.now()));
  const page = await visit(context, service.url);
  await page.goto(url);
  await waitForHeadline(page, "Waiting for founders");
  await post(report(Date.now(), 1));
  await waitForHeadline(page, "The cluster is silent");
  expect(await page.locator("#start pre:visible").textContent()).toMatch(/SECRET@\S+ \S*quorate join$/);
  expect(await page.locator(".primary .copy").getAttribute("aria-label")).toBe("Copy the join command");

  // A full cluster needs no machine, so the command is folded away.
  await post(report(Date.now(), 2, { members: [1, 2, 3].map((at) => member(at)) }));
  await page.locator("#start").waitFor({ state: "hidden" });
  await page.getByText("Add or replace a machine").click();
  expect(await page.locator("#join pre:visible").textContent()).toMatch(/quorate join$/);
});

test("a user creates a token and reads its page without JavaScript", async (context) => {
  const page = await visit(context, service.url, { javaScriptEnabled: false });
  await page.getByLabel("5 2 can fail").check();
  await page.getByRole("button", { name: "Create token" }).click();
  await waitForHeadline(page, "0 of 5 members registered");
  await service.register(page.url(), "infra1", 1);
  await page.getByRole("link", { name: "Reload" }).click();
  await waitForHeadline(page, "1 of 5 members registered");
  await page.getByRole("radio", { name: "quorate node" }).check();
  expect(await page.getByText("quorate node --name $(hostname)").isVisible()).toBe(true);
  expect(await page.getByRole("button", { name: "Copy" }).count()).toBe(0);
});

test.for(["with", "without"])(
  "a user creates a DNS token, and adds, moves and removes a member %s JavaScript",
  async (mode, context) => {
    const page = await visit(context, service.url, { javaScriptEnabled: mode === "with" });
    await page.getByRole("link", { name: "By its members" }).click();
    await page.getByLabel("Members").fill("infra0=http://10.0.1.10:2380\n");
    await page.getByText("More options").click();
    await page.getByLabel("Client scheme").selectOption("https");
    await page.getByRole("button", { name: "Create token" }).click();
    await waitForHeadline(page, "1 member listed in DNS");
    expect(await page.locator("#client-url pre").innerText()).toMatch(/^https:\/\/client\.\S+:2379$/);
    const form = page.getByRole("dialog");
    /** Submits the form, checks the result, and returns the peer URLs on the token's page. */
    const submit = async (headline: string, step: string): Promise<string[]> => {
      await form.getByRole("button", { name: "member" }).click();
      await waitForHeadline(page, headline);
      expect(await page.locator("main").innerText()).toContain(step);
      await page.getByRole("link", { name: "Back to the token" }).click();
      await waitForHeadline(page, "listed in DNS");
      await page.waitForLoadState();
      return page.locator("#members .url").allTextContents();
    };

    await page.getByRole("button", { name: "Add a member" }).click();
    await form.getByLabel("Name").fill("infra1");
    await form.getByLabel("Peer URL").fill("http://10.0.1.11:2380");
    expect(await submit("Member infra1 added", "etcdctl member add infra1")).toEqual([
      "http://10.0.1.10:2380",
      "http://10.0.1.11:2380",
    ]);

    await page.getByRole("button", { name: "Move infra1", exact: true }).click();
    await form.getByLabel("Peer URL").fill("http://10.0.1.21:2380");
    expect(await submit("Member infra1 moved", "etcdctl member update")).toEqual([
      "http://10.0.1.10:2380",
      "http://10.0.1.21:2380",
    ]);

    await page.getByRole("button", { name: "Remove infra0" }).click();
    expect(await submit("Member infra0 removed", "etcdctl member remove")).toEqual(["http://10.0.1.21:2380"]);
  },
);

test("a live update of a DNS token's page keeps what the owner has entered", async (context) => {
  const url = await service.createToken("member=b=http://10.0.1.11:2380&member=c=http://10.0.1.12:2380");
  const page = await visit(context, url);
  const form = page.getByRole("dialog");
  await page.getByRole("button", { name: "Move c", exact: true }).click();
  await form.getByLabel("Peer URL").fill("http://10.0.1.22:2380");
  const edits = [
    ["PUT", "a?url=http://10.0.1.10:2380", "3 members"],
    ["DELETE", "b", "2 members"],
  ] as const;
  for (const [method, path, headline] of edits) {
    await fetch(`${url}/members/${path}`, { method });
    await waitForHeadline(page, headline);
    expect(await form.locator("[name=name]").inputValue()).toBe("c");
    expect(await form.locator(":focus").inputValue()).toBe("http://10.0.1.22:2380");
  }
  // The form of a member that is gone must not turn into the form of another one.
  await fetch(`${url}/members/d?url=http://10.0.1.13:2380`, { method: "PUT" });
  await waitForHeadline(page, "3 members");
  await fetch(`${url}/members/c`, { method: "DELETE" });
  await waitForHeadline(page, "2 members");
  expect(await form.count()).toBe(0);
});

test("the pages work with the keyboard alone, and a live update keeps the focus", async (context) => {
  const page = await visit(context, service.url, { permissions: ["clipboard-read"] });
  const getFocusedName = (): Promise<string> =>
    page.evaluate(
      "document.activeElement.ariaLabel ?? (document.activeElement.labels?.[0] ?? document.activeElement).innerText ?? ''",
    );
  const tabTo = async (name: string): Promise<void> => {
    for (let presses = 0; presses < 30 && (await getFocusedName()) !== name; presses++)
      await page.keyboard.press("Tab");
    expect(await getFocusedName()).toBe(name);
    expect(await page.evaluate("getComputedStyle(document.activeElement).outlineStyle")).toBe("solid");
  };
  while (!(await page.evaluate<boolean>("document.activeElement.name === 'size'")))
    await page.keyboard.press("Tab");
  // Change the size from the default 3 to 1.
  await page.keyboard.press("ArrowLeft");
  await page.keyboard.press("Enter");
  await waitForHeadline(page, "0 of 1 member registered");
  await tabTo("quorate node");
  await page.keyboard.press("ArrowRight");
  await tabTo("Copy the command for local1");
  await service.register(await service.createToken("size=1"), "elsewhere", 1);
  await page.keyboard.press("Enter");
  await page.getByRole("status").getByText("Copied").waitFor();
  expect(await page.evaluate("navigator.clipboard.readText()")).toMatch(
    /^etcd --data-dir \S+ --name local1 \\\n/,
  );

  await tabTo("Copy the discovery URL");
  await service.register(page.url(), "infra1", 1);
  await waitForHeadline(page, "Complete");
  expect(await getFocusedName()).toBe("Copy the discovery URL");
  await page.getByRole("status").getByText("Complete: 1 of 1 member registered").waitFor();
});

test("the token page has landmarks, headings and lists for a screen reader", async (context) => {
  const url = await service.createToken("size=2");
  await service.register(url, "infra1", 1);
  const page = await visit(context, url);
  await page.getByRole("status").getByText("Updates live").waitFor();
  const outline = await page.locator("body").ariaSnapshot();
  expect(outline).toContain("- banner:");
  expect(outline).toContain("- main:");
  expect(outline).toContain("- contentinfo:");
  expect(outline).toContain('- heading "1 of 2 members registered" [level=1]');
  expect(outline).toMatch(
    /- region "Members":\n.*heading.*\n\s+- list:\n\s+- listitem:\n\s+- text: infra1 http/,
  );
});

test("the service's pages are legible on a phone in light and dark mode", async (context) => {
  const url = await service.createToken("size=2");
  for (const at of [1, 2, 3]) await service.register(url, `infra${at}`, at);
  const listed = await service.createToken("domain=a.example.com&member=infra0=http://10.0.1.10:2380");
  const page = await visit(context, url, { viewport: SMALL });
  for (const each of [url, listed, `${service.url}/nothing`, service.url, `${service.url}/?by=members`]) {
    await page.goto(each);
    expect(await measureLegibility(page)).toEqual({ faint: [], width: SMALL.width });
  }
});

test("the token page reconnects after a restart of the service, and keeps its content while offline", async (context) => {
  const port = await getFreePort();
  const flags = [`--listen-http=http://127.0.0.1:${port}`];
  const first = await startService(flags);
  const url = await first.createToken("size=1");
  const page = await visit(context, url);
  await page.getByRole("status").getByText("Updates live").waitFor();
  const second = await first.restart();
  await second.register(url, "infra1", 1);
  await waitForHeadline(page, "Complete");
  await second.close();
  await page.getByRole("status").getByText("Reconnecting").waitFor();
  expect(await page.locator("h1").innerText()).toBe("Complete: 1 of 1 member registered");
});

test("hidden tabs leave the browser's six connections to others, and catch up when they are shown", async (context) => {
  const [, executablePath] = openLab(context, chromiumFound);
  // Playwright makes its own pages believe that they are visible, so these tabs are opened without it.
  const session = await (await launch(executablePath)).newBrowserCDPSession();
  const url = await service.createToken("size=3");
  const readTitle = async (targetId: string): Promise<string> =>
    (await session.send("Target.getTargetInfo", { targetId })).targetInfo.title;
  const tabs: string[] = [];
  onTestFinished(async () => {
    for (const targetId of tabs) await session.send("Target.closeTarget", { targetId });
  });
  for (let count = 0; count < 8; count++) {
    const { targetId } = await session.send("Target.createTarget", { url });
    tabs.push(targetId);
    await expect.poll(() => readTitle(targetId)).toContain("0 of 3");
  }
  await service.register(url, "infra1", 1);
  await expect.poll(() => readTitle(tabs.at(-1) ?? "")).toContain("1 of 3");
  const [first = ""] = tabs;
  await session.send("Target.activateTarget", { targetId: first });
  await expect.poll(() => readTitle(first)).toContain("1 of 3");
});

test("a live update keeps the selected tab and open folds, and replaces a tab that is gone", async (context) => {
  const page = await visit(context, service.url);
  for (const [tab, command] of [
    ["etcd 3.5 and older", /^etcd /],
    ["etcd 3.6 and newer", /quorate node .*\n +--discovery /],
  ] as const) {
    await page.goto(await service.createToken("size=3"));
    await page.getByRole("radio", { name: tab }).check();
    await page.getByText("Troubleshoot a missing member").click();
    await service.register(page.url(), "infra1", 1, "127.0.0.1:12380");
    await waitForHeadline(page, "1 of 3");
    expect(await page.locator("#start pre:visible").textContent()).toMatch(command);
    expect(await page.getByText("quorate doctor").isVisible()).toBe(true);
  }
});

test("on a phone the discovery URL is above the fold, and commands scroll", async (context) => {
  const page = await visit(context, await service.createToken("size=3"), { viewport: SMALL });
  expect(
    await page.evaluate("document.querySelector('#address .copy').getBoundingClientRect().bottom"),
  ).toBeLessThan(SMALL.height);
  expect(await page.evaluate("document.querySelector('#start pre').scrollWidth")).toBeGreaterThan(
    SMALL.width,
  );
});

test("the /new form asks for a key, and shows the owner key once", async (context) => {
  const file = `${createTemporaryFolder()}/keys`;
  const key = "0123456789abcdef";
  writeFileSync(file, `team-a ${key}`);
  const guarded = await startService([`--new-key=${file}`, "--require-owner-key"]);
  onTestFinished(() => guarded.close());
  const page = await visit(context, `${guarded.url}/new?size=5&label=payments`);
  expect(await page.locator("input[name=label]:visible").inputValue()).toBe("payments");
  expect(await page.locator("input:visible:not([type=radio])").count()).toBe(3);
  const submit = async (typed: string): Promise<void> => {
    await page.locator("[name=key]").fill(typed);
    await page.getByRole("button", { name: "Create token" }).click();
  };
  await submit("wrong-secret");
  await page.getByText("the given key is not valid").waitFor();
  expect(await page.content()).not.toContain("wrong-secret");
  await submit(key);
  await waitForHeadline(page, "Token created");
  const ownerKey = await page.locator("pre").innerText();
  await page.getByRole("link", { name: "Continue to the token" }).click();
  await waitForHeadline(page, "0 of 5");
  expect(await page.locator(".verdict").textContent()).toContain("payments");
  expect(await page.content()).not.toContain(ownerKey);
  expect(
    (await fetch(page.url(), { method: "DELETE", headers: { Authorization: `Bearer ${ownerKey}` } })).status,
  ).toBe(200);
});
