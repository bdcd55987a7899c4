import { expect, test } from "vitest";
import { divideConnectionLimit, getConnectionLimit } from "#net/server/connection-limit.ts";

const limits = (soft: string): string =>
  `Limit                     Soft Limit           Hard Limit           Units\nMax open files            ${soft}                 1048576              files\n`;

test("the connection limit is the open-file limit less a reserve, or 20,000 if there is none", () => {
  expect(getConnectionLimit(limits("1024"))).toBe(874);
  expect(getConnectionLimit(limits("100"))).toBe(1);
  expect(getConnectionLimit(limits("unlimited"))).toBe(20_000);
  expect(getConnectionLimit("")).toBe(20_000);
  expect(getConnectionLimit()).toBeGreaterThan(0);
});

test("peers or DNS clients get a tenth of the limit and a part of the reserve, and API clients the rest", () => {
  expect(divideConnectionLimit(1000)).toEqual({ main: 900, side: 150 });
  expect(divideConnectionLimit(1)).toEqual({ main: 1, side: 50 });
});
