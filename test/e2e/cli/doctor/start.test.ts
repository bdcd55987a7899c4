/** Doctor predicts what the start of a real member does. It runs in this process, which is cheaper than the command. */
import { cpSync, globSync, readdirSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test, vi } from "vitest";
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";
import { etcd35, quorateNode } from "#test/support/lab/binaries.ts";
import {
  DUPLICATE,
  etcdctl,
  type Member,
  startAgain,
  startMember,
  startSingleMember,
  WAITING,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { openSmallDisk, smallDisks } from "#test/support/lab/small-disk.ts";
import { buildMemberCommand, examine, getFreeUrl, listCodes } from "#test/unit/cli/doctor/support.ts";
import { containing, QUORATE } from "./examine.ts";

const examineCodes = async (command: readonly string[]): Promise<string[]> =>
  listCodes(await examine([], command));

test("doctor shows only the refusals since a token became complete", async (context) => {
  const [lab] = openLab(context, etcd35);
  const service = await Quorate.start(lab);
  const url = await service.newToken("size=1");
  const peerUrl = await getFreeUrl();
  const put = (value: string): Promise<string> =>
    service.curl("-X", "PUT", "-d", `value=${value}`, `${url}/1`);
  await put("early=nonsense");
  const { node } = JSON.parse(await put(`a=${peerUrl}`)) as { node: { createdIndex: number } };
  await service.curl(`${url}/1?wait=true&waitIndex=${node.createdIndex}`);
  await put(`a=${peerUrl}`);
  expect((await examine([url])).filter(({ code }) => code === "registration_refused")).toMatchObject([
    { severity: "warning", what: containing("has already joined") },
  ]);
});

test("doctor and the page advise a new token only for a founder that is locked out, and that token works", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const service = await Quorate.start(lab);
  const url = await service.newToken("size=2");
  const flags = [`--discovery=${url}`];
  // This founder is confirmed, and is killed before it writes its log.
  const first = await startMember(lab, etcd, { name: "first", flags });
  await first.program.waitForOutput(WAITING);
  await first.program.stop("SIGKILL");
  const second = await startMember(lab, etcd, { name: "second", flags });
  await second.program.waitForOutput(/added member/);
  const again = await startAgain(lab, etcd, first, { flags });
  await again.program.waitForOutput(DUPLICATE);
  await again.program.waitForExit();

  const advice = /never had a quorum, [^"]*new token/;
  expect(await service.curl("-H", "Accept: text/html", url)).toMatch(advice);
  const findings = await examine([], buildMemberCommand(first, ...flags));
  expect(JSON.stringify(findings.find(({ code }) => code === "member_lost_data"))).toMatch(advice);

  // A founder that never confirmed its registration is listed in a complete token too, but it may register again.
  const freshUrl = await service.newToken("size=2");
  for (const { name, peerUrl } of [first, second]) {
    const key = `${freshUrl}/${computeDiscoveryMemberId([peerUrl], freshUrl)}`;
    await service.curl("--fail-with-body", "-XPUT", "-d", `value=${name}=${peerUrl}`, key);
  }
  const fresh = [`--discovery=${freshUrl}`];
  expect(await examineCodes(buildMemberCommand(first, ...fresh))).not.toContain("member_lost_data");
  const restart = (member: Member): Promise<Member> =>
    startAgain(lab, etcd, member, { flags: fresh, dataDir: `${member.dataDir}-new` });
  await waitUntilReady([await restart(second), await restart(again)]);
});

test("doctor reports an old data directory or a refusal before an incomplete token", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const [service, member] = await Promise.all([Quorate.start(lab), startSingleMember(lab, etcd, "a")]);
  const url = await service.newToken();
  await member.program.stop();
  expect(await examineCodes(buildMemberCommand(member, `--discovery=${url}`))).toEqual([
    "data_dir_old",
    "token_incomplete",
  ]);
  expect(listCodes(await examine([url, member.dataDir]))).toEqual(["data_dir_old", "token_incomplete"]);
  const list = `--initial-cluster=a=${member.peerUrl},b=${await getFreeUrl()}`;
  expect(await examineCodes(buildMemberCommand(member, list))).toEqual(["data_dir_old", "peer_refused"]);
  // An expired token does not stop a member that has data.
  expect(
    await examine([], buildMemberCommand(member, `--discovery=${service.url}/${"0".repeat(32)}`)),
  ).toMatchObject([{ code: "token_unknown", severity: "warning" }]);

  for (const id of ["1", "2"])
    await service.curl("-X", "PUT", "-d", `value=twin=${await getFreeUrl()}`, `${url}/${id}`);
  expect((await examine([url]))[0]).toMatchObject({
    code: "registration_refused",
    what: containing("twin from 127.0.0.1"),
  });

  const walDir = join(lab.dir, "wal");
  cpSync(join(member.dataDir, "member/wal"), walDir, {
    recursive: true,
    filter: (path) => !path.endsWith(".tmp"),
  });
  expect(await examineCodes(buildMemberCommand(member, `--wal-dir=${walDir}`))).toEqual(["two_logs"]);
  rmSync(join(member.dataDir, "member/wal"), { recursive: true });
  expect(await examineCodes(buildMemberCommand(member))).toEqual(["log_gone"]);
  writeFileSync(join(member.dataDir, "member/snap/db"), "damaged");
  expect(await examineCodes(buildMemberCommand(member))).toEqual(["database_unusable"]);
});

