import { expect, test } from "vitest";
import { LiveLines } from "#lib/terminal/live-lines.ts";
import { renderScreen } from "#test/support/screen.ts";

test("on a terminal, notes scroll above the live lines, which are redrawn in place", () => {
  let written = "";
  const screen = new LiveLines({ isTTY: true, columns: 8, rows: 3, write: (text) => (written += text) });
  screen.show(["a 1", "b 1"]);
  screen.note("news");
  screen.show(["a 2", "b 2 and more", "beyond the screen"]);
  expect(renderScreen(written)).toEqual(["news", "a 2", "b 2 and"]);
  const before = written;
  screen.show(["a 2", "b 2 and more", "beyond the screen"]);
  expect(written).toBe(before);
  screen.show([]);
  expect(renderScreen(written)).toEqual(["news"]);
});

test("without a terminal, only notes are printed", () => {
  let written = "";
  const screen = new LiveLines({ write: (text) => (written += text) });
  screen.show(["a 1"]);
  screen.note("news");
  expect([screen.isLive, written]).toEqual([false, "news\n"]);
});
