import { expect, test } from "vitest";
import { EnvironmentError, InvariantError, RefusedError, UsageError, unwrapSuppressed } from "#lib/errors.ts";

test("every error has the name of its class, its code and its cause", () => {
  const cause = new Error("ENOSPC");
  expect(new EnvironmentError("disk_full", "no space", { cause })).toMatchObject({
    name: "EnvironmentError",
    code: "disk_full",
    message: "no space",
    cause,
  });
  expect(new InvariantError("x").name).toBe("InvariantError");
  expect(new RefusedError("name_taken", "x")).toMatchObject({ name: "RefusedError", code: "name_taken" });
});

test("UsageError is a RefusedError, and EnvironmentError and InvariantError are not", () => {
  const usage = new UsageError("x");
  expect(usage).toBeInstanceOf(RefusedError);
  expect(usage).toMatchObject({ name: "UsageError", code: "usage" });
  expect(new EnvironmentError("disk_error", "x")).not.toBeInstanceOf(RefusedError);
  expect(new InvariantError("x")).not.toBeInstanceOf(RefusedError);
});

test("unwrapSuppressed returns the first failure, however many releases fail after it", async () => {
  const first = new EnvironmentError("disk_full", "no space");
  const failToRelease = (): Promise<void> => Promise.reject(new Error("EROFS"));
  const work = async (): Promise<void> => {
    await using resources = new AsyncDisposableStack();
    resources.defer(failToRelease);
    resources.defer(failToRelease);
    throw first;
  };
  await expect(work()).rejects.toBeInstanceOf(SuppressedError);
  expect(await work().catch(unwrapSuppressed)).toBe(first);
  expect(unwrapSuppressed(first)).toBe(first);
});
