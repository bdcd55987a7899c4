/** `npm run soak`: runs one of the fault rigs for a long time, and exits with 1 if a check fails. See docs/internals/testing.md. */
import { boolean, choice, integer, list, text } from "#lib/flags/flags.ts";
import { soakPublic } from "#test/rigs/attacks/public/soak.ts";
import { soakNodes } from "#test/rigs/node-faults/soak.ts";
import { soakRegistry } from "#test/rigs/registry-faults/launch.ts";
import { MEASUREMENTS, soakFleets } from "#test/rigs/replacement/soak.ts";
import { QUORATE } from "#test/support/lab/binaries.ts";
import { runScript } from "./run-main.ts";

const FLAGS = {
  "The cluster": {
    members: list("What it is made of: quorate, 3.4, 3.5", {
      fallback: ["quorate", "quorate", "quorate"],
      placeholder: "KIND",
    }),
  },
  "The run": {
    of: choice(
      "What to test; registry takes only --minutes and --seed, replacement and agent only --only, upkeep all three, backup --only, --measure and --quorate, and public --minutes, --only and its own flags",
      ["nodes", "registry", "replacement", "agent", "backup", "upkeep", "public"],
      "nodes",
    ),
    only: text(
      "The one replacement, agent, backup or upkeep run to make, such as 'etcd 3.5' or quorate; for public, part of a burst's name, or tactics",
      "",
      "NAME",
    ),
    measure: list("What backup measures", { fallback: MEASUREMENTS, placeholder: "NAME" }),
    quorate: text("The bin/quorate of another version, for backup or public", QUORATE, "FILE"),
    api: choice("What the load asks for", ["v2", "v3"], "v2"),
    story: choice(
      "What happens to them: see test/rigs/node-faults/v3/mixed-scenario.ts",
      ["faults", "life"],
      "faults",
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
    "heap-limit": integer("Its --max-old-space-size in MiB; 0 is Node's default", 256, 0, 1_000_000),
    networks: choice(
      "How many networks attack it; one must not harm its users, and 50 must not end it",
      ["1", "50"],
      "50",
    ),
    "token-minutes": integer(
      "How long its open tokens live; the attack begins anew after each such period",
      1440,
      3,
      1440,
    ),
    control: boolean("Judge delays against the same work at a second service that is not attacked"),
  },
} as const;

await runScript({ name: "soak", flags: FLAGS }, async (values) => {
  const rigs = {
    nodes: () => soakNodes(values),
    registry: () => soakRegistry(values),
    replacement: () => soakFleets("replacement", values),
    agent: () => soakFleets("agent", values),
    backup: () => soakFleets("backup", values),
    upkeep: () => soakFleets("upkeep", values),
    public: () => soakPublic(values),
  };
  return (await rigs[values.of]()) ? 0 : 1;
});
