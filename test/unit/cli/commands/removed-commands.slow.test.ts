import { expect, test } from "vitest";
import { quorate } from "#test/unit/cli/support/command.ts";

test.each([
  ["gateway start", "etcd gateway"],
  ["grpc-proxy start --endpoints=127.0.0.1:1", "etcd grpc-proxy"],
  ["help grpc-proxy", "etcd grpc-proxy"],
  ["node gateway start", "etcd gateway"],
  ["node grpc-proxy start", "etcd grpc-proxy"],
  ["ctl check perf", "etcdctl check"],
  ["ctl --endpoints 127.0.0.1:1 make-mirror 127.0.0.1:2", "etcdctl make-mirror"],
])("the removed command 'quorate %s' recommends '%s' and exits with 2", async (line, replacement) => {
  expect(await quorate(line.split(" "))).toMatchObject({
    code: 2,
    stdout: "",
    stderr: expect.stringContaining(` was removed; use etcd's own \`${replacement}\``),
  });
});

test("ctl with ETCDCTL_API=2 recommends etcdctl instead of using the v3 API, and exits with 2", async () => {
  expect(await quorate(["ctl", "get", "/key"], { env: { ETCDCTL_API: "2" } })).toMatchObject({
    code: 2,
    stdout: "",
    stderr:
      "quorate: ETCDCTL_API=2 quorate ctl was removed; use etcd's own `ETCDCTL_API=2 etcdctl`, which works with quorate nodes that have --enable-v2\n",
  });
});
