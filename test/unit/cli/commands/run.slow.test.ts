/** A command that fails prints one clear line and sets the exit code. Only a bug in quorate prints a stack trace. */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { CLI_COMMANDS } from "#cli/run.ts";
import { VERSION } from "#lib/version.ts";
import { QUORATE, quorate, ROOT, run } from "#test/unit/cli/support/command.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";

describe("the list of commands", () => {
  test.each(["help", "--help", "-help", "-h"])("is printed by %s", async (word) => {
    const { code, stdout, stderr } = await runHere([word]);
    expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
    for (const name of Object.keys(CLI_COMMANDS)) expect(stdout).toContain(`\n  ${name} `);
  });

  test("is printed as an error when no command is given", async () => {
    const { code, stdout, stderr } = await quorate([]);
    expect({ code, stdout }).toEqual({ code: 2, stdout: "" });
    expect(stderr).toContain("Usage: quorate COMMAND");
  });
});

test.each(["version", "--version", "-version", "-v"])("%s prints the version", async (word) => {
  expect(await runHere([word])).toMatchObject({ code: 0, stdout: `quorate ${VERSION}\n` });
});

test.each(["--help", "new --help", "node --help=all", "docs"])(
  "quorate %s ignores a closed pipe",
  async (line) => {
    expect(await run("sh", ["-c", `"$0" ${line} | :`, QUORATE])).toMatchObject({ stderr: "" });
  },
);

test("a misspelt command gets a suggestion", async () => {
  const { code, stderr } = await quorate(["sevre"]);
  expect([code, stderr]).toEqual([2, 'quorate: unknown command "sevre"; did you mean serve?\n']);
});

test.each(["nonsense", "constructor", "__proto__", "--size", "-x"])(
  "quorate rejects the unknown command %s",
  async (word) => {
    expect(await runHere([word])).toMatchObject({
      code: 2,
      stdout: "",
      stderr: `quorate: unknown command "${word}"; \`quorate --help\` lists the commands\n`,
    });
  },
);

// The subcommands of ctl and pki each have their own flags: see ctl.test.ts and pki.test.ts. docs and completion have
// no flags.
test.each([
  ...Object.keys(CLI_COMMANDS).filter(
    (name) => !["backup", "ctl", "pki", "registry", "token", "docs", "completion"].includes(name),
  ),
  "backup fetch",
  "registry copy",
  "token list",
])("%s --help lists its flags, and an unknown flag is rejected in one line", async (name) => {
  const help = await runHere([...name.split(" "), "--help"]);
  expect(help).toMatchObject({ code: 0, stderr: "" });
  expect(help.stdout).toMatch(new RegExp(`^quorate ${name}: .*\\n\\nUsage: quorate ${name} `));
  expect(help.stdout).toMatch(/\n {2}--\S+/);
  // The node rejects an unknown flag with etcd's message: see node.test.ts.
  if (name === "node") return;
  const words = name.split(" ");
  const unknown = await runHere([...words, "--no-such-flag"]);
  expect(unknown).toMatchObject({ code: 2, stdout: "" });
  expect(unknown.stderr).toMatch(/^quorate: unknown flag --no-such-flag[^\n]*\n$/);
  // Doctor takes any argument as something to diagnose: see test/unit/cli/doctor/subject.test.ts.
  if (name === "doctor") return;
  // These commands take one argument, so only a second one is unexpected.
  if (name === "backup fetch" || name === "resize") words.push("5");
  const argument = await runHere([...words, "argument"]);
  expect(argument.stderr).toBe(
    'quorate: unexpected argument "argument"; flags begin with --, and a value with spaces needs quotes\n',
  );
  expect(argument.code).toBe(2);
});

test("an unknown QUORATE_ variable causes a warning, but another command's variable does not", async () => {
  const { code, stderr } = await quorate(["new", "--server", "http://127.0.0.1:9", "--timeout=1s"], {
    env: { QUORATE_SISE: "5", QUORATE_MAX_SIZE: "9", QUORATE_DISCOVERY: "x" },
  });
  expect(code).toBe(1);
  const [warning, reason] = stderr.split("\n");
  expect(warning).toBe(
    "quorate: warning: ignoring unknown variable QUORATE_SISE; did you mean QUORATE_SIZE?",
  );
  expect(reason).toMatch(/^quorate: cannot reach http:/);
  const help = await quorate(["new", "--help"], { env: { QUORATE_SISE: "5" } });
  expect(help).toMatchObject({ code: 0, stderr: "" });
});

describe("a command that throws", () => {
  const runThrowing = (error: string): Promise<{ code: number | null; stderr: string }> =>
    run(process.execPath, [
      "--input-type=module-typescript",
      "-e",
      `import { runCli } from ${JSON.stringify(join(ROOT, "src/cli/run.ts"))};
       import * as errors from ${JSON.stringify(join(ROOT, "src/lib/errors.ts"))};
       const load = async () => ({ flags: {}, run: async () => { throw new ${error}; } });
       process.exitCode = await runCli(["fail"], { fail: { summary: "", load } });`,
    ]);

  test.each([
    ['errors.UsageError("bad value")', 2, "quorate: bad value\n"],
    ['errors.RefusedError("full", "cluster is full")', 1, "quorate: cluster is full\n"],
    ['errors.EnvironmentError("disk_full", "no space")', 1, "quorate: no space\n"],
  ])("%s exits with %d and prints one line", async (error, code, stderr) => {
    expect(await runThrowing(error)).toMatchObject({ code, stderr });
  });

  test("an InvariantError prints the stack trace", async () => {
    const { code, stderr } = await runThrowing('errors.InvariantError("applied <= committed")');
    expect(code).toBe(1);
    expect(stderr).toMatch(/InvariantError: applied <= committed\n\s+at /);
  });
});

test.each([
  ["serve", "Usage: quorate serve "],
  ["pki peer", "Usage: quorate pki peer "],
  ["ctl member add", "Usage: quorate ctl member add "],
])("help %s prints that command's help", async (words, expected) => {
  const { code, stdout } = await runHere(["help", ...words.split(" ")]);
  expect(stdout).toContain(expected);
  expect(code).toBe(0);
});

test("up ignores the service's QUORATE_DATA_DIR and the variables of a Kubernetes Service, without a warning", async () => {
  const env = {
    QUORATE_DATA_DIR: "registry",
    QUORATE_PORT: "tcp://10.0.0.11:8087",
    QUORATE_SERVICE_HOST: "10.0.0.11",
  };
  const { stderr } = await quorate(["up", "kill", "leader"], { env });
  expect(stderr).toMatch(/^quorate: no `quorate up` is running in quorate-up;/);
});
