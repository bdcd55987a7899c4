// A test suite with an etcd of its own. One cluster serves the whole file, and each test starts without keys.
import { Etcd3 } from "etcd3";
import { startCluster } from "quorate";
import { beforeAll, beforeEach, expect, test } from "vitest";

let etcd: Etcd3;

beforeAll(async () => {
  const cluster = await startCluster();
  etcd = new Etcd3({ hosts: cluster.endpoints });
  // vitest calls this function after the last test.
  return async () => {
    etcd.close();
    await cluster.stop();
  };
}, 120_000);

beforeEach(async () => {
  await etcd.delete().all();
});

test("a stored value can be read back", async () => {
  await etcd.put("greeting").value("hello");
  expect(await etcd.getAll().strings()).toEqual({ greeting: "hello" });
});

test("only one of two clients can claim a name", async () => {
  const claim = (owner: string) =>
    etcd.if("names/alice", "Create", "==", 0).then(etcd.put("names/alice").value(owner)).commit();
  const results = await Promise.all([claim("first"), claim("second")]);
  expect(results.filter(({ succeeded }) => succeeded)).toHaveLength(1);
});

test("a key disappears when its lease is revoked", async () => {
  const lease = etcd.lease(60);
  await lease.put("workers/1").value("alive");
  await lease.revoke();
  expect(await etcd.get("workers/1").string()).toBeNull();
});
