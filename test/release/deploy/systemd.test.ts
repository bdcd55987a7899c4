/** Checks the units in deploy/systemd with systemd's own tools, and the readiness notification that they rely on. */
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProgram, QUORATE, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { startSingleMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";
import { DEPLOY } from "./files.ts";

/** The limit on systemd-analyze's exposure score, which goes up to 10. A unit without hardening scores 9.6. */
const EXPOSURE_MAX = 2;
const COMMANDS = ["quorate", "quorate-backup"];

/** Stands in for systemd and prints the notifications that it receives. */
const LISTENER = `import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
print("listening", flush=True)
while True: print(s.recv(4096).decode(), flush=True)`;

test("systemd verifies the units, and rates their exposure as low", async (context) => {
  const [lab, analyze] = openLab(context, findProgram("systemd-analyze"));
  const root = join(lab.dir, "units");
  cpSync(join(DEPLOY, "systemd"), root, { recursive: true });
  const units = readdirSync(root).filter((file) => /\.(?:service|timer)$/.test(file));
  expect(units).toHaveLength(7);
  for (const unit of units) {
    const file = join(root, unit);
    // systemd checks that the commands exist and are executable.
    const text = COMMANDS.reduce(
      (all, name) => all.replaceAll(`ExecStart=${name} `, `ExecStart=${process.execPath} `),
      readFileSync(file, "utf8"),
    );
    writeFileSync(file, text);
  }
  const files = units.map((unit) => join(root, unit.replace("@.", "@discovery.")));
  expect(await lab.ok(analyze, ["verify", "--man=no", ...files])).toBe("");
  for (const unit of units.filter((name) => name.endsWith(".service"))) {
    const flags = ["--offline=true", `--threshold=${EXPOSURE_MAX * 10}`, "--no-pager"];
    expect(await lab.ok(analyze, ["security", ...flags, join(root, unit)])).toMatch(/Overall exposure level/);
  }
});

// The commands of docs/host/high-availability.md run etcd and the front ends with the settings beside this file.
test("systemd verifies the drop-in for etcd's unit", async (context) => {
  const [lab, analyze] = openLab(context, findProgram("systemd-analyze"));
  const unit = join(lab.dir, "etcd.service");
  writeFileSync(unit, `[Service]\nType=notify\nExecStart=${process.execPath}\n`);
  cpSync(join(DEPLOY, "systemd/ha/store.conf"), `${unit}.d/store.conf`);
  expect(await lab.ok(analyze, ["verify", "--man=no", unit])).toBe("");
});

test("systemd-sysusers and systemd-tmpfiles create the declared user and directories", async (context) => {
  const [lab, [sysusers, tmpfiles]] = openLab(
    context,
    requireBoth(findProgram("systemd-sysusers"), findProgram("systemd-tmpfiles")),
  );
  const root = join(lab.dir, "root");
  mkdirSync(join(root, "etc"), { recursive: true });
  await lab.ok(sysusers, [`--root=${root}`, join(DEPLOY, "systemd/sysusers.conf")]);
  expect(readFileSync(join(root, "etc/passwd"), "utf8")).toMatch(/^quorate:.*:\/var\/lib\/quorate:/m);
  await lab.ok(tmpfiles, ["--create", `--root=${root}`, join(DEPLOY, "systemd/tmpfiles.conf")]);
  expect(readdirSync(join(root, "var"))).toEqual(["backups", "lib"]);
});

test("the service notifies systemd when it is ready and when it stops, and feeds the watchdog", async (context) => {
  const [lab, [python]] = openLab(
    context,
    requireBoth(findProgram("python3"), findProgram("systemd-notify")),
  );
  const socket = join(lab.dir, "notify");
  const listener = lab.start("listener", python, ["-c", LISTENER, socket]);
  await listener.waitForOutput(/listening/);
  const listen = `--listen-http=http://127.0.0.1:${await getFreePort()}`;
  const flags = ["serve", listen, "--listen-dns=", `--data-dir=${join(lab.dir, "registry")}`];
  const service = lab.start("quorate", QUORATE, flags, {
    env: { NOTIFY_SOCKET: socket, WATCHDOG_USEC: "600000" },
  });
  await listener.waitForOutput(/READY=1[^]*WATCHDOG=1[^]*WATCHDOG=1/);
  expect(listener.output).toContain(`MAINPID=${service.pid}`);
  service.kill("SIGTERM");
  await listener.waitForOutput(/STOPPING=1/);
  expect(await service.waitForExit()).toEqual({ code: 0, signal: null });
});

test("quorate-backup keeps the newest backups, and deletes an old one only after a success", async (context) => {
  const [lab, node] = openLab(context, quorateNode);
  const folder = join(lab.dir, "backups");
  mkdirSync(folder);
  const old = ["discovery-20260101T000000Z.db", "discovery-20260102T000000Z.db", "node-20260101T000000Z.db"];
  for (const name of [...old, "discovery-notes.txt"]) writeFileSync(join(folder, name), "");
  const script = join(DEPLOY, "backup/quorate-backup");
  const run = async (what: string, settings: Readonly<Record<string, string>>): Promise<number | null> => {
    const PATH = `${join(QUORATE, "..")}:${process.env["PATH"] ?? ""}`;
    return (await lab.run(script, [what, folder], { env: { PATH, BACKUPS_KEPT: "2", ...settings } })).code;
  };
  expect(await run("discovery", { QUORATE_DATA_DIR: join(lab.dir, "nowhere") })).toBe(1);
  expect(readdirSync(folder)).toHaveLength(4);

  const data = join(lab.dir, "registry");
  const flags = ["--listen-http=http://127.0.0.1:0", "--listen-dns=", `--data-dir=${data}`];
  const service = lab.start("quorate", QUORATE, ["serve", ...flags]);
  const member = await startSingleMember(lab, node, "infra0");
  await service.waitForOutput(/ready to serve discovery requests/);
  expect(await run("discovery", { QUORATE_DATA_DIR: data })).toBe(0);
  expect(
    await run("node", { ETCDCTL_ENDPOINTS: `127.0.0.1:1,${member.clientUrl}`, BACKUP_METRICS_DIR: lab.dir }),
  ).toBe(0);
  expect(readFileSync(join(lab.dir, "quorate-backup-node.prom"), "utf8")).toMatch(
    /^quorate_backup_last_success_timestamp_seconds\{of="node"\} \d{10}$/m,
  );
  expect(readdirSync(folder)).toEqual([
    "discovery-20260102T000000Z.db",
    expect.stringMatching(/^discovery-20\d{6}T\d{6}Z\.db$/),
    "discovery-notes.txt",
    "node-20260101T000000Z.db",
    expect.stringMatching(/^node-20\d{6}T\d{6}Z\.db$/),
  ]);
});

test.for([
  ["the member is down", {}, 1, "nothing is listening at 127.0.0.1:1"],
  ["its time limit expires", { BACKUP_TIMEOUT: "0.2s" }, 1, "did not finish within 0.2s"],
  ["it would keep no backup", { BACKUPS_KEPT: "0" }, 2, "BACKUPS_KEPT must be"],
] as const)(
  "a backup fails and leaves no file if %s",
  { concurrent: true },
  async ([, settings, code, message], context) => {
    const [lab] = openLab(context, findProgram("timeout"));
    const folder = join(lab.dir, "backups");
    mkdirSync(folder);
    const PATH = `${join(QUORATE, "..")}:${process.env["PATH"] ?? ""}`;
    const env = { PATH, ETCDCTL_ENDPOINTS: "127.0.0.1:1", ...settings };
    const ended = await lab.run(join(DEPLOY, "backup/quorate-backup"), ["node", folder], { env });
    expect(ended).toMatchObject({ code, output: expect.stringContaining(message) as string });
    expect(readdirSync(folder)).toEqual([]);
  },
);

test.each(["discovery", "member", "node"])("the %s unit has no limit on restarts", (name) => {
  const [unitSection] = readFileSync(join(DEPLOY, `systemd/quorate-${name}.service`), "utf8").split(
    "[Service]",
  );
  expect(unitSection).toMatch(/^StartLimitIntervalSec=0$/m);
});
