import { expect, test } from "vitest";
import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";

const all = Object.values(RPC_ERRORS);

test("every RPC error has a unique message, since clients compare messages", () => {
  const texts = all.map(({ message }) => message);
  expect(texts).toEqual([...new Set(texts)]);
});

test("every RPC error is an RpcError with a code other than OK", () => {
  expect(all.filter(({ code }) => code === Code.ok)).toEqual([]);
  expect(all.every((error) => error instanceof RpcError)).toBe(true);
});

test("RPC error messages have the prefixes that clients match", () => {
  expect(RPC_ERRORS.compacted.message).toBe("etcdserver: mvcc: required revision has been compacted");
  expect(RPC_ERRORS.maintenancePermissionDenied.message).toBe("auth: permission denied");
});
