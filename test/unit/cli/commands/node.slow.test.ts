/** `quorate node` as a process: what it prints, how it ends, and what it leaves behind. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { waitUntilHealthy } from "#test/support/lab/etcd.ts";
import { getFreePort } from "#test/support/ports.ts";
import { quorate, ROOT, run } from "#test/unit/cli/support/command.ts";
import { startTokenService } from "#test/unit/discovery-api/client/token-service.ts";

interface Line {
  readonly level: string;
  readonly ts: string;
  readonly caller: string;
  readonly msg: string;
  readonly [field: string]: unknown;
}

let folder = "";
let started: ChildProcess[] = [];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "node-cli-"));
});
afterEach(() => {
  for (const child of started) child.kill("SIGKILL");
  started = [];
  rmSync(folder, { recursive: true });
});

interface Node {
  readonly child: ChildProcess;
  readonly clientUrl: string;
  readonly flags: readonly string[];
  readonly lines: readonly Line[];
  /** Resolves with the log line that has this message, whether it has already been written or comes later. */
  waitForLog(msg: string): Promise<Line>;
  /** Resolves with the exit code, or the signal that ended it. */
  readonly ends: Promise<number | NodeJS.Signals>;
}

/** Sends a request that is held until the node is ready. Resolves once the node has it; the status follows later. */
async function requestBeforeReady(url: string): Promise<{ readonly status: Promise<number | undefined> }> {
  const asked = request(url, { headers: { Expect: "100-continue" } });
  asked.flushHeaders();
  const answered = once(asked, "response") as Promise<[IncomingMessage]>;
  answered.catch(() => undefined);
  await once(asked, "continue");
  asked.end();
  return { status: answered.then(([{ statusCode }]) => statusCode) };
}

async function start(
  more: readonly string[] = [],
  options: { readonly flags?: readonly string[]; readonly env?: Readonly<Record<string, string>> } = {},
): Promise<Node> {
  const client = await getFreePort();
  const peer = await getFreePort();
  const flags = options.flags ?? [
    `--data-dir=${join(folder, "data")}`,
    "--name=a",
    `--listen-client-urls=http://127.0.0.1:${client}`,
    `--advertise-client-urls=http://127.0.0.1:${client}`,
    `--listen-peer-urls=http://127.0.0.1:${peer}`,
    `--initial-advertise-peer-urls=http://127.0.0.1:${peer}`,
    "--enable-v2",
  ];
  const child = spawn(join(ROOT, "bin/quorate"), ["node", ...flags, ...more], {
    stdio: ["ignore", "ignore", "pipe"],
    env: { ...process.env, ...options.env },
    cwd: folder,
  });
  started.push(child);
  const lines: Line[] = [];
  let rest = "";
  let onLine = (): void => {};
  child.stderr?.on("data", (chunk: Buffer) => {
    const parts = `${rest}${chunk.toString()}`.split("\n");
    rest = parts.pop() ?? "";
    lines.push(...parts.map((part) => JSON.parse(part) as Line));
    onLine();
  });
  const ends = once(child, "close").then(([code, signal]) => (signal ?? code) as number | NodeJS.Signals);
  return {
    child,
    clientUrl: /--listen-client-urls=(\S+)/.exec(flags.join(" "))?.[1] ?? "",
    flags,
    lines,
    ends,
    async waitForLog(msg) {
      for (;;) {
        const found = lines.find((line) => line.msg === msg);
        if (found !== undefined) return found;
        if (child.exitCode !== null)
          throw new Error(`it ended with ${child.exitCode}: ${JSON.stringify(lines.slice(-5))}`);
        await new Promise<void>((resolve) => {
          onLine = resolve;
          void ends.then(() => resolve());
        });
      }
    },
  };
}

const READY = "ready to serve client requests";
const put = (url: string) =>
  fetch(`${url}/v2/keys/a`, { method: "PUT", body: new URLSearchParams({ value: "1" }) });

