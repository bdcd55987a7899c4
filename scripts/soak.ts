/**
 * `npm run soak -- --api v3 --minutes 10`: runs real clusters under load and faults (test/system/node-faults,
 * test/system/node-faults/v3). Exits with 1 if the clients' history is not linearizable. With `--of registry`, it runs the
 * highly available discovery service instead (test/system/registry-faults). With `--of replacement`, it replaces
 * machines (test/system/replacement), and with `--of agent` it times a replacement, a recovery and a restore. With
 * `--of upkeep`, a cluster must survive a small quota, rolling refreshes and a failing bucket by itself. With
 * `--of public`, an attacker floods a public service while its users boot clusters (test/system/attacks/public).
 */
import { join } from "node:path";
import { UsageError } from "#lib/errors.ts";
import { boolean, choice, describeFlags, integer, list, text } from "#lib/flags/flags.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import {
  type EtcdBinaries,
  etcd34,
  etcd35,
  type Found,
  QUORATE,
  quorateNode,
} from "#test/support/lab/binaries.ts";
import { Cluster } from "#test/support/lab/cluster.ts";
import { Lab } from "#test/support/lab/lab.ts";
import { createSeededRandom } from "#test/support/random.ts";
import { soakPublic } from "#test/system/attacks/public/soak.ts";
import { Faults } from "#test/system/node-faults/faults.ts";
import { type FaultReport, runFaults } from "#test/system/node-faults/v2/run.ts";
import { createSeededFlags } from "#test/system/node-faults/v3/flags.ts";
import { replace, runMixedScenario } from "#test/system/node-faults/v3/mixed-scenario.ts";
import { runV3Faults } from "#test/system/node-faults/v3/run.ts";
import { launchRegistryFaults, registryFaultsNeed } from "#test/system/registry-faults/launch.ts";
import { soakReplacement } from "#test/system/replacement/soak.ts";
import { runMain } from "./run-main.ts";

const KINDS: Readonly<Record<string, Found<EtcdBinaries>>> = {
  quorate: quorateNode,
  "3.4": etcd34,
  "3.5": etcd35,
};

function parseKind(name: string): EtcdBinaries {
  const found = KINDS[name];
  if (found === undefined) throw new Error(`expected ${Object.keys(KINDS).join(", ")}`);
  if (found.type === "missing") throw new Error(found.reason);
  return found.value;
}

function getKindName(binaries: EtcdBinaries): string {
  const known = Object.entries(KINDS).find(([, found]) => found.type === "found" && found.value === binaries);
  return known?.[0] ?? binaries.version;
}

/** The folder for the logs of a failed run. */
const LOGS = join(import.meta.dirname, "../.cache/soak", String(process.pid));

const print = (line: string): void => void process.stdout.write(`${line}\n`);

const FLAGS = {
  "The cluster": {
    members: list("What it is made of: quorate, 3.4, 3.5", {
      fallback: ["quorate", "quorate", "quorate"],
      placeholder: "KIND",
      each: parseKind,
    }),
  },
  "The run": {
    of: choice(
      "What to test; registry takes only --minutes and --seed, replacement and agent only --only, upkeep all three, and public --minutes and its own flags",
      ["nodes", "registry", "replacement", "agent", "upkeep", "public"],
      "nodes",
    ),
    only: text("The one replacement, agent or upkeep run to make, such as 'etcd 3.5' or quorate", "", "NAME"),
    api: text("What the load asks for", "v2", "v2 | v3"),
    story: text(
      "What happens to them: see test/system/node-faults/v3/mixed-scenario.ts",
      "faults",
      "faults | life",
    ),
    minutes: integer("How long in all", 2, 1, 100_000),
    seconds: integer("Of them for one cluster", 30, 1, 100_000),
    seed: integer("The first seed", 1, 0, Number.MAX_SAFE_INTEGER),
    clients: integer("Clients at once", 8, 1, 1000),
    keys: integer("Keys at a time, of v2", 4, 1, 1000),
  },
  "The public service": {
    store: choice("Where it keeps its registry", ["sqlite", "etcd"], "sqlite"),
    "storage-limit": integer("Its storage in MiB, which the attack must be able to fill", 16, 16, 4096),
    "memory-limit": integer(
      "The memory in MiB above which the kernel kills it; 0 is no limit",
      512,
      0,
      1_000_000,
    ),
    quorate: text("Its bin/quorate, to attack another version", QUORATE, "FILE"),
    control: boolean("Judge delays against the same work at a second service that is not attacked"),
  },
} as const;

