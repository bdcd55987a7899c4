/**
 * Breaks the leader's disk, or all disks, while an application writes. Each time, `quorate status` must name the
 * cause, and its advice must lead back to a healthy cluster. Run it with `--silent=false` to see what it printed.
 */
import { join } from "node:path";
import { expect, test } from "vitest";
import { requireBoth } from "#test/support/lab/binaries.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { awaitHealthy, awaitStatus } from "#test/support/lab/fleet/operator.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms, selectRows } from "#test/support/lab/matrix.ts";
import type { Program } from "#test/support/lab/program.ts";
import { LoopDisk, loopDisks } from "#test/support/loop-disk.ts";

const NAMES = ["a", "b", "c"] as const;
/** Each write also overwrites a value of this size, so that the databases soon need more of their disks. */
const VALUE_BYTES = 16_384;
const TEST_TIMEOUT_MS = 900_000;

/** A machine with a disk of its own. */
interface Patient {
  readonly name: string;
  readonly disk: LoopDisk;
  readonly machine: Host;
}

interface Illness {
  readonly name: string;
  readonly cause: (patient: Patient) => Promise<void>;
  /** How `quorate status` shows a single ill member, and all of them. */
  readonly health: { readonly one: string; readonly all: string };
  /** The illness only strikes a member that writes, and the last member has nothing to write once the quorum is lost. */
  readonly maySpareLastMember?: true;
  /** A member that notices the loss of its leader before the illness strikes looks sound, so the error does not name it. */
  readonly mayHideInFollowers?: true;
  /** Must match the only error that `quorate status` finds. */
  readonly problem: RegExp;
  readonly advice: RegExp;
  /** Does what that advice says. */
  readonly cure: (patient: Patient) => Promise<void>;
}

const HUNG_DISK: Illness = {
  name: "a hung disk",
  cause: ({ disk }) => disk.freeze(),
  health: { one: "stuck", all: "no-quorum" },
  mayHideInFollowers: true,
  problem: /./,
  advice: /disk/,
  cure: ({ disk }) => disk.thaw(),
};

const FULL_DISK: Illness = {
  name: "a full disk",
  cause: ({ disk }) => disk.fill(),
  health: { one: "failed", all: "failed" },
  maySpareLastMember: true,
  problem: /space|full/,
  advice: /free/,
  cure: ({ disk }) => disk.empty(),
};

const OUTBREAKS = selectRows<readonly [Illness, "leader" | "all"]>(
  [
    [FULL_DISK, "leader"],
    [HUNG_DISK, "all"],
  ],
  [
    [HUNG_DISK, "leader"],
    [FULL_DISK, "all"],
  ],
);

test.for(selectPrograms("etcd 3.7", "etcd 3.5", "quorate node"))(
  "the agents stay, and say what to do, while members are ill: %s",
  { timeout: TEST_TIMEOUT_MS },
  async ([, found], context) => {
    const [lab, [kind]] = openLab(context, requireBoth(found, loopDisks));
    const cluster = await Fleet.open(lab, kind, NAMES.length);
    const patients: Patient[] = [];
    for (const name of NAMES) {
      const disk = await LoopDisk.open(lab, `disk-${name}`, "1g");
      patients.push({ name, disk, machine: await cluster.boot({ name, dataDir: join(disk.dir, "data") }) });
    }
    await cluster.awaitReport(patients);
    const { machines } = await awaitHealthy(cluster);
    expect(machines).toHaveLength(NAMES.length);
    const writer = await startWriter(lab, patients);

    for (const [illness, victims] of OUTBREAKS) {
      // The leader's illness hurts most.
      const leader = await cluster.findLeader(patients.map(({ machine }) => machine));
      const ill = patients.filter(({ machine }) => victims === "all" || machine === leader);
      await treat(cluster, writer, illness, ill);
    }

    await writer.stop();
    const written = listWrites(writer.output).map(({ key }) => key);
    for (const { machine } of patients) {
      const keys = await cluster.etcdctl(machine, "get", "--prefix", "--keys-only", "written/");
      const stored = new Set(keys.split("\n"));
      expect(written.filter((key) => !stored.has(key))).toEqual([]);
    }
  },
);

async function treat(
  cluster: Fleet,
  writer: Program,
  illness: Illness,
  ill: readonly Patient[],
): Promise<void> {
  const isEverywhere = ill.length === NAMES.length;
  const title = `${illness.name} on ${isEverywhere ? "all members" : "the leader"}`;
  const start = writer.mark();
  await writer.waitForOutput(/written.*\n/, start);
  await Promise.all(ill.map(illness.cause));

  await awaitStatus(cluster, ({ state, machines, findings }) => {
    expect(state).toBe(isEverywhere ? "down" : "degraded");
    const maySpare = isEverywhere && illness.maySpareLastMember;
    const spared = maySpare ? machines.find(({ health }) => health === "no-quorum") : undefined;
    for (const { name, health } of machines.filter((machine) => machine !== spared)) {
      const isIll = ill.some((patient) => patient.name === name);
      expect(health).toBe(isIll ? illness.health[isEverywhere ? "all" : "one"] : "healthy");
    }
    const names = ill.map(({ name }) => name);
    const someNames: unknown = expect.arrayContaining([expect.toBeOneOf(names)]);
    const mayHide = isEverywhere && illness.mayHideInFollowers;
    expect(findings.filter(({ severity }) => severity === "error")).toMatchObject([
      {
        machines: mayHide ? someNames : names,
        problem: expect.stringMatching(illness.problem),
        advice: expect.stringMatching(illness.advice),
      },
    ]);
  });
  const { output } = await cluster.operate("status");
  if (!isEverywhere) await writer.waitForOutput(/written/, writer.mark());

  const curedAtMs = Date.now();
  await Promise.all(ill.map(illness.cure));
  await awaitHealthy(cluster);
  await writer.waitForOutput(/written.*\n/, writer.mark());

  const times = listWrites(writer.output.slice(start)).map(({ atMs }) => atMs);
  const gapMs = Math.max(...times.slice(1).map((atMs, at) => atMs - (times[at] ?? atMs)));
  const resumedMs = (times.find((atMs) => atMs > curedAtMs) ?? curedAtMs) - curedAtMs;
  console.log(
    `# ${title}\n${output}no writes for ${gapMs} ms; the first came ${resumedMs} ms after the cure`,
  );
}

async function startWriter(lab: Lab, patients: readonly Patient[]): Promise<Program> {
  const machines = patients.map(({ machine }) => machine);
  const folder = join(machines[0]?.dataDir ?? "", "agent/tls");
  const env = {
    ETCDCTL_CACERT: join(folder, "client-ca.pem"),
    ETCDCTL_CERT: join(folder, "root.pem"),
    ETCDCTL_KEY: join(folder, "root.pem"),
  };
  const program = join(import.meta.dirname, "../../support/lab/fleet/writer-program.ts");
  const urls = machines.map(({ clientUrl }) => clientUrl).join();
  const writer = lab.start("writer", process.execPath, [program, urls, "100", String(VALUE_BYTES)], { env });
  await writer.waitForOutput(/written/);
  return writer;
}

function listWrites(output: string): { key: string; atMs: number }[] {
  const lines = output.matchAll(/^(written\S+) (\d+) .*\n/gm);
  return Array.from(lines, ([, key = "", ms]) => ({ key, atMs: Number(ms) }));
}
