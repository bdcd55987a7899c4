import { expect, test } from "vitest";
import { parseConnectionName } from "#discovery/v3/kv.ts";

test("a missing, empty or overlong header names no connection, so two such requests never count as one retry", () => {
  const names = [undefined, "", "x".repeat(129), "x".repeat(128)].map((header) =>
    parseConnectionName(header),
  );
  expect(names).toEqual([undefined, undefined, undefined, "x".repeat(128)]);
});
