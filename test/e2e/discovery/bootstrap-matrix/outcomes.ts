/** The outcomes for three founders and a fourth machine. Each function plays one of them, and fails on any other. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { type Member, PROXY_READY, READY, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import type { Token } from "./methods.ts";
import { FIRST, FOUNDERS, FOURTH, type Machine, PEER_PORT, type Site } from "./site.ts";

/** The log line of a proxy that listens, in its old and its new wording. */
const V2_PROXY_READY = new RegExp(`proxy: listening for client requests|${PROXY_READY.source}`);

/** The fourth machine forwards both APIs, also after a restart. */
export async function proxy(site: Site, token: Token): Promise<void> {
  const founders = await foundCluster(site, token);
  const fourth = await start(site, token, FOURTH);
  await expectForwarding(site, fourth, "before");

  await fourth.program.stop("SIGKILL");
  await restartFounders(site, token, founders);
  await expectRestarted(site, FOUNDERS);
  await expectForwarding(site, await start(site, token, FOURTH), "after");
}

/** The fourth machine becomes etcd's proxy, which only restarts once its `member` folder has been deleted. */
export async function v2Proxy(site: Site, token: Token): Promise<void> {
  const founders = await foundCluster(site, token);
  const fourth = await start(site, token, FOURTH);
  await expectV2Forwarding(site, fourth, "before");

  await fourth.program.stop();
  await restartFounders(site, token, founders);
  await expectRestarted(site, FOUNDERS);
  const rejected = await start(site, token, FOURTH);
  await expectExit(rejected, 1, /invalid datadir.*both member and proxy directories exist/i);
  rmSync(join(fourth.dataDir, "member"), { recursive: true });
  await expectV2Forwarding(site, await start(site, token, FOURTH), "after");
}

/** The fourth machine exits because the cluster is full. It joins after `member add`, with `--initial-cluster`. */
export async function full(site: Site, token: Token): Promise<void> {
  const founders = await foundCluster(site, token);
  const rejected = await start(site, token, FOURTH);
  await expectExit(rejected, 1, "discovery: cluster is full");

  await site.addMember(FOURTH.name, rejected.peerUrl);
  const cluster = [...founders, rejected].map(({ name, peerUrl }) => `${name}=${peerUrl}`);
  await expectJoin(site, token, founders, ["--initial-cluster", cluster.join(",")]);
}

/** The fourth machine exits while DNS does not list it. It joins once the cluster and the token both do. */
export async function joinsIfListed(site: Site, token: Token, advice: readonly string[] = []): Promise<void> {
  assert(token.dns !== undefined);
  const founders = await foundCluster(site, token);
  const byAddress = await site.start(FOURTH, { flags: token.flags });
  await expectExit(byAddress, 1, /cannot find local etcd member \S+ in SRV records/, ...advice);
  const byName = await start(site, token, FOURTH);
  await expectExit(byName, 1, /error setting up initial cluster: lookup infra3\..*no such host/, ...advice);

  await site.addMember(FOURTH.name, byName.peerUrl);
  const edit = ["-X", "PUT", "-d", `url=${site.scheme}://${FOURTH.host}:${PEER_PORT}`];
  await site.service.curl("--fail-with-body", ...edit, `${token.dns.url}/members/${FOURTH.name}`);
  await expectJoin(site, token, founders, token.flags);
}

/** Like `joinsIfListed`, and the error of the unlisted machine names the steps. */
export async function saysHowToJoin(site: Site, token: Token): Promise<void> {
  await joinsIfListed(site, token, ["etcdctl member add", "DNS token", "--initial-cluster-state=existing"]);
}

/** This version of etcd does not have the method. */
export async function noFlag(site: Site, token: Token): Promise<void> {
  // Go prints a flag with one dash.
  const flag = token.flags[0]?.slice(1);
  await expectExit(await start(site, token, FIRST), 2, `flag provided but not defined: ${flag}\n`);
}

