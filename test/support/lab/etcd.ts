/** Runs etcd and etcdctl as their users do. */

import { join } from "node:path";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { getFreePort } from "../ports.ts";
import type { EtcdBinaries } from "./binaries.ts";
import { eventually, observe } from "./eventually.ts";
import type { Lab, Place } from "./lab.ts";
import type { Program } from "./program.ts";

export const READY = /ready to serve client requests/;
export const PROXY_READY = /v2 proxy started listening on client requests/;
/** The log line of a member that has registered, in etcd 3.4 and 3.5. */
export const REGISTERED = /found self (\S+ in the cluster|from discovery server)/;
/** The log line of a member whose ID is taken, in etcd 3.4 and 3.5. */
export const DUPLICATE = /has previously registered with discovery|discovery: found duplicate id/;
/** The rejection of a promotion that came too early. */
export const NOT_IN_SYNC_YET = /can only promote a learner member which is in sync with leader/;
/** The log line of a member that waits for the others. */
export const WAITING =
  /found \d+ peer\(s\), waiting|found peers from discovery server; waiting|waiting for peers from discovery service/;

export interface MemberOptions {
  readonly name: string;
  /** Additional flags, including those for bootstrap. */
  readonly flags: readonly string[];
  /** Keep these to start the same member again. */
  readonly clientPort?: number;
  readonly peerPort?: number;
  readonly agentPort?: number | undefined;
  /** The peer port to listen on, if a proxy holds the advertised one. */
  readonly listenPeerPort?: number;
  /** The address it listens on. */
  readonly host?: string;
  /** The host in the advertised URLs. The default is `host`. */
  readonly advertised?: string;
  readonly scheme?: "http" | "https";
  readonly dataDir?: string;
  readonly place?: Place;
  readonly env?: Readonly<Record<string, string>>;
}

export interface Member {
  readonly name: string;
  readonly program: Program;
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly agentPort?: number | undefined;
  readonly dataDir: string;
}

/** Starts one etcd, with the v2 API enabled unless it is a 3.6 or 3.7. */
export async function startMember(
  lab: Lab,
  etcd: Omit<EtcdBinaries, "etcdctl">,
  options: MemberOptions,
): Promise<Member> {
  const { name, host = "127.0.0.1", scheme = "http", place, env = {}, flags } = options;
  const clientPort = options.clientPort ?? (await getFreePort());
  const peerPort = options.peerPort ?? (await getFreePort());
  const dataDir = options.dataDir ?? join(lab.dir, `${name}-${peerPort}`);
  const { advertised = host } = options;
  const clientUrl = `${scheme}://${advertised}:${clientPort}`;
  const peerUrl = `${scheme}://${advertised}:${peerPort}`;
  const args = [...(etcd.command ?? []), "--name", name, "--data-dir", dataDir];
  const agentPort = etcd.hasAgent ? (options.agentPort ?? (await getFreePort())) : undefined;
  if (agentPort !== undefined) args.splice(args.indexOf("--"), 0, `--agent-port=${agentPort}`);
  // etcd 3.1 always serves the v2 API, and has no flag for it.
  if (!/^3\.[167]\./.test(etcd.version)) args.push("--enable-v2=true");
  args.push(
    "--listen-client-urls",
    `${scheme}://${host}:${clientPort}`,
    "--advertise-client-urls",
    clientUrl,
  );
  args.push("--listen-peer-urls", `${scheme}://${host}:${options.listenPeerPort ?? peerPort}`);
  args.push("--initial-advertise-peer-urls", peerUrl, ...flags);
  const program = lab.start(`${name} (etcd ${etcd.version})`, etcd.etcd, args, { place, env });
  return { name, program, clientUrl, peerUrl, clientPort, peerPort, agentPort, dataDir };
}

/** Waits for the cluster version. Setting it is a write, which could otherwise come after the test's first one. */
export async function waitForClusterVersion(clientUrl: string): Promise<string> {
  return eventually("a version is agreed on", async () => {
    const { etcdcluster, storage = etcdcluster } = observe(
      await (await fetch(`${clientUrl}/version`)).json(),
    ) as Record<string, string>;
    return etcdcluster === "not_decided" || storage !== etcdcluster ? undefined : etcdcluster;
  });
}

