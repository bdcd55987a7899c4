/** The agents keep room in the database of real members, and their advice works where they cannot. */
import { describe, expect, test } from "vitest";
import { ETCDS, etcd35, etcd36, etcd37, quorateNode } from "#test/support/lab/binaries.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { DefaultCluster, type DefaultMachine, SERVING } from "./default-cluster.ts";
import { awaitFindings, awaitHealthy, type ClusterStatus } from "./operator.ts";
import { waitForReport } from "./under-join.ts";

const QUOTA = "--quota-backend-bytes=2000000";
const VALUE = "v".repeat(120_000);
const DEFRAGMENTED = /defragmented this member/;
const DISARMED = /disarmed the NOSPACE alarm/;

/**
 * Writes until the cluster rejects a write.
 * @param getKey Chooses each key. If it always returns the same key, the database fills with history only.
 */
async function fill(
  cluster: DefaultCluster,
  machine: DefaultMachine,
  getKey: (count: number) => string,
): Promise<void> {
  const write = async (): Promise<void> => {
    for (let count = 0; count < 100; count++) await cluster.etcdctl(machine, "put", getKey(count), VALUE);
  };
  await expect(write()).rejects.toThrow("database space exceeded");
}

/** Waits until all the history that exists now has been compacted. */
async function awaitCompaction(cluster: DefaultCluster, machine: DefaultMachine): Promise<void> {
  const output = await cluster.etcdctl(machine, "get", "key", "--write-out=json");
  const { revision } = (JSON.parse(output) as { header: { revision: number } }).header;
  const check = async (): Promise<true> => {
    const previous = cluster.etcdctl(machine, "get", "key", `--rev=${revision - 1}`);
    await expect(previous).rejects.toThrow("required revision has been compacted");
    return true;
  };
  await eventually(`the history before revision ${revision} is compacted`, check, SLOW_POLL_MS);
}

async function readAdvice(cluster: DefaultCluster): Promise<string> {
  const { findings } = await awaitFindings(cluster, ["alarm_nospace"]);
  return findings.find(({ code }) => code === "alarm_nospace")?.advice ?? "";
}

async function awaitNearQuotaAtMost(cluster: DefaultCluster, count: number): Promise<void> {
  const check = async (): Promise<true> => {
    const { findings } = JSON.parse((await cluster.operate("status", "--json")).output) as ClusterStatus;
    expect(findings.filter(({ code }) => code === "quota_near").length).toBeLessThanOrEqual(count);
    return true;
  };
  await eventually(`at most ${count} members are near their quota`, check, SLOW_POLL_MS);
}

