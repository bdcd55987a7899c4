/** Real BIND and Knot follow a changing zone by IXFR, and always end up with the zone that the service has. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { etcdctl, READY, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";
import { bind, DOMAIN, knot, splitPort, TOKENS } from "./secondary-servers.ts";

async function readZones(lab: Lab, server: string): Promise<string[]> {
  const [host, port] = splitPort(server);
  const question = ["+noall", "+answer", TOKENS, "AXFR", DOMAIN, "AXFR"];
  const text = await lab.ok("dig", [`@${host}`, "-p", port, ...question]);
  // The serials are left out, because a zone of domains gets no NOTIFY when another token raises its serial.
  return text
    .toLowerCase()
    .split("\n")
    .filter((line) => !/\ssoa\s/.test(line))
    .toSorted();
}

async function send(method: string, url: string, value?: string): Promise<void> {
  const response = await fetch(url, { method, ...(value && { body: new URLSearchParams({ value }) }) });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${url}: ${text}`);
}

/** Makes changes of every kind, and waits for `settle` after each. */
async function changeZones(service: Quorate, round: number, settle: () => Promise<void>): Promise<void> {
  const owner = await service.newToken(`size=2&domain=c${round}.${DOMAIN}`);
  const custom = await service.createCustomToken(`c${round}`, 1);
  await settle();
  // The second member changes the TTL of all records, and the third is a proxy, which changes none.
  for (const n of [1, 2, 3]) {
    await send(
      "PUT",
      `${owner}/a${n}`,
      `Infra${n}=http://${n === 1 ? "Host.Example.NET" : `10.0.1.${n}`}:2380`,
    );
    await settle();
  }
  await send("PUT", `${custom}/b1`, "m=http://10.0.2.1:2380");
  await settle();
  await send("DELETE", `${custom}?recursive=true`);
  await service.createCustomToken(`c${round}`, 3);
  if (round % 2 === 0) await send("DELETE", owner);
  await settle();
}

