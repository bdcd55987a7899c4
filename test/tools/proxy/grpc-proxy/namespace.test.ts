import { expect, test } from "vitest";
import { bytesOfLatin1, latin1Of } from "../../../../src/lib/latin1.ts";
import { Namespace } from "../../../../src/tools/proxy/grpc-proxy/namespace.ts";
import { newEvent, newKeyValue } from "../../../../src/wire/proto/gen/kv.ts";
import * as rpc from "../../../../src/wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "../../../../src/wire/proto/rpc-error.ts";

const bytes = bytesOfLatin1;
const shown = ({ key, rangeEnd }: { key: Uint8Array; rangeEnd: Uint8Array }): string =>
  `${latin1Of(key)} ${latin1Of(rangeEnd)}`;
const range = (key: string, end = ""): rpc.RangeRequest =>
  rpc.newRangeRequest({ key: bytes(key), rangeEnd: bytes(end), limit: 3 });

test.each([
  ["p/", "a", "", "p/a "],
  ["p/", "a", "b", "p/a p/b"],
  ["p/", "a", "\0", "p/a p0"],
  ["p\xff\xff", "a", "\0", "p\xff\xffa q"],
  ["\xff", "a", "\0", "\xffa \0"],
])("in %j, %j to %j is %j", (prefix, key, end, expected) => {
  const asked = new Namespace(prefix).range(range(key, end));
  expect(shown(asked)).toBe(expected);
  expect(asked.limit).toBe(3);
});

test("an empty key is not that of the prefix itself", () => {
  const namespace = new Namespace("p");
  expect(() => namespace.range(range(""))).toThrow(RPC_ERRORS.emptyKey);
  expect(() => namespace.put(rpc.newPutRequest())).toThrow(RPC_ERRORS.emptyKey);
  const requestDeleteRange = rpc.newDeleteRangeRequest();
  const success = [rpc.newRequestOp({ requestDeleteRange })];
  expect(() => namespace.txn(rpc.newTxnRequest({ success }))).toThrow(RPC_ERRORS.emptyKey);
});

test("transactions are in it at every depth, there and back", () => {
  const namespace = new Namespace("p/");
  const requestPut = rpc.newPutRequest({ key: bytes("k") });
  const inner = rpc.newTxnRequest({ failure: [rpc.newRequestOp({ requestPut })] });
  const asked = namespace.txn(
    rpc.newTxnRequest({
      compare: [rpc.newCompare({ key: bytes("c") })],
      success: [rpc.newRequestOp({ requestTxn: inner })],
    }),
  );
  expect(asked.compare.map(shown)).toEqual(["p/c "]);
  const put = asked.success[0]?.requestTxn?.failure[0]?.requestPut;
  expect(put && latin1Of(put.key)).toBe("p/k");

  const kvs = [newKeyValue({ key: bytes("p/k"), value: bytes("v") })];
  const responseRange = rpc.newRangeResponse({ kvs });
  const responseTxn = rpc.newTxnResponse({ responses: [rpc.newResponseOp({ responseRange })] });
  const done = namespace.txnDone(rpc.newTxnResponse({ responses: [rpc.newResponseOp({ responseTxn })] }));
  expect(done.responses[0]?.responseTxn?.responses[0]?.responseRange?.kvs).toEqual([
    newKeyValue({ key: bytes("k"), value: bytes("v") }),
  ]);
});

test("nobody sees the prefix", () => {
  const namespace = new Namespace("p/");
  const kv = newKeyValue({ key: bytes("p/k") });
  const bare = newKeyValue({ key: bytes("k") });
  expect(namespace.putDone(rpc.newPutResponse({ prevKv: kv })).prevKv).toEqual(bare);
  expect(namespace.deleted(rpc.newDeleteRangeResponse({ prevKvs: [kv] })).prevKvs).toEqual([bare]);
  expect(namespace.event(newEvent({ kv, prevKv: kv }))).toEqual(newEvent({ kv: bare, prevKv: bare }));
  const keys = [bytes("p/k"), bytes("other")];
  const lease = namespace.leaseKeys(rpc.newLeaseTimeToLiveResponse({ keys }));
  expect(lease.keys.map((key) => latin1Of(key))).toEqual(["k"]);
});
