/** The output of `serve`, `node` and `join` on a real terminal, which `script` provides. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, findProgram, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { getFreePort } from "#test/support/ports.ts";

const NEEDED = requireBoth(findProgram("script"), findProgram("curl"));
const SERVE = "serve --listen-dns 127.0.0.1:0 --listen-http";

interface Terminal {
  readonly program: Program;
  /** Presses Ctrl-C, and returns the lines without their times. */
  interrupt(): Promise<readonly string[]>;
}

function startOnTerminal(lab: Lab, name: string, args: string, env: Record<string, string> = {}): Terminal {
  // The named pipe acts as the keyboard. It is opened for reading and writing, so that it never reaches EOF.
  const shell = `mkfifo ${name}.keys; exec script -qec "exec $0 $1" /dev/null 0<>${name}.keys`;
  const program = lab.start(name, "sh", ["-c", shell, QUORATE, args], { env: { NO_COLOR: "1", ...env } });
  return {
    program,
    async interrupt() {
      writeFileSync(join(lab.dir, `${name}.keys`), "\u0003");
      await program.waitForExit();
      return program.output
        .replaceAll(/\^C|\d\d:\d\d:\d\d /g, "")
        .trimEnd()
        .split("\r\n");
    },
  };
}

async function memberFlags(name: string): Promise<string> {
  const peer = `http://127.0.0.1:${await getFreePort()}`;
  const client = `http://127.0.0.1:${await getFreePort()}`;
  const peers = `--listen-peer-urls ${peer} --initial-advertise-peer-urls ${peer}`;
  return `--name ${name} ${peers} --listen-client-urls ${client} --advertise-client-urls ${client}`;
}

/** Runs the banner's command, and returns the discovery URL. */
async function followBanner(lab: Lab, { program }: Terminal, env = {}): Promise<string> {
  const [, command = ""] = await program.waitForOutput(/^ {2}(curl .*)\r\n/m);
  return lab.ok("sh", ["-c", `${command} -sSf --noproxy '*'`], { env });
}

test("on a terminal, a service, a member and a proxy each log only a few lines", async (context) => {
  const [lab] = openLab(context, NEEDED);
  const service = startOnTerminal(lab, "service", `${SERVE} http://127.0.0.1:0 --max-size 2`);
  const url = await followBanner(lab, service);
  const node = async (name: string, more = ""): Promise<Terminal> =>
    startOnTerminal(lab, name, `node ${await memberFlags(name)} --discovery ${url} ${more}`);
  const first = await node("a", "--log-outputs stderr,a.log");
  await first.program.waitForOutput(/waiting for 1 more/);
  const second = await node("b", "--log-format console");
  await second.program.waitForOutput(/\tinfo\tnode\/start\tready to serve client requests\r/);
  await first.program.waitForOutput(/ready to serve client requests/);
  await service.program.waitForOutput(/cluster observed .*state=healthy/);
  const proxy = await node("c");
  await proxy.program.waitForOutput(/ready to proxy/);

  // A stalled machine adds warnings and elections.
  const summarize = (lines: readonly string[]): string[] => [
    ...new Set(
      lines
        .filter((line) => !/^WARN|^handed over|^connected to|^waiting for a leader/.test(line))
        .map((line) => line.replaceAll(/http:\S+/g, "URL").replace(/^member .* is the leader.*/, "LEADER")),
    ),
  ];
  expect(summarize(await proxy.interrupt())).toEqual([
    "all members registered (a, b)",
    "the cluster is full, so this node becomes a proxy",
    "forwarding to the members endpoints=URL",
    "ready to proxy client requests client-urls=URL",
    "shutting down",
  ]);
  expect(summarize(await first.interrupt())).toEqual([
    "1 of 2 members registered (a), waiting for 1 more",
    "           start the other members with --discovery=URL or open URL to see which have registered",
    "all members registered (a, b)",
    "starting member a data-dir=a.etcd peer-urls=URL",
    "LEADER",
    "ready to serve client requests client-urls=URL",
    "shutting down",
    "stopped",
  ]);
  expect(readFileSync(join(lab.dir, "a.log"), "utf8")).toContain('"msg":"ready to serve client requests"}');
  await second.interrupt();
  // How often the service sees a change depends on when it looks.
  const lines = (await service.interrupt()).filter((line) => !line.startsWith("cluster observed"));
  expect(lines.join("\n")).toMatch(
    /^quorate \S+ is ready.*\n\n {2}HTTP .*\n {2}DNS .*, zone discovery.internal\n {2}Data .*\n {2}Console .*\/admin\/sign-in\?code=\w{48}\n {2}Key .*admin\.key.*\n {2}Docs [^]*\ntoken created .*\nmember a registered \(1 of 2\) .*\nmember b registered \(2 of 2\) .*\ntoken complete .*\nproxy c registered \(2 members, 1 proxy\) .*\nstopping.*\nstopped$/,
  );
});

test("the banner's command works with a private CA, a host name, a key and a wildcard address", async (context) => {
  const [lab] = openLab(context, NEEDED);
  await lab.ok(QUORATE, ["pki", "init"]);
  await lab.ok(QUORATE, ["pki", "server", "--name", "web", "--hosts", "discovery.example.com"]);
  const KEY = "k".repeat(32);
  writeFileSync(join(lab.dir, "keys"), `team ${KEY}\n`, { mode: 0o600 });
  const tls = "--cert-file pki/web-server.pem --key-file pki/web-server.key";
  const service = startOnTerminal(lab, "service", `${SERVE} https://0.0.0.0:0 ${tls} --new-key keys`);
  expect(await followBanner(lab, service, { KEY })).toMatch(/^https:\/\/[\w.]+:\d+\/[0-9a-f]{32}$/);
  await service.interrupt();
});

test("a node that cannot start prints one red line, unless its variable or its file asks for JSON", async (context) => {
  const [lab] = openLab(context, NEEDED);
  const runToFailure = async (name: string, args: string, env: Record<string, string>): Promise<string> => {
    const { program } = startOnTerminal(lab, name, `node ${args}`, env);
    expect(await program.waitForExit()).toMatchObject({ code: 1 });
    return program.output;
  };
  const colored = await runToFailure("a", "--listen-peer-urls http://192.0.2.1:1", {
    NO_COLOR: "",
    TERM: "xterm",
  });
  expect(colored.replaceAll("\u001b", "^")).toMatch(
    /^\S+ \^\[31mFATAL\S+ cannot start: cannot listen .*\r\n$/,
  );
  expect(await runToFailure("b", "--max-learners=-1", { ETCD_LOG_FORMAT: "json" })).toMatch(
    /^(\{.*\}\r\n)+$/,
  );
  writeFileSync(join(lab.dir, "c.yaml"), "log-format: json\nmax-learners: -1\n");
  expect(await runToFailure("c", "--config-file c.yaml", {})).toMatch(/^(\{.*\}\r\n)+$/);
});

test("join prints readable lines, and leaves etcd's own lines as they are", async (context) => {
  const [lab, [, { etcd }]] = openLab(context, requireBoth(NEEDED, etcd35));
  const service = startOnTerminal(lab, "service", `${SERVE} http://127.0.0.1:0 --max-size 1`);
  const url = await followBanner(lab, service);
  const machine = startOnTerminal(lab, "a", `join --discovery ${url} -- ${etcd} ${await memberFlags("a")}`);
  await machine.program.waitForOutput(/^\{"level":"info".*"msg":"ready to serve client requests"/m);
  expect((await machine.interrupt()).join("\n")).toMatch(
    /^all members registered \(a\)\nstarting etcd; its own log follows/,
  );
  await service.interrupt();
});
