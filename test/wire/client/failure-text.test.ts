import { expect, test } from "vitest";
import { InvariantError } from "#lib/errors.ts";
import { failureText } from "#wire/client/failure-text.ts";

test("failureText returns the message of an Error or a thrown string", () => {
  expect(failureText(new Error("connection refused"))).toBe("connection refused");
  expect(failureText("so")).toBe("so");
});

test("failureText rethrows an InvariantError", () => {
  const mistake = new InvariantError("commit 5 is past the last index 4");
  expect(() => failureText(mistake)).toThrow(mistake);
});

test("failureText reports a TLS alert with etcd's message", () => {
  const alert =
    "0ABC:error:0A000412:SSL routines:ssl3_read_bytes:ssl/tls alert bad certificate:SSL alert number 42\n";
  expect(failureText(new Error(alert))).toBe("remote error: tls: bad certificate");
});
