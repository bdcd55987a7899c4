/**
 * Runs each section of `docs/operating.md` in isolation. The sections are split over test files, which run in parallel.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { typeDocument } from "../support/typist.ts";

const page = readFileSync(join(import.meta.dirname, "../../../docs/operating.md"), "utf8");
const [, shortcuts = "", ...sections] = page
  .split(/^## /m)
  .filter((section, index) => index === 0 || section.includes("```console"));

/** Declares a test for every `parts`-th section, starting at the zero-based `part`. */
export function typePage(part: number, parts: number): void {
  const named = sections
    .filter((_, at) => at % parts === part)
    .map((text) => ({ title: text.slice(0, text.indexOf("\n")), text }));

  test.concurrent.for(named)("$title", async ({ text }, context) => {
    expect(await typeDocument(context, shortcuts + text)).toBeUndefined();
  });
}