describe("a member", () => {
  test.each([
    ["SIGTERM", "terminated"],
    ["SIGINT", "interrupt"],
  ] as const)("serves, shuts down cleanly on %s, and restarts with its data", async (signal, word) => {
    const node = await start();
    await node.waitForLog(READY);
    expect((await put(node.clientUrl)).status).toBe(201);
    node.child.kill(signal);
    expect(await node.ends).toBe(signal);
    expect(await node.waitForLog("received signal; shutting down")).toMatchObject({ signal: word });
    expect(node.lines.at(-1)?.msg).toBe("closed etcd server");
    for (const { level, ts, caller, msg } of node.lines) {
      expect(ts).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}(Z|[+-]\d{4})$/);
      expect([level, caller, msg].every((text) => text !== "")).toBe(true);
    }
    expect(readdirSync(join(folder, "data"))).toEqual(["member"]);

    // A restart ignores the changed bootstrap flags.
    const again = await start(["--discovery=http://127.0.0.1:1/t"], { flags: node.flags });
    await again.waitForLog(READY);
    expect(again.lines.map(({ msg }) => msg)).toContain("server has been already initialized");
    const answer = (await (await fetch(`${node.clientUrl}/v2/keys/a`)).json()) as { node: { value: string } };
    expect(answer.node.value).toBe("1");
  });

  test("logs to --log-outputs, and changes its log level at run time", async () => {
    const file = join(folder, "node.log");
    const node = await start([`--log-outputs=stderr,${file}`, "--log-level=error"]);
    await waitUntilHealthy([node]);
    expect((await put(node.clientUrl)).status).toBe(201);
    expect(readFileSync(file, "utf8")).toBe("");
    await fetch(`${node.clientUrl}/config/local/log`, { method: "PUT", body: '{"Level":"INFO"}' });
    node.child.kill("SIGTERM");
    await node.ends;
    expect(readFileSync(file, "utf8")).toContain('"msg":"closed etcd server"');
    expect(node.lines.at(-1)?.msg).toBe("closed etcd server");
  });

  test("notifies systemd when it is ready and when it stops", async () => {
    mkdirSync(join(folder, "bin"));
    const told = join(folder, "told");
    writeFileSync(join(folder, "bin/systemd-notify"), `#!/bin/sh\necho "$2" >> ${told}\n`);
    chmodSync(join(folder, "bin/systemd-notify"), 0o755);
    const env = { NOTIFY_SOCKET: "/run/none", PATH: `${join(folder, "bin")}:${process.env["PATH"]}` };
    const node = await start([], { env });
    await node.waitForLog("successfully notified init daemon");
    node.child.kill("SIGTERM");
    await node.ends;
    expect(readFileSync(told, "utf8")).toBe("READY=1\nSTOPPING=1\n");
  });

  test("stops at once on a signal while it waits for peers, and keeps its registration", async () => {
    const service = await startTokenService(2);
    const node = await start([`--discovery=${service.tokenUrl}`]);
    await node.waitForLog("found peers from discovery server; waiting for more");
    const health = await requestBeforeReady(`${node.clientUrl}/health`);
    node.child.kill("SIGTERM");
    // The node does not wait for the shutdown deadline.
    expect(await health.status).toBe(503);
    expect(await node.ends).toBe("SIGTERM");
    expect(readdirSync(join(folder, "data"))).toEqual(["discovery-registration"]);

    // The node never had data to lose, so its registration is still valid.
    service.register("b", ["http://127.0.0.1:1"]);
    const again = await start([`--discovery=${service.tokenUrl}`], { flags: node.flags });
    await again.waitForLog("found all needed peers from discovery server");
    await again.waitForLog("starting local member");
    again.child.kill("SIGTERM");
    expect(await again.ends).toBe("SIGTERM");
    expect(readdirSync(join(folder, "data"))).toEqual(["member"]);
  });
});

test("a member that fails to create its WAL keeps its registration, and can start again", async () => {
  const discovery = `--discovery=${(await startTokenService(1)).tokenUrl}`;
  // A disk that is mounted as the WAL folder would have a lost+found folder.
  mkdirSync(join(folder, "wal/lost+found"), { recursive: true });
  const node = await start([discovery, `--wal-dir=${join(folder, "wal")}`]);
  expect(await node.ends).toBe(1);
  expect(node.lines.at(-1)?.["error"]).toContain("cannot use the log in");
  const { stdout } = await quorate(["doctor", "--json", "--", "etcd", ...node.flags, discovery]);
  expect(stdout).toContain("1 of 1 member registered: a");
  expect(stdout).not.toContain("member_lost_data");

  await (await start([discovery], { flags: node.flags })).waitForLog(READY);
  expect(readdirSync(join(folder, "data"))).toEqual(["member"]);
});

describe("a node that finds the cluster full", () => {
  async function startFullToken() {
    const service = await startTokenService(1);
    service.register("b", ["http://127.0.0.1:1"]);
    return `--discovery=${service.tokenUrl}`;
  }

  test("becomes a proxy, and stays one after a restart", async () => {
    const discovery = await startFullToken();
    const node = await start([discovery]);
    await node.waitForLog("discovery cluster is full, falling back to proxy");
    await node.waitForLog("v2 proxy started listening on client requests");
    expect(readdirSync(join(folder, "data"))).toEqual(["proxy"]);
    expect((await fetch(`${node.clientUrl}/v2/keys/a`)).status).toBe(503);
    node.child.kill("SIGTERM");
    expect(await node.ends).toBe("SIGTERM");

    const again = await start([discovery], { flags: node.flags });
    await again.waitForLog("v2 proxy started listening on client requests");
    expect(again.lines.map(({ msg }) => msg)).toContain("server has been already initialized");
  });

  test("exits with 1 under --discovery-fallback=exit", async () => {
    const node = await start([await startFullToken(), "--discovery-fallback=exit"]);
    expect(await node.ends).toBe(1);
    const fatal = await node.waitForLog("discovery failed");
    expect(fatal).toMatchObject({
      level: "fatal",
      error: expect.stringContaining("discovery: cluster is full") as string,
    });
  });
});

