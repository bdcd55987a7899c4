import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { QUORATE, quorate, run } from "#test/cli/support/command.ts";

test("ctl lists its commands with --help or without arguments", async () => {
  const asked = await quorate(["ctl", "--help"]);
  expect(asked).toMatchObject({ code: 0, stderr: "" });
  expect(asked.stdout).toMatch(
    /Commands:[^]* get +print a key[^]* wal +inspect the write-ahead log[^]* -w, --write-out/,
  );
  expect(await quorate(["ctl"])).toEqual(asked);
});

test("ctl fails on an unknown command as etcdctl does, and suggests a similar one", async () => {
  expect(await quorate(["ctl", "gte", "x"])).toMatchObject({
    code: 1,
    stdout: "",
    stderr: `Error: unknown command "gte" for "quorate ctl"
hint: did you mean get? Run 'quorate ctl --help' for usage.
`,
  });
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

test("put with an unquoted value prints a hint about the ignored words", async () => {
  const server = createServer().on("stream", (stream) => {
    stream.respond({ ":status": 200, "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    stream.end(Buffer.alloc(5));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  const endpoint = `--endpoints=127.0.0.1:${(server.address() as AddressInfo).port}`;
  expect(await quorate(["ctl", endpoint, "put", "greeting", "hello", "to", "all"])).toMatchObject({
    code: 0,
    stdout: "OK\n",
    stderr: 'hint: using the value "hello" and ignoring "to all"; quote a value that contains spaces\n',
  });
});

test.each(["4", "constructor"])("ctl rejects the unknown API version %s", async (api) => {
  expect(await quorate(["ctl", "get", "x"], { env: { ETCDCTL_API: api } })).toMatchObject({
    code: 1,
    stderr: `unsupported API version: ${api}\nhint: ETCDCTL_API must be 3, not "${api}"\n`,
  });
});

test("commands that read files also work with ETCDCTL_API=2", async () => {
  for (const line of [
    ["snapshot", "status", "absent.db"],
    ["wal", "dump", "absent.etcd"],
  ]) {
    const { code, stderr } = await quorate(["ctl", ...line], { env: { ETCDCTL_API: "2" } });
    expect(code).toBe(1);
    expect(stderr).toContain(line.at(-1));
  }
});

test("a misspelt variable is reported, a known one is not", async () => {
  const env = { ETCDCTL_ENDPOINT: "x", ETCDCTL_WATCH_KEY: "x", ETCDCTL_HEX: "true" };
  expect(await quorate(["ctl", "version"], { env })).toMatchObject({
    code: 0,
    stderr: "warning: ignoring unknown variable ETCDCTL_ENDPOINT; did you mean ETCDCTL_ENDPOINTS?\n",
  });
});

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
