/**
 * New machines must not harm a cluster that has problems. The tests share one cluster, and each leaves it with three
 * healthy voting members.
 */
import { readdirSync, rmSync } from "node:fs";
import { expect, type TestContext, test } from "vitest";
import { containing, runDoctor } from "#test/e2e/cli/doctor/examine.ts";
import { etcd35, findProgram, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { Fleet, fleetsNeed, PASSWORD } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { writeStandIn } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { withoutSecret } from "#test/support/lab/quorate.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";

const NEEDED = requireBoth(etcd35, fleetsNeed);
const HASTY = { flags: ["--replace-after=1s"] };
const FULL = { code: 3, signal: null };
const COUNTING_DOWN = /no member hears from it; it is replaced after/;
/** An election or a slow leader leaves doctor without proof that a member is silent. */
const UNPROVEN = /the observation has just begun|metrics are unavailable|no leader|cannot reach the/;

const cluster = shareAcrossTests(async (lab) => {
  if (etcd35.type === "missing") throw new Error(etcd35.reason);
  const etcd = etcd35.value;
  const fleet = await Fleet.open(lab, etcd, 3, { tls: "none", hasNamespaces: true });
  return { fleet, hosts: await fleet.found(HASTY, HASTY, HASTY) };
});

async function open(context: TestContext) {
  const [lab, [etcd]] = openLab(context, NEEDED);
  const { fleet, hosts } = await cluster(lab);
  const leader = await fleet.findLeader(hosts);
  const [victim, other] = hosts.filter((host) => host !== leader) as [Host, Host];
  const before = await fleet.listMembers(leader);
  /** Waits until `successor`, which may be the victim itself, is the third member. */
  const settleWith = (successor: Host): Promise<void> => {
    hosts[hosts.indexOf(victim)] = successor;
    return fleet.settle(hosts);
  };
  return { lab, etcd, fleet, leader, victim, other, before, settleWith };
}

test("a newcomer does not replace a member that runs a tenth of the time and only its peers reach", async (context) => {
  const { fleet, leader, victim, before, settleWith } = await open(context);
  const newcomer = await fleet.provision({ flags: ["--replace-after=1m"] });
  await newcomer.dropFrom([victim]);
  let tick = 0;
  const throttle = setInterval(() => victim.signal(++tick % 10 === 0 ? "SIGCONT" : "SIGSTOP"), 300);
  const exit = await newcomer
    .start()
    .waitForExit()
    .finally(() => clearInterval(throttle));
  victim.signal("SIGCONT");
  expect(exit).toEqual(FULL);
  expect(await fleet.listMembers(leader)).toEqual(before);
  await settleWith(victim);
});

test("a newcomer does not replace a follower or leader that it alone cannot reach", async (context) => {
  const { fleet, leader, victim, before } = await open(context);
  const first = await fleet.provision(HASTY);
  const second = await fleet.provision(HASTY);
  await Promise.all([first.dropFrom([victim]), second.dropFrom([leader])]);
  // Without the leader, the second machine cannot verify any member, and so never opens the member API.
  const [exit] = await Promise.all([
    first.start().waitForExit(),
    second.start().waitForOutput(new RegExp(`cannot reach the peer port of the leader, ${leader.name} `)),
  ]);
  await second.destroy();
  expect(exit).toEqual(FULL);
  expect(await fleet.listMembers(leader)).toEqual(before);
});

test("a newcomer whose clock is a year ahead and fast does not replace a restarted member", async (context) => {
  const [, faketime] = openLab(context, findProgram("faketime"));
  const { lab, fleet, leader, victim, before, settleWith } = await open(context);
  const LD_PRELOAD = await lab.ok(faketime, ["-m", "now", "printenv", "LD_PRELOAD"]);
  const clock = { LD_PRELOAD, FAKETIME: "+1y i600", FAKETIME_DONT_FAKE_MONOTONIC: "1" };
  await victim.crash();
  const newcomer = (await fleet.provision()).start({ env: clock });
  await newcomer.waitForOutput(COUNTING_DOWN);
  expect(Date.parse(/"ts":"(.+?)"/.exec(newcomer.output)?.[1] ?? "") - Date.now()).toBeGreaterThan(
    360 * 86_400_000,
  );
  victim.start();
  expect(await newcomer.waitForExit()).toEqual(FULL);
  expect(await fleet.listMembers(leader)).toEqual(before);
  await settleWith(victim);
});

test("a newcomer waits during a lost quorum, says so, and continues afterwards", async (context) => {
  const { fleet, leader, victim, other, before, settleWith } = await open(context);
  await Promise.all([victim.destroy(), other.crash()]);
  const newcomer = await fleet.boot(HASTY);
  const [left] = await Promise.all([
    fleet.operate("leave", "--name", victim.name, "--timeout=1s"),
    newcomer.program.waitForOutput(/waiting to join.*has no leader/),
  ]);
  expect(left).toMatchObject({ code: 1, output: containing("1s") });
  expect(await fleet.listMembers(leader)).toEqual(before);
  other.start();
  await settleWith(newcomer);
});

test("a member may not leave while another is down", async (context) => {
  const { fleet, leader, victim, other, before, settleWith } = await open(context);
  await victim.crash();
  const leave = `leave --name=${other.name}`;
  expect(await fleet.operate(leave, "--timeout=5s")).toMatchObject({
    code: 1,
    output: containing("is not healthy, so without"),
  });
  expect(await fleet.operate(leave, "--force")).toMatchObject({
    code: 1,
    output: containing(`no quorum; first start or remove ${victim.name} `),
  });
  expect(await fleet.listMembers(leader)).toEqual(before);
  victim.start();
  await settleWith(victim);
});

test("newcomers that die after the removal, the addition and the start do not block the next one", async (context) => {
  const { lab, etcd, fleet, leader, victim, settleWith } = await open(context);
  const diagnose = (): Promise<object> => runDoctor(lab, [leader.clientUrl], { place: fleet.hub });
  await victim.destroy();

  // This machine usually dies with the lock.
  const stuck = writeStandIn(lab, etcd, "stuck", "exec sleep infinity");
  const first = await fleet.boot({ ...HASTY, kind: stuck });
  await first.program.waitForOutput(/removed a dead member/);
  first.program.kill("SIGKILL");
  await first.destroy();

  const second = await fleet.boot({ ...HASTY, kind: stuck });
  await second.program.waitForOutput(/starting etcd/);
  await second.destroy();
  expect(await diagnose()).toMatchObject({ join_unfinished: containing(`${second.name} is at step 3 of 4`) });

  // Without the member API, this machine cannot promote its learner.
  const rules = "table ip api { chain output { type filter hook output priority 0; tcp dport 2379 drop; }; }";
  const third = await fleet.boot({
    ...HASTY,
    kind: writeStandIn(lab, etcd, "unpromoted", `/usr/sbin/nft '${rules}' && exec ${etcd.etcd} "$@"`),
  });
  await third.program.waitForOutput(READY);
  expect(await diagnose()).toMatchObject({ join_unfinished: containing(`${third.name} is at step 4 of 4`) });
  await third.destroy();

  await settleWith(await fleet.boot(HASTY));
  expect(await fleet.etcdctl(leader, "get", "--prefix", "/_quorate/join/")).toBe("");
});

test("doctor follows the token to the current members, and predicts the decision of `quorate join`", async (context) => {
  const { lab, fleet, victim, settleWith } = await open(context);
  const diagnose = (host: Host): Promise<object> =>
    runDoctor(lab, ["--", "quorate", ...host.buildArguments()], {
      place: host,
      env: { QUORATE_JOIN_URL: fleet.joinUrl },
    });
  expect(await diagnose(await fleet.provision(HASTY))).toMatchObject({
    token_full: containing("no member is dead"),
  });
  await victim.crash();
  rmSync(victim.dataDir, { recursive: true });
  const findings = await eventually("doctor observes one leader twice", async () => {
    const found = observe(await diagnose(victim));
    return "join_blocked" in found && UNPROVEN.test(String(found.join_blocked)) ? undefined : found;
  });
  expect(findings).toMatchObject({ join_pending: containing(`replace ${victim.name} `) });
  expect(findings).not.toHaveProperty("member_lost_data");
  victim.start();
  await settleWith(victim);
});

test("a node that came too early and became a proxy replaces a member at its next start", async (context) => {
  const [, node] = openLab(context, quorateNode);
  const { fleet, victim, settleWith } = await open(context);
  const early = await fleet.provision({ ...HASTY, kind: node });
  const orProxy = { env: { QUORATE_DISCOVERY_FALLBACK: "proxy" } };
  early.start(orProxy);
  await expect.poll(() => readdirSync(early.dataDir)).toContain("proxy");
  await Promise.all([early.crash(), victim.destroy()]);
  expect((await early.start(orProxy).waitForOutput(/removed a dead member|"dir-type":"proxy"/))[0]).toBe(
    "removed a dead member",
  );
  await settleWith(early);
});

test("neither a join URL without credentials nor a URL without its secret changes the members", async (context) => {
  const { fleet, leader, victim, before, settleWith } = await open(context);
  await fleet.enableAuth(leader);
  await victim.crash();
  const intruder = await fleet.boot(HASTY);
  expect(await intruder.program.waitForExit()).toMatchObject({ code: 1 });
  expect(intruder.program.output).toContain("denies access");
  expect(await fleet.operate("resize", "5", "--join-url", withoutSecret(fleet.joinUrl))).toMatchObject({
    code: 1,
    output: containing("in place of the join URL"),
  });
  for (const command of [`leave --name ${victim.name}`, "resize 1"])
    expect(await fleet.operate(command)).toMatchObject({
      code: 1,
      output: containing("denies access"),
    });
  expect(await fleet.listMembers(leader)).toEqual(before);
  await fleet.etcdctl(leader, `--user=root:${PASSWORD}`, "auth", "disable");
  victim.start();
  await settleWith(victim);
});
