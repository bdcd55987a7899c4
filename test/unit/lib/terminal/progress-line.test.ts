import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { openLiveLines } from "#lib/terminal/live-lines.ts";
import { ProgressLine } from "#lib/terminal/progress-line.ts";
import { renderScreen } from "#test/support/screen.ts";

let written = "";
const write = (text: string): void => {
  written += text;
};

beforeEach(() => {
  written = "";
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

test("without a terminal, progress is printed as whole lines, and only when it changes", async () => {
  const line = new ProgressLine(await openLiveLines({ write }));
  line.show("1 of 3");
  line.show("1 of 3");
  line.note("connection refused");
  line.show("2 of 3");
  vi.advanceTimersByTime(60_000);
  line.end();
  expect(written).toBe("quorate: 1 of 3\nquorate: connection refused\nquorate: 2 of 3\n");
});

describe("on a terminal", () => {
  const terminal = { isTTY: true, columns: 30, write };

  test("the progress line is rewritten with the elapsed time, and erased at the end", async () => {
    const line = new ProgressLine(await openLiveLines(terminal));
    line.show("1 of 3");
    vi.advanceTimersByTime(2000);
    line.show("1 of 3");
    expect(renderScreen(written)).toEqual(["quorate: 1 of 3 (2s)"]);
    line.show("2 of 3");
    expect(renderScreen(written)).toEqual(["quorate: 2 of 3"]);
    line.end();
    vi.advanceTimersByTime(5000);
    expect(renderScreen(written)).toEqual([]);
  });

  test("a note is printed above the progress line", async () => {
    const line = new ProgressLine(await openLiveLines(terminal));
    line.show("1 of 3");
    line.note("refused");
    expect(renderScreen(written)).toEqual(["quorate: refused", "quorate: 1 of 3"]);
    line.end();
    expect(renderScreen(written)).toEqual(["quorate: refused"]);
  });

  test.each([
    [30, [30, 30, 30, 19]],
    // A terminal that does not know its size reports 0.
    [0, [80, 29]],
  ])("with %d columns, a long status is wrapped, and erased completely", async (columns, lengths) => {
    const line = new ProgressLine(await openLiveLines({ ...terminal, columns, rows: 0 }));
    line.show("x".repeat(100));
    expect(renderScreen(written).map(({ length }) => length)).toEqual(lengths);
    line.end();
    expect(renderScreen(written)).toEqual([]);
  });
});
