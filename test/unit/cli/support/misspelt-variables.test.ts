/** Which unknown variables stop `quorate serve`. commands/misspelt-variables.slow.test.ts runs the commands. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readEnvironmentFile } from "#cli/doctor/files/environment-file.ts";
import { checkSpelling, listUnsetVariables, UNIT_VARIABLES } from "#cli/support/misspelt-variables.ts";
import { findUnknownVariables } from "#cli/support/unknown-variables.ts";
import { ACCEPTED_FLAGS } from "#discovery/config/serve-flags.ts";
import { listFlagVariables, mergeFlagGroups } from "#lib/flags/flags.ts";
import { type Environment, parseFlags } from "#lib/flags/parse.ts";
import { ROOT } from "./command.ts";

function check(environment: Environment, ...argv: string[]): void {
  const unset = listUnsetVariables(
    ACCEPTED_FLAGS,
    parseFlags(ACCEPTED_FLAGS, argv, environment),
    environment,
  );
  checkSpelling(findUnknownVariables(environment, [ACCEPTED_FLAGS]), unset, environment);
}

const VARIABLES = Object.entries(mergeFlagGroups(ACCEPTED_FLAGS)).flatMap(([name, flag]) =>
  listFlagVariables(name, flag),
);

test.for([
  ["QUORATE_DATA", "QUORATE_DATA_DIR"],
  ["QUORATE_DATADIR", "QUORATE_DATA_DIR"],
  ["QUORATE_DATA_DRI", "QUORATE_DATA_DIR"],
  ["QUORATE_LISTEN", "QUORATE_LISTEN_HTTP or QUORATE_LISTEN_DNS"],
  ["QUORATE_DNS_CLINT_PORT", "QUORATE_DNS_CLIENT_PORT"],
] as const)("%s is rejected, with the advice %s", ([name, meant]) => {
  expect(() => check({ [name]: "1" })).toThrow(`unknown variable ${name}; did you mean ${meant}?`);
});

test("every variable is rejected if it has a letter too many", () => {
  for (const variable of VARIABLES) expect(() => check({ [`${variable}X`]: "1" })).toThrow(variable);
});

test.for<[string, Environment, string[]]>([
  ["is three edits away", { QUORATE_DATA_DIRXYZ: "a" }, []],
  ["ends within a word", { QUORATE_REQ: "a" }, []],
  ["only begins with a known one", { QUORATE_DATA_DIR_BEFORE: "a" }, []],
  ["is empty", { QUORATE_DATA: "" }, []],
  ["resembles a flag on the command line", { QUORATE_DATA: "a" }, ["--data-dir=b"]],
  ["resembles a variable that is set", { QUORATE_DATA: "a", QUORATE_DATA_DIR: "b" }, []],
  ["repeats the unit's value", { ...UNIT_VARIABLES, QUORATE_DATA: UNIT_VARIABLES.QUORATE_DATA_DIR }, []],
  ["resembles a flag that overrides the unit", { ...UNIT_VARIABLES, QUORATE_DATA: "a" }, ["--data-dir=b"]],
])("an unknown variable is accepted if it %s", ([, environment, argv]) => {
  expect(() => check(environment, ...argv)).not.toThrow();
});

test("neither the unit's own value nor an empty variable hides a misspelt variable", () => {
  expect(() => check({ ...UNIT_VARIABLES, QUORATE_DATA: "/srv/quorate" })).toThrow("QUORATE_DATA_DIR?");
  expect(() => check({ QUORATE_DNS_ZONE: "", QUORATE_DNS_ZONES: "a.test" })).toThrow("QUORATE_DNS_ZONE?");
});

test("the variables of a Kubernetes Service are accepted, even if it is named after the first words of a flag", () => {
  const prefixes = VARIABLES.flatMap((variable) =>
    variable.split("_").map((_, at, words) => words.slice(0, at + 1).join("_")),
  );
  const link = {
    SERVICE_HOST: "10.96.0.7",
    SERVICE_PORT: "53",
    SERVICE_PORT_DNS_TCP: "53",
    SERVICE_PORT_CLIENT_PORT: "53",
    PORT: "udp://10.96.0.7:53",
    PORT_53_UDP: "udp://10.96.0.7:53",
    PORT_53_UDP_PROTO: "udp",
    PORT_53_UDP_PORT: "53",
    PORT_53_UDP_ADDR: "10.96.0.7",
  };
  for (const service of new Set([...prefixes, "QUORATE_DISCOVERY"])) {
    const environment = Object.fromEntries(
      Object.entries(link).map(([suffix, value]) => [`${service}_${suffix}`, value]),
    );
    expect(findUnknownVariables(environment, [ACCEPTED_FLAGS])).toEqual([]);
    expect(() => check(environment)).not.toThrow();
  }
});

test("the service accepts every variable in deploy, whether it is commented out or meant for another command", () => {
  const files = globSync("deploy/**/*", { cwd: ROOT, withFileTypes: true }).filter((entry) => entry.isFile());
  const texts = files.map(({ parentPath, name }) => readFileSync(join(parentPath, name), "utf8"));
  const names = new Set(texts.flatMap((text) => text.match(/\bQUORATE_[A-Z_]+/g) ?? []));
  expect(names).toContain("QUORATE_DATA_DIR");
  for (const name of [...names].filter((each) => !VARIABLES.includes(each)))
    expect(() => check({ [name]: "1" })).not.toThrow();
});

test.for(["discovery.env", "ha/discovery.env"])("the service knows every variable of %s", (file) => {
  const text = readFileSync(join(ROOT, "deploy/systemd", file), "utf8").replaceAll(/^#(?=QUORATE_)/gm, "");
  const { variables } = readEnvironmentFile(file, text, true);
  expect(VARIABLES).toEqual(expect.arrayContaining(["QUORATE_PUBLIC", ...Object.keys(variables)]));
});
