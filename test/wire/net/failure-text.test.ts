import { expect, test } from "vitest";
import { InvariantError } from "../../../src/lib/errors.ts";
import { reasonOf } from "../../../src/wire/net/failure-text.ts";

test("the message of what failed, whatever was thrown", () => {
  expect(reasonOf(new Error("connection refused"))).toBe("connection refused");
  expect(reasonOf("so")).toBe("so");
});

test("a mistake of our own is thrown on", () => {
  const mistake = new InvariantError("commit 5 is past the last index 4");
  expect(() => reasonOf(mistake)).toThrow(mistake);
});

test("a member that is refused reads why in etcd's words", () => {
  const alert =
    "0ABC:error:0A000412:SSL routines:ssl3_read_bytes:ssl/tls alert bad certificate:SSL alert number 42\n";
  expect(reasonOf(new Error(alert))).toBe("remote error: tls: bad certificate");
});
