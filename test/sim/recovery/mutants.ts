/** A bug in each rule of a recovery. */
import type { Mutant } from "../mutants.ts";

const STANDBY = "node/replace/recovery/standby.ts";
const PLAN = "tools/recover/plan-recovery.ts";

const BUGS: readonly (readonly [name: string, file: string, text: string, replacement: string])[] = [
  ["any machine obeys an order", STANDBY, "order?.machine !== this.#machine", "order === undefined"],
  [
    "the chosen machine trusts the order about the quorum",
    STANDBY,
    " && !(await this.#hasQuorum())) return order;",
    ") return order;",
  ],
  [
    "the report is sent although the quorum has returned",
    STANDBY,
    "(await this.#hasQuorum()) || !isValidAt",
    "!isValidAt",
  ],
  [
    "staged data is installed without the token's report",
    STANDBY,
    "if (isAccepted) disk.install();",
    "if (proposal) disk.install();",
  ],
  [
    "staged data is dropped while the service is down",
    STANDBY,
    "if (problem !== undefined) wait(problem);",
    "if (problem !== undefined) break;",
  ],
  ["a start does not finish an installation", STANDBY, "await this.#commit(undefined);", ""],
  [
    "old data moves aside before the new cluster runs",
    STANDBY,
    "if (await this.#hasQuorum())\n",
    "if (true)\n",
  ],
  ["an old member keeps running", STANDBY, "if (this.#isReplaced() || (await", "if ((await"],
  ["an old member forgets the new report", STANDBY, "this.#isReplaced()) disk.keep", "false) disk.keep"],
  ["earlier replaced clusters are forgotten", STANDBY, "...(last?.replaces ?? []),", ""],
  ["the revision ignores the generation", STANDBY, "Math.max(order.generation, ", "Math.max(2, "],
  [
    "later reports drop the replaced clusters",
    "client/signed/next-report.ts",
    "last?.replaces?.filter((id) => id !== clusterId)",
    "undefined",
  ],
  [
    "the oldest source wins",
    PLAN,
    "b.source.revision - a.source.revision",
    "a.source.revision - b.source.revision",
  ],
  ["an offer that reports a quorum is ignored", PLAN, "healthy !== undefined", "false"],
  ["the plan does not wait for the backups", PLAN, "searching.length > 0", "false"],
  [
    "a changed plan is not shown again",
    "tools/recover/recover-cluster.ts",
    "keyOf(decision) === accepted",
    'accepted !== ""',
  ],
];

export const RECOVERY_MUTANTS: readonly Mutant[] = BUGS.map(([name, file, text, replacement]) => ({
  name: `recovery: ${name}`,
  file,
  text,
  replacement,
  seedsMax: 1000,
}));
