/** The previous release lacks some of what this version stores about a cluster, but must neither reject nor lose the rest. */
import { expect, test } from "vitest";
import { requireFound } from "#test/support/lab/binaries.ts";
import { startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { namespaces } from "#test/support/lab/namespace.ts";
import type { Quorate } from "#test/support/lab/quorate.ts";
import { findPath, openSite, type Version } from "./site.ts";
import { STORE_TYPES } from "./stores.ts";

const [FOUNDER, ADDED] = ["10.0.1.10", "10.0.1.11"];
const MEMBERS = [`m0=http://${FOUNDER}:2380`, `m1=http://${ADDED}:2380`];
const LIST = MEMBERS.map((member) => `member=${member}`).join("&");
const RECORDS = [`${FOUNDER}:4001`, `${ADDED}:4001`];

test.concurrent.for(STORE_TYPES)(
  "%s: the previous release serves and changes observed tokens, and keeps their observations",
  async (type, context) => {
    requireFound(context, namespaces);
    const site = await openSite(context, { addresses: [FOUNDER, ADDED], nameserver: "127.0.0.1" });
    const { lab, etcd, place } = site;
    const store = site.createStore[type]("observed");
    const service = await site.serve("current", store, { port: 8087, flags: ["--follow=private"] });
    const start = async (name: string, host: string, ...flags: string[]) => {
      const member = await startMember(lab, etcd, {
        name,
        host,
        clientPort: 4001,
        peerPort: 2380,
        flags,
        place,
      });
      await waitUntilReady([member]);
      return member;
    };
    const founder = await start("m0", FOUNDER, `--discovery=${await service.newToken("label=open&size=1")}`);
    await site.etcdctl(founder.clientUrl, "member", "add", "m1", `--peer-urls=http://${ADDED}:2380`);
    const added = await start(
      "m1",
      ADDED,
      `--initial-cluster=${MEMBERS.join()}`,
      "--initial-cluster-state=existing",
    );
    await service.newToken(`label=dns&client-host=advertised&${LIST}`);
    await service.newToken(`label=frozen&${LIST}`);
    const [open, dns, frozen] = [
      await findPath(service, "open"),
      await findPath(service, "dns"),
      await findPath(service, "frozen"),
    ];

    /** Returns the host names of a token's client records, by the address and port that they lead to. */
    const readTargets = async (from: Quorate, path: string): Promise<Record<string, string>> => {
      const name = `_etcd-client._tcp.${await from.curl("--fail", `${path}?domain`)}`;
      const records = (await site.dig(from, "+short", name, "SRV")).split("\n");
      const targets = records
        .filter((record) => !record.includes(" listed."))
        .map(async (record) => {
          const [, , port, target = ""] = record.split(" ");
          return [`${await site.dig(from, "+short", target, "A")}:${port}`, target] as const;
        });
      return Object.fromEntries(await Promise.all(targets));
    };
    const readRecords = (from: Quorate): Promise<string[][]> =>
      Promise.all(
        [open, dns, frozen].map(async (path) => Object.keys(await readTargets(from, path)).toSorted()),
      );
    const expected = [RECORDS, RECORDS, RECORDS];
    await context.expect.poll(() => readRecords(service), { interval: 1000 }).toEqual(expected);
    expect((await readTargets(service, open))[`${ADDED}:4001`]).toMatch(/^ip-10-0-1-11\./);
    await service.curl("--fail", "-XPATCH", `${frozen}?follow=false`);
    // From now on, only the registry knows the port and the added member.
    await Promise.all([founder, added].map(({ program }) => program.stop("SIGKILL")));

    const replace = async (running: Quorate, version: Version): Promise<Quorate> => {
      await running.program.stop();
      return site.serve(version, store);
    };
    // Front ends of both versions can share a registry in etcd. With SQLite, they take turns.
    const old = type === "etcd" ? await site.serve("previous", store) : await replace(service, "previous");
    expect(await readRecords(old)).toEqual(expected);
    expect((await readTargets(old, open))[`${ADDED}:4001`]).toMatch(/^[\da-f]+\./);
    await old.curl("--fail", "-XPUT", "-dvalue=proxy=http://10.0.1.12:2380", `${open}/e1`);
    for (const path of [dns, frozen])
      await old.curl("--fail", "-XPUT", "-durl=http://10.0.1.12:2380", `${path}/members/listed`);
    const current = type === "etcd" ? service : await replace(old, "current");
    expect(await readRecords(current)).toEqual(expected);
    expect(await current.status(dns)).toMatchObject({ size: 3, settings: { "client-host": "advertised" } });
    expect(await current.status(frozen)).toMatchObject({ size: 3, settings: { follow: false } });

    const rolledBack = await replace(current, "previous");
    expect(await rolledBack.status(open)).toMatchObject({ state: "complete", proxy_count: 1 });
    expect(await readRecords(rolledBack)).toEqual(expected);
  },
);