/** Runs every `quorate ctl` command that the advice names, in its order. */
async function follow(cluster: DefaultCluster, advice: string): Promise<void> {
  const commands = [...advice.matchAll(/`quorate (ctl [^`]+)`/g)].map(([, command = ""]) => command);
  expect(commands).not.toEqual([]);
  for (const command of commands)
    expect(await cluster.operate(...command.split(" "))).toMatchObject({ code: 0 });
}

describe.for([...ETCDS, ["etcd 3.6", etcd36], ["etcd 3.7", etcd37], ["quorate node", quorateNode]] as const)(
  "%s",
  ([, found]) => {
    test("with users enabled, a database that is full of history gets room again, and keeps its keys", async (context) => {
      const [lab, kind] = openLab(context, found);
      const cluster = await DefaultCluster.open(lab, kind, 3);
      const etcdFlags = [QUOTA, "--auto-compaction-retention=20s"];
      const machines = await cluster.found(["a", "b", "c"], { etcdFlags });
      const [a] = machines;
      await cluster.etcdctl(a, "put", "key", "kept");
      await cluster.etcdctl(a, "user", "add", "root", "--no-password");
      await cluster.etcdctl(a, "user", "grant-role", "root", "root");
      await cluster.etcdctl(a, "auth", "enable");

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
    });
  },
);

test("each member is defragmented after a compaction, and the leader hands over first", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await DefaultCluster.open(lab, etcd, 3);
  const machines = await cluster.found(["a", "b", "c"], { etcdFlags: ["--quota-backend-bytes=10000000"] });
  const [a] = machines;
  for (let count = 0; count < 15; count++) await cluster.etcdctl(a, "put", "large", VALUE);
  await cluster.etcdctl(a, "compaction", "--physical", "16");
  // etcd counts the free pages only after further commits.
  for (let count = 0; count < 10; count++) await cluster.etcdctl(a, "put", "small", "value");

  await Promise.all(machines.map(({ program }) => program.waitForOutput(DEFRAGMENTED)));
  const { output } = await cluster.operate("status", "--json");
  const sizes = (JSON.parse(output) as { machines: { dbBytes: number }[] }).machines.map((it) => it.dbBytes);
  expect(Math.max(...sizes)).toBeLessThan(400_000);
  expect(machines.map(({ program }) => program.output)).toContainEqual(
    expect.stringMatching(/handed over the leadership before a defragmentation.*defragmented this member/s),
  );
});

test("a full database with a dead member gets room, and the member is then replaced", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await DefaultCluster.open(lab, etcd, 3);
  const options = { flags: ["--replace-after=1s"], etcdFlags: [QUOTA, "--auto-compaction-retention=20s"] };
  const [a, , c] = await cluster.found(["a", "b", "c"], options);
  await c.program.stop("SIGKILL");
  await awaitFindings(cluster, ["member_unreachable"]);
  await eventually("the others have a leader", () => cluster.etcdctl(a, "get", "key"), SLOW_POLL_MS);
  await fill(cluster, a, () => "large");

  const d = cluster.start("d", options);
  await d.program.waitForOutput(/the alarm NOSPACE blocks all writes/);
  await d.program.waitForOutput(SERVING);
  await waitForReport(cluster.joinUrl, "a", "b", "d");
  // The newcomer has replayed the writes that filled the others, so it is nearly full until its turn to be defragmented.
  for (const count of [2, 1]) await awaitNearQuotaAtMost(cluster, count);
  await awaitHealthy(cluster);
  expect(await cluster.etcdctl(d, "put", "after", "alarm")).toBe("OK");
});

test.for([
  ["etcd 3.5", etcd35],
  ["etcd 3.7", etcd37],
  ["quorate node", quorateNode],
] as const)(
  "a learner that outgrows the quota as it replays the log raises no alarm, and gets its quota later: %s",
  async ([, found], context) => {
    const [lab, kind] = openLab(context, found);
    const cluster = await DefaultCluster.open(lab, kind, 2);
    const [a] = await cluster.found(["a", "b"]);
    for (let count = 0; count < 30; count++) await cluster.etcdctl(a, "put", "large", VALUE);
    await cluster.etcdctl(a, "compaction", "--physical", "31");
    await cluster.etcdctl(a, "defrag", "--cluster");
    expect(await cluster.operate("resize", "3")).toMatchObject({ code: 0 });

    const c = cluster.start("c", { etcdFlags: [QUOTA] });
    // Every one of these writes must succeed.
    while (!/restarting this new member to apply its quota/.test(c.program.output))
      await cluster.etcdctl(a, "put", "during", "the join");
    expect(c.program.output).toMatch(/promoted the learner.*defragmented this member.*apply its quota/s);
    await waitForReport(cluster.joinUrl, "a", "b", "c");
    await awaitHealthy(cluster);
    // A node only applies its quota to the requests of its own clients.
    await fill(cluster, c, (count) => `key/${count}`);
  },
);

test("a database that is full of keys gets a warning first, keeps its history, and recovers by the advice", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await DefaultCluster.open(lab, etcd, 1);
  const [a] = await cluster.found(["a"], { etcdFlags: ["--quota-backend-bytes=12000000"] });
  for (let count = 0; count < 72; count++) await cluster.etcdctl(a, "put", `early/${count}`, VALUE);
  await a.program.waitForOutput(/the database is nearing its quota/);
  expect((await awaitFindings(cluster, ["quota_near"])).state).toBe("healthy");

  // More writes would also leave free pages behind, which a defragmentation turns into room.
  await a.program.stop();
  const { program } = cluster.start("a", { etcdFlags: ["--quota-backend-bytes=8000000"] });
  await program.waitForOutput(SERVING);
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

test("with --manage-space=false the alarm stays until the operator acts, and a higher quota ends it too", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await DefaultCluster.open(lab, etcd, 1);
  const [a] = await cluster.found(["a"], { flags: ["--manage-space=false"], etcdFlags: [QUOTA] });
  await fill(cluster, a, () => "large");
  await follow(cluster, await readAdvice(cluster));
  await awaitHealthy(cluster);
  expect(a.program.output).not.toMatch(DEFRAGMENTED);

  await fill(cluster, a, (count) => `key/${count}`);
  await a.program.stop();
  const restarted = cluster.start("a", { etcdFlags: ["--quota-backend-bytes=8000000"] });
  await restarted.program.waitForOutput(DISARMED);
  expect(await cluster.etcdctl(a, "put", "after", "alarm")).toBe("OK");
});