describe("a node exits with 1 and logs the reason", () => {
  test.each([
    [
      "a name that is not in --initial-cluster",
      ["--initial-cluster=b=http://localhost:1"],
      /couldn't find local name "a"/,
    ],
    ["a missing certificate file", ["--cert-file=/nowhere/c", "--key-file=/nowhere/k"], /\/nowhere\/[ck]/],
    [
      "a certificate without its key",
      ["--peer-cert-file=/nowhere/c"],
      /KeyFile and CertFile must both be present/,
    ],
    ["an invalid discovery URL", ["--discovery=http://127.0.0.1:1"], /is not a discovery URL/],
    ["a log file that cannot be written", ["--log-outputs=/nowhere/node.log"], /--log-outputs/],
    ["a --wal-dir below a file", ["--wal-dir=/dev/null/wal"], /cannot use the log in \/dev\/null\/wal/],
  ])("for %s", async (_what, flags, error) => {
    const node = await start(flags);
    expect(await node.ends).toBe(1);
    expect(node.lines.at(-1)?.["error"]).toMatch(error);
    expect(["fatal", "warn"]).toContain(node.lines.at(-1)?.level);
  });

  test.each(["peer", "metrics"])(
    "when its %s address is in use, and starts once the address is free",
    async (which) => {
      const port = await getFreePort();
      const other = createServer().listen(port, "127.0.0.1");
      await once(other, "listening");
      const address = `127.0.0.1:${port}`;
      const flags = [`--listen-${which}-urls=http://${address}`];
      const node = await start(flags);
      expect(await node.ends).toBe(1);
      expect(node.lines.at(-1)?.["error"]).toContain(address);
      other.close();
      await (await start(flags, { flags: node.flags })).waitForLog(READY);
    },
  );

  test("for a data directory with both member and proxy folders", async () => {
    mkdirSync(join(folder, "data/member"), { recursive: true });
    mkdirSync(join(folder, "data/proxy"), { recursive: true });
    const node = await start();
    expect(await node.ends).toBe(1);
    expect(node.lines.at(-1)?.["error"]).toMatch(/^invalid datadir; both member and proxy directories exist/);
  });

  test("instead of becoming a proxy in a member's data directory", async () => {
    mkdirSync(join(folder, "data/member"), { recursive: true });
    const service = await startTokenService(1);
    service.register("b", ["http://127.0.0.1:1"]);
    const node = await start([`--discovery=${service.tokenUrl}`]);
    expect(await node.ends).toBe(1);
    expect(node.lines.at(-1)?.["error"]).toMatch(/discovery: cluster is full, and .* belongs to a member/);
    expect(readdirSync(join(folder, "data"))).not.toContain("proxy");
  });
});

describe("the node's command line", () => {
  test("prints the compatible etcd version first with --version", async () => {
    const { code, stdout, stderr } = await quorate(["node", "--version"]);
    expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
    expect(stdout.split("\n")).toHaveLength(5);
    expect(stdout).toMatch(/^etcd Version: 3\.5\.16\nquorate Version: \d/);
  });

  test("prints the usage after an unknown flag", async () => {
    const { code, stdout, stderr } = await quorate(["node", "--nam=x"]);
    expect({ code, stdout }).toEqual({ code: 2, stdout: "" });
    expect(stderr).toMatch(/^flag provided but not defined: -nam; did you mean --name\?\n/);
    expect(stderr).toContain("Usage: quorate node [FLAGS]");
  });

  test("rejects a flag whose environment variable has another value", async () => {
    const { code, stderr } = await run(join(ROOT, "bin/quorate"), ["node", "--name=x"], {
      env: { ETCD_NAME: "y" },
    });
    expect(code).toBe(1);
    expect(JSON.parse(stderr)).toMatchObject({
      level: "fatal",
      msg: expect.stringMatching(/: ETCD_NAME$/) as string,
    });
  });
});

test("a node with --backup-to says to run under the agent", async () => {
  const { code, stderr } = await quorate(["node", "--backup-to", "backups"]);
  expect(stderr).toContain("--backup-to is a setting of `quorate join`");
  expect(code).toBe(1);
});
