/** The errors that a user sees when a bootstrap goes wrong. The other nodes must still form their cluster. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { type EtcdBinaries, requireBoth } from "#test/support/lab/binaries.ts";
import {
  checkPutAndGet,
  DUPLICATE,
  listMemberNames,
  type Member,
  READY,
  startAgain,
  startMember,
  WAITING,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { startForwardProxy } from "#test/support/lab/forward-proxy.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { ProgramClock } from "#test/support/lab/program-clock.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { getFreePort } from "#test/support/ports.ts";

const sharedService = shareAcrossTests((lab) => Quorate.start(lab));

interface Started {
  readonly service: Quorate;
  readonly discovery: string;
  readonly flags: readonly string[];
  readonly first: Member;
}

/** Creates a token of size 3, and starts one member, which waits for the others. */
async function startFirstMember(lab: Lab, etcd: EtcdBinaries): Promise<Started> {
  const service = await sharedService(lab);
  const discovery = await service.newToken("size=3");
  const flags = ["-discovery", discovery];
  const first = await startMember(lab, etcd, { name: "first", flags });
  await first.program.waitForOutput(WAITING);
  return { service, discovery, flags, first };
}

/** Starts two more nodes, which join the waiting member. */
async function joinTwoMore(lab: Lab, etcd: EtcdBinaries, { flags, first }: Started): Promise<Member[]> {
  const second = await startMember(lab, etcd, { name: "second", flags });
  const third = await startMember(lab, etcd, { name: "third", flags });
  const members = [first, second, third];
  await waitUntilReady(members);
  await checkPutAndGet(lab, etcd, members);
  return members;
}

/** Waits for a node to exit and returns its output. */
async function waitForFailure({ program }: Member): Promise<string> {
  expect(await program.waitForExit()).toMatchObject({ code: 1 });
  return program.output;
}

/** The log line of a waiting member in etcd 3.4 and 3.5. */
const ONE_MORE = /waiting for 1 more|"needed-peers":1\b/;
const TWO_MORE = /waiting for 2 more|"needed-peers":2\b/;

