/** `quorate join` with no settings for etcd. The folder defaults/ has the other versions, and the faults. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { toTlsFlags } from "#test/support/lab/fleet/host.ts";
import { openLab } from "#test/support/lab/lab.ts";

it("founds a cluster whose ports each demand a certificate from their own CA", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 2);
  const ofApplication = { ETCDCTL_CACERT: "/missing", ETCDCTL_CERT: "/missing", ETCDCTL_USER: "app" };
  cluster.image = { env: ofApplication };
  const a = await cluster.boot("a");
  await a.program.waitForOutput(/1 of 2 founders/);
  // A founder that was first started at another one's address must still get the agent's usual port.
  const b = await cluster.provision("b");
  expect(await b.start({ flags: [`--address=${a.address}`] }).waitForExit()).toMatchObject({ code: 1 });
  b.start();
  await cluster.awaitReport([a, b]);
  await cluster.etcdctl(a, "put", "greeting", "hello");
  expect(await cluster.etcdctl(b, "get", "greeting")).toBe("greeting\nhello");

  const { output } = await cluster.operate("status");
  expect(output).toContain("is healthy");
  expect(output).toContain(`${b.address}:2384`);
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
