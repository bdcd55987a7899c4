/** `quorate up --exec` in the surroundings that a CI job gives it. */
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProgram, QUORATE } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";

const UP = ["up", "--size=1", "--port=0"];

test("--exec -- runs a program with its arguments unchanged, and exits with its code", async (context) => {
  const [lab, python] = openLab(context, findProgram("python3"));
  const program =
    "import json, os, sys; print(os.environ['ETCDCTL_ENDPOINTS'], json.dumps(sys.argv[1:], separators=',:')); sys.exit(3)";
  const args = ["--help", "--size=9", "--", "", "two words", "it's", "$HOME", "*", "a;b"];
  const { code, output } = await lab.run(QUORATE, [...UP, "--exec", "--", python, "-c", program, ...args]);
  expect(output.replace(/^http:\/\/127\.0\.0\.1:\d+/, "ENDPOINT")).toBe(`ENDPOINT ${JSON.stringify(args)}\n`);
  expect(code).toBe(3);
});

test("--exec -- waits for a program that handles SIGTERM, and exits with its code", async (context) => {
  const [lab, sh] = openLab(context, findProgram("sh"));
  const program = "trap 'exit 7' TERM; echo started; sleep 600 & wait";
  const up = lab.start("up", QUORATE, [...UP, "--exec", "--", sh, "-c", program]);
  await up.waitForOutput(/started/);
  expect(await up.stop()).toMatchObject({ code: 7 });
});

test("--exec -- does not take the program's name for shell syntax", async (context) => {
  const [lab] = openLab(context, findProgram("sh"));
  expect(await lab.run(QUORATE, [...UP, "--exec", "--", "CI=1"])).toMatchObject({ code: 127 });
});

test("the sockets of the cluster, the agent and the registry work under a TMPDIR of any length", async (context) => {
  const [lab] = openLab(context, findProgram("sh"));
  const folder = join(lab.dir, "a long name ".repeat(12).trim());
  mkdirSync(folder);
  const script = [
    '"$Q" registry backup --data-dir "$QUORATEUP_DIR/discovery" copy.db',
    'test -S "$QUORATEUP_DIR/infra1/agent/agent.sock"',
    '"$Q" up kill infra1',
    'QUORATEUP_DIR= "$Q" up start infra1',
  ].join(" && ");
  const env = { TMPDIR: folder, Q: QUORATE };
  expect(await lab.ok(QUORATE, [...UP, "--signed", "--exec", script], { env })).toMatch(
    /infra1 killed\ninfra1 started$/,
  );
  expect(readdirSync(folder)).toEqual([]);
});