async function main(argv: readonly string[]): Promise<number> {
  const { values, rest, help } = parseFlags(FLAGS, argv, process.env, "QUORATE_SOAK_");
  if (help) {
    print(`npm run soak -- [FLAGS]\n\n${describeFlags(FLAGS, "QUORATE_SOAK_")}`);
    return 0;
  }
  if (rest.length > 0) throw new UsageError(`unexpected argument ${JSON.stringify(rest[0])}`);
  if (values.of === "registry") return soakRegistry(values.seed, values.minutes);
  if (values.of === "public") return soakPublic(values, LOGS, print);
  if (values.of !== "nodes") return soakReplacement(values.of, values, LOGS, print);
  const { api, story, members, minutes, seconds, clients, keys } = values;
  if (api !== "v2" && api !== "v3") throw new UsageError(`--api ${api} is neither v2 nor v3`);
  if (story !== "faults" && story !== "life")
    throw new UsageError(`--story ${story} is neither faults nor life`);
  if (story === "life" && (api === "v2" || new Set(members).size === 1))
    throw new UsageError("--story life is of --api v3 and --members of two kinds");
  const end = performance.now() + minutes * 60_000;
  for (let seed = values.seed; performance.now() < end; seed++) {
    const lab = new Lab();
    try {
      const cluster = await Cluster.found(lab, members, { flags: createSeededFlags(seed) });
      const { operations, unheard, faults } =
        api === "v2"
          ? await runFaults(cluster, { seed, seconds, clients, keys })
          : await runV3(lab, cluster, { seed, seconds, clients, story });
      const met = [...faults].map(([kind, count]) => `${count} ${kind}`).join(", ");
      print(`seed ${seed}: ${operations} operations, ${unheard} of them unheard, are linearizable (${met})`);
    } catch (error) {
      lab.saveOutputs(LOGS);
      print(lab.formatTails());
      print(error instanceof Error ? (error.stack ?? error.message) : String(error));
      print(`whole logs: ${LOGS}`);
      print(
        `again: npm run soak -- --api ${api} --story ${story} --members ${members.map(getKindName).join(",")} --seed ${seed} --seconds ${seconds}`,
      );
      return 1;
    } finally {
      await lab.close();
    }
  }
  return 0;
}

async function soakRegistry(seed: number, minutes: number): Promise<number> {
  if (registryFaultsNeed.type === "missing") throw new UsageError(registryFaultsNeed.reason);
  const lab = new Lab();
  try {
    const program = await launchRegistryFaults(lab, { length: "long", seed, minutes, logs: LOGS });
    program.follow((output) => process.stdout.write(output));
    if ((await program.exited).code === 0) return 0;
    print(`again: npm run soak -- --of registry --seed ${seed} --minutes ${minutes}`);
    return 1;
  } finally {
    await lab.close();
  }
}

interface V3Run {
  readonly seed: number;
  readonly seconds: number;
  readonly clients: number;
  readonly story: string;
}

async function runV3(
  lab: Lab,
  cluster: Cluster,
  { seed, seconds, clients, story }: V3Run,
): Promise<FaultReport> {
  const faults = new Faults(cluster, createSeededRandom(seed));
  const kinds = [...new Set(cluster.members.map(({ kind }) => kind))];
  const runLifecycle = async (): Promise<void> => {
    for (const leaving of cluster.members) await replace(lab, cluster, leaving, leaving.kind);
    await runMixedScenario(lab, cluster, kinds);
  };
  const disturb = story === "life" ? runLifecycle : () => faults.run(AbortSignal.timeout(seconds * 1000));
  const { operations, unheard } = await runV3Faults(cluster, { seed, clients }, disturb);
  return { operations, unheard, faults: faults.counts };
}

await runMain("soak", main);
