/** Runs axe-core on a page at phone and desktop width, and in light and dark mode. */
import { readFileSync } from "node:fs";
import type { Page } from "playwright-core";
import { SMALL } from "./legibility.ts";

const DESKTOP = { width: 1280, height: 800 };
const AXE = readFileSync(new URL(import.meta.resolve("axe-core/axe.min.js")), "utf8");

/** The colour rules are the slowest. The width changes no colour, and dark mode changes nothing else. */
const COLOUR_RULES = ["color-contrast", "link-in-text-block"];
const PASSES = [
  [SMALL, "light", { rules: Object.fromEntries(COLOUR_RULES.map((rule) => [rule, { enabled: false }])) }],
  [DESKTOP, "dark", { runOnly: COLOUR_RULES }],
  [DESKTOP, "light", {}],
] as const;

/** Preloading would fetch the style sheets again, and count them twice in the page's size. */
const run = (options: object): string =>
  `axe.run(${JSON.stringify({ ...options, preload: false, resultTypes: ["violations"] })}).then(({ violations }) =>
    violations.flatMap(({ id, nodes }) => nodes.map(({ html, failureSummary }) => [id, html, failureSummary].join(": "))))`;

/** Returns one line for each violated rule and element, and one for a page that scrolls sideways. */
export async function findViolations(page: Page): Promise<string[]> {
  const original = page.viewportSize() ?? DESKTOP;
  // Unlike a script element, this is exempt from the page's security policy.
  await page.evaluate(AXE);
  const found: string[] = [];
  for (const [viewport, colorScheme, options] of PASSES) {
    await page.setViewportSize(viewport);
    await page.emulateMedia({ colorScheme });
    const width = await page.evaluate<number>("document.documentElement.scrollWidth");
    const lines = await page.evaluate<string[]>(run(options));
    if (width > viewport.width) lines.push(`the page is ${width} px wide`);
    found.push(...lines.map((line) => `${viewport.width} px, ${colorScheme}: ${line}`));
  }
  await page.setViewportSize(original);
  return found;
}
