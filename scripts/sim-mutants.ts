/**
 * `npm run sim:mutants`: applies each mutant of test/sim/mutants.ts to a copy of the sources and runs the simulator.
 * Exits with 1 if a mutant survives or no longer applies. Arguments filter the mutants by name.
 */
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BACKUP_MUTANTS } from "#test/sim/backup/mutants.ts";
import { HEALTH_MUTANTS } from "#test/sim/health/mutants.ts";
import { HOSTILE_MUTANTS } from "#test/sim/hostile/mutants.ts";
import { LEAVE_MUTANTS } from "#test/sim/join/leave-mutants.ts";
import { JOIN_MUTANTS, MUTANTS, type Mutant, NODE_MUTANTS, REGISTRY_MUTANTS } from "#test/sim/mutants.ts";
import { RECOVERY_MUTANTS } from "#test/sim/recovery/mutants.ts";
import { root } from "./tools.ts";

/** The files that the simulators need. */
const COPIED = [
  "package.json",
  "src",
  "test/sim",
  "test/discovery/support",
  "test/linearizability",
  "test/raft/support",
  "test/support",
];

/** A script that prints the first failing seed and its checker, if any seed fails. */
const HUNT = `const { runSeed, runBackupSeed, runNodeSeed, runRegistrySeed, runJoinSeed, runHealthSeed, runHostileSeed, runRecoverySeed } = await import(process.argv[3]);
for (let seed = 1; seed <= Number(process.argv[2]); seed++) {
  const { failure } = await (runSeed ?? runBackupSeed ?? runNodeSeed ?? runRegistrySeed ?? runJoinSeed ?? runHealthSeed ?? runHostileSeed ?? runRecoverySeed)(seed);
  if (failure === undefined) continue;
  console.log(JSON.stringify({ seed, checker: failure.checker, message: failure.message }));
  break;
}
`;

/** A mutant can make the simulator loop endlessly. */
const HUNT_TIMEOUT_MS = 600_000;

const print = (text: string): void => void process.stdout.write(`${text}\n`);

interface Detection {
  readonly seed: number;
  readonly checker: string;
  readonly message: string;
}

function simulatorOf(mutant: Mutant): string {
  if (BACKUP_MUTANTS.includes(mutant)) return "./test/sim/backup/run.ts";
  if (RECOVERY_MUTANTS.includes(mutant)) return "./test/sim/recovery/run.ts";
  if (HOSTILE_MUTANTS.includes(mutant)) return "./test/sim/hostile/run.ts";
  if (HEALTH_MUTANTS.includes(mutant)) return "./test/sim/health/run.ts";
  if (mutant.name.startsWith("join:")) return "./test/sim/join/run.ts";
  if (REGISTRY_MUTANTS.includes(mutant)) return "./test/sim/registry/run.ts";
  return NODE_MUTANTS.includes(mutant) ? "./test/sim/node/run.ts" : "./test/sim/run.ts";
}

/** Returns the failure that exposed the mutant, or a message that explains why it was not detected. */
function hunt(folder: string, mutant: Mutant): Detection | string {
  const { seedsMax, also = [] } = mutant;
  const edits = [mutant, ...also];
  try {
    for (const { file, text, replacement } of edits) {
      const path = join(folder, "src", file);
      const parts = readFileSync(path, "utf8").split(text);
      if (parts.length !== 2)
        return `its text stands ${parts.length - 1} times in src/${file}: bring it up to date`;
      writeFileSync(path, parts.join(replacement));
    }
    const simulator = simulatorOf(mutant);
    const { stdout, stderr, error } = spawnSync(process.execPath, ["hunt.ts", String(seedsMax), simulator], {
      cwd: folder,
      encoding: "utf8",
      timeout: HUNT_TIMEOUT_MS,
    });
    if (error !== undefined) return `the hunt did not end: ${error.message}`;
    if (stderr !== "") return `the hunt failed: ${stderr}`;
    return stdout === "" ? `it survived ${seedsMax} seeds` : (JSON.parse(stdout) as Detection);
  } finally {
    for (const { file } of edits) cpSync(join(root, "src", file), join(folder, "src", file));
  }
}

const given = process.argv.slice(2);
const chosen = [
  ...MUTANTS,
  ...NODE_MUTANTS,
  ...REGISTRY_MUTANTS,
  ...JOIN_MUTANTS,
  ...LEAVE_MUTANTS,
  ...BACKUP_MUTANTS,
  ...HEALTH_MUTANTS,
  ...HOSTILE_MUTANTS,
  ...RECOVERY_MUTANTS,
].filter(({ name }) => given.length === 0 || given.some((part) => name.includes(part)));
const folder = mkdtempSync(join(tmpdir(), "quorate-mutants-"));
let failed = 0;
try {
  for (const path of COPIED) cpSync(join(root, path), join(folder, path), { recursive: true });
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  writeFileSync(join(folder, "hunt.ts"), HUNT);
  for (const mutant of chosen) {
    const found = hunt(folder, mutant);
    if (typeof found === "string") failed++;
    print(
      typeof found === "string"
        ? `FAIL ${mutant.name}: ${found}`
        : `ok   ${mutant.name}: seed ${found.seed} of ${mutant.seedsMax}, ${found.checker}: ${found.message.slice(0, 100)}`,
    );
  }
} finally {
  rmSync(folder, { recursive: true });
}
if (chosen.length === 0)
  print(`no mutant's name contains "${given.join(" ")}"; test/sim/mutants.ts lists them`);
print(`${chosen.length - failed} found, ${failed} not`);
process.exitCode = failed > 0 || chosen.length === 0 ? 1 : 0;
