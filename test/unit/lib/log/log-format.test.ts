import * as fc from "fast-check";
import { afterEach, expect, test, vi } from "vitest";
import { selectLineFormat } from "#lib/log/log-format.ts";
import { LOG_FORMATS } from "#lib/log/log-format-flag.ts";
import { createPrettyFormat } from "#lib/log/pretty-line.ts";
import { formatLogLine } from "#test/support/format-log-line.ts";

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

const TERMINAL = { isTTY: true };
const maskTime = (line: string): string => line.replace(/^\d\d:\d\d:\d\d /, "TIME ");

test.each([
  ["auto", true, /^\S+ hello n=1\n$/],
  ["auto", false, /^\{"level":"info".*"n":1\}\n$/],
  ["pretty", false, /^\S+ hello n=1\n$/],
  ["json", true, /^\{"level":"info".*"n":1\}\n$/],
  ["console", true, /^\S+\tinfo\tmain\thello\t\{"n":1\}\n$/],
] as const)("--log-format %s, with isTTY %s, prints %s", (format, isTTY, expected) => {
  vi.stubEnv("NO_COLOR", "1");
  expect(formatLogLine(selectLineFormat(format, { isTTY }), "info", "hello", { n: 1 })).toMatch(expected);
});

test.each([
  [true, "", "xterm", true],
  [true, "1", "xterm", false],
  [true, "", "dumb", false],
  [false, "", "xterm", false],
])("with isTTY %s, NO_COLOR=%s and TERM=%s, colour is %s", (isTTY, noColor, term, hasColor) => {
  vi.stubEnv("NO_COLOR", noColor);
  vi.stubEnv("TERM", term);
  expect(formatLogLine(selectLineFormat("pretty", { isTTY }), "warn", "x").includes("\u001b[33mWARN")).toBe(
    hasColor,
  );
});

test("a readable line has a level unless it is info, quotes values with spaces, and indents an error's lines", () => {
  const fields = {
    error: new Error("one\ntwo"),
    id: 7n,
    urls: ["a", "b"],
    why: "a b",
    none: undefined,
    until: new Date(0),
    at: { x: 1 },
  };
  expect(maskTime(formatLogLine(createPrettyFormat({ hasColor: false }), "error", "failed", fields))).toBe(
    'TIME ERROR failed: one id=7 urls=a,b why="a b" until=1970-01-01T00:00:00.000Z at="{\\"x\\":1}"\n           two\n',
  );
});

const hostile = fc.string({
  unit: fc.constantFrom(
    ...'\n\r\t\0\u001b\u007f\u0085\u009b\u2028\u202e\u2066\u061c\u{e0041}\ud800 "a'.split(/(?:)/u),
  ),
});

test.each(LOG_FORMATS)(
  "on a terminal, no text forges a line or an escape in the format %s",
  async (format) => {
    vi.stubEnv("NO_COLOR", "1");
    await fc.assert(
      fc.property(hostile, (text) => {
        const fields = { error: text, hint: text, [`k${text}`]: text, list: [text], nested: { text } };
        const line = formatLogLine(selectLineFormat(format, TERMINAL), "warn", text, fields);
        const columns = format === "console" ? line.split("\t") : [line.replaceAll("\n           ", "")];
        expect(columns.length).toBe(format === "console" ? 5 : 1);
        expect(columns.join("")).toMatch(/^[ -~]*\n$/);
      }),
    );
  },
);

test("JSON that is escaped for a terminal keeps its values", async () => {
  const line = selectLineFormat("json", TERMINAL);
  await fc.assert(
    fc.property(hostile, (msg) => {
      expect(JSON.parse(formatLogLine(line, "info", msg))).toMatchObject({ msg });
    }),
  );
});

test("a repeated warning is printed every 30 seconds, or after a different message", () => {
  const clock = vi.spyOn(performance, "now").mockReturnValue(0);
  const line = createPrettyFormat({ hasColor: false });
  const warns = (msg: string): boolean => formatLogLine(line, "warn", msg) !== "";
  expect(["a", "b", "a", "b"].map(warns)).toEqual([true, true, false, false]);
  clock.mockReturnValue(30_000);
  expect(["a", "a"].map(warns)).toEqual([true, false]);
  formatLogLine(line, "info", "recovered");
  expect(warns("a")).toBe(true);
});

test("the debug level also shows the lines that the readable format hides", () => {
  let isDebug = false;
  const line = createPrettyFormat({ hasColor: false, wording: () => "hidden", isDebug: () => isDebug });
  expect(formatLogLine(line, "info", "detail")).toBe("");
  isDebug = true;
  expect(maskTime(formatLogLine(line, "info", "detail"))).toBe("TIME detail\n");
});
