/** A discovery service behind a caching resolver, and a cluster with plain peers and HTTPS clients, which needs etcd 3.5. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "vitest";
import { automation } from "#test/support/lab/automation.ts";
import {
  type EtcdBinaries,
  type Found,
  findProgram,
  QUORATE,
  requireFound,
} from "#test/support/lab/binaries.ts";
import { PATIENT, READY } from "#test/support/lab/etcd.ts";
import { eventually, observe, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { type Finished, type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import type { Code, ToolOpener } from "./tools.ts";

export const RESOLVER = "192.0.2.1";
export const NAME_SERVER = "192.0.2.53";
export const ZONE = "discovery.internal";
/** The zone that the resolver expects at NAME_SERVER once another server has taken quorate's place. */
export const OWN_ZONE = "example.com";
export const SPARE = "10.0.1.13";

/** The members' addresses, by name. */
export type Addresses = Readonly<Record<string, string>>;
export const FOUNDERS: Addresses = { infra0: "10.0.1.10", infra1: "10.0.1.11", infra2: "10.0.1.12" };

export function toPeerUrls(addresses: Addresses): Code["members"] {
  return Object.fromEntries(Object.entries(addresses).map(([name, host]) => [name, `http://${host}:2380`]));
}

interface SiteOptions {
  /** Whether the service runs with `--new-key` and `--require-owner-key`. */
  readonly hasKeys?: boolean;
  /** Another version of quorate. */
  readonly binary?: string;
}

export async function openSite(context: TestContext, openTool: ToolOpener, options: SiteOptions = {}) {
  const { hasKeys = false, binary = QUORATE } = options;
  const [lab] = openLab(context, namespaces);
  const programs = requireFound(context, automation);
  const unbound = requireFound(context, findProgram("unbound"));
  const dig = requireFound(context, findProgram("dig"));
  const addresses = [RESOLVER, NAME_SERVER, SPARE, ...Object.values(FOUNDERS)];
  const place = await openNamespace(lab, { addresses, nameserver: RESOLVER });

  const accessKey = randomBytes(16).toString("hex");
  const keyFile = writeFile(lab, "new.keys", `team-a ${accessKey}\n`);
  const flags = hasKeys ? ["--new-key", keyFile, "--require-owner-key"] : [];
  const service = await Quorate.start(lab, { binary, place, port: 8087, dns: `${NAME_SERVER}:53`, flags });
  await startResolver(lab, place, unbound);

  const code: Code = {
    service: service.url,
    key: randomBytes(16).toString("hex"),
    ...(hasKeys && { accessKey }),
    members: toPeerUrls(FOUNDERS),
    settings: { "client-scheme": "https" },
  };
  const query = (server: string, type: string, name: string) =>
    lab.ok(dig, [`@${server}`, "+short", type, name], { place });
  return {
    lab,
    place,
    service,
    code,
    tool: await openTool(lab, place, programs),
    /** Asks the service itself, without the resolver's cache. */
    lookUp: (type: string, name: string) => query(NAME_SERVER, type, name),
    /** Waits until the resolver has dropped any other answer. An empty address means that the name does not exist. */
    waitForAddress: (name: string, address: string) =>
      eventually(
        `the resolver answers "${address}" for ${name}`,
        async () => observe(await query(RESOLVER, "A", name)) === address || undefined,
        SLOW_POLL_MS,
      ),
  };
}

export function writeFile(lab: Lab, name: string, text: string): string {
  const file = join(lab.dir, name);
  writeFileSync(file, text, { mode: 0o600 });
  return file;
}

async function startResolver(lab: Lab, place: Place, unbound: string): Promise<void> {
  const config = `server:
  interface: ${RESOLVER}
  access-control: 0.0.0.0/0 allow
  module-config: iterator
  username: ""
  chroot: ""
  pidfile: ""
  use-syslog: no
${[ZONE, OWN_ZONE].map((zone) => `stub-zone:\n  name: ${zone}\n  stub-addr: ${NAME_SERVER}\n`).join("")}`;
  const args = ["-d", "-c", writeFile(lab, "unbound.conf", config)];
  await lab.start("unbound", unbound, args, { place }).waitForOutput(/start of service/);
}

/** Checks that a run of the module or the playbook has succeeded. @returns the domain that it has printed. */
export function readDomain({ code, output }: Finished): string {
  const domain = /domain"? *[=:] "(dns[^"]+)"/.exec(output)?.[1];
  if (code !== 0 || domain === undefined)
    throw new Error(`expected exit code 0 and a domain, but the run ended with ${code}:\n${output}`);
  return domain;
}

/** Three members that find each other with `--discovery-srv`, and only accept clients with a certificate. */
export async function openCluster(
  context: TestContext,
  { lab, place }: { lab: Lab; place: Place },
  found: Found<EtcdBinaries>,
  domain: string,
) {
  const etcd: EtcdBinaries = requireFound(context, found);
  const pki = join(lab.dir, "pki");
  await lab.ok(QUORATE, ["pki", "init"]);
  await lab.ok(QUORATE, ["pki", "client", "--name", "app"]);
  for (const name of Object.keys(FOUNDERS))
    await lab.ok(QUORATE, ["pki", "server", "--name", name, "--discovery-srv", domain]);
  const tls = { cacert: `${pki}/ca.pem`, cert: `${pki}/app-client.pem`, key: `${pki}/app-client.key` };
  /** etcdctl and curl have the same flags. */
  const tlsFlags = ["--cacert", tls.cacert, "--cert", tls.cert, "--key", tls.key];

  const running = new Map<string, Program>();
  const start = async (name: string, address: string): Promise<void> => {
    const flags = [
      `--name=${name}`,
      `--data-dir=${join(lab.dir, name)}`,
      `--discovery-srv=${domain}`,
      `--listen-peer-urls=http://${address}:2380`,
      `--initial-advertise-peer-urls=http://${name}.${domain}:2380`,
      `--listen-client-urls=https://${address}:2379`,
      `--advertise-client-urls=https://${name}.${domain}:2379`,
      `--cert-file=${pki}/${name}-server.pem`,
      `--key-file=${pki}/${name}-server.key`,
      `--trusted-ca-file=${tls.cacert}`,
      "--client-cert-auth",
    ];
    const member = lab.start(name, etcd.etcd, flags, { place });
    running.set(name, member);
    // A member is only ready once it has reached a leader.
    await member.waitForOutput(READY);
  };
  return {
    tls,
    tlsFlags,
    start,
    stop: (name: string) => running.get(name)?.stop("SIGKILL"),
    /** Kills all members, and only then starts them, so that none can rely on a connection that it already had. */
    startAll: async (addresses: Addresses): Promise<void> => {
      await Promise.all([...running.values()].map((member) => member.stop("SIGKILL")));
      await Promise.all(Object.entries(addresses).map(([name, address]) => start(name, address)));
    },
    /** Finds the members by their SRV records. */
    etcdctl: (...args: string[]) =>
      lab.ok(etcd.etcdctl, [`--discovery-srv=${domain}`, ...tlsFlags, ...PATIENT[3], ...args], { place }),
  };
}
