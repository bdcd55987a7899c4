import { expect, test } from "vitest";
import { openLiveLines } from "#lib/terminal/live-lines.ts";
import { renderScreen } from "#test/support/screen.ts";

test("on a terminal, notes scroll above the live lines, which are redrawn in place", async () => {
  let written = "";
  const screen = await openLiveLines({
    isTTY: true,
    columns: 8,
    rows: 4,
    write: (text) => (written += text),
  });
  screen.show(["a 1", "b 1"]);
  screen.note("a note is never wrapped");
  screen.show(["too high", "a 2", "b 2 and more"]);
  expect(renderScreen(written)).toEqual(["a note is never wrapped", "a 2", "b 2 and ", "more"]);
  const before = written;
  screen.show(["too high", "a 2", "b 2 and more"]);
  expect(written).toBe(before);
  screen.show([]);
  expect(renderScreen(written)).toEqual(["a note is never wrapped"]);
});

test("without a terminal, only notes are printed", async () => {
  let written = "";
  const screen = await openLiveLines({ write: (text) => (written += text) });
  screen.show(["a 1"]);
  screen.note("news");
  expect([screen.isLive, written]).toEqual([false, "news\n"]);
});
