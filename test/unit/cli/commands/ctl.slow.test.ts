import { expect, test } from "vitest";
import { QUORATE, quorate, run } from "#test/unit/cli/support/command.ts";

test("ctl lists its commands with --help or without arguments", async () => {
  const asked = await quorate(["ctl", "--help"]);
  expect(asked).toMatchObject({ code: 0, stderr: "" });
  expect(asked.stdout).toMatch(
    /Commands:[^]* get +print a key[^]* wal +inspect the write-ahead log[^]* -w, --write-out/,
  );
  expect(await quorate(["ctl"])).toEqual(asked);
});

test.each(["health", "status"])(
  "endpoint %s prints a hint when nothing listens on the endpoint",
  async (what) => {
    const line = ["ctl", "--endpoints=127.0.0.1:1", "--command-timeout=200ms", "--dial-timeout=200ms"];
    const { code, stderr } = await quorate([...line, "endpoint", what]);
    expect(code).toBe(1);
    expect(stderr).toMatch(
      /\nhint: nothing is listening at 127\.0\.0\.1:1: .*; check that the member is running.*\n$/,
    );
  },
);

test("without a terminal, passwords are lines of standard input", async () => {
  const add = async (typed: string): ReturnType<typeof run> =>
    run("bash", ["-c", `printf '${typed}' | "$QUORATE" ctl --endpoints= user add x`], { env: { QUORATE } });
  expect((await add("")).stderr).toBe("Error: empty password\n");
  for (const typed of ["one", "one\\nother\\n"])
    expect(await add(typed)).toMatchObject({ code: 128, stderr: "Error: given passwords are different\n" });
  expect((await add("one\\none")).stderr).toContain("no available endpoints");
});

test("ctl ignores a closed pipe on standard output, and reports a full disk", async () => {
  const piped = await run("bash", ["-c", '"$QUORATE" ctl --help | :'], { env: { QUORATE } });
  expect(piped).toMatchObject({ code: 0, stderr: "" });
  const full = await run("bash", ["-c", '"$QUORATE" ctl --help >/dev/full'], { env: { QUORATE } });
  expect(full).toMatchObject({
    code: 1,
    stderr: "Error: cannot write to standard output: ENOSPC: no space left on device, write\n",
  });
});

test("lease keep-alive pauses between renewals, even if the pause is too long for one timer", async () => {
  const script = `id=$("$QUORATE" ctl lease grant 9000000000 | cut -d ' ' -f 2)
    exec < <(exec "$QUORATE" ctl lease keep-alive "$id")
    read -r && echo "$REPLY"
    read -r -t 1 && echo "$REPLY"
    kill $!`;
  const line = ["up", "--size=1", "--port=0", "--exec", 'bash -c "$SCRIPT"'];
  const { stdout } = await quorate(line, { env: { QUORATE, SCRIPT: script } });
  expect(stdout).toMatch(/^lease \w+ keepalived with TTL\(9000000000\)\n$/);
});
