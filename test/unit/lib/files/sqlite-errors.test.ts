import { expect, test } from "vitest";
import { explainSqliteError } from "#lib/files/sqlite-errors.ts";

test.for([
  ["SQLITE_FULL", "disk_full"],
  ["SQLITE_IOERR_SHMSIZE", "disk_full"],
  ["SQLITE_IOERR_FSYNC", "disk_error"],
])("%s is explained as %s", ([code, expected]) => {
  const error = Object.assign(new Error("failed"), { code });
  const advice = { diskFull: { code: "disk_full" }, io: { code: "disk_error" } } as const;
  expect(explainSqliteError(error, advice)?.code).toBe(expected);
});
