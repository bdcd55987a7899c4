/**
 * Runs `quorate serve` as a user does, and checks what it prints, how it starts and stops, and which settings it
 * rejects.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { getStoreFlags, STORE } from "#test/support/test-store.ts";
import { QUORATE, quorate } from "#test/unit/cli/support/command.ts";
import { formatRegistration, openWire } from "#test/unit/discovery/http/socket.ts";

function folder(): string {
  const path = mkdtempSync(join(tmpdir(), "quorate-serve-"));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

interface Running {
  readonly child: ChildProcess;
  readonly ready: Record<string, unknown>;
  readonly url: string;
  readonly port: number;
  readonly stderr: () => string;
  /** Resolves with the exit code, once `stderr` is complete. */
  readonly exited: Promise<number | null>;
}

/** Starts on free ports and waits for the ready line. */
async function start(data: string, args: readonly string[] = []): Promise<Running> {
  const child = spawn(
    QUORATE,
    [
      "serve",
      ...getStoreFlags(data),
      "--listen-http",
      "http://127.0.0.1:0",
      "--listen-dns",
      "127.0.0.1:0",
      ...args,
    ],
    { stdio: ["ignore", "ignore", "pipe"] },
  );
  onTestFinished(() => {
    child.kill("SIGKILL");
  });
  let stderr = "";
  const exited = once(child, "close").then(([code]) => code as number | null);
  const line = await new Promise<string>((resolve, reject) => {
    child.stderr.on("data", (chunk: Buffer) => {
      stderr += chunk.toString();
      const found = stderr.split("\n").find((text) => text.includes("ready to serve discovery requests"));
      if (found !== undefined) resolve(found);
    });
    void exited.then((code) => reject(new Error(`exit ${code}: ${stderr}`)));
  });
  const ready = JSON.parse(line) as Record<string, unknown>;
  const url = String((ready["listen-http"] as string[])[0]);
  return { child, ready, url, port: Number(new URL(url).port), stderr: () => stderr, exited };
}

test("a log that cannot be written does not stop the service", async () => {
  const { child, url, exited } = await start(folder());
  child.stderr?.destroy();
  for (let n = 0; n < 3; n++) expect((await fetch(`${url}/new`)).status).toBe(200);
  child.kill("SIGTERM");
  expect(await exited).toBe(0);
});

test("serve logs its addresses and a command to try, and stops on SIGTERM", async () => {
  const { child, ready, url, exited, stderr } = await start(folder());
  expect(ready).toMatchObject({
    level: "info",
    caller: "cli/commands/serve",
    msg: "ready to serve discovery requests",
    "listen-http": [expect.stringMatching(/^http:\/\/127\.0\.0\.1:\d+$/)],
    "listen-dns": [expect.stringMatching(/^127\.0\.0\.1:\d+$/)],
    "dns-zones": ["discovery.internal"],
    try: `curl '${url}/new?size=3'`,
  });
  expect(await (await fetch(`${url}/health`)).text()).toBe("OK");
  child.kill("SIGTERM");
  expect(await exited).toBe(0);
  expect(stderr()).toContain('"msg":"stopped"');
  for (const line of stderr().trim().split("\n")) expect(JSON.parse(line)).toHaveProperty("ts");
});