test("doctor reports a node's truncated database, and leaves the folder of a sound one as it is", async (context) => {
  const [lab, node] = openLab(context, quorateNode);
  const member = await startSingleMember(lab, node, "a");
  const [path = ""] = globSync(join(member.dataDir, "member/snap/*.sqlite"));
  const expectSound = async (): Promise<void> => {
    const files = readdirSync(dirname(path));
    expect(listCodes(await examine([member.dataDir]))).not.toContain("database_unusable");
    expect(readdirSync(dirname(path))).toEqual(files);
  };
  await member.program.stop("SIGKILL");
  await expectSound();
  const restarted = await startAgain(lab, node, member, { flags: [] });
  await waitUntilReady([restarted]);
  await restarted.program.stop();
  await expectSound();

  for (const size of [statSync(path).size - 4096, 0]) {
    truncateSync(path, size);
    expect(listCodes(await examine([member.dataDir]))).toContain("database_unusable");
    const { program } = await startAgain(lab, node, member, { flags: [] });
    await program.waitForOutput(/v3 database .*remove this member/);
  }
});

test("doctor first reports a discovery service that cannot write", async (context) => {
  const [lab] = openLab(context, smallDisks);
  const disk = await openSmallDisk(lab, "2m");
  const base = await getFreeUrl();
  const service = lab.start(
    "quorate",
    QUORATE,
    ["serve", `--listen-http=${base}`, "--listen-dns=", `--data-dir=${disk.dir}/registry`],
    disk,
  );
  await service.waitForOutput(/ready to serve/);
  const url = (await (await fetch(`${base}/new?size=3`)).text()).trim();
  await disk.fill();
  // etcd ignores this variable for the v3 protocol.
  vi.stubEnv("http_proxy", await getFreeUrl())
    .stubEnv("https_proxy", "")
    .stubEnv("no_proxy", "");
  lab.onClose(() => vi.unstubAllEnvs());
  await eventually("the service cannot write", async () => {
    await (await fetch(`${base}/new?size=3`)).text();
    return observe(await (await fetch(`${base}/health`)).text()) === "OK" ? undefined : true;
  });
  expect(listCodes(await examine([url]))).toEqual(["service_unhealthy", "token_incomplete"]);
  const member = {
    name: "a",
    dataDir: join(lab.dir, "a"),
    peerUrl: await getFreeUrl(),
    clientUrl: await getFreeUrl(),
  };
  expect(
    await examineCodes(
      buildMemberCommand(member, `--discovery-token=${url.slice(-32)}`, `--discovery-endpoints=${base}`),
    ),
  ).toEqual(["service_unhealthy", "token_incomplete"]);
});

