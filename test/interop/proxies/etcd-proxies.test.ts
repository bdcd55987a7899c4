/** etcd's own gRPC proxy and TCP gateway in front of quorate nodes. */
import { expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { both, etcd35, QUORATE, quorateNode } from "#test/support/lab/binaries.ts";
import { etcdctl, startLoner } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { freePort } from "#test/support/ports.ts";
import { scripts, typeScript } from "../v3/etcdctl/session.ts";

test("through etcd grpc-proxy, etcdctl prints the same for a quorate node as for etcd", async (context) => {
  const [lab, [etcd, node]] = openLab(context, both(etcd35, quorateNode));
  const startProxy = async (endpoints: readonly string[]): Promise<string> => {
    const address = `127.0.0.1:${await freePort()}`;
    const flags = [
      `--listen-addr=${address}`,
      `--advertise-client-url=${address}`,
      `--endpoints=${endpoints.join(",")}`,
    ];
    await lab.start("gRPC proxy", etcd.etcd, ["grpc-proxy", "start", ...flags]).says(/started gRPC proxy/);
    return `http://${address}`;
  };
  const streams = must(
    scripts.find(({ name }) => name === "streams"),
    () => "no script streams",
  );
  const [expected, actual] = await Promise.all([
    typeScript(lab, "real", etcd, etcd.etcdctl, streams, startProxy),
    typeScript(lab, "ours", node, etcd.etcdctl, streams, startProxy),
  ]);
  expect(actual).toEqual(expected);
});

test("etcd gateway skips a dead endpoint and forwards both APIs to a quorate node", async (context) => {
  const [lab, [etcd, node]] = openLab(context, both(etcd35, quorateNode));
  const { clientUrl } = await startLoner(lab, node, "m");
  const address = `127.0.0.1:${await freePort()}`;
  const flags = [`--listen-addr=${address}`, `--endpoints=127.0.0.1:${await freePort()},${clientUrl}`];
  await lab
    .start("gateway", etcd.etcd, ["gateway", "start", ...flags])
    .says(/ready to proxy client requests/);

  await etcdctl(lab, etcd, [`http://${address}`], "3", "put", "k", "three");
  await etcdctl(lab, etcd, [`http://${address}`], "2", "--no-sync", "set", "/k", "two");
  expect(await etcdctl(lab, etcd, [clientUrl], "3", "get", "k")).toBe("k\nthree");
  expect(await etcdctl(lab, etcd, [clientUrl], "2", "get", "/k")).toBe("two");
});

test("doctor does not take etcd grpc-proxy for a member that is down", async (context) => {
  const [lab, [etcd, node]] = openLab(context, both(etcd35, quorateNode));
  const { clientUrl } = await startLoner(lab, node, "m");
  const address = `127.0.0.1:${await freePort()}`;
  const flags = [`--listen-addr=${address}`, `--endpoints=${clientUrl}`];
  await lab.start("gRPC proxy", etcd.etcd, ["grpc-proxy", "start", ...flags]).says(/started gRPC proxy/);
  const report = await lab.ok(QUORATE, ["doctor", `http://${address}`]);
  expect(report).toContain("the only endpoint answers");
  expect(report).toContain("a gRPC proxy lists only itself");
});
