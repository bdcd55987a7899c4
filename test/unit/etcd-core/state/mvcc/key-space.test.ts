/** Tests of the keyspace as a whole. against-model.test.ts compares its responses with a model. */

import { describe, expect, test } from "vitest";
import { decodeMessage } from "#etcd-api/proto/codec.ts";
import { KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { KeySpace } from "#etcd-core/state/mvcc/key-space.ts";
import { NEVER_COMPACTED } from "#etcd-core/state/mvcc/key-store.ts";
import { encodeRevisionKey } from "#etcd-core/storage/revision-key.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";
import { PlainLeases } from "./support/leases.ts";
import { buildDelete, buildPut, buildRange } from "./support/requests.ts";

const LEASE = 7n;
const leases = (): PlainLeases => new PlainLeases(new Set([LEASE]));

test("a new keyspace is at revision 1, with no keys and no compaction", () => {
  const space = runToEnd(KeySpace.openInSteps(new MemoryBackend(), leases()));
  expect([space.revision, space.compactRevision, space.finishedCompactRevision, space.keyCount]).toEqual([
    1,
    NEVER_COMPACTED,
    NEVER_COMPACTED,
    0,
  ]);
  expect(space.compactSlice()).toBe(false);
});

describe("a put outside a transaction", () => {
  test("reports a missing lease before the missing key of ignoreValue", () => {
    const space = runToEnd(KeySpace.openInSteps(new MemoryBackend(), leases()));
    expect(() => space.put(buildPut("a", "", { lease: 8n, ignoreValue: true }))).toThrow(
      RPC_ERRORS.leaseNotFound,
    );
    expect(() => space.put(buildPut("a", "", { lease: LEASE, ignoreValue: true }))).toThrow(
      RPC_ERRORS.keyNotFound,
    );
    expect(space.revision).toBe(1);
  });

  test("copies the request's bytes", () => {
    const backend = new MemoryBackend();
    const space = runToEnd(KeySpace.openInSteps(backend, leases()));
    const request = buildPut("key", "value");
    space.put(request);
    request.key.fill(0);
    request.value.fill(0);
    const [stored] = backend.revisions(0);
    expect(decodeMessage(KeyValueSchema, stored?.value ?? new Uint8Array(0))).toMatchObject(
      decodeMessage(KeyValueSchema, encodeAsStored("key", "value") ?? new Uint8Array(0)),
    );
  });
});

function encodeAsStored(key: string, value: string): Uint8Array | undefined {
  const backend = new MemoryBackend();
  runToEnd(KeySpace.openInSteps(backend, leases())).put(buildPut(key, value));
  return backend.getRevision(2, 0);
}

describe("leases", () => {
  test("a key moves to its new lease, and is detached by a put without a lease or by a delete", () => {
    const all = new PlainLeases(new Set([LEASE, 8n]));
    const space = runToEnd(KeySpace.openInSteps(new MemoryBackend(), all));
    space.put(buildPut("a", "", { lease: LEASE }));
    space.put(buildPut("b", "", { lease: LEASE }));
    expect(all.leaseByKey).toEqual(
      new Map([
        ["a", LEASE],
        ["b", LEASE],
      ]),
    );
    space.put(buildPut("a", "", { lease: 8n }));
    expect(all.leaseByKey.get("a")).toBe(8n);
    space.put(buildPut("a"));
    space.deleteRange(buildDelete("b"));
    expect(all.leaseByKey.size).toBe(0);
  });

  test("a lease's keys are deleted in key order in one revision, or in none if all are gone", () => {
    const backend = new MemoryBackend();
    const space = runToEnd(KeySpace.openInSteps(backend, leases()));
    for (const key of ["b", "a", "c"]) space.put(buildPut(key, "", { lease: LEASE }));
    space.deleteRange(buildDelete("c"));
    space.deleteKeys(["c", "b", "a"]);
    expect(space.revision).toBe(6);
    const deleted = [...backend.revisions(6)].map(({ main, sub, value }) => [
      main,
      sub,
      String.fromCharCode(value[2] ?? 0),
    ]);
    expect(deleted).toEqual([
      [6, 0, "a"],
      [6, 1, "b"],
    ]);
    space.deleteKeys(["a", "b"]);
    expect(space.revision).toBe(6);
  });

  test("a key whose lease no longer exists is still loaded", () => {
    const backend = new MemoryBackend();
    runToEnd(KeySpace.openInSteps(backend, leases())).put(buildPut("a", "", { lease: LEASE }));
    const none = new PlainLeases(new Set());
    expect(runToEnd(KeySpace.openInSteps(backend, none)).keyCount).toBe(1);
    expect(none.leaseByKey.size).toBe(0);
  });
});

test("a large keyspace is loaded in slices", () => {
  const backend = new MemoryBackend();
  const space = runToEnd(KeySpace.openInSteps(backend, leases()));
  for (let at = 0; at < 10_000; at += 1) space.put(buildPut(String(at % 3000), String(at)));
  const opening = KeySpace.openInSteps(backend, leases());
  let slices = 0;
  let next = opening.next();
  for (; next.done !== true; next = opening.next()) slices += 1;
  expect(slices).toBeGreaterThan(2);
  const all = buildRange("\0", "\0");
  expect(next.value.range(all)).toEqual(space.range(all));
  expect(next.value.revision).toBe(10_001);
});

test("the marker revision of `snapshot restore --bump-revision` is not visible as a key", () => {
  const backend = new MemoryBackend();
  runToEnd(KeySpace.openInSteps(backend, leases())).put(buildPut("a"));
  backend.putRevision(1002, 0, false, new Uint8Array(0));
  backend.put("meta", "scheduledCompactRev", encodeRevisionKey(1002, 0, false));
  const space = runToEnd(KeySpace.openInSteps(backend, leases()));
  expect([space.revision, space.compactRevision]).toEqual([1002, 1002]);
  while (space.compactSlice());
  expect(space.range(buildRange("\0", "\0")).count).toBe(1n);
  expect(space.put(buildPut("a")).header?.revision).toBe(1003n);
});

test("a range throws if the backend lacks a revision that the index has", () => {
  const backend = new MemoryBackend();
  const space = runToEnd(KeySpace.openInSteps(backend, leases()));
  space.put(buildPut("a"));
  backend.deleteRevisions([{ main: 2, sub: 0 }]);
  expect(() => space.range(buildRange("a"))).toThrow("the backend has no revision 2/0, which the index has");
});

test("the keyspace counts the revisions that compactions have deleted", () => {
  const space = runToEnd(KeySpace.openInSteps(new MemoryBackend(), leases()));
  for (const key of ["a", "a", "a", "b"]) space.put(buildPut(key));
  space.compact(space.revision);
  while (space.compactSlice());
  expect(space.compactedCount).toBe(2);
});
