/** A service and four machines, each with its own network and host name, on which a test pastes the commands of a page. */
import { dirname } from "node:path";
import { expect, type TestContext } from "vitest";
import { type EtcdBinaries, type Found, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS, Machine, openHub, probeMachines } from "#test/support/lab/machine.ts";
import { UNSHARE } from "#test/support/lab/namespace.ts";
import { copyCommand, paste } from "#test/support/lab/paste.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

const machines = probeMachines(UNSHARE);
export const FOUNDERS = [1, 2, 3];
/** The number of the machine that is no founder. */
export const FURTHER = 4;

export async function openNetwork(context: TestContext, version: Found<EtcdBinaries>, scheme: string) {
  const [lab, [, { etcd }]] = openLab(context, requireBoth(machines, version));
  const hub = await openHub(lab);
  const authority = await makeAuthority(lab);
  const tls = { ...(await authority.issue("service", [`IP:${CLIENT_ADDRESS}`])), ca: authority.ca };
  const service = await Quorate.start(lab, {
    place: hub,
    host: CLIENT_ADDRESS,
    dns: `${CLIENT_ADDRESS}:53`,
    flags: ["--dns-allow-domain=example.com"],
    ...(scheme === "https" && { tls }),
  });
  const hosts = [...FOUNDERS, FURTHER].map((n) => new Machine(lab, `infra${n}`, `10.0.1.${n}`, hub));
  for (const host of hosts) await host.plugIn();
  const env = { PATH: `${dirname(etcd)}:${dirname(QUORATE)}:${process.env["PATH"]}` };
  const run = (n: number, text: string): Program => {
    const host = hosts[n - 1] as Machine;
    const wrap = (command: string, args: readonly string[]) =>
      host.wrap("unshare", ["--uts", command, ...args]);
    return paste(lab, `hostname ${host.name}\n${text}`, { place: { wrap }, env });
  };
  const output = async (text: string): Promise<string> => {
    const program = run(FURTHER, text);
    await program.waitForExit();
    return program.output;
  };
  const copy = (url: string, ...labels: string[]): Promise<string> => copyCommand(service, url, ...labels);

  /** Waits for the members, and then uses the cluster from the further machine, directly and through the page's proxy. */
  async function useCluster(url: string, members: readonly Program[], proxyFlags = "", clientFlags = "") {
    for (const member of members) await member.waitForOutput(READY);
    expect(await output(await copy(url, ">etcdctl<"))).toMatch(/^(?:\S+ is healthy.*\n){3}OK\n$/);
    const proxy = run(FURTHER, (await copy(url, ">Add a proxy")) + proxyFlags);
    await proxy.waitForOutput(/ready to proxy/);
    expect(await output(`etcdctl ${clientFlags} get greeting`)).toBe("greeting\nhello\n");
  }
  return { lab, service, run, output, copy, useCluster };
}