const listTypes = (service: Quorate): Set<string> =>
  new Set(service.program.output.match(/(?<="type":")[ai]xfr/g));

const TOOLS = requireBoth(etcd35, findProgram("dig"));

test.for(selectRows([bind], [knot]))(
  "$program follows by IXFR across a crash, and gets the whole zone after a change of flags",
  async (kind, context) => {
    const [lab, [binary]] = openLab(context, requireBoth(findProgram(kind.program), TOOLS));
    const port = await getFreePort();
    const flags = [`--dns-secondary=127.0.0.1:${port}`, `--dns-allow-domain=${DOMAIN}`];
    const service = await Quorate.start(lab, { flags });
    const secondary = kind.start(lab, binary, port, service.dns);
    const settle = async (): Promise<void> =>
      expect.poll(() => readZones(lab, `127.0.0.1:${port}`)).toEqual(await readZones(lab, service.dns));
    for (const zone of [TOKENS, DOMAIN]) await secondary.waitForOutput(kind.serves(zone, "\\d+"));
    await changeZones(service, 1, settle);
    await service.restart("SIGKILL");
    await changeZones(service, 2, settle);
    expect(secondary.output.match(kind.receivedWholeZone)).toHaveLength(2);
    expect(await service.curl("/metrics")).toMatch(/^quorate_dns_transfers_total\{type="ixfr"\} [1-9]/m);

    flags.push("--dns-client-port=4001");
    await service.restart("SIGTERM");
    await settle();
    expect((await readZones(lab, `127.0.0.1:${port}`)).join()).toContain("0 1 4001");
  },
);

test.for(selectRows([knot], [bind]))(
  "$program follows by IXFR from alternating front ends, and gets the whole zone after a compaction",
  async (kind, context) => {
    const [lab, [binary, [etcd]]] = openLab(context, requireBoth(findProgram(kind.program), TOOLS));
    const store = await startMember(lab, etcd, { name: "store", flags: [] });
    await store.program.waitForOutput(READY);
    const port = await getFreePort();
    const flags = [
      "--store=etcd",
      `--store-endpoints=${store.clientUrl}`,
      `--dns-secondary=127.0.0.1:${port}`,
      `--dns-allow-domain=${DOMAIN}`,
    ];
    // This front end only serves HTTP here. The secondary's primary is a new process in each round.
    const writer = await Quorate.start(lab, { flags });
    const dns = `127.0.0.1:${await getFreePort()}`;
    let primary = await Quorate.start(lab, { flags, dns });
    const secondary = kind.start(lab, binary, port, dns);
    const settle = async (): Promise<void> =>
      expect.poll(() => readZones(lab, `127.0.0.1:${port}`)).toEqual(await readZones(lab, writer.dns));
    for (const zone of [TOKENS, DOMAIN]) await secondary.waitForOutput(kind.serves(zone, "\\d+"));
    await changeZones(writer, 1, settle);
    const replacePrimary = async (meanwhile: () => Promise<unknown>): Promise<void> => {
      await primary.program.stop();
      await meanwhile();
      primary = await Quorate.start(lab, { flags, dns });
      await settle();
    };
    await replacePrimary(() => changeZones(writer, 2, () => Promise.resolve()));
    expect(listTypes(primary)).toEqual(new Set(["ixfr"]));
    expect(secondary.output.match(kind.receivedWholeZone)).toHaveLength(2);

    await replacePrimary(async () => {
      await changeZones(writer, 3, () => Promise.resolve());
      const ctl = (...args: string[]): Promise<string> => etcdctl(lab, etcd, [store.clientUrl], "3", ...args);
      const [, revision = ""] = /"revision":(\d+)/.exec(await ctl("get", "any", "-w", "json")) ?? [];
      await ctl("compact", revision);
    });
    expect(listTypes(primary)).toContain("axfr");
  },
);

test("after the store is restored from a recent snapshot, a forced transfer repairs Knot's copy", async (context) => {
  const [lab, [knotd, [etcd]]] = openLab(context, requireBoth(findProgram(knot.program), TOOLS));
  const member = { name: "store", clientPort: await getFreePort(), peerPort: await getFreePort(), flags: [] };
  const store = await startMember(lab, etcd, member);
  await store.program.waitForOutput(READY);
  const ctl = (...args: string[]): Promise<string> => etcdctl(lab, etcd, [store.clientUrl], "3", ...args);
  const port = await getFreePort();
  const flags = [
    "--store=etcd",
    `--store-endpoints=${store.clientUrl}`,
    `--dns-secondary=127.0.0.1:${port}`,
    `--dns-allow-domain=${DOMAIN}`,
  ];
  const service = await Quorate.start(lab, { flags });
  const secondary = knot.start(lab, knotd, port, service.dns);
  const settle = async (): Promise<void> =>
    expect.poll(() => readZones(lab, `127.0.0.1:${port}`)).toEqual(await readZones(lab, service.dns));
  for (const zone of [TOKENS, DOMAIN]) await secondary.waitForOutput(knot.serves(zone, "\\d+"));
  const snapshot = join(lab.dir, "snapshot.db");
  await ctl("snapshot", "save", snapshot);
  await changeZones(service, 1, () => Promise.resolve());
  await settle();

  await service.program.stop();
  await store.program.stop("SIGKILL");
  const dataDir = join(lab.dir, "restored");
  const identity = [
    "--name=store",
    `--initial-cluster=store=${store.peerUrl}`,
    `--initial-advertise-peer-urls=${store.peerUrl}`,
  ];
  await ctl("snapshot", "restore", snapshot, `--data-dir=${dataDir}`, ...identity);
  await waitUntilReady([await startMember(lab, etcd, { ...member, dataDir })]);
  await service.restart("SIGTERM");
  await service.newToken();

  // No front end has seen the restore, so the secondary's serial is now ahead of the service's.
  await lab.ok("knotc", ["-c", join(lab.dir, "knot/knot.conf"), "zone-retransfer", TOKENS, DOMAIN]);
  await settle();
  await changeZones(service, 2, () => Promise.resolve());
  await settle();
});