test("serve exits after it has stopped, even if background work has not finished", async () => {
  // The timer stands for the console's queries to name servers that do not answer. bin/quorate may first run a clone's
  // setup, which must not get the timer.
  const keepAlive = "if(process.argv.includes('serve'))setInterval(Date.now,1000)";
  vi.stubEnv("NODE_OPTIONS", `--import=data:text/javascript,${keepAlive}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  const { child, exited } = await start(folder());
  child.kill("SIGTERM");
  expect(await exited).toBe(0);
});

test("serve ends its long polls cleanly on shutdown, and finds its registrations in --data-dir after a restart", async () => {
  const data = folder();
  const first = await start(data);
  const token = new URL(await (await fetch(`${first.url}/new?size=2`)).text()).pathname;
  const put = await openWire(first.port);
  put.write(formatRegistration(`${token}/a1`, "m1=http://10.0.0.1:2380"));
  await put.waitFor(/\}$/);
  const poll = await openWire(first.port);
  poll.write(`GET ${token}?recursive=true&wait=true&waitIndex=4 HTTP/1.1\r\nHost: q\r\n\r\n`);
  await poll.waitFor(/\r\n\r\n/);
  first.child.kill("SIGINT");
  expect(await poll.closed).toMatch(/\r\n\r\n0\r\n\r\n$/);
  expect(await first.exited).toBe(0);

  const second = await start(data);
  const again = await openWire(second.port);
  again.write(`GET ${token}?recursive=true&wait=true&waitIndex=3 HTTP/1.1\r\nHost: q\r\n\r\n`);
  expect(await again.waitFor(/\}$/)).toContain('"value":"m1=http://10.0.0.1:2380"');
  const elsewhere = await start(folder());
  expect((await fetch(elsewhere.url + token)).status).toBe(404);
});

test("a second signal stops serve at once", async () => {
  const { child, exited, stderr, url, port } = await start(folder());
  const token = new URL(await (await fetch(`${url}/new`)).text()).pathname;
  const stuck = await openWire(port);
  stuck.write(`PUT ${token}/a1 HTTP/1.1\r\nHost: q\r\nContent-Length: 99\r\nExpect: 100-continue\r\n\r\n`);
  await stuck.waitFor(/100 Continue/);
  child.kill("SIGTERM");
  await expect.poll(stderr, { interval: 5 }).toContain("stopping: finishing requests in flight");
  // Keep sending the signal, because a repeat within half a second still counts as the first one.
  const insist = setInterval(() => child.kill("SIGTERM"), 50);
  expect(await exited).toBe(1);
  clearInterval(insist);
  expect(stderr()).toContain("received a second signal; exiting immediately");
});

test("serve exits with 1 and one line when its port is in use", async () => {
  const taken = createServer().listen(0, "127.0.0.1");
  await once(taken, "listening");
  onTestFinished(() => {
    taken.close();
  });
  const { port } = taken.address() as AddressInfo;
  const outcome = await quorate([
    "serve",
    "--data-dir",
    folder(),
    "--listen-dns=",
    "--log-level",
    "error",
    "--listen-http",
    `http://127.0.0.1:${port}`,
  ]);
  expect(outcome).toMatchObject({
    code: 1,
    stdout: "",
    stderr: `quorate: cannot listen on --listen-http http://127.0.0.1:${port}: the port is in use, probably by another quorate, such as \`npm start\` or \`npm run up\`; stop that program (\`sudo ss -ltunp 'sport = :${port}'\` names it), or choose another port with --listen-http\n`,
  });
});

test.each([
  [["--listen-http", "nonsense"], 2, 'bad value "nonsense" for --listen-http'],
  [["--max-sise", "3"], 2, "unknown flag --max-sise; did you mean --max-size?"],
  [
    ["--listen-http", "https://127.0.0.1:0", "--cert-file", "/nowhere/c", "--key-file", "/nowhere/k"],
    1,
    "cannot read a certificate file",
  ],
  [["--data-dir", "/dev/null/x"], 1, "/dev/null/x"],
])("serve %j exits with %d and one line", async (args, code, message) => {
  const outcome = await quorate(["serve", "--listen-dns=", ...args]);
  expect([outcome.code, outcome.stderr.trim().split("\n").length]).toEqual([code, 1]);
  expect(outcome.stderr).toMatch(/^quorate: /);
  expect(outcome.stderr).toContain(message);
});

test("an invalid registry file is rejected in one line", async () => {
  const data = folder();
  writeFileSync(
    join(data, "registry.db"),
    "this is no database, but long enough to be read as one".repeat(20),
  );
  const outcome = await quorate([
    "serve",
    "--data-dir",
    data,
    "--listen-dns=",
    "--listen-http",
    "http://127.0.0.1:0",
  ]);
  expect(outcome.code).toBe(1);
  // There may be JSON log lines too, but the error that stopped the service must be a single plain line.
  const plain = outcome.stderr.split("\n").filter((line) => line !== "" && !line.startsWith("{"));
  expect(plain).toEqual([expect.stringMatching(/^quorate: .*registry\.db: it is not an SQLite database/)]);
});

