/**
 * Makes one member ill, and then all three, while an application writes. Each time, `quorate status` must name the
 * cause, and its advice must lead back to a healthy cluster. Run it with `--silent=false` to see what it printed.
 */
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  type EtcdBinaries,
  etcd34,
  etcd35,
  etcd37,
  pinQuorateTo,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { LoopDisk, loopDisks } from "#test/support/loop-disk.ts";
import { DefaultCluster, type DefaultMachine, type MachineOptions } from "./default-cluster.ts";
import { awaitHealthy, type ClusterStatus } from "./operator.ts";

const NAMES = ["a", "b", "c"] as const;
/** Each write also overwrites a value of this size, so that the databases soon need more of their disks. */
const VALUE_BYTES = 16_384;
const TEST_TIMEOUT_MS = 900_000;

/** A machine with a disk of its own. */
class Patient {
  readonly name: string;
  readonly disk: LoopDisk;
  machine: DefaultMachine;
  readonly #cluster: DefaultCluster;

  constructor(cluster: DefaultCluster, name: string, disk: LoopDisk) {
    this.#cluster = cluster;
    this.name = name;
    this.disk = disk;
    this.machine = this.#start({});
  }

  /** Does what `systemctl restart` does after a change of the machine's settings. */
  async restart(options: MachineOptions = {}): Promise<void> {
    await this.machine.program.stop();
    this.machine = this.#start(options);
  }

  #start(options: MachineOptions): DefaultMachine {
    return this.#cluster.start(this.name, { ...options, dataDir: join(this.disk.dir, "data") });
  }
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

function listIllnesses(tooOld: EtcdBinaries): readonly Illness[] {
  const failed = { one: "failed", all: "failed" };
  return [
    {
      name: "a bad flag",
      cause: (patient) => patient.restart({ etcdFlags: ["--heartbeat-interval=soon"] }),
      health: failed,
      problem: /heartbeat-interval/,
      advice: /restart/,
      cure: (patient) => patient.restart(),
    },
    {
      name: "a wrong version",
      cause: (patient) => patient.restart({ kind: tooOld }),
      health: failed,
      problem: /version/,
      advice: /restart/,
      cure: (patient) => patient.restart(),
    },
    {
      name: "a hung disk",
      cause: ({ disk }) => disk.freeze(),
      health: { one: "stuck", all: "no-quorum" },
      mayHideInFollowers: true,
      problem: /./,
      advice: /disk/,
      cure: ({ disk }) => disk.thaw(),
    },
    {
      name: "a full disk",
      cause: ({ disk }) => disk.fill(),
      health: failed,
      maySpareLastMember: true,
      problem: /space|full/,
      advice: /free/,
      cure: ({ disk }) => disk.empty(),
    },
  ];
}

test.for([
  ["etcd 3.5", requireBoth(etcd35, etcd34)],
  ["etcd 3.7", requireBoth(etcd37, etcd35)],
  ["quorate node", requireBoth(quorateNode, pinQuorateTo("3.4"))],
] as const)(
  "the agents stay, and say what to do, while members are ill: %s",
  { timeout: TEST_TIMEOUT_MS },
  async ([, programs], context) => {
    const [lab, [[kind, tooOld]]] = openLab(context, requireBoth(programs, loopDisks));
    const cluster = await DefaultCluster.open(lab, kind, NAMES.length);
    const patients: Patient[] = [];
    for (const name of NAMES)
      patients.push(new Patient(cluster, name, await LoopDisk.open(lab, `disk-${name}`, "1g")));
    const { machines } = await awaitHealthy(cluster);
    expect(machines).toHaveLength(NAMES.length);
    const writer = await startWriter(lab, patients);

    for (const illness of listIllnesses(tooOld)) {
      // The leader's illness hurts most.
      const { name } = (await awaitHealthy(cluster)).machines.find(({ role }) => role === "leader") ?? {};
      const leader = patients.filter((patient) => patient.name === name);
      for (const ill of [leader, patients]) await treat(cluster, writer, illness, ill);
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
  cluster: DefaultCluster,
  writer: Program,
  illness: Illness,
  ill: readonly Patient[],
): Promise<void> {
  const isEverywhere = ill.length === NAMES.length;
  const title = `${illness.name} on ${isEverywhere ? "all members" : "the leader"}`;
  const start = writer.mark();
  await writer.waitForOutput(/written.*\n/, start);
  await Promise.all(ill.map(illness.cause));

  const diagnose = async (): Promise<true> => {
    const { code, output } = await cluster.operate("status", "--json");
    const { state, machines, findings } = JSON.parse(output) as ClusterStatus;
    expect({ state, code }).toEqual(
      isEverywhere ? { state: "down", code: 4 } : { state: "degraded", code: 1 },
    );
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
    return true;
  };
  await eventually(`\`quorate status\` shows ${title}`, diagnose, SLOW_POLL_MS);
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
