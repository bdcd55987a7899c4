import { expect, test } from "vitest";
import { FirstRequests } from "#discovery/v3/first-request.ts";

test("isFirst is true for the first of each client's two requests, and old clients are evicted", () => {
  const missing = new FirstRequests();
  const asked = ["a", "b", "a", "a", "b"].map((client) => missing.isFirst(client));
  expect(asked).toEqual([true, true, false, true, false]);
  for (let n = 0; n < 1000; n++) missing.isFirst(`other ${n}`);
  expect(missing.isFirst("a")).toBe(true);
  expect(missing.isFirst("other 999")).toBe(false);
});
