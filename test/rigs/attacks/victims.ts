/** Starts the service or cluster that is attacked, with its ordinary client. */
import { symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { silentLogger } from "#lib/log/logger.ts";
import { ensureSelfSigned } from "#net/pki/self-signed.ts";
import { startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";
import type { Attack, Victim } from "./attack.ts";
import { DnsProbe } from "./dns-probe.ts";
import type { Flood } from "./floods/flood.ts";
import { fillNode } from "./floods/node-floods.ts";
import { ADMIN_KEY, fillService } from "./floods/service-floods.ts";
import { createToken, fetchDomain, register } from "./service-attacks.ts";
import { HOST, PROXY_ADDRESS, postV3, sendOk } from "./traffic.ts";

export type VictimKind = (Attack | Flood)["target"];

export interface VictimOptions {
  readonly nodes: number;
  /** The built checkout to attack. The default is this one. */
  readonly checkout?: string | undefined;
  readonly needsCopy?: boolean;
}

export interface RunningVictim {
  readonly programs: readonly Program[];
  readonly victim: Victim;
  /** One operation of the ordinary client. */
  readonly probe: (signal: AbortSignal) => Promise<unknown>;
  /** The Raft term, or 0 for the service. */
  readonly term: () => Promise<number>;
}

const FLAGS: Readonly<Record<VictimKind, string>> = {
  service: "--public discovery.test",
  // A service promises to stay within the memory that it plans with, which by default is all that the machine has.
  "default-service": "--memory-limit 512",
  "newcomer-service": `--trust-proxy ${PROXY_ADDRESS}`,
  // This service has no rate limits, because they would stop a flood before it reaches its handler.
  "filled-service":
    "--rate-limit 0 --client-limit 0 --dns-rate-limit 0 --dns-allow-transfer 127.0.0.0/8 --admin-key keys --contact ops@example.com",
  "filled-public": "--public discovery.test --admin-key keys --contact ops@example.com",
  // Every member that the lab starts has --enable-v2.
  node: "",
  "filled-node": "--ui-write",
};
const PACKAGE = ["bin", "dist", "docs", "migrations", "public", "src", "package.json", "README.md"];
const NOTHING = { tlsPort: 0, redirectPort: 0, dnsPort: 0, peerPort: 0, metricsPort: 0, facts: {} };

export async function startVictim(
  lab: Lab,
  kind: VictimKind,
  options: VictimOptions,
): Promise<RunningVictim> {
  const { nodes, checkout = join(import.meta.dirname, "../../.."), needsCopy } = options;
  const quorate = resolve(needsCopy === true ? await copyPackage(lab, checkout) : checkout, "bin/quorate");
  const flags = FLAGS[kind].split(" ").filter((flag) => flag !== "");
  const isNode = kind.endsWith("node");
  const running = await (isNode
    ? startCluster(lab, quorate, flags, nodes)
    : startService(lab, quorate, flags));
  if (kind === "newcomer-service") return { ...running, probe: await createNewcomerProbe(running.victim) };
  if (!kind.startsWith("filled-")) return running;
  const facts = await (isNode
    ? fillNode(running.victim)
    : fillService(running.victim, kind === "filled-public" ? 9 : 99));
  return { ...running, victim: { ...running.victim, facts } };
}

/** Each request uses a new connection from the next of 16,384 networks. */
async function createNewcomerProbe({ port }: Victim): Promise<RunningVictim["probe"]> {
  const path = `/${await createToken(port, 1)}`;
  let count = 0;
  return (signal) => {
    count = (count + 1) % 16_384;
    const localAddress = `127.${128 + (count >> 8)}.${count % 256}.9`;
    return sendOk({ port, path, localAddress, agent: false, signal });
  };
}

/** Copies the built package, and returns the folder of the copy. */
async function copyPackage(lab: Lab, checkout: string): Promise<string> {
  await lab.ok("cp", ["-a", ...PACKAGE.map((file) => join(checkout, file)), lab.dir]);
  symlinkSync(join(checkout, "node_modules"), join(lab.dir, "node_modules"));
  return lab.dir;
}

/** The ordinary client reads its own token over HTTP and DNS. */
async function startService(lab: Lab, quorate: string, flags: readonly string[]): Promise<RunningVictim> {
  const port = await getFreePort();
  const dnsPort = await getFreePort();
  const tlsPort = await getFreePort();
  const redirectPort = await getFreePort();
  const all = [...flags];
  if (flags.includes("--public")) {
    const { certFile, keyFile } = await ensureSelfSigned(lab.dir, ["discovery.test"], 1, silentLogger);
    all.push(
      `--listen-http=https://${HOST}:${tlsPort},http://0.0.0.0:${redirectPort}`,
      `--cert-file=${certFile}`,
      `--key-file=${keyFile}`,
    );
  }
  writeFileSync(join(lab.dir, "keys"), `admin ${ADMIN_KEY}\n`, { mode: 0o600 });
  const { program } = await Quorate.start(lab, {
    binary: quorate,
    port,
    dns: `${HOST}:${dnsPort}`,
    flags: all,
  });
  const token = await createToken(port, 1);
  await register(port, token, "1");
  const domain = await fetchDomain(port, token);
  const dns = new DnsProbe(dnsPort);
  lab.onClose(() => dns.close());
  const probe = (signal: AbortSignal): Promise<unknown> =>
    Promise.all([dns.ask(domain, signal), sendOk({ port, path: `/${token}`, signal })]);
  const victim = { ...NOTHING, port, tlsPort, redirectPort, dnsPort, installation: lab.dir };
  return { programs: [program], victim, probe, term: () => Promise.resolve(0) };
}

/** The leader is attacked, and the ordinary client writes a key to it. */
async function startCluster(
  lab: Lab,
  quorate: string,
  flags: readonly string[],
  size: number,
): Promise<RunningVictim> {
  const members = await Promise.all(
    Array.from({ length: size }, async (_, at) => ({
      name: `n${at}`,
      port: await getFreePort(),
      peerPort: await getFreePort(),
      metricsPort: await getFreePort(),
    })),
  );
  const node = { version: "quorate", etcd: quorate, command: ["node"] };
  const initial = members.map(({ name, peerPort }) => `${name}=${toUrl(peerPort)}`).join(",");
  const started = await Promise.all(
    members.map(({ name, port, peerPort, metricsPort }) => {
      const own = [`--initial-cluster=${initial}`, `--listen-metrics-urls=${toUrl(metricsPort)}`, ...flags];
      return startMember(lab, node, { name, clientPort: port, peerPort, flags: own });
    }),
  );
  await waitUntilReady(started);
  const programs = started.map(({ program }) => program);
  for (const member of members) {
    const { port } = member;
    if (!(await sendOk({ port, path: "/metrics" })).includes("\netcd_server_is_leader 1")) continue;
    const probe = (signal: AbortSignal): Promise<unknown> =>
      sendOk({ port, method: "POST", path: "/v3/kv/put", signal }, '{"key":"YQ==","value":"Yg=="}');
    const term = async (): Promise<number> => {
      const status = await postV3(port, "maintenance/status", {});
      return Number((JSON.parse(status) as { raftTerm: string }).raftTerm);
    };
    return { programs, victim: { ...NOTHING, ...member, installation: lab.dir }, probe, term };
  }
  throw new Error("the cluster has no leader");
}

const toUrl = (port: number): string => `http://${HOST}:${port}`;
