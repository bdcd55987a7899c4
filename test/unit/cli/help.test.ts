import { expect, test } from "vitest";
import { readFlags } from "#cli/ctl/command-line/etcdctl-dialect.ts";
import { CTL_ROOT } from "#cli/ctl/commands.ts";
import { findCommand } from "#cli/ctl/ctl.ts";
import { GLOBAL_FLAGS } from "#cli/ctl/global-flags.ts";
import { splitWords } from "#cli/ctl/split-words.ts";
import { CLI_COMMANDS } from "#cli/run.ts";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { NODE_FLAGS } from "#etcd-core/config/node-flags.ts";
import { readNodeConfig } from "#etcd-core/config/read-node-config.ts";
import { must } from "#lib/assert.ts";
import { mergeFlagGroups } from "#lib/flags/flags.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { createLogger } from "#lib/log/logger.ts";
import { loadAllManuals } from "./support/all-manuals.ts";
import { runHere } from "./support/run-here.ts";

const manuals = await loadAllManuals();

/** Runs a command in this process, and returns its stdout and stderr. */
async function captureOutput(line: string): Promise<string> {
  const { stdout, stderr } = await runHere(line.split(" "));
  return stdout + stderr;
}

/** Parses the words after `quorate` as the command does, and returns the command's name. */
function parse(words: readonly string[]): string {
  const [first = "", second = ""] = words;
  const isNested = manuals.has(`quorate ${first} ${second}`);
  const ctl = first === "ctl" ? findCommand(CTL_ROOT, GLOBAL_FLAGS, words.slice(1)) : undefined;
  const name = ["quorate", first, ...(ctl?.words ?? (isNested ? [second] : []))].join(" ");
  const { flags, subcommands } = must(manuals.get(name), () => `${name} is no command`);
  // Of the commands that have subcommands, only `up` also runs by itself.
  expect(subcommands !== undefined).toBe(name === "quorate up");
  const rest = words.slice(isNested ? 2 : 1);
  const readNode = (argv: readonly string[]): unknown => readNodeConfig(argv, {}, createLogger("fatal"));
  if (ctl !== undefined) readFlags(mergeFlagGroups(flags), ctl.rest);
  else if (first === "node") readNode(rest);
  else if (first === "serve") readServeOptions(rest, {});
  else {
    const { afterDashes = [] } = parseFlags(flags, rest, {});
    if (afterDashes[0] === "etcd") readNode(afterDashes.slice(1));
  }
  // The parsers also accept former names, which no example may show.
  const own = words.includes("--") ? words.slice(0, words.indexOf("--")) : words;
  expect(own.filter((word) => word.startsWith("--") && !(word.slice(2) in mergeFlagGroups(flags)))).toEqual(
    [],
  );
  return name;
}

test.each([...manuals])("%s has examples of itself, which its real flags accept", (name, { examples }) => {
  const lines = examples
    .join("\n")
    .replaceAll("\\\n", "")
    .replaceAll(/\$URL|\$\{URL:\?\}/g, "http://10.0.1.5:8087/d1f3");
  const calls = [...lines.matchAll(/(?:^|\()quorate ((?:'[^']*'|[^|>)\n])+)/gm)];
  const names = calls.map(([, call = ""]) => parse(splitWords(call)));
  expect(names.filter((each) => each.startsWith(name))).not.toEqual([]);
});

test.each([
  "--help",
  ...Object.keys(CLI_COMMANDS)
    .filter((name) => name !== "ctl")
    .map((name) => `help ${name}`),
])("quorate %s prints examples", async (line) => {
  expect(await captureOutput(line)).toMatch(/\n\nExamples:\n {2}\S/);
});

test("the list of commands describes each one in the words of its own help", () => {
  const getTitle = (name: string): string | undefined => manuals.get(`quorate ${name}`)?.help.split("\n")[0];
  const names = Object.keys(CLI_COMMANDS);
  expect(names.map(getTitle)).toEqual(names.map((name) => `quorate ${name}: ${CLI_COMMANDS[name]?.summary}`));
});

test("the list of commands begins with where to start", async () => {
  expect(await captureOutput("--help")).toMatch(/\n\nStart here:\n {2}up .*\n {2}serve .*\n {2}new .*\n\n/);
});

test("node --help has only the flags that start a member, and --help=all has every flag", async () => {
  const short = await captureOutput("node --help");
  expect(short.split("\n").length).toBeLessThan(45);
  expect(short).toContain("\n  --discovery URL\n");
  const all = await captureOutput("node --help=all");
  const missing = Object.keys(NODE_FLAGS).filter((name) => !all.includes(`\n  --${name}`));
  expect(missing).toEqual([]);
  expect(all.split("\nAccepted without effect:\n")[0]).not.toContain(". No effect");
});

test.each([
  ["serve", "listen-http"],
  ["join", "join-url"],
])("help %s lists a few common flags first, and every flag once", async (name, first) => {
  const help = await captureOutput(`help ${name}`);
  const listFlags = (text = ""): string[] => text.match(/(?<=^ {2}--)[\w-]+(?= \S+$|$)/gm) ?? [];
  const common = listFlags(/\nCommon flags:\n(.*?)\n\n/s.exec(help)?.[1]);
  expect(common[0]).toBe(first);
  expect(common.length).toBeLessThan(8);
  const all = listFlags(help);
  expect(all.slice(0, common.length)).toEqual(common);
  const declared = Object.keys(mergeFlagGroups(manuals.get(`quorate ${name}`)?.flags ?? {}));
  expect(all.toSorted()).toEqual(declared.toSorted());
  expect(help).not.toMatch(/^\S.*:\n\n/m);
});

test("token create is another name of new", async () => {
  expect(await captureOutput("token create --help")).toBe(await captureOutput("new --help"));
});

test.each([
  ["put a b", "quorate ctl put"],
  ["member list", "quorate ctl member"],
  ["snapshot save x", "quorate ctl snapshot"],
  ["token lsit", "did you mean list?"],
])("quorate %s points to %s", async (line, pointer) => {
  expect(await captureOutput(line)).toContain(pointer);
});
