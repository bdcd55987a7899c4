import { expect, test } from "vitest";
import { readFlags } from "#cli/ctl/command-line/etcdctl-dialect.ts";
import { boolean, text, withShort } from "#lib/flags/flags.ts";
import { goDecimal, goDuration, goList } from "#lib/flags/go-values.ts";
import { resolveFlagValues } from "#lib/flags/parse.ts";

const FLAGS = {
  prefix: boolean(""),
  "keys-only": boolean(""),
  limit: goDecimal(""),
  timeout: goDuration("", "5s"),
  endpoints: goList("", ["one"]),
  "write-out": withShort("w", text("", "simple")),
  interactive: withShort("i", boolean("")),
};

const read = (line: string): unknown => {
  const { given, args } = readFlags(FLAGS, line.split(" "));
  return { args, ...Object.fromEntries(given) };
};

test("ctl accepts long and short flags anywhere, with the value after a space, after = or attached", () => {
  expect(read("a --prefix b --limit 5 c")).toEqual({ args: ["a", "b", "c"], prefix: true, limit: 5 });
  expect(read("--limit=-5 --prefix=false")).toEqual({ args: [], prefix: false, limit: -5 });
  for (const short of ["-w json", "-w=json", "-wjson", "-iwjson", "-i -w json", "-write-out json"])
    expect(read(short)).toMatchObject({ "write-out": "json" });
  expect(read("-i=false -")).toEqual({ args: ["-"], interactive: false });
  expect(read("a -- --prefix -- b")).toEqual({ args: ["a", "--prefix", "--", "b"] });
});

test("a repeated ctl list flag accumulates, and for other flags the last value wins", () => {
  expect(read("--endpoints a,b --endpoints c --timeout 1s --timeout 1m")).toMatchObject({
    endpoints: ["a", "b", "c"],
    timeout: 60_000,
  });
});

test("an omitted ctl flag has its default, under its camel-case name", () => {
  const { given } = readFlags(FLAGS, ["--keys-only"]);
  expect(resolveFlagValues(FLAGS, given)).toEqual({
    prefix: false,
    keysOnly: true,
    limit: 0,
    timeout: 5000,
    endpoints: ["one"],
    writeOut: "simple",
    interactive: false,
  });
});

test("ctl recognizes --help before it validates later flags", () => {
  for (const line of ["--help", "-h", "a --help --nonsense"])
    expect(readFlags(FLAGS, line.split(" ")).isHelp).toBe(true);
});

test.each([
  ["--nonsense", "unknown flag: --nonsense"],
  ["--limt 1", "unknown flag: --limt"],
  ["---x", "bad flag syntax: ---x"],
  ["--=x", "bad flag syntax: --=x"],
  ["-5", "unknown shorthand flag: '5' in -5"],
  ["-ix", "unknown shorthand flag: 'x' in -x"],
  ["--limit", "flag needs an argument: --limit"],
  ["-w", "flag needs an argument: 'w' in -w"],
  ["--limit x", 'invalid argument "x" for "--limit" flag: strconv.ParseInt: parsing "x": invalid syntax'],
  [
    "-i=x",
    'invalid argument "x" for "-i, --interactive" flag: strconv.ParseBool: parsing "x": invalid syntax',
  ],
  ["--timeout 5", 'invalid argument "5" for "--timeout" flag: time: missing unit in duration "5"'],
])("ctl rejects %s with etcdctl's message: %s", (line, message) => {
  expect(() => read(line)).toThrow(expect.objectContaining({ name: "FlagError", message }));
});
