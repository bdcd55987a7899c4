import { expect, test } from "vitest";
import { Code, RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";

const all = Object.values(RPC_ERRORS);

test("a text stands for one refusal, so that a client that compares it is right", () => {
  const texts = all.map(({ message }) => message);
  expect(texts).toEqual([...new Set(texts)]);
});

test("every refusal has a code that says that something went wrong", () => {
  expect(all.filter(({ code }) => code === Code.ok)).toEqual([]);
  expect(all.every((error) => error instanceof RpcError)).toBe(true);
});

test("texts of the state machines begin as clients look for it", () => {
  expect(RPC_ERRORS.compacted.message).toBe("etcdserver: mvcc: required revision has been compacted");
  expect(RPC_ERRORS.maintenancePermissionDenied.message).toBe("auth: permission denied");
});