/** Starts a single-member cluster, with the cheapest password hashes. */
export async function startSingleMember(
  lab: Lab,
  etcd: EtcdBinaries,
  name: string,
  more: readonly string[] = [],
): Promise<Member> {
  const peerPort = await getFreePort();
  const flags = ["--initial-cluster", `${name}=http://127.0.0.1:${peerPort}`, "--bcrypt-cost=4", ...more];
  const member = await startMember(lab, etcd, { name, peerPort, flags });
  await member.program.waitForOutput(READY);
  await waitForClusterVersion(member.clientUrl);
  return member;
}

/** Restarts a member, by default on the same data directory. */
export async function startAgain(
  lab: Lab,
  etcd: EtcdBinaries,
  member: Member,
  options: { readonly flags: readonly string[]; readonly dataDir?: string },
): Promise<Member> {
  await member.program.stop("SIGKILL");
  const { name, clientPort, peerPort, agentPort, dataDir } = member;
  return startMember(lab, etcd, { name, clientPort, peerPort, agentPort, dataDir, ...options });
}

/** Waits until all of them serve. */
export async function waitUntilReady(members: readonly Member[]): Promise<void> {
  await Promise.all(members.map(async (member) => member.program.waitForOutput(READY)));
}

/** Waits until each member answers a linearizable read. A write that is sent to a dead leader would be lost. */
export async function waitUntilHealthy(members: readonly Pick<Member, "clientUrl">[]): Promise<void> {
  for (const { clientUrl } of members)
    await eventually(`${clientUrl} is healthy`, async () => {
      const health = observe(await (await fetch(`${clientUrl}/health`)).text());
      return health.includes('"health":"true"') || undefined;
    });
}

/** Flags with longer timeouts. etcdctl's defaults are one to five seconds, and the tests never repeat a command. */
export const PATIENT = {
  "2": ["--timeout=30s", "--total-timeout=30s"],
  "3": ["--dial-timeout=30s", "--command-timeout=30s"],
} as const;
/** The same for `quorate ctl` in a shell. etcdctl 3.4 ignores the second variable. */
export const PATIENT_VARIABLES = { ETCDCTL_DIAL_TIMEOUT: "30s", ETCDCTL_COMMAND_TIMEOUT: "30s" };

/**
 * Runs etcdctl once, with the v3 or v2 API, and returns its output.
 * @throws Error with that output if it fails.
 */
export async function etcdctl(
  lab: Lab,
  etcd: EtcdBinaries,
  endpoints: readonly string[],
  api: "2" | "3",
  ...args: readonly string[]
): Promise<string> {
  // Newer versions of etcdctl warn about this variable.
  const env = isVersionAtLeast(etcd.version, "3.6") ? {} : { ETCDCTL_API: api };
  return lab.ok(etcd.etcdctl, [`--endpoints=${endpoints.join(",")}`, ...PATIENT[api], ...args], { env });
}

/** Puts a value through the first member and gets it from the last, over both APIs. Throws if the values differ. */
export async function checkPutAndGet(
  lab: Lab,
  etcd: EtcdBinaries,
  members: readonly Member[],
): Promise<void> {
  const first = members[0]?.clientUrl ?? "";
  const last = members.at(-1)?.clientUrl ?? "";
  const value = `written through ${first}`;
  // The caller may just have killed the leader.
  await waitUntilHealthy(members);
  await etcdctl(lab, etcd, [first], "3", "put", "in-v3", value);
  await etcdctl(lab, etcd, [first], "2", "set", "/in-v2", value);
  const got = [
    await etcdctl(lab, etcd, [last], "3", "get", "--print-value-only", "in-v3"),
    await etcdctl(lab, etcd, [last], "2", "get", "--quorum", "/in-v2"),
  ];
  for (const text of got) if (text !== value) throw new Error(`${last} has ${JSON.stringify(text)}`);
}

/** The names in the member list as this member knows it, sorted. */
export async function listMemberNames(lab: Lab, etcd: EtcdBinaries, member: Member): Promise<string[]> {
  const text = await etcdctl(lab, etcd, [member.clientUrl], "3", "member", "list", "-w", "json");
  const list = JSON.parse(text) as { members: { name: string }[] };
  return list.members.map(({ name }) => name).toSorted();
}
