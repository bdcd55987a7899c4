import { expect, test } from "vitest";
import { sqliteFailure } from "#node/storage/backend/sqlite-failure.ts";

const failed = (code: string): Error => Object.assign(new Error("failed"), { code });

test("a full disk says what to do next: a member stops by it, a request is refused", () => {
  const full = failed("ENOSPC");
  expect(sqliteFailure("x.sqlite", full)).toMatchObject({
    code: "disk_full",
    message:
      "v3 database x.sqlite: the disk is full; free space and start again: the missing data is recovered from the log (ENOSPC)",
  });
  expect(sqliteFailure("x.sqlite", full, "request")).toMatchObject({
    code: "disk_full",
    message: "v3 database x.sqlite: the disk is full; free space and try again: nothing has changed (ENOSPC)",
  });
});

test("what is not the machine's doing stays as it is", () => {
  const bug = failed("SQLITE_MISUSE");
  expect(sqliteFailure("x.sqlite", bug)).toBe(bug);
});
