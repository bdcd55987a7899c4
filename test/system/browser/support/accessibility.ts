/** Runs axe-core on a page at phone and desktop width, in light and dark mode. */
import axe from "axe-core";
import type { Page } from "playwright-core";
import { SMALL } from "./legibility.ts";

const DESKTOP = { width: 1280, height: 800 };

/** Preloading would fetch the style sheets again, and count them twice in the page's size. */
const RUN = `axe.run({ preload: false, resultTypes: ["violations"] }).then(({ violations }) =>
  violations.flatMap(({ id, nodes }) => nodes.map(({ html, failureSummary }) => [id, html, failureSummary].join(": "))))`;

/** @returns one line for each violated rule and element, and for a page that scrolls sideways. */
export async function violationsOf(page: Page): Promise<string[]> {
  const original = page.viewportSize() ?? DESKTOP;
  // Unlike a script element, this is exempt from the page's security policy.
  await page.evaluate(axe.source);
  const found: string[] = [];
  for (const viewport of [SMALL, DESKTOP]) {
    await page.setViewportSize(viewport);
    const width = await page.evaluate<number>("document.documentElement.scrollWidth");
    if (width > viewport.width) found.push(`${viewport.width} px: the page is ${width} px wide`);
    for (const colorScheme of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme });
      for (const line of await page.evaluate<string[]>(RUN))
        found.push(`${viewport.width} px, ${colorScheme}: ${line}`);
    }
  }
  await page.setViewportSize(original);
  return found;
}