test("doctor recognizes a running member, even with http_proxy set", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const member = await startSingleMember(lab, etcd, "a");
  vi.stubEnv("http_proxy", await getFreeUrl()).stubEnv("no_proxy", "");
  lab.onClose(() => vi.unstubAllEnvs());
  expect(await examineCodes(buildMemberCommand(member))).toEqual([]);
  const copy = {
    name: "b",
    dataDir: join(lab.dir, "copy"),
    peerUrl: await getFreeUrl(),
    clientUrl: await getFreeUrl(),
  };
  cpSync(join(member.dataDir, "member/wal"), join(copy.dataDir, "member/wal"), {
    recursive: true,
    filter: (path) => !path.endsWith(".tmp"),
  });
  expect(await examineCodes(buildMemberCommand(copy))).toContain("data_dir_copied");
  const inUse = { code: "port_in_use", what: containing(`etcd (process ${member.program.pid})`) };
  expect(await examine([], buildMemberCommand({ ...member, dataDir: join(lab.dir, "other") }))).toMatchObject(
    [inUse, inUse],
  );
  expect(
    await examineCodes(
      buildMemberCommand({ ...member, peerUrl: await getFreeUrl(), clientUrl: await getFreeUrl() }),
    ),
  ).toContain("data_dir_in_use");
});

test.for<[title: string, flags: string[]]>([
  ["its command line", []],
  ["the title that hides its secrets", [`--initial-cluster-token=${"a".repeat(64)}`]],
])("doctor recognizes a quorate node that waits for its token by %s", async ([, flags], context) => {
  const [lab] = openLab(context, etcd35);
  const service = await Quorate.start(lab);
  const member = {
    name: "a",
    dataDir: join(lab.dir, "a"),
    peerUrl: await getFreeUrl(),
    clientUrl: await getFreeUrl(),
  };
  const args = buildMemberCommand(member, `--discovery=${await service.newToken()}`, ...flags).slice(1);
  const node = lab.start("node", QUORATE, ["node", ...args]);
  await node.waitForOutput(/waiting for more/);
  expect(await examineCodes(["quorate", "node", ...args])).toEqual(["token_incomplete"]);
  expect(
    await examine([], buildMemberCommand({ ...member, dataDir: join(lab.dir, "other") })),
  ).toContainEqual(
    expect.objectContaining({ code: "port_in_use", what: containing(`quorate node (process ${node.pid})`) }),
  );
});

test("doctor's advice needs no quorum after `member add` has cost the quorum", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const first = await startSingleMember(lab, etcd, "a");
  const second = {
    name: "b",
    dataDir: join(lab.dir, "b"),
    peerUrl: await getFreeUrl(),
    clientUrl: await getFreeUrl(),
  };
  await etcdctl(lab, etcd, [first.clientUrl], "3", "member", "add", "b", `--peer-urls=${second.peerUrl}`);
  const findings = await examine([first.clientUrl]);
  expect(findings[0]).toMatchObject({ code: "member_unstarted", fix: containing("cluster/lost-quorum") });
  expect(JSON.stringify(findings)).not.toContain("member remove");

  const list = `--initial-cluster=a=${first.peerUrl},b=${second.peerUrl}`;
  const existing = "--initial-cluster-state=existing";
  expect(await examineCodes(buildMemberCommand(second, list))).toContain("state_not_existing");
  expect(
    await examineCodes(buildMemberCommand(second, `${list},c=${await getFreeUrl()}`, existing)),
  ).toContain("members_differ");
  // The leader steps down at some moment during this test.
  expect(
    (await examineCodes(buildMemberCommand(second, list, existing))).filter((code) => code !== "no_quorum"),
  ).toEqual([]);

  await first.program.stop("SIGKILL");
  expect(await examineCodes(buildMemberCommand(first))).toEqual(["peer_refused"]);
  expect(await examineCodes(buildMemberCommand(first, "--force-new-cluster"))).toEqual(["force_new_cluster"]);
});
