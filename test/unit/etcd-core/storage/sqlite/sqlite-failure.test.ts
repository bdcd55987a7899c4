import { expect, test } from "vitest";
import { wrapSqliteError } from "#etcd-core/storage/sqlite/sqlite-failure.ts";

const failed = (code: string): Error => Object.assign(new Error("failed"), { code });

test("a disk-full error gives different advice for a stopped member and a rejected request", () => {
  const full = failed("ENOSPC");
  expect(wrapSqliteError("x.sqlite", full)).toMatchObject({
    code: "disk_full",
    message:
      "v3 database x.sqlite: the disk is full; free space and start again: the missing data is recovered from the log (ENOSPC)",
  });
  expect(wrapSqliteError("x.sqlite", full, "request")).toMatchObject({
    code: "disk_full",
    message: "v3 database x.sqlite: the disk is full; free space and try again: nothing has changed (ENOSPC)",
  });
});

test("an error that the environment did not cause is passed through unchanged", () => {
  const bug = failed("SQLITE_MISUSE");
  expect(wrapSqliteError("x.sqlite", bug)).toBe(bug);
});
