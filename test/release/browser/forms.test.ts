/** Each form does its work once and keeps what was typed, whatever happens around its button. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page, Route } from "playwright-core";
import { afterAll, beforeAll, describe, expect, type TestContext, test, vi } from "vitest";
import { Evictor } from "#discovery/service/evictor.ts";
import { LiveTokens } from "#discovery/service/live-tokens.ts";
import { TokenChanges } from "#discovery/service/token-changes.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { findProgram, quorateNode, requireFound } from "#test/support/lab/binaries.ts";
import { READY, startMember } from "#test/support/lab/etcd.ts";
import { Lab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";
import { closeBrowser, visit, waitForHeadline } from "./support/browser.ts";
import {
  type Form,
  NODE_FORMS,
  NODE_USER,
  type NodeSite,
  type PreparedForm,
  press,
  SERVICE_FORMS,
} from "./support/forms.ts";
import { startPrefixProxy } from "./support/prefix-proxy.ts";
import { type Service, startService } from "./support/service.ts";
import { KEY } from "./support/service-tour.ts";

interface Site<T> {
  readonly forms: readonly Form<T>[];
  get(): T;
  getRoot(): string;
  signIn(page: Page): Promise<void>;
  /** Makes the store fail, and returns the repair. */
  breakStore(): Promise<() => unknown> | (() => unknown);
}

const lab = new Lab();
const keys = join(lab.dir, "keys");
let service: Service;
beforeAll(async () => {
  writeFileSync(keys, `ops ${KEY}`);
  service = await startService([`--admin-key=${keys}`]);
  lab.onClose(() => service.close());
});
afterAll(async () => {
  await closeBrowser();
  await lab.close();
});

const SERVICE: Site<Service> = {
  forms: SERVICE_FORMS,
  get: () => service,
  getRoot: () => `${service.url}/`,
  async signIn(page) {
    await page.getByLabel("Admin key").fill(KEY);
    await submit(page, "Sign in");
  },
  breakStore() {
    const error = new EnvironmentError("stopping", "the store is down");
    vi.spyOn(TokenChanges.prototype, "apply").mockRejectedValue(error);
    vi.spyOn(LiveTokens.prototype, "list").mockRejectedValue(error);
    vi.spyOn(LiveTokens.prototype, "findByLabel").mockRejectedValue(error);
    vi.spyOn(Evictor.prototype, "purge").mockRejectedValue(error);
    return () => vi.restoreAllMocks();
  },
};

async function submit(page: Page, button: string): Promise<void> {
  await Promise.all([page.waitForEvent("load"), press(page, button)]);
}

/** Handles the next navigation. */
async function interceptForm(page: Page, handle: (route: Route) => Promise<void>): Promise<void> {
  let isDone = false;
  await page.route("**", (route) => {
    if (isDone || !route.request().isNavigationRequest()) return route.continue();
    isDone = true;
    return handle(route);
  });
}

let opened = 0;

/** Opens a form, and fills it in. */
async function open<T>(context: TestContext, site: Site<T>, form: Form<T>, javaScriptEnabled: boolean) {
  const prepared = await form.prepare(site.get(), `form-${++opened}-x`);
  const page = await visit(context, site.getRoot() + prepared.path, {
    javaScriptEnabled,
    ignoreHTTPSErrors: true,
  });
  page.setDefaultTimeout(10_000);
  if (form.needsSession) await site.signIn(page);
  await prepared.reach?.(page);
  await page.getByRole("contentinfo").waitFor();
  await page.waitForLoadState();
  await prepared.reveal?.(page);
  for (const [name, text] of Object.entries(prepared.typed ?? {})) await findField(page, name).fill(text);
  return { page, prepared };
}

function findField(page: Page, name: string) {
  return page.locator(`main [name="${name}"]:visible`);
}

function hasButton(page: Page, name: string): Promise<boolean> {
  return page.getByRole("button", { name, exact: true }).last().isVisible();
}

async function expectDoneOnce(page: Page, prepared: PreparedForm): Promise<string> {
  const text = await page.locator("main").innerText();
  expect(text).toMatch(prepared.result);
  expect((await prepared.count?.()) ?? 1).toBe(1);
  return text;
}

/** Checks the fields that a page shows again. Browsers never restore a password, and neither do we. */
async function expectTyped(page: Page, prepared: PreparedForm): Promise<void> {
  await prepared.reveal?.(page);
  for (const [name, text] of Object.entries(prepared.typed ?? {})) {
    const field = findField(page, name);
    if ((await field.getAttribute("type")) === "password") await field.fill(text);
    expect((await field.inputValue()).trim()).toBe(text.trim());
  }
}

