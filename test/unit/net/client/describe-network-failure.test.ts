import { expect, test } from "vitest";
import { InvariantError } from "#lib/errors.ts";
import { describeNetworkFailure } from "#net/client/describe-network-failure.ts";

test("describeNetworkFailure returns the message of an Error or a thrown string", () => {
  expect(describeNetworkFailure(new Error("connection refused"))).toBe("connection refused");
  expect(describeNetworkFailure("so")).toBe("so");
});

test("describeNetworkFailure rethrows an InvariantError", () => {
  const mistake = new InvariantError("commit 5 is past the last index 4");
  expect(() => describeNetworkFailure(mistake)).toThrow(mistake);
});

test("describeNetworkFailure reports a TLS alert with etcd's message", () => {
  const alert =
    "0ABC:error:0A000412:SSL routines:ssl3_read_bytes:ssl/tls alert bad certificate:SSL alert number 42\n";
  expect(describeNetworkFailure(new Error(alert))).toBe("remote error: tls: bad certificate");
});