test("serve logs a warning for a misspelt variable whose flag is set", async () => {
  const { code, stderr } = await quorate(["serve", "--data-dir", "/dev/null/data"], {
    env: { QUORATE_DNS_ZONES: "example.com", QUORATE_DNS_ZONE: "example.net", QUORATE_SIZE: "5" },
  });
  expect(code).toBe(1);
  const warnings = stderr.split("\n").filter((line) => line.includes('"level":"warn"'));
  expect(warnings.map((line) => JSON.parse(line) as unknown)).toEqual([
    expect.objectContaining({
      caller: "cli/commands/serve",
      msg: "ignoring unknown variable QUORATE_DNS_ZONES; did you mean QUORATE_DNS_ZONE?",
    }),
  ]);
});

test("the log follows --log-level and --log-format", async () => {
  const env = { QUORATE_COLOUR: "blue" };
  const findWarning = async (flag: string) => {
    const { stderr } = await quorate(["serve", "--data-dir=/dev/null/data", flag], { env });
    return stderr.split("\n").find((line) => line.includes("QUORATE_COLOUR"));
  };
  expect(await findWarning("--log-level=warn")).toMatch(/^\{/);
  expect(await findWarning("--log-level=error")).toBeUndefined();
  expect(await findWarning("--log-format=console")).toMatch(/^[^{]/);
});

test("serve reads environment variables, and --help lists them", async () => {
  const rejected = await quorate(["serve"], { env: { QUORATE_LISTEN_HTTP: "nonsense" } });
  expect(rejected).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("QUORATE_LISTEN_HTTP") as string,
  });
  const help = await quorate(["serve", "--help"]);
  expect([help.code, help.stderr]).toEqual([0, ""]);
  for (const word of ["Usage: quorate serve", "HTTP:", "--listen-http URL", "QUORATE_DNS_ZONE"]) {
    expect(help.stdout).toContain(word);
  }
});

// Only SQLite is restored by copying a file.
if (STORE === "sqlite")
  test("a running service's registry is backed up, and restored as `quorate registry backup --help` says", async () => {
    const data = folder();
    const saved = join(folder(), "saved.db");
    const first = await start(data);
    const kept = new URL(await (await fetch(`${first.url}/new?size=1`)).text()).pathname;
    expect(await quorate(["registry", "backup", "--data-dir", data, saved])).toMatchObject({
      code: 0,
      stdout: `Registry saved at ${saved}: 1 token, 0 members, 1 private key file\n`,
    });
    const lost = new URL(await (await fetch(`${first.url}/new?size=1`)).text()).pathname;
    first.child.kill("SIGKILL");
    await first.exited;

    copyFileSync(saved, join(data, "registry.db"));
    rmSync(join(data, "registry.db-wal"));
    const second = await start(data);
    expect((await fetch(second.url + kept)).status).toBe(200);
    expect((await fetch(second.url + lost)).status).toBe(404);

    expect(await quorate(["registry", "backup", "--data-dir", data])).toMatchObject({
      code: 2,
      stderr: "quorate: missing FILE, --to or --backup-from; see `quorate registry backup --help`\n",
    });
  });

test("low limits on open files and on memory are reported at the start", async () => {
  const flags = [
    "--data-dir",
    folder(),
    "--listen-http=http://127.0.0.1:0",
    "--listen-dns=",
    "--memory-limit=100",
  ];
  const child = spawn("sh", ["-c", 'ulimit -n 150 && exec "$@"', "sh", QUORATE, "serve", ...flags]);
  onTestFinished(() => {
    child.kill("SIGKILL");
  });
  let log = "";
  for await (const chunk of child.stderr) {
    log += String(chunk);
    if (log.includes("ready to serve")) break;
  }
  expect(log).toMatch(/"warn".*ulimit -n.*"max-connections":1,/);
  expect(log).toMatch(/"warn".*only 100 MiB of memory.*at least 224 MiB/);
});
