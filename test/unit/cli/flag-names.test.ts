/**
 * A test cannot tell whether two flags mean the same, but it can require a stated reason for each name that is reused.
 */
import { expect, test } from "vitest";
import { CLI_COMMANDS } from "#cli/run.ts";
import { listFlagVariables, mergeFlagGroups } from "#lib/flags/flags.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { loadAllManuals } from "./support/all-manuals.ts";

/** The variables that several commands describe in different words, and the one thing that each means. */
const MEANINGS = {
  QUORATE_DATA_DIR: "the directory of the service's registry",
  QUORATE_DISCOVERY: "the cluster's discovery URL",
  QUORATE_DOMAIN: "a token's own domain",
  QUORATE_JSON: "print JSON",
  QUORATE_LABEL: "a token's label",
  QUORATE_OWNER_KEY_FILE: "a new file for a token's owner key",
  QUORATE_SECRET_FILE: "a file with a secret, which is a join URL except for the registry's backups",
  QUORATE_SIZE: "the number of members",
};

const flags = [...(await loadAllManuals()).values()].flatMap((manual) =>
  Object.entries(mergeFlagGroups(manual.flags)),
);

test("a variable means the same in every command that reads it", () => {
  const readers = Map.groupBy(flags, ([name, flag]) => listFlagVariables(name, flag)[0] ?? "");
  const unexplained = [...readers]
    .filter(([variable]) => variable.startsWith("QUORATE_") && !(variable in MEANINGS))
    .filter(([, all]) => new Set(all.map(([, { help }]) => help)).size > 1);
  expect(
    unexplained.map(([variable]) => variable),
    "rename the flag, use withoutVariable, or add it to MEANINGS",
  ).toEqual([]);
});

test("a flag of quorate's own takes the same kind of value in every command", () => {
  const own = flags.filter(([name, flag]) => listFlagVariables(name, flag)[0]?.startsWith("QUORATE_"));
  const mixed = [...Map.groupBy(own, ([name]) => name)].filter(
    ([, all]) => new Set(all.map(([, { type }]) => type)).size > 1,
  );
  expect(mixed.map(([name]) => name)).toEqual([]);
});

test("a former name is no flag's current name, except for the TLS files of etcdctl 2", () => {
  const former = new Set(flags.flatMap(([, { formerNames = [] }]) => formerNames));
  expect(new Set(flags.map(([name]) => name).filter((name) => former.has(name)))).toEqual(
    // etcdctl 2 gave a client's files the same names as a server's.
    new Set(["cert-file", "key-file"]),
  );
});

test("every command with --cacert takes the service's CA as --discovery-cacert, which errors advise", async () => {
  const lacking = [...(await loadAllManuals())].filter(([, manual]) => {
    const names = Object.entries(mergeFlagGroups(manual.flags)).flatMap(([name, { alias }]) => [name, alias]);
    return names.includes("cacert") && !names.includes("discovery-cacert");
  });
  expect(lacking.map(([name]) => name)).toEqual([]);
});

test("discover waits for its peers regardless of QUORATE_TIMEOUT, which limits single requests", async () => {
  const discover = mergeFlagGroups((await CLI_COMMANDS["discover"]?.load())?.flags ?? {});
  expect(parseFlags({ discover }, [], { QUORATE_TIMEOUT: "1s" }).values).toMatchObject({ timeout: 0 });
});
