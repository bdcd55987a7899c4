import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { ProgressLine } from "#lib/terminal/progress-line.ts";

const ERASE = "\r\u001b[K";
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

test("without a terminal, progress is printed as whole lines, and only when it changes", () => {
  const line = new ProgressLine({ write }, () => 0);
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

  test("the progress line is rewritten with the elapsed time, and erased at the end", () => {
    const line = new ProgressLine(terminal, () => Date.now());
    line.show("1 of 3");
    line.show("1 of 3");
    vi.advanceTimersByTime(2000);
    line.show("2 of 3");
    line.end();
    vi.advanceTimersByTime(5000);
    expect(written).toBe(
      `${ERASE}quorate: 1 of 3${ERASE}quorate: 1 of 3 (1s)${ERASE}quorate: 1 of 3 (2s)${ERASE}quorate: 2 of 3${ERASE}`,
    );
  });

  test("a note is printed above the progress line", () => {
    const line = new ProgressLine(terminal, () => Date.now());
    line.show("1 of 3");
    line.note("refused");
    line.end();
    expect(written).toBe(`${ERASE}quorate: 1 of 3${ERASE}quorate: refused\n${ERASE}quorate: 1 of 3${ERASE}`);
  });

  test.each([
    [30, 20],
    // A terminal that does not know its width reports 0.
    [0, 70],
  ])("with %d columns, the progress text is cut to %d characters", (columns, length) => {
    const line = new ProgressLine({ ...terminal, columns }, () => Date.now());
    line.show("x".repeat(100));
    line.end();
    expect(written).toBe(`${ERASE}quorate: ${"x".repeat(length)}${ERASE}`);
  });
});
