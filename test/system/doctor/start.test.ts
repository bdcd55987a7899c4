/** Doctor predicts what the start of a real member does. It runs in this process, which is cheaper than the command. */
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { etcdctl, startLoner } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { openSmallDisk, smallDisks } from "#test/support/lab/small-disk.ts";
import { codesOf, commandOf, examine, freeUrl } from "#test/tools/doctor/support.ts";
import { containing, QUORATE } from "./examine.ts";

const codes = async (command: readonly string[]): Promise<string[]> => codesOf(await examine([], command));

test("doctor shows only the refusals since a token became complete", async (context) => {
  const [lab] = openLab(context, etcd35);
  const service = await Quorate.start(lab);
  const url = await service.newToken("size=1");
  const peerUrl = await freeUrl();
  for (const value of ["early=nonsense", `a=${peerUrl}`, `a=${peerUrl}`])
    await service.curl("-X", "PUT", "-d", `value=${value}`, `${url}/1`);
  expect((await examine([url])).filter(({ code }) => code === "registration_refused")).toMatchObject([
    { severity: "warning", what: containing("has already joined") },
  ]);
});

test("doctor reports an old data directory or a refusal before an incomplete token", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const [service, member] = await Promise.all([Quorate.start(lab), startLoner(lab, etcd, "a")]);
  const url = await service.newToken();
  await member.program.stop();
  expect(await codes(commandOf(member, `--discovery=${url}`))).toEqual(["data_dir_old", "token_incomplete"]);
  expect(codesOf(await examine([url, member.dataDir]))).toEqual(["data_dir_old", "token_incomplete"]);
  const list = `--initial-cluster=a=${member.peerUrl},b=${await freeUrl()}`;
  expect(await codes(commandOf(member, list))).toEqual(["data_dir_old", "peer_refused"]);
  // An expired token does not stop a member that has data.
  expect(await examine([], commandOf(member, `--discovery=${service.url}/${"0".repeat(32)}`))).toMatchObject([
    { code: "token_unknown", severity: "warning" },
  ]);

  for (const id of ["1", "2"])
    await service.curl("-X", "PUT", "-d", `value=twin=${await freeUrl()}`, `${url}/${id}`);
  expect((await examine([url]))[0]).toMatchObject({
    code: "registration_refused",
    what: containing("twin from 127.0.0.1"),
  });

  const walDir = join(lab.dir, "wal");
  cpSync(join(member.dataDir, "member/wal"), walDir, {
    recursive: true,
    filter: (path) => !path.endsWith(".tmp"),
  });
  expect(await codes(commandOf(member, `--wal-dir=${walDir}`))).toEqual(["two_logs"]);
  rmSync(join(member.dataDir, "member/wal"), { recursive: true });
  expect(await codes(commandOf(member))).toEqual(["log_gone"]);
  writeFileSync(join(member.dataDir, "member/snap/db"), "damaged");
  expect(await codes(commandOf(member))).toEqual(["database_unusable"]);
});

test("doctor first reports a discovery service that cannot write", async (context) => {
  const [lab] = openLab(context, smallDisks);
  const disk = await openSmallDisk(lab, "2m");
  const base = await freeUrl();
  const service = lab.start(
    "quorate",
    QUORATE,
    ["serve", `--listen-http=${base}`, "--listen-dns=", `--data=${disk.dir}/registry`],
    disk,
  );
  await service.says(/ready to serve/);
  const url = (await (await fetch(`${base}/new?size=3`)).text()).trim();
  await disk.fill();
  // etcd ignores this variable for the v3 protocol.
  vi.stubEnv("http_proxy", await freeUrl())
    .stubEnv("https_proxy", "")
    .stubEnv("no_proxy", "");
  lab.onClose(() => vi.unstubAllEnvs());
  await eventually("the service cannot write", async () => {
    await (await fetch(`${base}/new?size=3`)).text();
    return (await (await fetch(`${base}/health`)).text()) === "OK" ? undefined : true;
  });
  expect(codesOf(await examine([url]))).toEqual(["service_unhealthy", "token_incomplete"]);
  const member = {
    name: "a",
    dataDir: join(lab.dir, "a"),
    peerUrl: await freeUrl(),
    clientUrl: await freeUrl(),
  };
  expect(
    await codes(commandOf(member, `--discovery-token=${url.slice(-32)}`, `--discovery-endpoints=${base}`)),
  ).toEqual(["service_unhealthy", "token_incomplete"]);
});

test("doctor recognizes a running member, even with http_proxy set", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const member = await startLoner(lab, etcd, "a");
  vi.stubEnv("http_proxy", await freeUrl()).stubEnv("no_proxy", "");
  lab.onClose(() => vi.unstubAllEnvs());
  expect(await codes(commandOf(member))).toEqual([]);
  const copy = {
    name: "b",
    dataDir: join(lab.dir, "copy"),
    peerUrl: await freeUrl(),
    clientUrl: await freeUrl(),
  };
  cpSync(join(member.dataDir, "member/wal"), join(copy.dataDir, "member/wal"), {
    recursive: true,
    filter: (path) => !path.endsWith(".tmp"),
  });
  expect(await codes(commandOf(copy))).toContain("data_dir_copied");
  const inUse = { code: "port_in_use", what: containing(`etcd (process ${member.program.pid})`) };
  expect(await examine([], commandOf({ ...member, dataDir: join(lab.dir, "other") }))).toMatchObject([
    inUse,
    inUse,
  ]);
  expect(
    await codes(commandOf({ ...member, peerUrl: await freeUrl(), clientUrl: await freeUrl() })),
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
    peerUrl: await freeUrl(),
    clientUrl: await freeUrl(),
  };
  const args = commandOf(member, `--discovery=${await service.newToken()}`, ...flags).slice(1);
  const node = lab.start("node", QUORATE, ["node", ...args]);
  await node.says(/waiting for more/);
  expect(await codes(["quorate", "node", ...args])).toEqual(["token_incomplete"]);
  expect(await examine([], commandOf({ ...member, dataDir: join(lab.dir, "other") }))).toContainEqual(
    expect.objectContaining({ code: "port_in_use", what: containing(`quorate node (process ${node.pid})`) }),
  );
});

test("doctor's advice needs no quorum after `member add` has cost the quorum", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const first = await startLoner(lab, etcd, "a");
  const second = {
    name: "b",
    dataDir: join(lab.dir, "b"),
    peerUrl: await freeUrl(),
    clientUrl: await freeUrl(),
  };
  await etcdctl(lab, etcd, [first.clientUrl], "3", "member", "add", "b", `--peer-urls=${second.peerUrl}`);
  const findings = await examine([first.clientUrl]);
  expect(findings[0]).toMatchObject({ code: "member_unstarted", fix: containing("cluster/lost-quorum") });
  expect(JSON.stringify(findings)).not.toContain("member remove");

  const list = `--initial-cluster=a=${first.peerUrl},b=${second.peerUrl}`;
  const existing = "--initial-cluster-state=existing";
  expect(await codes(commandOf(second, list))).toContain("state_not_existing");
  expect(await codes(commandOf(second, `${list},c=${await freeUrl()}`, existing))).toContain(
    "members_differ",
  );
  // The leader steps down at some moment during this test.
  expect((await codes(commandOf(second, list, existing))).filter((code) => code !== "no_leader")).toEqual([]);

  await first.program.stop("SIGKILL");
  expect(await codes(commandOf(first))).toEqual(["peer_refused"]);
  expect(await codes(commandOf(first, "--force-new-cluster"))).toEqual(["force_new_cluster"]);
});
