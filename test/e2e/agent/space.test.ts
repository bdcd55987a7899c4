/** The agents keep room in the database of real members, and their advice works where they cannot. */
import { setTimeout as pause } from "node:timers/promises";
import { expect, test } from "vitest";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { awaitFindings, awaitHealthy, awaitStatus } from "#test/support/lab/fleet/operator.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";

const QUOTA = "--quota-backend-bytes=2000000";
const VALUE = "v".repeat(120_000);
const WRITE_PAUSE_MS = 300;
const DEFRAGMENTED = /defragmented this member/;
const DISARMED = /disarmed the NOSPACE alarm/;

/**
 * Writes until the cluster rejects a write.
 * @param getKey Chooses each key. If it always returns the same key, the database fills with history only.
 */
async function fill(cluster: Fleet, machine: Host, getKey: (count: number) => string): Promise<void> {
  const write = async (): Promise<void> => {
    for (let count = 0; count < 100; count++) await cluster.etcdctl(machine, "put", getKey(count), VALUE);
  };
  await expect(write()).rejects.toThrow("database space exceeded");
}

/** Waits until all the history that exists now has been compacted. */
async function awaitCompaction(cluster: Fleet, machine: Host): Promise<void> {
  const output = await cluster.etcdctl(machine, "get", "key", "--write-out=json");
  const { revision } = (JSON.parse(output) as { header: { revision: number } }).header;
  const check = async (): Promise<true> => {
    const previous = cluster.etcdctl(machine, "get", "key", `--rev=${revision - 1}`);
    await expect(previous).rejects.toThrow("required revision has been compacted");
    return true;
  };
  await eventually(`the history before revision ${revision} is compacted`, check, SLOW_POLL_MS);
}

async function readAdvice(cluster: Fleet): Promise<string> {
  const { findings } = await awaitFindings(cluster, ["alarm_nospace"]);
  return findings.find(({ code }) => code === "alarm_nospace")?.advice ?? "";
}

async function awaitNearQuotaAtMost(cluster: Fleet, count: number): Promise<void> {
  await awaitStatus(cluster, ({ findings }) => {
    expect(findings.filter(({ code }) => code === "quota_near").length).toBeLessThanOrEqual(count);
  });
}

/** Runs every `quorate ctl` command that the advice names, in its order. */
async function follow(cluster: Fleet, advice: string): Promise<void> {
  const commands = [...advice.matchAll(/`quorate (ctl [^`]+)`/g)].map(([, command = ""]) => command);
  expect(commands).not.toEqual([]);
  for (const command of commands) expect(await cluster.operate(command)).toMatchObject({ code: 0 });
}

test.for(selectPrograms("etcd 3.4", "etcd 3.5", "etcd 3.6", "etcd 3.7", "quorate node"))(
  "with users enabled, a database that is full of history gets room again, and keeps its keys: %s",
  async ([, found], context) => {
    const [lab, kind] = openLab(context, found);
    const cluster = await Fleet.open(lab, kind, 3);
    cluster.image = { etcdFlags: [QUOTA, "--auto-compaction-retention=20s"] };
    const machines = await cluster.found("a", "b", "c");
    const [a] = machines;
    await cluster.etcdctl(a, "put", "key", "kept");
    await cluster.enableAuth(a);

    await fill(cluster, a, () => "large");
    await awaitCompaction(cluster, a);
    await Promise.any(machines.map(({ program }) => program.waitForOutput(DISARMED)));
    // The alarm can end before the history has expired. The members then shrink later, one after the other. In that
    // case, etcd 3.4 needs a write before it counts the pages that the compaction has freed.
    await cluster.etcdctl(a, "put", "after", "compaction");
    for (const count of [2, 1]) await awaitNearQuotaAtMost(cluster, count);
    await awaitHealthy(cluster);
    expect(await cluster.etcdctl(a, "put", "after", "alarm")).toBe("OK");
    expect(await cluster.etcdctl(a, "get", "key")).toBe("key\nkept");
    const output = machines.map(({ program }) => program.output).join();
    expect(output).toMatch(DEFRAGMENTED);
    expect(output).not.toMatch(/cannot make room|cannot report/);
  },
);

test.for(selectPrograms("etcd 3.7", "etcd 3.5", "quorate node"))(
  "a learner that outgrows the quota as it replays the log raises no alarm, and gets its quota later: %s",
  async ([, found], context) => {
    const [lab, kind] = openLab(context, found);
    const cluster = await Fleet.open(lab, kind, 2);
    const [a, b] = await cluster.found("a", "b");
    for (let count = 0; count < 30; count++) await cluster.etcdctl(a, "put", "large", VALUE);
    await cluster.etcdctl(a, "compaction", "--physical", "31");
    await cluster.etcdctl(a, "defrag", "--cluster");
    expect(await cluster.operate("resize", "3")).toMatchObject({ code: 0 });

    const c = await cluster.boot({ name: "c", etcdFlags: [QUOTA] });
    // Every one of these writes must succeed.
    while (!/restarting this new member to apply its quota/.test(c.program.output)) {
      await cluster.etcdctl(a, "put", "during", "the join");
      await pause(WRITE_PAUSE_MS);
    }
    expect(c.program.output).toMatch(/promoted the learner.*defragmented this member.*apply its quota/s);
    await cluster.awaitReport([a, b, c]);
    await awaitHealthy(cluster);
    // A node only applies its quota to the requests of its own clients.
    await fill(cluster, c, (count) => `key/${count}`);
  },
);

test("a database that is full of keys gets a warning first, keeps its history, and recovers by the advice", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 1);
  const [a] = await cluster.found({ name: "a", etcdFlags: ["--quota-backend-bytes=12000000"] });
  for (let count = 0; count < 72; count++) await cluster.etcdctl(a, "put", `early/${count}`, VALUE);
  await a.program.waitForOutput(/the database is nearing its quota/);
  expect((await awaitFindings(cluster, ["quota_near"])).state).toBe("healthy");

  // More writes would also leave free pages behind, which a defragmentation turns into room.
  await a.program.stop();
  const program = a.start({ etcdFlags: ["--quota-backend-bytes=8000000"] });
  await program.waitForOutput(READY);
  await fill(cluster, a, () => "late");
  await program.waitForOutput(DEFRAGMENTED);
  expect(await cluster.etcdctl(a, "get", "early/0", "--rev=2", "--keys-only")).toBe("early/0");
  await follow(cluster, await readAdvice(cluster));
  expect(await readAdvice(cluster)).toContain("no history is left to compact, so delete keys");

  expect(program.output).not.toMatch(DISARMED);
  await cluster.etcdctl(a, "del", "--prefix", "early/");
  await follow(cluster, await readAdvice(cluster));
  await program.waitForOutput(DISARMED);
  expect(await cluster.etcdctl(a, "put", "after", "alarm")).toBe("OK");
});

test("with --manage-space=false the alarm stays until the operator acts", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 1);
  const [a] = await cluster.found({ name: "a", flags: ["--manage-space=false"], etcdFlags: [QUOTA] });
  await fill(cluster, a, () => "large");
  await follow(cluster, await readAdvice(cluster));
  await awaitHealthy(cluster);
  expect(a.program.output).not.toMatch(DEFRAGMENTED);

  expect(await cluster.etcdctl(a, "put", "after", "alarm")).toBe("OK");
});