describe.concurrent.each(selectPrograms("etcd 3.5", "etcd 3.4"))("%s", (_name, found) => {
  test("is rejected for a duplicate name, learns which member has it, and the cluster still forms", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const started = await startFirstMember(lab, etcd);
    const twin = await startMember(lab, etcd, { name: "first", flags: started.flags });
    const words = await waitForFailure(twin);
    expect(words).toMatch(/209: Invalid field \(.*first.*\) \[\d+\]/);
    expect(words).toContain(started.first.peerUrl);
    await joinTwoMore(lab, etcd, started);
  });

  test("is rejected as a duplicate when it advertises another member's peer URL", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const started = await startFirstMember(lab, etcd);
    const advertised = ["--initial-advertise-peer-urls", started.first.peerUrl];
    const flags = [...started.flags, ...advertised];
    const twin = await startMember(lab, etcd, { name: "twin", flags });
    expect(await waitForFailure(twin)).toMatch(
      /209: Invalid field \(the peer URL \S+ is taken by member .*first/,
    );
    await joinTwoMore(lab, etcd, started);
  });

  test("gets an explanation when two machines register the default peer URL", async (context) => {
    const [lab, [etcd]] = openLab(context, requireBoth(found, namespaces));
    const here = "10.0.1.10";
    const there = "10.0.1.11";
    const place = await openNamespace(lab, { addresses: [here, there], nameserver: "127.0.0.1" });
    const service = await Quorate.start(lab, { place, host: here });
    const discovery = await service.newToken("size=3");
    // A node with default settings has the same ID on every machine.
    const unset = ["-discovery", discovery, "--initial-advertise-peer-urls", "http://localhost:2380"];
    const first = await startMember(lab, etcd, { name: "default", place, flags: unset });
    await first.program.waitForOutput(WAITING);
    const proxy = await startForwardProxy(lab, { from: there, place });
    const flags = [...unset, "--discovery-proxy", proxy.url];
    const second = await startMember(lab, etcd, { name: "default", place, flags });
    const words = await waitForFailure(second);
    expect(words).toMatch(/\(.*initial-advertise-peer-urls.*\) \[\d+\]/);
    expect(words).toContain(here);
    expect(words).toContain(there);
    expect((await service.status(discovery)).members).toHaveLength(1);
  });

  test("is rejected when it spells the discovery URL differently from the first member", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const started = await startFirstMember(lab, etcd);
    const flags = ["-discovery", `${started.discovery}/`];
    const other = await startMember(lab, etcd, { name: "second", flags });
    expect(await waitForFailure(other)).toMatch(/209: Invalid field \(.*discovery URL.*\) \[\d+\]/i);
    await joinTwoMore(lab, etcd, started);
  });

  test("registers again after losing its data before the cluster is complete", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const started = await startFirstMember(lab, etcd);
    await started.first.program.stop("SIGKILL");
    rmSync(started.first.dataDir, { recursive: true, force: true });
    const first = await startAgain(lab, etcd, started.first, { flags: started.flags });
    await first.program.waitForOutput(WAITING);
    const members = await joinTwoMore(lab, etcd, { ...started, first });
    expect(await listMemberNames(lab, etcd, members[1] ?? first)).toEqual(["first", "second", "third"]);
    expect((await started.service.status(started.discovery)).members).toHaveLength(3);
  });

  test("is rejected as a duplicate after losing its data once the cluster is complete", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const started = await startFirstMember(lab, etcd);
    const [first, second, third] = await joinTwoMore(lab, etcd, started);
    if (first === undefined || second === undefined || third === undefined) throw new Error("unreachable");
    await third.program.stop("SIGKILL");
    const dataDir = join(lab.dir, "empty");
    const wiped = await startAgain(lab, etcd, third, { flags: started.flags, dataDir });
    const words = await waitForFailure(wiped);
    expect(words).toMatch(DUPLICATE);
    await checkPutAndGet(lab, etcd, [first, second]);

    // With its original data directory, the member can start again.
    const back = await startAgain(lab, etcd, third, { flags: started.flags });
    await back.program.waitForOutput(READY);
    await checkPutAndGet(lab, etcd, [first, back]);
  });

  test("forms a cluster after a lost machine's registration is deleted to make room for another", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const started = await startFirstMember(lab, etcd);
    const { service, discovery, first, flags } = started;
    const lost = await startMember(lab, etcd, { name: "lost", flags });
    await lost.program.waitForOutput(WAITING);
    await first.program.waitForOutput(ONE_MORE);
    const mark = first.program.mark();
    await lost.program.stop("SIGKILL");
    const id = (await service.status(discovery)).members[1]?.id;
    await service.curl("--fail-with-body", "-X", "DELETE", `${discovery}/${id}`);
    // The waiting member had counted the removed one, and now counts again.
    await first.program.waitForOutput(TWO_MORE, mark);
    const members = await joinTwoMore(lab, etcd, started);
    expect(await listMemberNames(lab, etcd, members[2] ?? first)).toEqual(["first", "second", "third"]);
  });

  test("exits with Key not found for an unknown token", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await sharedService(lab);
    const flags = ["-discovery", `${service.url}/${"0123456789abcdef".repeat(2)}`];
    const lost = await startMember(lab, etcd, { name: "lost", flags });
    expect(await waitForFailure(lost)).toMatch(/100: Key not found \(.+\) \[\d+\]/);
  });

  test("exits with an explanation when the token expires, whether it was waiting or starts later", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const clock = new ProgramClock(lab);
    const service = await Quorate.start(lab, {
      env: clock.env,
      flags: ["--token-ttl", "8s", "--gc-interval", "1s"],
    });
    const flags = ["-discovery", await service.newToken("size=3")];
    const waiting = await startMember(lab, etcd, { name: "waiting", flags });
    await waiting.program.waitForOutput(WAITING);
    clock.advance(8000);
    const expired = /100: Key not found \(.*expired.*\) \[\d+\]/;
    expect(await waitForFailure(waiting)).toMatch(expired);
    const late = await startMember(lab, etcd, { name: "late", flags });
    expect(await waitForFailure(late)).toMatch(expired);
  });

  test("keeps retrying when the discovery service is unreachable", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const flags = ["-discovery", `http://127.0.0.1:${await getFreePort()}/${"0".repeat(32)}`];
    const alone = await startMember(lab, etcd, { name: "alone", flags });
    await alone.program.waitForOutput(/connection refused/);
    expect(alone.program.running).toBe(true);
  });
});
