/** Backups that contain v2 keys, and their restore with `--force-new-cluster`. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd34, etcd35, QUORATE, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Cluster, STEADY } from "#test/support/lab/cluster.ts";
import { etcdctl, READY, startAgain, startMember, startSingleMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";

const V2 = { env: { ETCDCTL_API: "2" } };

test.for(selectPrograms("etcd 3.5", "etcd 3.4"))(
  "the etcdctl of %s backs up a running node that has snapshots, and restores it as a healthy cluster of one",
  async ([, found], context) => {
    const [lab, [etcd, node]] = openLab(context, requireBoth(found, quorateNode));
    const cluster = await Cluster.found(lab, [node, node, node], {
      flags: [...STEADY, "--snapshot-count=5"],
    });
    const leader = await cluster.leader();
    const ctl = (url: string, ...args: readonly string[]) =>
      etcdctl(lab, etcd, [url], "2", "--no-sync", ...args);
    // A backup may lack the last write, because a member saves its commit index with the next one.
    for (let at = 0; at <= 20; at++) await ctl(leader.clientUrl, "set", `/k${at}`, `${at}`);
    const dataDir = join(lab.dir, "backup");
    await lab.ok(etcd.etcdctl, ["backup", "--data-dir", leader.dataDir, "--backup-dir", dataDir], V2);
    for (const { program } of cluster.members) await program.stop("SIGKILL");

    const { program, clientUrl, peerUrl } = await startMember(lab, node, {
      name: "restored",
      dataDir,
      flags: ["--force-new-cluster"],
    });
    await program.waitForOutput(READY);
    const [id = ""] = (await ctl(clientUrl, "member", "list")).split(":");
    await ctl(clientUrl, "member", "update", id, peerUrl);
    expect(await ctl(clientUrl, "member", "list")).toBe(
      `${id}: name=restored peerURLs=${peerUrl} clientURLs=${clientUrl} isLeader=true`,
    );
    expect(await ctl(clientUrl, "get", "/k19")).toBe("19");
    await expect.poll(() => ctl(clientUrl, "cluster-health")).toContain("cluster is healthy");
  },
);

test("a node restores etcdctl 3.4's backup of a member that has a snapshot and the default peer URL", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd34, quorateNode));
  const peerUrl = "http://localhost:2380";
  const flags = [`--initial-advertise-peer-urls=${peerUrl}`, "--snapshot-count=5"];
  const member = await startMember(lab, etcd, { name: "m", flags });
  await member.program.waitForOutput(READY);
  const ctl = (...args: readonly string[]) =>
    etcdctl(lab, etcd, [member.clientUrl], "2", "--no-sync", ...args);
  for (let at = 0; at <= 8; at++) await ctl("set", `/k${at}`, `${at}`);
  await member.program.waitForOutput(/saved snapshot/);
  const dataDir = join(lab.dir, "backup");
  await lab.ok(etcd.etcdctl, ["backup", "--data-dir", member.dataDir, "--backup-dir", dataDir], V2);

  const again = await startAgain(lab, node, member, { flags: ["--force-new-cluster"], dataDir });
  await again.program.waitForOutput(READY);
  await ctl("set", "/new", "written");
  expect(await ctl("get", "/k7")).toBe("7");
  expect(await ctl("member", "list")).toMatch(
    /^\w+: name=m peerURLs=http:\/\/127.0.0.1:2380 .*isLeader=true$/,
  );
});

// If this fails, `quorate ctl backup` is no longer needed.
test("etcdctl backup --with-v3 cannot read a node's v3 database", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const { program, dataDir } = await startSingleMember(lab, node, "m");
  await program.stop("SIGTERM");
  const flags = ["--with-v3", "--data-dir", dataDir, "--backup-dir", "copy"];
  const { code, output } = await lab.run(etcd.etcdctl, ["backup", ...flags], V2);
  expect(code).not.toBe(0);
  expect(output).toContain("member/snap/db");
});

test.for([
  ["a quorate node", quorateNode],
  ["etcd 3.4", etcd34],
] as const)("%s starts with both kinds of keys from quorate ctl backup", async ([, found], context) => {
  const [lab, kind] = openLab(context, found);
  const member = await startSingleMember(lab, kind, "m");
  const ctl = (api: "2" | "3", ...args: readonly string[]) =>
    etcdctl(lab, kind, [member.clientUrl], api, ...args);
  await ctl("2", "set", "/kept", "old");
  await ctl("3", "put", "kept", "new");
  // The member is killed before it has saved that this write is committed.
  await ctl("2", "set", "/last", "acknowledged");
  await member.program.stop("SIGKILL");
  const dataDir = join(lab.dir, "copy");
  const flags = ["--with-v3", "--data-dir", member.dataDir, "--backup-dir", dataDir];
  expect(await lab.ok(QUORATE, ["ctl", "backup", ...flags], V2)).toBe("");

  const again = await startAgain(lab, kind, member, { flags: ["--force-new-cluster"], dataDir });
  await again.program.waitForOutput(READY);
  expect(await ctl("2", "get", "/kept")).toBe("old");
  expect(await ctl("3", "get", "kept")).toBe("kept\nnew");
  expect(await ctl("2", "get", "/last")).toBe("acknowledged");
});

test.for(selectPrograms("etcd 3.5", "etcd 3.4"))(
  "quorate ctl backup copies %s with a snapshot and a --wal-dir once it has stopped",
  async ([, found], context) => {
    const [lab, [etcd, node]] = openLab(context, requireBoth(found, quorateNode));
    const flags = ["--snapshot-count=5", "--wal-dir=log"];
    const member = await startMember(lab, etcd, { name: "m", flags });
    await member.program.waitForOutput(READY);
    const ctl = (api: "2" | "3", ...args: readonly string[]) =>
      etcdctl(lab, etcd, [member.clientUrl], api, ...args);
    await ctl("3", "put", "kept", "new");
    for (let at = 0; at <= 8; at++) await ctl("2", "set", `/k${at}`, `${at}`);
    await member.program.waitForOutput(/saved snapshot/);
    const dataDir = join(lab.dir, "copy");
    const backup = ["ctl", "backup", "-data-dir", member.dataDir, "-backup-dir", dataDir];
    expect((await lab.run(QUORATE, backup)).output).toContain("--wal-dir if the member has that flag");
    backup.push("-wal-dir=log", "-backup-wal-dir=copied/log");
    expect((await lab.run(QUORATE, backup)).output).toContain("stop the member, run backup again");
    await member.program.stop("SIGTERM");
    await lab.ok(QUORATE, backup);

    const restore = ["--force-new-cluster", "--wal-dir=copied/log"];
    const again = await startAgain(lab, node, member, { flags: restore, dataDir });
    await again.program.waitForOutput(READY);
    expect(await ctl("2", "get", "/k8")).toBe("8");
    expect(await ctl("3", "get", "kept")).toBe("kept\nnew");
  },
);
