/** Runs `quorate discover` as a child process, against a real service in the test's own process. */
import { type ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { type RunningService, startServing } from "#discovery/server.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { type CommandResult, quorate, type RunOptions, serveHttp } from "#test/unit/cli/support/command.ts";

let folder = "";
let serving: RunningService;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "quorate-discover-"));
  const flags = ["--listen-http=http://127.0.0.1:0", "--listen-dns=", `--data-dir=${folder}`];
  const options = readServeOptions(flags, {});
  if (options === undefined) throw new Error("no options");
  serving = await startServing(options, silentLogger);
});

afterAll(async () => {
  await serving.close();
  rmSync(folder, { recursive: true });
});

const server = (): string => serving.httpAddresses[0] ?? "";

async function newToken(size: number): Promise<string> {
  return (await fetch(`${server()}/new?size=${size}`)).text();
}

function discover(
  token: string,
  name: string,
  more: readonly string[] = [],
  options: RunOptions = {},
): Promise<CommandResult> {
  const member = [
    "discover",
    "--discovery",
    token,
    "--name",
    name,
    "--peer-urls",
    `http://${name}.test:2380`,
  ];
  return quorate([...member, ...more], options);
}

test("two members wait for each other and print the same cluster, each its own name", async () => {
  const token = await newToken(2);
  let second: Promise<CommandResult> | undefined;
  const first = await discover(token, "a", [], {
    onStderr: (text) => {
      if (text.includes("waiting for 1 more")) second ??= discover(token, "b");
    },
  });
  const formatExpected = (name: string): string =>
    [
      `ETCD_NAME=${name}`,
      `ETCD_INITIAL_ADVERTISE_PEER_URLS=http://${name}.test:2380`,
      "ETCD_INITIAL_CLUSTER=a=http://a.test:2380,b=http://b.test:2380",
      "ETCD_INITIAL_CLUSTER_STATE=new",
      `ETCD_INITIAL_CLUSTER_TOKEN=${token}`,
      "",
    ].join("\n");
  expect(first).toMatchObject({ code: 0, stdout: formatExpected("a") });
  expect(await second).toMatchObject({ code: 0, stdout: formatExpected("b") });
  expect(first.stderr).toBe(
    "quorate: 0 of 2 members registered, waiting for 2 more\n" +
      "quorate: 1 of 2 members registered (a), waiting for 1 more\n" +
      "quorate: 2 of 2 members registered (a, b)\n",
  );

  const again = await discover(token, "a");
  expect(again).toMatchObject({ code: 0, stdout: formatExpected("a") });
  expect(again.stderr).toContain('quorate: "a" is already registered. ');
});

describe("discover, stopped before the cluster is complete,", () => {
  test("exits with 1 on --timeout, and says that the member stays registered", async () => {
    // The timer fires on a signal, so that the time is not up before the member has registered.
    const preload = `const real = setTimeout;
      globalThis.setTimeout = (run, ms, ...args) => {
        if (ms === 7 * 3_600_000) process.once("SIGUSR2", run);
        return real(run, ms, ...args);
      };`;
    const { code, stdout, stderr } = await discover(await newToken(2), "a", ["--timeout", "7h"], {
      env: { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(preload)}` },
      onStderr(text, child) {
        if (text.includes("waiting for 1 more") && !child.killed) child.kill("SIGUSR2");
      },
    });
    expect({ code, stdout }).toEqual({ code: 1, stdout: "" });
    expect(stderr).toContain(
      "quorate: the cluster was not complete within 7h: 1 of 2 members registered (a), waiting for 1 more; this member stays registered",
    );
  });

  test.each([
    ["SIGINT", 130],
    ["SIGTERM", 143],
  ] as const)("exits on %s with code %d, and says how to continue", async (signal, expected) => {
    let sent = false;
    const onStderr = (text: string, child: ChildProcess): void => {
      if (!sent && text.includes("waiting for 1 more")) sent = child.kill(signal);
    };
    const { code, stderr } = await discover(await newToken(2), "a", [], { onStderr });
    expect(code).toBe(expected);
    expect(stderr.trim().split("\n").at(-1)).toBe(
      "quorate: interrupted; any registration is kept. Run the same command again to continue",
    );
  });
});

describe("discover fails with one line", () => {
  test("for an unknown token", async () => {
    const { code, stderr } = await discover(`${server()}/${"0".repeat(32)}`, "a");
    expect(code).toBe(1);
    expect(stderr).toMatch(
      /^quorate: 100: Key not found \([^\n]*only for a new cluster, get a new token with `quorate new`[^\n]*\n$/,
    );
  });

  test("when the server is not a discovery service", async () => {
    const { url, close } = await serveHttp((_request, response) => response.end("<html>It works!</html>"));
    const { code, stderr } = await discover(`${url}/t`, "a");
    close();
    expect(code).toBe(1);
    expect(stderr).toMatch(/^quorate: discovery: bad discovery endpoint: [^\n]*It works![^\n]*\n$/);
  });

  test("that quotes the service's reason for rejecting a registration", async () => {
    const token = await newToken(2);
    const member = ["discover", "--discovery", token, "--name"];
    let rejected: Promise<CommandResult> | undefined;
    const onStderr = (text: string, child: ChildProcess): void => {
      if (!text.includes("waiting for 1 more")) return;
      rejected ??= quorate([...member, "b", "--peer-urls", "http://127.0.0.1:2380"]).finally(() =>
        child.kill(),
      );
    };
    await quorate([...member, "a", "--peer-urls", "http://10.0.0.1:2380"], { onStderr });
    const { code, stderr } = (await rejected) ?? { code: undefined, stderr: "" };
    expect(code).toBe(1);
    expect(stderr).toMatch(/^quorate: 209: Invalid field \([^\n]*127\.0\.0\.1[^\n]*$/m);
  });
});