function describeForms<T>(site: Site<T>): void {
  for (const form of site.forms)
    describe.for(["with", "without"])(`${form.name}, %s JavaScript,`, (mode) => {
      const hasScripts = mode === "with";

      test("does its work once after a second click, a reload and Back", async (context) => {
        const { page, prepared } = await open(context, site, form, hasScripts);
        // At a second click, the browser drops the first response and sends the same request again.
        await interceptForm(page, (route) => route.fetch({ maxRedirects: 0 }).then(() => route.continue()));
        await submit(page, prepared.button);
        const first = await expectDoneOnce(page, prepared);
        await page.reload();
        const again = await expectDoneOnce(page, prepared);
        expect(again.match(/[0-9a-f]{48}/)?.[0]).toBe(first.match(/[0-9a-f]{48}/)?.[0]);

        await page.goBack();
        if (!prepared.count) return;
        await prepared.reveal?.(page);
        if (!prepared.isNewAfterBack && (await hasButton(page, prepared.button))) {
          await expectTyped(page, prepared);
          await submit(page, prepared.button);
        }
        expect(await prepared.count()).toBe(1);
      });

      test("still has its text after a proxy's error", async (context) => {
        const { page, prepared } = await open(context, site, form, hasScripts);
        await interceptForm(page, (route) =>
          route.fulfill({ status: 502, contentType: "text/html", body: "Bad Gateway" }),
        );
        await submit(page, prepared.button);
        expect(await page.innerText("body")).toBe("Bad Gateway");
        if (prepared.isSecret) await page.reload();
        else {
          await page.goBack();
          await expectTyped(page, prepared);
          await submit(page, prepared.button);
        }
        await expectDoneOnce(page, prepared);
      });

      if (form.needsStore)
        test("says that the store has failed, and works afterwards without new typing", async (context) => {
          const { page, prepared } = await open(context, site, form, hasScripts);
          const repair = await site.breakStore();
          await submit(page, prepared.button).finally(repair);
          expect(await page.locator(".bad").count()).toBeGreaterThan(0);
          expect((await prepared.count?.()) ?? 0).toBe(0);
          if (await hasButton(page, prepared.button)) {
            await expectTyped(page, prepared);
            await submit(page, prepared.button);
          } else await page.reload();
          await expectDoneOnce(page, prepared);
        });

      if (form.needsSession)
        test("continues after an expired sign-in", async (context) => {
          const { page, prepared } = await open(context, site, form, hasScripts);
          await page.context().clearCookies();
          await submit(page, prepared.button);
          expect((await prepared.count?.()) ?? 0).toBe(0);
          const isDone = async () => prepared.result.test(await page.locator("main").innerText());
          if (!(await isDone())) await site.signIn(page);
          if (!(await isDone())) {
            await expectTyped(page, prepared);
            await submit(page, prepared.button);
          }
          await expectDoneOnce(page, prepared);
        });
    });
}

describeForms(SERVICE);

describe("on a node,", () => {
  let url = "";
  let token = "";
  const call = async (method: string, request: object) => {
    const headers = { Authorization: token };
    const response = await fetch(`${url}/v3/${method}`, {
      method: "POST",
      headers,
      body: JSON.stringify(request),
    });
    if (!response.ok) throw new Error(`${method}: ${await response.text()}`);
    return (await response.json()) as Awaited<ReturnType<NodeSite["call"]>> & { token: string };
  };
  beforeAll(async () => {
    if (quorateNode.type === "missing") throw new Error(quorateNode.reason);
    const peerPort = await getFreePort();
    const flags = [`--initial-cluster=a=http://127.0.0.1:${peerPort}`, "--ui-write", "--bcrypt-cost=4"];
    const { program, clientUrl } = await startMember(lab, quorateNode.value, { name: "a", peerPort, flags });
    await program.waitForOutput(READY);
    url = clientUrl;
    await call("auth/user/add", NODE_USER);
    await call("auth/role/add", { name: "root" });
    await call("auth/user/grant", { user: "root", role: "root" });
    await call("auth/enable", {});
    ({ token } = await call("auth/authenticate", NODE_USER));
  });
  const setAlarm = (action: string) => call("maintenance/alarm", { action, alarm: "NOSPACE", memberID: "1" });

  describeForms<NodeSite>({
    forms: NODE_FORMS,
    get: () => ({ call }),
    getRoot: () => `${url}/ui/`,
    async signIn(page) {
      for (const [name, text] of Object.entries(NODE_USER)) await findField(page, name).fill(text);
      await submit(page, (await hasButton(page, "Sign in")) ? "Sign in" : "Sign in and save");
    },
    async breakStore() {
      await setAlarm("ACTIVATE");
      return () => setAlarm("DEACTIVATE");
    },
  });
});

describe("behind nginx, over HTTPS and below a path,", () => {
  const nginx = findProgram("nginx");
  let behind: Service;
  let root: string;
  beforeAll(async () => {
    if (nginx.type === "missing") return;
    const port = await getFreePort();
    root = `https://127.0.0.1:${port}/discovery/`;
    behind = await startService([`--admin-key=${keys}`, "--trust-proxy=127.0.0.1", `--public-url=${root}`]);
    lab.onClose(() => behind.close());
    await startPrefixProxy(lab, nginx.value, root, behind.url);
  });
  const site = { ...SERVICE, get: () => behind, getRoot: () => root };

  test.for(SERVICE_FORMS)("$name works", async (form, context) => {
    requireFound(context, nginx);
    const { page, prepared } = await open(context, site, form, true);
    await submit(page, prepared.button);
    await expectDoneOnce(page, prepared);
    expect(page.url().slice(0, root.length)).toBe(root);
  });

  test("a token's page updates live", async (context) => {
    requireFound(context, nginx);
    const url = await behind.createToken("size=3");
    const page = await visit(context, url, { ignoreHTTPSErrors: true });
    await page.getByText("Updates live").waitFor();
    await fetch(url.replace(root, `${behind.url}/`), { method: "DELETE" });
    await waitForHeadline(page, "Token deleted");
    expect(await page.title()).toBe("Token deleted · quorate");
  });
});
