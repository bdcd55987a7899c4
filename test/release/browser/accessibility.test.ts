/** axe-core and the size limit, on every page and state. documentation.test.ts covers the documentation. */
import type { Page } from "playwright-core";
import { afterAll, expect, type TestContext, test } from "vitest";
import { must } from "#lib/assert.ts";
import { quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { findViolations } from "./support/accessibility.ts";
import { chromiumFound, closeBrowser, LOADED_BYTES, PAGE_BYTES_MAX, visit } from "./support/browser.ts";
import { tourConsole } from "./support/console-tour.ts";
import { tourNode } from "./support/node-tour.ts";
import { tourService } from "./support/service-tour.ts";
import type { Visitor } from "./support/tour.ts";

afterAll(closeBrowser);

function createInspector(context: TestContext, findings: string[]): Visitor {
  let opened: Page | undefined;
  return {
    async open(url) {
      opened = await visit(context, url);
      return opened;
    },
    async take(name) {
      const page = must(opened, () => "no page is open");
      await page.waitForLoadState();
      const bytes = await page.evaluate<number>(LOADED_BYTES);
      if (bytes >= PAGE_BYTES_MAX) findings.push(`${name} loads ${bytes} bytes`);
      findings.push(...(await findViolations(page)).map((line) => `${name}, ${line}`));
    },
  };
}

test("every page of the service is small, and axe-core finds nothing on it", async (context) => {
  const findings: string[] = [];
  await tourService(createInspector(context, findings));
  expect(findings).toEqual([]);
});

test("every page of the console is small, and axe-core finds nothing on it", async (context) => {
  const findings: string[] = [];
  await tourConsole(createInspector(context, findings));
  expect(findings).toEqual([]);
});

test("an operator signs in, searches, extends, deletes, purges and signs out without JavaScript", async (context) => {
  const states: string[] = [];
  await tourConsole({
    open: (url) => visit(context, url, { javaScriptEnabled: false }),
    take: (name) => Promise.resolve(void states.push(name)),
  });
  expect(states).toEqual(
    expect.arrayContaining(["console-purged", "console-missing", "service-seen-locked"]),
  );
});

test("every page of a node is small, and axe-core finds nothing on it", async (context) => {
  const [lab, [, binary]] = openLab(context, requireBoth(chromiumFound, quorateNode));
  const findings: string[] = [];
  await tourNode(createInspector(context, findings), lab, binary);
  expect(findings).toEqual([]);
});
