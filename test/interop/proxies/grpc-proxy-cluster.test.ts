/** The gRPC proxy in front of clusters whose members and other proxies come and go. */
import { expect, test } from "vitest";
import { both, etcd35, quorateNode } from "#test/support/lab/binaries.ts";
import { Cluster } from "#test/support/lab/cluster.ts";
import { etcdctl, startLoner } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { startGrpcProxy } from "#test/support/lab/grpc-proxy.ts";
import { openLab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";

test("proxies find each other, ours and etcd's, and clients learn of all of them", async (context) => {
  const [lab, [etcd, ours]] = openLab(context, both(etcd35, quorateNode));
  const { clientUrl } = await startLoner(lab, ours, "a");
  const flags = ["--resolver-prefix=proxies", "--resolver-ttl=2"];
  const one = await startGrpcProxy(lab, ours, [clientUrl], flags);
  const [other, stopped] = [
    await startGrpcProxy(lab, etcd, [clientUrl], flags),
    await startGrpcProxy(lab, ours, [clientUrl], flags),
  ];
  const lists = (url: string, ...addresses: readonly string[]): Promise<string> =>
    eventually(`${url} lists ${addresses.join(" and ")}`, async () => {
      const lines = (await etcdctl(lab, etcd, [url], "3", "member", "list")).split("\n").toSorted();
      const listed = lines.map((line) => line.split(", ")[4] ?? "").toSorted();
      return listed.join() === addresses.toSorted().join() ? lines.join("\n") : undefined;
    });
  const all = [one.address, other.address, stopped.address];
  expect(await lists(one.url, ...all)).toBe(await lists(other.url, ...all));
  await stopped.program.stop();
  await lists(one.url, one.address, other.address);
  // A killed proxy cannot deregister, so its lease must expire.
  await other.program.stop("SIGKILL");
  await lists(one.url, one.address);
});

test("watches and leases outlive members and proxies, and end where there is no leader", async (context) => {
  const [lab, [etcd, ours]] = openLab(context, both(etcd35, quorateNode));
  // Watches end after three checks without a leader, one election timeout apart. A stalled voter must not cause that.
  const cluster = await Cluster.found(lab, [ours, ours, ours], {
    flags: ["--election-timeout=2000", "--heartbeat-interval=200"],
  });
  const [first, second] = cluster.members;
  if (first === undefined || second === undefined) throw new Error("three were founded");
  const flags = ["--endpoints-auto-sync-interval=1s"];
  const { url, program } = await startGrpcProxy(lab, ours, [first.clientUrl], flags);
  const doomed = await startGrpcProxy(lab, ours, [first.clientUrl], flags);
  const ask = (...command: readonly string[]): Promise<string> => etcdctl(lab, etcd, [url], "3", ...command);
  const stay = (name: string, endpoints: string, ...command: readonly string[]): Program =>
    lab.start(name, etcd.etcdctl, [`--endpoints=${endpoints}`, ...command], { env: { ETCDCTL_API: "3" } });

  // A retried put would produce a second event.
  const put = (value: string): Promise<string> => ask("--command-timeout=60s", "put", "k", value);

  await put("0");
  const watches = [1, 2].map((at) => stay(`watch ${at}`, url, "watch", "k", "--rev=1"));
  const [, lease = ""] = /lease (\w+) granted/.exec(await ask("lease", "grant", "20")) ?? [];
  await ask("put", "leased", "x", `--lease=${lease}`);
  const renewing = stay("keep-alive", `${url},${doomed.url}`, "lease", "keep-alive", lease);
  await renewing.says(/keepalived/);
  await eventually("watches are shared", async () => {
    const metrics = await (await fetch(`${url}/proxy/metrics`)).text();
    return /^etcd_grpc_proxy_watchers_coalescing_total 1$/m.test(metrics) || undefined;
  });

  await program.says(/set etcd endpoints by autoSync/);
  await first.program.stop("SIGKILL");
  await doomed.program.stop("SIGKILL");
  const mark = renewing.mark();
  await cluster.leader();
  for (const value of ["1", "2", "3"]) await put(value);
  for (const watch of watches) await watch.says(/k\n3\n/);
  // The first renewal may already have been in flight.
  await renewing.says(/keepalived[^]*keepalived/, mark);
  expect(await ask("get", "leased", "--print-value-only")).toBe("x");

  await second.program.stop("SIGKILL");
  for (const watch of watches) {
    await watch.says(/no leader/);
    expect(watch.output.split("\n").filter((line) => /^\d$/.test(line))).toEqual(["0", "1", "2", "3"]);
  }
});
