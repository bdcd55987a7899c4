/** Whole programs lose their power, and are started again with the same command, as their units would be. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { isRunning, listDescendants, signalProcess } from "#agent/member/process/orphan.ts";
import { QUORATE, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { type Member, READY, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { awaitBackup, toTimeFlag } from "#test/support/lab/fleet/await-backup.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { awaitHealthy, expectExit } from "#test/support/lab/fleet/operator.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import type { Program } from "#test/support/lab/program.ts";
import { LoopDisk, loopDisks } from "#test/support/loop-disk.ts";
import { getFreePort } from "#test/support/ports.ts";
import { LOSSES, type Loss } from "#test/support/power-cuts/expect-durable.ts";
import { commitJournal, UNFORGIVING } from "./ext4-disk.ts";

const CLIENTS = 4;

/** Cuts the power of a machine on which this program runs, and turns it on again. */
async function reboot(disk: LoopDisk, program: Program, loss: Loss): Promise<void> {
  const children = listDescendants(program.pid ?? 0);
  if (loss === "contents") commitJournal(disk);
  await disk.cutPower();
  await program.stop("SIGKILL");
  for (const child of children) signalProcess(child, "SIGKILL");
  await eventually("its children have ended", () => Promise.resolve(!children.some(isRunning) || undefined));
  await disk.powerOn();
}

/**
 * Lets several clients write until `count` writes have been acknowledged, and runs `cut` while they go on.
 * @param write Throws unless its write was acknowledged, which is only allowed once the cut has begun.
 */
async function cutUnderLoad(
  count: number,
  write: () => Promise<void>,
  cut: () => Promise<void>,
): Promise<void> {
  let acknowledged = 0;
  let cutting: Promise<void> | undefined;
  const runClient = async (): Promise<void> => {
    try {
      for (;;) {
        await write();
        acknowledged += 1;
        if (acknowledged === count) cutting = cut();
      }
    } catch (error) {
      if (cutting === undefined) throw error;
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, runClient));
  await cutting;
}

async function request(url: string, init?: RequestInit): Promise<string> {
  const response = await fetch(url, init);
  const text = await response.text();
  if (!response.ok) throw new Error(`${url} responded with ${response.status}: ${text}`);
  return text;
}

const callGateway = async ({ clientUrl }: Member, method: string, body: object): Promise<unknown> =>
  JSON.parse(await request(`${clientUrl}/v3/${method}`, { method: "POST", body: JSON.stringify(body) }));

test("a node that takes snapshots and is defragmented loses no acknowledged write in a power cut", async (context) => {
  const [lab, [node]] = openLab(context, requireBoth(quorateNode, loopDisks));
  const disk = await LoopDisk.open(lab, "disk", "256m", UNFORGIVING);
  const ports = { clientPort: await getFreePort(), peerPort: await getFreePort() };
  const flags = [`--initial-cluster=a=http://127.0.0.1:${ports.peerPort}`, "--snapshot-count=20"];
  const acknowledged: string[] = [];
  let sent = 0;
  const start = async (): Promise<Member> => {
    const member = await startMember(lab, node, { name: "a", flags, dataDir: join(disk.dir, "a"), ...ports });
    await waitUntilReady([member]);
    const everything = { key: btoa("\0"), range_end: btoa("\0") };
    const { kvs = [] } = (await callGateway(member, "kv/range", everything)) as { kvs?: { key: string }[] };
    const found = new Set(kvs.map(({ key }) => atob(key)));
    expect(
      acknowledged.filter((key) => !found.has(key)),
      "the lost keys",
    ).toEqual([]);
    return member;
  };
  const put = async (member: Member): Promise<void> => {
    sent += 1;
    const key = `key ${sent}`;
    await callGateway(member, "kv/put", { key: btoa(key), value: btoa("x".repeat(500)) });
    acknowledged.push(key);
  };

  // The first cut comes right after the first write of a new member.
  let member = await start();
  await put(member);
  await reboot(disk, member.program, "everything");
  for (const loss of LOSSES) {
    const loaded = await start();
    await cutUnderLoad(
      80,
      () => put(loaded),
      () => reboot(disk, loaded.program, loss),
    );
    member = await start();
    await callGateway(member, "maintenance/defragment", {});
    await put(member);
    await reboot(disk, member.program, loss);
  }
  await start();
  const files = readdirSync(join(disk.dir, "a/member/snap"));
  expect(files).toEqual(
    expect.arrayContaining([expect.stringMatching(/\.snap$/), "v3-0000000000000003.sqlite"]),
  );
});

test("the service loses no acknowledged token or registration in a power cut", async (context) => {
  const [lab] = openLab(context, loopDisks);
  const disk = await LoopDisk.open(lab, "disk", "256m", UNFORGIVING);
  const url = `http://127.0.0.1:${await getFreePort()}`;
  const args = ["serve", `--listen-http=${url}`, `--listen-dns=127.0.0.1:${await getFreePort()}`];
  /** What each token's list must contain. */
  const acknowledged = new Map<string, string>();
  const start = async (): Promise<Program> => {
    const service = lab.start("quorate", QUORATE, [...args, `--data-dir=${join(disk.dir, "registry")}`]);
    await service.waitForOutput(/ready to serve discovery requests/);
    for (const [token, member] of acknowledged) expect(await request(token)).toContain(member);
    return service;
  };
  const register = async (): Promise<void> => {
    const token = (await request(`${url}/new?size=3`)).trim();
    acknowledged.set(token, "");
    const value = "a=http://10.0.0.1:2380";
    await request(`${token}/a1?prevExist=false`, { method: "PUT", body: new URLSearchParams({ value }) });
    acknowledged.set(token, value);
  };

  const first = await start();
  await register();
  await reboot(disk, first, "everything");
  for (const loss of LOSSES) {
    const service = await start();
    await cutUnderLoad(60, register, () => reboot(disk, service, loss));
  }
  await start();
});

test.for(selectPrograms("etcd 3.5", "quorate node"))(
  "an agent with %s keeps its cluster, its backup and the result of a restore through power cuts",
  async ([, program], context) => {
    const [lab, [kind]] = openLab(context, requireBoth(program, loopDisks));
    const disk = await LoopDisk.open(lab, "disk", "1g", UNFORGIVING);
    const cluster = await Fleet.open(lab, kind, 1, { tls: "none" });
    const backups = join(disk.dir, "backups");
    const env = { QUORATE_BACKUP_TO: backups };
    const restart = async (member: Host, loss: Loss): Promise<void> => {
      await reboot(disk, member.program, loss);
      await member.start({ env }).waitForOutput(READY);
    };

    const [member] = await cluster.found({ name: "a", dataDir: join(disk.dir, "a") });
    await cluster.put(member, "key", "backed up");
    await restart(member, "everything");
    const backup = await awaitBackup(backups, 1);
    await cluster.put(member, "key", "overwritten");
    await restart(member, "contents");
    expect(await cluster.get(member, "key")).toBe("overwritten");

    expectExit(await cluster.operate("restore", toTimeFlag(backup), "--skip-backup", "--yes"), 0, /Done/);
    await restart(member, "everything");
    expect(await cluster.get(member, "key")).toBe("backed up");
    expect(readdirSync(member.dataDir).filter((name) => name.startsWith("aside-"))).toHaveLength(1);
    await awaitHealthy(cluster);
  },
);
