/** etcd's own gRPC proxy and TCP gateway in front of quorate nodes. */
import { expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { etcd35, QUORATE, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { etcdctl, startSingleMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";
import { runScript, scripts } from "../v3/etcdctl/session.ts";

test("through etcd grpc-proxy, etcdctl prints the same for a quorate node as for etcd", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const startProxy = async (endpoints: readonly string[]): Promise<string> => {
    const address = `127.0.0.1:${await getFreePort()}`;
    const flags = [
      `--listen-addr=${address}`,
      `--advertise-client-url=${address}`,
      `--endpoints=${endpoints.join(",")}`,
    ];
    await lab
      .start("gRPC proxy", etcd.etcd, ["grpc-proxy", "start", ...flags])
      .waitForOutput(/started gRPC proxy/);
    return `http://${address}`;
  };
  const streams = must(
    scripts.find(({ name }) => name === "streams"),
    () => "no script streams",
  );
  const [expected, actual] = await Promise.all([
    runScript(lab, "real", etcd, etcd.etcdctl, streams, startProxy),
    runScript(lab, "ours", node, etcd.etcdctl, streams, startProxy),
  ]);
  expect(actual).toEqual(expected);
});

test("etcd gateway skips a dead endpoint and forwards both APIs to a quorate node", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const { clientUrl } = await startSingleMember(lab, node, "m");
  const address = `127.0.0.1:${await getFreePort()}`;
  const flags = [`--listen-addr=${address}`, `--endpoints=127.0.0.1:${await getFreePort()},${clientUrl}`];
  await lab
    .start("gateway", etcd.etcd, ["gateway", "start", ...flags])
    .waitForOutput(/ready to proxy client requests/);

  await etcdctl(lab, etcd, [`http://${address}`], "3", "put", "k", "three");
  await etcdctl(lab, etcd, [`http://${address}`], "2", "--no-sync", "set", "/k", "two");
  expect(await etcdctl(lab, etcd, [clientUrl], "3", "get", "k")).toBe("k\nthree");
  expect(await etcdctl(lab, etcd, [clientUrl], "2", "get", "/k")).toBe("two");
});

test("doctor does not take etcd grpc-proxy for a member that is down", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const { clientUrl } = await startSingleMember(lab, node, "m");
  const address = `127.0.0.1:${await getFreePort()}`;
  const flags = [`--listen-addr=${address}`, `--endpoints=${clientUrl}`];
  await lab
    .start("gRPC proxy", etcd.etcd, ["grpc-proxy", "start", ...flags])
    .waitForOutput(/started gRPC proxy/);
  const report = await lab.ok(QUORATE, ["doctor", `http://${address}`]);
  expect(report).toContain("the only endpoint answers");
  expect(report).toContain("a gRPC proxy lists only itself");
});
