/** The system under test: two load balancers, three front ends and three etcd members, each on its own machine. */

import { BALANCERS, FRONT_ENDS } from "#test/release/deploy/balancers.ts";
import { MEMBERS } from "#test/release/deploy/files.ts";
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import type { Certificate } from "#test/support/lab/certificates.ts";
import { startMember } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { createBridge, Machine } from "#test/support/lab/machine.ts";
import type { Program } from "#test/support/lab/program.ts";
import type { Server } from "#test/support/lab/rig/faults.ts";

const PROBE_TIMEOUT_MS = 2000;
export const BALANCER_ADDRESSES: readonly string[] = BALANCERS.map((_, at) => `10.0.3.${10 + at}`);
export const DOMAIN = "example.com";

export interface SiteServer extends Server {
  readonly machine: Machine;
  readonly url: string;
}

export interface Site {
  readonly balancers: readonly Machine[];
  readonly fronts: readonly SiteServer[];
  readonly stores: readonly SiteServer[];
}

export async function openSite(lab: Lab, etcd: EtcdBinaries, certificate: Certificate): Promise<Site> {
  await createBridge(lab);
  const stores = await Promise.all(
    MEMBERS.map((address, at) => openStore(lab, etcd, new Machine(lab, `etcd${at}`, address))),
  );
  await waitUntilHealthy(stores);
  const fronts = await Promise.all(
    FRONT_ENDS.map((address, at) => openFront(lab, stores, new Machine(lab, `front${at}`, address))),
  );
  await waitUntilHealthy(fronts);
  const balancers = BALANCERS.map(async ({ name, file, start }, at) => {
    const machine = new Machine(lab, name, BALANCER_ADDRESSES[at] ?? "");
    await machine.plugIn();
    await start(lab, name, file, certificate, machine);
    await waitForOk(`https://${machine.address}/readyz`);
    return machine;
  });
  return { stores, fronts, balancers: await Promise.all(balancers) };
}

function openStore(lab: Lab, etcd: EtcdBinaries, machine: Machine): Promise<SiteServer> {
  const { name, address: host } = machine;
  const flags = [
    `--initial-cluster=${MEMBERS.map((address, at) => `etcd${at}=http://${address}:2380`).join(",")}`,
    // A front end that was away finds that the history it missed is gone.
    "--auto-compaction-retention=2s",
  ];
  const options = { name, host, place: machine, clientPort: 2379, peerPort: 2380, flags };
  return openServer(
    machine,
    `http://${host}:2379`,
    async () => (await startMember(lab, etcd, options)).program,
  );
}

function openFront(lab: Lab, stores: readonly SiteServer[], machine: Machine): Promise<SiteServer> {
  const url = `http://${machine.address}:8087`;
  const args = [
    "serve",
    "--store=etcd",
    `--store-endpoints=${stores.map((store) => store.url).join(",")}`,
    `--listen-http=${url}`,
    `--listen-dns=${machine.address}:53`,
    `--dns-allow-domain=${DOMAIN}`,
    `--trust-proxy=${BALANCER_ADDRESSES.join(",")}`,
    // All members share one address.
    "--gc-interval=5s",
  ];
  return openServer(machine, url, () => lab.start(machine.name, QUORATE, args, { place: machine }));
}

async function openServer(
  machine: Machine,
  url: string,
  start: () => Promise<Program> | Program,
): Promise<SiteServer> {
  await machine.plugIn();
  const restart = async (): Promise<void> => {
    server.program = await start();
  };
  const server = { name: machine.name, machine, url, program: await start(), restart };
  return server;
}

/**
 * Waits until all these servers are healthy.
 * @throws Error if a server has ended by itself, or does not recover.
 */
export async function waitUntilHealthy(servers: readonly SiteServer[]): Promise<void> {
  for (const { url, program } of servers) {
    await Promise.race([waitForOk(`${url}/health`), program.exited]);
    if (!program.running) throw new Error(`${program.name} ended by itself\n${program.tail()}`);
  }
}

async function waitForOk(url: string): Promise<void> {
  await eventually(`${url} answers 200`, async () => {
    const response = await fetch(url, { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) });
    observe(await response.text());
    return response.ok || undefined;
  });
}

export function findLeader({ stores }: Site): Promise<SiteServer> {
  return eventually("the store has a leader", async () => {
    for (const store of stores) {
      const response = await fetch(`${store.url}/v2/stats/self`, {
        signal: AbortSignal.timeout(PROBE_TIMEOUT_MS),
      });
      if (observe(await response.text()).includes("StateLeader")) return store;
    }
    return undefined;
  });
}