/** etcd 3.4 only uses the records of `_etcd-server-ssl`. */
export async function needsTls(site: Site, token: Token): Promise<void> {
  await expectExit(await start(site, token, FIRST), 1, "error querying DNS SRV records for _etcd-server-ssl");
}

/** Starts a machine as the guide does: with a DNS token it advertises its name, and otherwise its address. */
function start(site: Site, token: Token, machine: Machine, flags = token.flags): Promise<Member> {
  const advertised = token.dns === undefined ? machine.host : `${machine.name}.${token.dns.domain}`;
  return site.start(machine, { flags, advertised });
}

async function startFounders(site: Site, token: Token): Promise<Member[]> {
  const founders = await Promise.all(FOUNDERS.map((machine) => start(site, token, machine)));
  await waitUntilReady(founders);
  return founders;
}

async function foundCluster(site: Site, token: Token): Promise<Member[]> {
  const founders = await startFounders(site, token);
  await expectMembers(site, FOUNDERS, "founded");
  return founders;
}

/** Kills all founders, and starts them again with the same commands. */
async function restartFounders(site: Site, token: Token, founders: readonly Member[]): Promise<void> {
  await Promise.all(founders.map(({ program }) => program.stop("SIGKILL")));
  await startFounders(site, token);
}

/** Checks that exactly these machines are the members of one cluster, and that all of them see a new key. */
async function expectMembers(site: Site, machines: readonly Machine[], key: string): Promise<void> {
  for (const machine of machines)
    await eventually(`${machine.name} answers a linearizable read`, () => site.get(machine, key));
  await site.put(FIRST, key, "written");
  for (const machine of machines) expect(await site.get(machine, key)).toBe("written");
  expect(await site.listMemberNames()).toEqual(machines.map(({ name }) => name));
}

/** Checks that the cluster works, and that it is the old cluster and not a new one. */
async function expectRestarted(site: Site, members: readonly Machine[]): Promise<void> {
  await expectMembers(site, members, "restarted");
  expect(await site.get(FIRST, "founded")).toBe("written");
}

/** Starts the fourth machine as a member of the running cluster, and then restarts all four. */
async function expectJoin(
  site: Site,
  token: Token,
  founders: readonly Member[],
  clusterFlags: readonly string[],
): Promise<void> {
  const members = [...FOUNDERS, FOURTH];
  const flags = [...clusterFlags, "--initial-cluster-state", "existing"];
  const fourth = await start(site, token, FOURTH, flags);
  await fourth.program.waitForOutput(READY);
  await expectMembers(site, members, "joined");

  await fourth.program.stop("SIGKILL");
  await restartFounders(site, token, founders);
  const restarted = await start(site, token, FOURTH, flags);
  await restarted.program.waitForOutput(READY);
  await expectRestarted(site, members);
}

async function expectForwarding(site: Site, fourth: Member, value: string): Promise<void> {
  await fourth.program.waitForOutput(/ready to proxy client requests/);
  await expectV2Forwarding(site, fourth, value);
  await site.put(FOURTH, "by-proxy", value);
  expect(await site.get(FIRST, "by-proxy")).toBe(value);
}

async function expectV2Forwarding(site: Site, fourth: Member, value: string): Promise<void> {
  const path = "/v2/keys/by-proxy";
  await fourth.program.waitForOutput(V2_PROXY_READY);
  await site.service.curl("--fail-with-body", "-X", "PUT", "-d", `value=${value}`, fourth.clientUrl + path);
  const stored = await site.service.curl(`${site.getClientUrl(FIRST)}${path}?quorum=true`);
  expect(JSON.parse(stored)).toMatchObject({ node: { value } });
}

async function expectExit(
  { program }: Member,
  code: number,
  ...messages: readonly (string | RegExp)[]
): Promise<void> {
  expect(await program.waitForExit()).toMatchObject({ code });
  for (const message of messages) expect(program.output).toMatch(message);
}
