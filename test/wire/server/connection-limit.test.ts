import { expect, test } from "vitest";
import { connectionLimit } from "#wire/server/connection-limit.ts";

const limits = (soft: string): string =>
  `Limit                     Soft Limit           Hard Limit           Units\nMax open files            ${soft}                 1048576              files\n`;

test("what the system allows, less what else is open", () => {
  expect(connectionLimit(limits("1024"))).toBe(874);
  expect(connectionLimit(limits("100"))).toBe(1);
  expect(connectionLimit(limits("unlimited"))).toBe(20_000);
  expect(connectionLimit("")).toBe(20_000);
  expect(connectionLimit()).toBeGreaterThan(0);
});
