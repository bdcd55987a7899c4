/**
 * Drives the installed browser, one instance per test file. Every visit checks that the page contacts only its own
 * server, violates no policy and stays small.
 */
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import { expect, onTestFinished, type TestContext } from "vitest";
import { findProgram } from "#test/support/lab/binaries.ts";
import { WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";

export const chromiumFound = findProgram("chromium");

/** The limit on everything that one page loads, uncompressed. */
export const PAGE_BYTES_MAX = 60_000;

/** Sums the sizes of the page and its files, including cached ones but not live updates. */
export const LOADED_BYTES = `[...performance.getEntriesByType("navigation"), ...performance.getEntriesByType("resource")]
  .filter(({ initiatorType }) => !["eventsource", "fetch", "other"].includes(initiatorType))
  .reduce((sum, { decodedBodySize }) => sum + decodedBodySize, 0)`;

let launched: Promise<Browser> | undefined;

/**
 * Launches the browser, or returns the one that is already running.
 * @param executablePath The path from `chromiumFound`.
 */
export function launch(executablePath: string): Promise<Browser> {
  // The sandbox cannot create namespaces in a container, and the pages are our own.
  launched ??= chromium.launch({ executablePath, args: ["--no-sandbox", "--disable-gpu"] });
  return launched;
}

export async function closeBrowser(): Promise<void> {
  await (await launched)?.close();
  launched = undefined;
}

/** Waits until a live update or a navigation shows this headline, and then for the page's style and script. */
export async function waitForHeadline(page: Page, text: string): Promise<void> {
  await page.locator("h1", { hasText: text }).waitFor();
  await page.waitForLoadState();
}

/** Opens a page with a profile of its own, closed when the test ends. Without a browser the test is skipped. */
export async function visit(
  context: TestContext,
  url: string,
  options: BrowserContextOptions = {},
): Promise<Page> {
  if (chromiumFound.type === "missing") return context.skip(chromiumFound.reason);
  const profile = await (await launch(chromiumFound.value)).newContext(options);
  profile.setDefaultTimeout(WAIT_TIMEOUT_MS);
  const page = await profile.newPage();
  const complaints: string[] = [];
  page.on("console", (message) => {
    // A 404 or a stopped service can be intended. Failed loads are counted below.
    if (!message.text().startsWith("Failed to load resource")) complaints.push(message.text());
  });
  page.on("pageerror", (error) => complaints.push(error.message));
  page.on("request", (request) => {
    if (new URL(request.url()).origin !== new URL(url).origin) complaints.push(`asked ${request.url()}`);
  });
  page.on("response", (response) => {
    // This is how a live page learns that its token is gone.
    const isGone = response.status() === 404 && response.url() === page.url();
    if (!response.ok() && !response.request().isNavigationRequest() && !isGone)
      complaints.push(`${response.status()} for ${response.url()}`);
  });
  await page.goto(url);
  onTestFinished(async () => {
    // A test can end while its last page is still loading.
    await page.waitForLoadState();
    const bytes = await page.evaluate<number>(LOADED_BYTES);
    await profile.close();
    expect(complaints).toEqual([]);
    expect(bytes).toBeGreaterThan(5000);
    expect(bytes).toBeLessThan(PAGE_BYTES_MAX);
  });
  return page;
}
