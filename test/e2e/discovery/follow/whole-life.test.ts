/** A token's client records outlive every founder, and never lead a client to a stranger. */
import { expect, test, vi } from "vitest";
import { etcd35, QUORATE } from "#test/support/lab/binaries.ts";
import { waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { FOUNDERS, listConditions, Site, selectAll, toPeerUrl, toRecords } from "./site.ts";

/** etcdctl picks one of the records at random, so a single write could miss a wrong one by luck. */
const WRITES = 6;
const SAW_STRANGER = /cluster observed.*m1: stranger/;

// The stories spend most of their time waiting for the next look.
vi.setConfig({ maxConcurrency: 3 });

test.concurrent.for([
  ...selectAll("etcd 3.7").map(([name, etcd]) => [`${name} and SQLite`, etcd, "sqlite"] as const),
  ["etcd 3.5 and two front ends, of which the looking one dies", etcd35, "etcd"] as const,
])(
  "with %s, the client records outlive every founder and avoid a stranger",
  async ([, etcd, store], context) => {
    const site = await Site.open(context, etcd, { store });
    const { service, firstFrontEnd } = site;
    const frontEnds = firstFrontEnd === undefined ? [service] : [firstFrontEnd, service];
    const token = await site.found();
    const readServerRecords = () => site.dig([`_etcd-server._tcp.${token.domain}`, "SRV"]);
    const serverRecords = await readServerRecords();
    expect(serverRecords).toHaveLength(FOUNDERS.length);

    const waitForClients = async (...machines: readonly number[]): Promise<void> => {
      for (const frontEnd of frontEnds)
        if (frontEnd.program.running)
          await site.waitForRecords(token, toRecords(machines), "_etcd-client", frontEnd);
    };
    const writeBySrv = async (prefix: string): Promise<void> => {
      for (let at = 0; at < WRITES; at++)
        await site.etcdctl(`--discovery-srv=${token.domain}`, "put", `${prefix}/${at}`, "1");
    };
    const replace = async (old: number, fresh: number, at: number): Promise<void> => {
      await site.changeMembers(at, "remove", await site.findMemberId(old, at));
      await waitUntilReady([await site.start(fresh, { flags: await site.add(fresh, at) })]);
    };

    // The stranger comes while the cluster still lists this founder.
    await site.kill(1);
    await site.startAll([1], () => ({
      name: "stranger",
      flags: [`--initial-cluster=stranger=${toPeerUrl(1)}`],
    }));
    await waitForClients(2, 3);
    const invaded = await site.readStatus(token);
    expect(listConditions(invaded)).toContain("m1: member, stranger");
    expect(invaded.warnings).toEqual([
      expect.stringContaining('another cluster answers at the address of "m1"'),
    ]);
    await site.waitUntilHealthy(2, 3);
    await writeBySrv("early");

    await replace(1, 4, 2);
    await waitForClients(2, 3, 4);
    const looking = frontEnds.filter(({ program }) => SAW_STRANGER.test(program.output));
    expect(looking.map(({ url }) => url)).toEqual([(firstFrontEnd ?? service).url]);
    await firstFrontEnd?.program.stop("SIGKILL");

    // The service may miss the list in between, and must then find the cluster through m4 alone.
    await site.kill(2);
    await replace(2, 5, 4);
    await site.kill(3);
    await replace(3, 6, 4);
    await waitForClients(4, 5, 6);
    expect(await site.readStatus(token)).toMatchObject({ observed: { state: "healthy" }, warnings: [] });

    expect(await site.dig([`ip-10-0-1-5.${token.domain}`, "A"])).toEqual(["10.0.1.5"]);

    await site.kill(5);
    await waitForClients(4, 6);
    expect(listConditions(await site.readStatus(token))).toEqual([
      "m4: member, answers",
      "m5: member, down",
      "m6: member, answers",
    ]);
    await site.waitUntilHealthy(4, 6);
    await writeBySrv("late");

    // No founder is left, and the only one whose address answers is the stranger.
    const proxyArgs = ["node", "--proxy=on", `--data-dir=${site.lab.dir}/proxy`, `--discovery=${token.url}`];
    site.lab.start("proxy", QUORATE, proxyArgs, { place: site.place });
    await eventually("the proxy serves", () => site.etcdctl("get", "late/0"));
    for (let at = 0; at < WRITES; at++) await site.etcdctl("put", `proxy/${at}`, "1");

    const listKeys = async (machine: number): Promise<string[]> =>
      (await site.etcdctlAt(machine, "get", "--prefix", "", "--keys-only")).split("\n").filter(Boolean);
    expect(await listKeys(1), "the stranger's keys").toEqual([]);
    expect(await listKeys(4)).toHaveLength(3 * WRITES);
    expect(await readServerRecords()).toEqual(serverRecords);
  },
);
