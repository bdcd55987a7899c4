/** `quorate join` with no settings for etcd. The system tier has the other versions, and the faults. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { DefaultCluster, toTlsFlags } from "./default-cluster.ts";

it("founds a cluster whose ports each demand a certificate from their own CA", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await DefaultCluster.open(lab, etcd, 2);
  const ofApplication = { ETCDCTL_CACERT: "/missing", ETCDCTL_CERT: "/missing", ETCDCTL_USER: "app" };
  const [a, b] = await cluster.found(["a", "b"], { env: ofApplication });
  await cluster.etcdctl(a, "put", "greeting", "hello");
  expect(await cluster.etcdctl(b, "get", "greeting")).toBe("greeting\nhello");

  expect((await cluster.operate("status")).output).toContain("is healthy");
  expect(a.program.output + b.program.output).not.toContain("didn't provide a certificate");

  const listOpenPorts = async (flags: readonly string[]): Promise<number[]> => {
    const ports = [2379, 2380, 2384];
    const results = await Promise.all(
      ports.map((port) =>
        lab.run("curl", ["-sk", "--http1.1", ...flags, `https://${a.address}:${port}/version`]),
      ),
    );
    return ports.filter((_, at) => results[at]?.code === 0);
  };
  expect(await listOpenPorts([])).toEqual([]);
  expect(await listOpenPorts(toTlsFlags(b, "root"))).toEqual([2379]);
  expect(await listOpenPorts(toTlsFlags(b, "peer"))).toEqual([2380, 2384]);

  const folder = join(a.dataDir, "agent/tls");
  const modes = readdirSync(folder).map((name) => statSync(join(folder, name)).mode & 0o777);
  expect(new Set(modes)).toEqual(new Set([0o600]));
});
