/** Runs `quorate discover` in the test's own process. discover.slow.test.ts has the tests with signals and with two members. */
import { describe, expect, onTestFinished, test } from "vitest";
import { STOP_SIGNALS } from "#cli/support/stop-signal.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { startService } from "#test/unit/discovery/support/start-service.ts";

async function newToken(size: number): Promise<string> {
  const { admin } = await startService();
  return (await admin.create({ size })).url;
}

function discover(token: string, name: string, more: readonly string[] = []) {
  // The command expects its process to end, so it leaves its signal handlers behind.
  for (const signal of STOP_SIGNALS) {
    const before = process.listenerCount(signal);
    onTestFinished(() => {
      for (const listener of process.listeners(signal).slice(before)) process.off(signal, listener);
    });
  }
  const member = [`--name=${name}`, `--peer-urls=http://${name}.test:2380`];
  return runHere(["discover", `--discovery=${token}`, ...member, ...more]);
}

test("discover exits with 3 when the cluster is full", async () => {
  const token = await newToken(1);
  expect((await discover(token, "a")).code).toBe(0);
  const { code, stdout, stderr } = await discover(token, "b");
  expect({ code, stdout }).toEqual({ code: 3, stdout: "" });
  expect(stderr.trim().split("\n").at(-1)).toMatch(
    /^quorate: discovery: cluster is full: the token is for 1 member, and a=http:\/\/a\.test:2380 registered first; /,
  );
});

test("--format json prints the variables, including both peer URLs of a member", async () => {
  const token = await newToken(1);
  const { stdout } = await discover(token, "a", ["--peer-urls", "http://10.0.0.1:2380", "--format", "json"]);
  expect(JSON.parse(stdout)).toEqual({
    ETCD_NAME: "a",
    ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://a.test:2380,http://10.0.0.1:2380",
    ETCD_INITIAL_CLUSTER: "a=http://10.0.0.1:2380,a=http://a.test:2380",
    ETCD_INITIAL_CLUSTER_STATE: "new",
    ETCD_INITIAL_CLUSTER_TOKEN: token,
  });
});

test("discover warns a member that has registered before, because it may have lost its data", async () => {
  const token = await newToken(1);
  expect((await discover(token, "a")).stderr).not.toContain("already registered");
  expect((await discover(token, "a")).stderr).toContain('"a" is already registered');
});

test("discover does not claim a registration after --timeout if the service was never reached", async () => {
  const { code, stderr } = await discover("http://127.0.0.1:1/token", "a", ["--timeout", "100ms"]);
  expect(code).toBe(1);
  expect(stderr).toContain("this command did not register the member");
  expect(stderr).not.toContain("stays registered");
});

describe("discover reports bad usage", () => {
  const good = { discovery: "http://d/t", name: "a", "peer-urls": "http://a:2380" };

  test.each([
    [{ discovery: "" }, "--discovery must not be empty"],
    [{ name: "" }, "--name must not be empty"],
    [{ "peer-urls": "" }, "--peer-urls is missing"],
    [{ discovery: "http://d" }, "it has no token after the host"],
    [{ discovery: "http://d/new" }, "it creates a new token on each request"],
    [{ "peer-urls": "http://a" }, "has no port"],
    [{ "peer-urls": "ftp://a:1" }, 'has the scheme "ftp"'],
    [{ name: "a b" }, '"a b" contains white space'],
    [{ name: "a=b" }, '"a=b" contains "="'],
    [{ name: "a,b" }, '"a,b" contains a comma'],
    [{ format: "toml" }, "expected env or export or flags or json"],
    [{ timeout: "1000h" }, "expected a duration from 0s to 500h"],
  ])("in one line for %j", async (changed, message) => {
    const flags = Object.entries({ ...good, ...changed }).map(([name, value]) => `--${name}=${value}`);
    const { code, stdout, stderr } = await runHere(["discover", ...flags]);
    expect({ code, stdout }).toEqual({ code: 2, stdout: "" });
    expect(stderr).toMatch(/^quorate: [^\n]+\n$/);
    expect(stderr).toContain(message);
  });
});
