/** The previous release knows nothing of what this version has seen of a cluster, but must neither reject nor lose it. */
import { expect, test } from "vitest";
import { requireFound } from "#test/support/lab/binaries.ts";
import { startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { namespaces } from "#test/support/lab/namespace.ts";
import type { Quorate } from "#test/support/lab/quorate.ts";
import { findPath, openSite, type Version } from "./site.ts";
import { STORE_TYPES } from "./stores.ts";

const HOST = "10.0.1.10";
const MEMBER = `m0=http://${HOST}:2380`;

test.concurrent.for(STORE_TYPES)(
  "%s: the previous release serves and changes observed tokens, and keeps their observations",
  async (type, context) => {
    requireFound(context, namespaces);
    const site = await openSite(context, { addresses: [HOST], nameserver: "127.0.0.1" });
    const { lab, etcd, place } = site;
    const store = site.createStore[type]("observed");
    const service = await site.serve("current", store, { port: 8087, flags: ["--follow=private"] });
    const flags = ["--discovery", await service.newToken("label=open&size=1")];
    const member = await startMember(lab, etcd, {
      name: "m0",
      host: HOST,
      clientPort: 4001,
      peerPort: 2380,
      flags,
      place,
    });
    await waitUntilReady([member]);
    await service.newToken(`label=dns&member=${MEMBER}`);
    await service.newToken(`label=unfollowed&follow=false&member=${MEMBER}`);
    const [open, dns, unfollowed] = [
      await findPath(service, "open"),
      await findPath(service, "dns"),
      await findPath(service, "unfollowed"),
    ];
    const readClientPorts = (from: Quorate): Promise<string[]> =>
      Promise.all(
        [open, dns].map(async (path) => {
          const name = `_etcd-client._tcp.${await from.curl("--fail", `${path}?domain`)}`;
          const records = (await site.dig(from, "+short", name, "SRV")).split("\n");
          return records.find((record) => !record.includes(" added."))?.split(" ")[2] ?? "none";
        }),
      );
    await context.expect.poll(() => readClientPorts(service)).toEqual(["4001", "4001"]);
    // From now on, only the registry knows the port.
    await member.program.stop("SIGKILL");

    const replace = async (running: Quorate, version: Version): Promise<Quorate> => {
      await running.program.stop();
      return site.serve(version, store);
    };
    // Front ends of both versions can share a registry in etcd. With SQLite, they take turns.
    const old = type === "etcd" ? await site.serve("previous", store) : await replace(service, "previous");
    expect(await readClientPorts(old)).toEqual(["2379", "2379"]);
    await old.curl("--fail", "-XPUT", "-dvalue=proxy=http://10.0.1.11:2380", `${open}/e1`);
    for (const path of [dns, unfollowed])
      await old.curl("--fail", "-XPUT", "-durl=http://10.0.1.11:2380", `${path}/members/added`);
    const current = type === "etcd" ? service : await replace(old, "current");
    expect(await current.status(dns)).toMatchObject({ size: 2 });
    expect(await readClientPorts(current)).toEqual(["4001", "4001"]);
    expect(await current.status(unfollowed)).toMatchObject({ size: 2, settings: { follow: false } });

    const rolledBack = await replace(current, "previous");
    expect(await rolledBack.status(open)).toMatchObject({ state: "complete", proxy_count: 1 });
    expect(await readClientPorts(rolledBack)).toEqual(["2379", "2379"]);
  },
);
