/** Unmodified etcd bootstraps with a token. Three nodes become members, the fourth a proxy, and the fifth exits. */
import { describe, expect, test } from "vitest";
import { ETCDS, type EtcdBinaries, etcd34, requireBoth } from "#test/support/lab/binaries.ts";
import {
  checkPutAndGet,
  etcdctl,
  listMemberNames,
  PROXY_READY,
  READY,
  REGISTERED,
  startMember,
  startSingleMember,
  WAITING,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { prepareCustomToken, Quorate } from "#test/support/lab/quorate.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { STORE, selectByStore } from "#test/support/test-store.ts";

/** This is the service's main job, so both versions run. They differ in ways that the store never sees. */
const CLIENT_ETCDS = selectByStore({ sqlite: ETCDS, etcd: selectPrograms("etcd 3.4", "etcd 3.5") });

const sharedService = shareAcrossTests((lab) => Quorate.start(lab));

/** Runs the whole scenario with a token of size 3. */
async function expectClusterToForm(lab: Lab, etcd: EtcdBinaries, discovery: string): Promise<void> {
  const flags = ["-discovery", discovery];
  const first = await startMember(lab, etcd, { name: "first", flags });
  await first.program.waitForOutput(REGISTERED);
  await first.program.waitForOutput(WAITING);
  const second = await startMember(lab, etcd, { name: "second", flags });
  const third = await startMember(lab, etcd, { name: "third", flags });
  const members = [first, second, third];
  await waitUntilReady(members);
  await checkPutAndGet(lab, etcd, members);
  expect(await listMemberNames(lab, etcd, second)).toEqual(["first", "second", "third"]);

  const fourth = await startMember(lab, etcd, { name: "fourth", flags });
  await fourth.program.waitForOutput(PROXY_READY);
  const through = [fourth.clientUrl];
  expect(await etcdctl(lab, etcd, through, "2", "get", "--quorum", "/in-v2")).toBe(
    `written through ${first.clientUrl}`,
  );
  await etcdctl(lab, etcd, through, "2", "set", "/by-proxy", "hello");
  expect(await etcdctl(lab, etcd, [third.clientUrl], "2", "get", "--quorum", "/by-proxy")).toBe("hello");

  const fifth = await startMember(lab, etcd, {
    name: "fifth",
    flags: [...flags, "--discovery-fallback", "exit"],
  });
  expect(await fifth.program.waitForExit()).toMatchObject({ code: 1 });
  expect(fifth.program.output).toContain("discovery: cluster is full");

  // A restarted member uses its log and skips discovery.
  await third.program.stop("SIGTERM");
  const again = await startMember(lab, etcd, { ...third, flags });
  await again.program.waitForOutput(READY);
  expect(await listMemberNames(lab, etcd, again)).toEqual(["first", "second", "third"]);
}

describe.concurrent.each(CLIENT_ETCDS)("%s", (_name, found) => {
  test("bootstraps with a token from /new", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await sharedService(lab);
    const discovery = await service.newToken("size=3");
    expect(discovery).toMatch(new RegExp(`^${service.url}/[0-9a-f]{32}$`));
    await expectClusterToForm(lab, etcd, discovery);
    expect(await service.status(discovery)).toMatchObject({ size: 3, missing: 0 });
  });

  test("bootstraps with a custom token under /v2/keys", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await sharedService(lab);
    const discovery = await service.createCustomToken(`my-cluster-${etcd.version.replaceAll(".", "-")}`, 3);
    await expectClusterToForm(lab, etcd, discovery);
    expect(await service.status(discovery)).toMatchObject({ size: 3, missing: 0 });
  });

  test("bootstraps with a discovery URL that has a trailing slash", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await sharedService(lab);
    const flags = ["-discovery", `${await service.newToken("size=2")}/`];
    const first = await startMember(lab, etcd, { name: "first", flags });
    const second = await startMember(lab, etcd, { name: "second", flags });
    await waitUntilReady([first, second]);
    await checkPutAndGet(lab, etcd, [first, second]);
    expect(await listMemberNames(lab, etcd, first)).toEqual(["first", "second"]);
  });

  test("forms a cluster of the token's size when five nodes start at once, and the rest become proxies", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await sharedService(lab);
    const discovery = await service.newToken("size=3");
    const names = ["a", "b", "c", "d", "e"];
    const nodes = await Promise.all(
      names.map(async (name) => startMember(lab, etcd, { name, flags: ["-discovery", discovery] })),
    );
    const roles = await Promise.all(
      nodes.map(async ({ program }) => {
        const readyLine = await program.waitForOutput(new RegExp(`${READY.source}|${PROXY_READY.source}`));
        return READY.test(readyLine[0]) ? "member" : "proxy";
      }),
    );
    const voters = nodes.filter((_node, at) => roles[at] === "member");
    expect(voters).toHaveLength(3);
    await checkPutAndGet(lab, etcd, voters);
    const { members } = await service.status(discovery);
    const listed = members.filter(({ role }) => role === "member").map(({ name }) => name);
    expect(listed.toSorted()).toEqual(voters.map(({ name }) => name));
  });
});

// These tests do not use the service.
if (STORE === "sqlite")
  describe.concurrent.each(selectPrograms("etcd 3.5", "etcd 3.4"))(
    "the harness itself, %s",
    (_name, found) => {
      // The same scenario with the protocol's original backend. If this fails, the tests are wrong.
      test("bootstraps with a token stored in etcd 3.4", async (context) => {
        const [lab, [etcd, backend]] = openLab(context, requireBoth(found, etcd34));
        const keeper = await startSingleMember(lab, backend, "keeper");
        const discovery = await prepareCustomToken(lab, keeper.clientUrl, "my-cluster", 3);
        await expectClusterToForm(lab, etcd, discovery);
        const kept = await etcdctl(lab, backend, [keeper.clientUrl], "2", "ls", "/discovery/my-cluster");
        expect(kept.split("\n")).toHaveLength(3);
      });
    },
  );
