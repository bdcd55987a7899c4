/**
 * `node scripts/screenshots.ts` retakes the pictures in docs/images with Chromium. `node scripts/screenshots.ts FOLDER` also saves
 * every page and state there: at desktop and phone width, light and dark, and all four on one contact sheet.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium } from "playwright-core";
import { tourConsole } from "#test/release/browser/support/console-tour.ts";
import { tourNode } from "#test/release/browser/support/node-tour.ts";
import { tourService } from "#test/release/browser/support/service-tour.ts";
import { findProgram, quorateNode } from "#test/support/lab/binaries.ts";
import { Lab } from "#test/support/lab/lab.ts";

const [folder] = process.argv.slice(2);
if (folder?.startsWith("-") === true) {
  process.stderr.write("Usage: node scripts/screenshots.ts [FOLDER]\n");
  process.exit(2);
}

const DOCS_FOLDER = join(import.meta.dirname, "../docs/images");
/** The pictures that the documentation uses, each with the last element that it shows. */
const IN_DOCS: Readonly<Record<string, string>> = {
  "service-forming": "#members",
  "node-status": "#load",
};
const SCREENS = { desktop: { width: 920, height: 500 }, phone: { width: 375, height: 667 } };
/** The images are committed, so they must stay small. */
const BYTES_MAX = 100_000;

const chromiumFound = findProgram("chromium");
if (chromiumFound.type === "missing") throw new Error(chromiumFound.reason);
if (quorateNode.type === "missing") throw new Error(quorateNode.reason);
// Disabling subpixel antialiasing halves the size of an image.
const args = ["--no-sandbox", "--disable-gpu", "--disable-lcd-text"];
const browser = await chromium.launch({ executablePath: chromiumFound.value, args });
const page = await browser.newPage();
const sheet = await browser.newPage();

async function take(name: string): Promise<void> {
  await page.getByText("Live updates are off").waitFor({ state: "detached" });
  const last = IN_DOCS[name];
  if (last !== undefined) await saveForDocs(name, last);
  if (folder !== undefined) await saveVariants(name, folder);
  if (last !== undefined || folder !== undefined) process.stdout.write(`${name}\n`);
}

async function saveForDocs(name: string, last: string): Promise<void> {
  await page.setViewportSize(SCREENS.desktop);
  await page.emulateMedia({ colorScheme: "light" });
  const box = await page.locator(last).boundingBox();
  if (box === null) throw new Error(`${name} does not show ${last}`);
  const clip = { x: 0, y: 0, width: SCREENS.desktop.width, height: box.y + box.height + 26 };
  const image = await page.screenshot({ fullPage: true, clip });
  if (image.length > BYTES_MAX)
    throw new Error(`${name}.png has more than ${BYTES_MAX} bytes: show less of the page`);
  writeFileSync(join(DOCS_FOLDER, `${name}.png`), image);
}

async function saveVariants(name: string, into: string): Promise<void> {
  mkdirSync(join(into, "sheets"), { recursive: true });
  let images = "";
  for (const [screen, size] of Object.entries(SCREENS)) {
    await page.setViewportSize(size);
    for (const colorScheme of ["light", "dark"] as const) {
      await page.emulateMedia({ colorScheme });
      const image = await page.screenshot({
        path: join(into, `${name}-${screen}-${colorScheme}.png`),
        fullPage: true,
      });
      images += `<img src="data:image/png;base64,${image.toString("base64")}">`;
    }
  }
  await sheet.setContent(
    `<body style="display: flex; align-items: start; gap: 8px; background: gray">${images}`,
  );
  await sheet.screenshot({ path: join(into, "sheets", `${name}.png`), fullPage: true });
}

const open = async (url: string): Promise<typeof page> => {
  await page.goto(url);
  return page;
};

const nodes = new Lab();
try {
  await tourService({ open, take });
  await tourConsole({ open, take });
  // Enough load to fill the charts.
  await tourNode({ open, take }, nodes, quorateNode.value, async (call) => {
    for (let at = 0; at < 300; at++) {
      await call("kv/put", { key: btoa(`/registry/events/${at}`), value: btoa("x".repeat(500 + at * 20)) });
      if (at % 110 < 85) await call("kv/range", { key: btoa("/registry/health") });
      await sleep(Math.round(60 + 30 * Math.sin(at / 15)));
    }
  });
} finally {
  await nodes.close();
  await browser.close();
}
