/**
 * Checks that a page has a contrast of at least 4.5 to 1 in light and dark mode (WCAG 2.2 §1.4.3, level AA), and needs
 * no horizontal scrolling on a small screen (§1.4.10).
 */
import type { Page } from "playwright-core";

/** Runs in the page. Backgrounds are plain colours, so the nearest ancestor that has one decides. */
const FAINT = `(() => {
  const parts = (colour) => colour.match(/[\\d.]+/g).map(Number);
  const luminance = (colour) => {
    const [r, g, b] = parts(colour).map((part) => {
      const share = part / 255;
      return share <= 0.04045 ? share / 12.92 : ((share + 0.055) / 1.055) ** 2.4;
    });
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  };
  const behind = (element) => {
    const colour = getComputedStyle(element).backgroundColor;
    return parts(colour)[3] === 0 && element.parentElement ? behind(element.parentElement) : colour;
  };
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  const seen = [];
  while (texts.nextNode()) {
    const text = texts.currentNode.textContent.trim();
    const element = texts.currentNode.parentElement;
    if (text === "" || !element.checkVisibility()) continue;
    const [a, b] = [luminance(getComputedStyle(element).color), luminance(behind(element))];
    const ratio = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
    seen.push({ text, ratio });
  }
  return { background: behind(document.body), texts: seen.length, faint: seen.filter(({ ratio }) => ratio < 4.5) };
})()`;

interface Painted {
  readonly background: string;
  readonly texts: number;
  readonly faint: readonly unknown[];
}

export const SMALL = { width: 320, height: 640 };

/** Returns the texts that are too faint in either colour scheme, and the width of the page. */
export async function measureLegibility(page: Page): Promise<{ faint: readonly unknown[]; width: number }> {
  const painted: Painted[] = [];
  for (const colorScheme of ["light", "dark"] as const) {
    await page.emulateMedia({ colorScheme });
    painted.push(await page.evaluate<Painted>(FAINT));
  }
  if (new Set(painted.map(({ background }) => background)).size < 2)
    throw new Error("the night looks like the day");
  if (painted.some(({ texts }) => texts < 5)) throw new Error("there is hardly any text");
  const width = await page.evaluate<number>("document.documentElement.scrollWidth");
  return { faint: painted.flatMap(({ faint }) => faint), width };
}
