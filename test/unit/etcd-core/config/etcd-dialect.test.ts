import { describe, expect, test } from "vitest";
import { readEtcdFlags, withEtcdVariables } from "#etcd-core/config/etcd-dialect.ts";
import { NODE_FLAGS } from "#etcd-core/config/node-flags.ts";
import { RefusedError, UsageError } from "#lib/errors.ts";
import { boolean, text } from "#lib/flags/flags.ts";
import { goDuration, goInteger, goList } from "#lib/flags/go-values.ts";
import { resolveFlagValues } from "#lib/flags/parse.ts";

const FLAGS = {
  name: text("", "default"),
  "pre-vote": boolean("", true),
  "max-wals": goInteger("", 5, "uint"),
  "log-outputs": goList("", ["default"], { unique: true, dropsEmpty: true }),
  version: boolean(""),
  "test.outputdir": text(""),
  timeout: goDuration("", "5s"),
};

const parse = (...argv: string[]) => readEtcdFlags(FLAGS, argv);

describe("the command line", () => {
  test.each([
    [["-name=x"], "x"],
    [["--name=x"], "x"],
    [["-name", "x"], "x"],
    [["--name", "x"], "x"],
    [["--name", "--x"], "--x"],
    [["--name="], ""],
    [["--name=a=b"], "a=b"],
    [["--name=a", "--name=b"], "b"],
  ])("%j gives the name %j", (argv, name) => {
    expect(parse(...argv)).toEqual(new Map([["name", name]]));
  });

  test("a boolean flag takes a value only after =", () => {
    expect(parse("--pre-vote")).toEqual(new Map([["pre-vote", true]]));
    expect(parse("--pre-vote=false")).toEqual(new Map([["pre-vote", false]]));
    expect(() => parse("--pre-vote", "false")).toThrow(
      new RefusedError("not_a_flag", "'false' is not a valid flag", {
        advice: "write a boolean flag as --NAME=false",
      }),
    );
  });

  test("a repeated list flag keeps only its last value", () => {
    expect(parse("--log-outputs=a,b", "--log-outputs=c")).toEqual(new Map([["log-outputs", ["c"]]]));
  });

  test.each([
    [["--nam=x"], "flag provided but not defined: -nam; did you mean --name?"],
    [["--name"], "flag needs an argument: -name"],
    [["---name"], "bad flag syntax: ---name"],
    [["-=x"], "bad flag syntax: -=x"],
    [["--=x"], "bad flag syntax: --=x"],
    [["--max-wals=x"], 'invalid value "x" for flag -max-wals: parse error'],
    [["--pre-vote=x"], 'invalid boolean value "x" for -pre-vote: parse error'],
    [["--timeout=5"], 'invalid value "5" for flag -timeout: parse error'],
    [["--max-wals=x", "--max-wals=1"], 'invalid value "x" for flag -max-wals: parse error'],
    [["--max-wals=x", "--help"], 'invalid value "x" for flag -max-wals: parse error'],
  ])("%j is a usage error", (argv, message) => {
    expect(() => parse(...argv)).toThrow(UsageError);
    expect(() => parse(...argv)).toThrow(message);
  });

  test.each([[["x"]], [["--", "x"]], [["-", "--name=y"]], [[""]]])(
    "%j is rejected for its positional argument",
    (argv) => {
      expect(() => parse(...argv)).toThrow(/is not a valid flag; flags begin with --/);
    },
  );

  test.each(["gateway", "grpc-proxy"])("etcd's subcommand %s gets the advice to use --proxy", (word) => {
    expect(() => parse(word, "start", "--endpoints=a:2379")).toThrow("use `quorate node --proxy on ");
  });

  test("parsing stops at -h or --help, and a trailing -- is accepted", () => {
    expect(parse("--name=x", "-h", "--nonsense")).toBe("help");
    expect(parse("--help")).toBe("help");
    expect(parse("--name=x", "--")).toEqual(new Map([["name", "x"]]));
  });
});

describe("environment variables", () => {
  const read = (
    argv: string[],
    environment: Record<string, string>,
    rules: "etcd" | "quorate" = "quorate",
  ) => {
    const commandLine = parse(...argv);
    if (commandLine === "help") throw new Error("help");
    return withEtcdVariables(FLAGS, commandLine, environment, rules);
  };

  test("set the flags that are not on the command line, and are logged", () => {
    const { given, notes } = read(["--max-wals=1"], { ETCD_NAME: "x", ETCD_PRE_VOTE: "false", PATH: "/" });
    expect(resolveFlagValues(FLAGS, given)).toMatchObject({
      name: "x",
      preVote: false,
      maxWals: 1,
      testOutputdir: "",
    });
    expect(notes.map(({ msg, fields }) => [msg, fields["variable-name"]])).toEqual([
      ["recognized and used environment variable", "ETCD_NAME"],
      ["recognized and used environment variable", "ETCD_PRE_VOTE"],
    ]);
  });

  test("an empty variable counts as unset", () => {
    expect(read([], { ETCD_NAME: "" }).given).toEqual(new Map());
  });

  test.each(["x", "y", ""])(
    "by etcd's rules, a variable is rejected if its flag is also set, even with the value %j",
    (value) => {
      expect(() => read(["--name=x"], { ETCD_NAME: value }, "etcd")).toThrow(
        /conflicting environment variable is shadowed by corresponding command-line flag \(either unset .* flag\)\): ETCD_NAME/,
      );
    },
  );

  test("a variable may repeat the value of its flag, in any spelling", () => {
    const argv = ["-name", "x", "--pre-vote", "--max-wals=16"];
    const variables = { ETCD_NAME: "x", ETCD_PRE_VOTE: "1", ETCD_MAX_WALS: "0x10" };
    expect(read(argv, variables).given).toEqual(read(argv, {}).given);
  });

  test.each(["8", "x", ""])("a variable with the value %j is rejected if its flag has another", (value) => {
    expect(() => read(["--max-wals=7"], { ETCD_MAX_WALS: value })).toThrow(/shadowed .*: ETCD_MAX_WALS/);
  });

  test("the error for an invalid value names the variable", () => {
    expect(() => read([], { ETCD_MAX_WALS: "x" })).toThrow(
      new RefusedError("variable_bad", 'invalid value "x" for ETCD_MAX_WALS: parse error'),
    );
  });

  test("an unknown variable and ETCD_VERSION are ignored with a warning", () => {
    const { given, notes } = read([], {
      ETCD_NAMES: "x",
      ETCD_VERSION: "3.4",
      ETCDCTL_API: "3",
      ETCD_UNSUPPORTED_ARCH: "arm",
    });
    expect(given).toEqual(new Map());
    expect(notes).toEqual([
      {
        level: "warn",
        msg: "cannot set special environment variable",
        fields: { key: "ETCD_VERSION", value: "3.4" },
      },
      {
        level: "warn",
        msg: "unrecognized environment variable",
        fields: {
          "environment-variable": "ETCD_NAMES=x",
          hint: "the variable is ignored; did you mean ETCD_NAME?",
        },
      },
    ]);
  });
});

test("the log names variables that hold a password, but not their values", () => {
  const environment = { ETCD_DISCOVERY_PASSWORD: "hunter2", ETCD_ROOT_PASSWORD: "hunter2" };
  const logged = JSON.stringify(withEtcdVariables(NODE_FLAGS, new Map(), environment, "quorate").notes);
  expect(logged).toMatch(/ETCD_DISCOVERY_PASSWORD.*ETCD_ROOT_PASSWORD/);
  expect(logged).not.toContain("hunter2");
});
