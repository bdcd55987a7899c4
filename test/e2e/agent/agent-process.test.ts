/** A member dies with its agent, whatever happens to the agent or its log. The agent outlives its member. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { identifyProcess } from "#agent/member/process/orphan.ts";
import { type EtcdBinaries, etcd35, QUORATE } from "#test/support/lab/binaries.ts";
import { type Member, READY, startMember, waitUntilHealthy } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import type { Variables } from "#test/support/lab/fleet/host.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";

const PLANTED = `process.on("SIGUSR2", () => { throw new Error("a planted bug"); });`;
const sharedService = shareAcrossTests((lab) => Quorate.start(lab));

/** Returns the command for a cluster of one. @param shell A script that runs the agent as "$@". */
async function wrap(
  lab: Lab,
  etcd: EtcdBinaries,
  program: readonly string[],
  shell = 'exec "$@"',
): Promise<EtcdBinaries> {
  const url = await (await sharedService(lab)).newSignedToken(1);
  const script = `export QUORATE_JOIN_URL='${url}'; ${shell}`;
  return { ...etcd, etcd: "sh", command: ["-c", script, "sh", QUORATE, "join", "--", ...program] };
}

/** Writes a script with the name of a program, and returns a PATH on which the script comes first. */
function shadowProgram(lab: Lab, name: string, script: string): string {
  const folder = join(lab.dir, "bin");
  mkdirSync(folder);
  writeFileSync(join(folder, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return `${folder}:${process.env["PATH"]}`;
}

async function findChild(lab: Lab, { program }: Member): Promise<number> {
  await program.waitForOutput(READY);
  return Number(await lab.ok("pgrep", ["-P", `${program.pid}`, "-f", "--", "--data-dir"]));
}

test("an agent survives an exception and a second agent, and its member dies when it is killed", async (context) => {
  const [lab, plain] = openLab(context, etcd35);
  const etcd = await wrap(lab, plain, [plain.etcd]);
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(PLANTED)}` };
  const first = await startMember(lab, etcd, { name: "a", flags: [], env });
  const child = await findChild(lab, first);
  first.program.kill("SIGUSR2");
  await first.program.waitForOutput(/a planted bug/);
  const second = await startMember(lab, etcd, { ...first, flags: [] });
  expect(await second.program.waitForExit()).toMatchObject({ code: 1 });
  expect(second.program.output).toContain("in use by another `quorate join`");
  await waitUntilHealthy([first]);

  first.program.kill("SIGKILL");
  await eventually("the member has ended", () =>
    Promise.resolve(identifyProcess(child) === undefined || undefined),
  );
});

test("without setpriv, the next agent stops the orphan, and SIGHUP ends that agent with its member", async (context) => {
  const [lab, plain] = openLab(context, etcd35);
  const etcd = await wrap(lab, plain, [plain.etcd]);
  const env = { PATH: shadowProgram(lab, "setpriv", "exit 1") };
  const first = await startMember(lab, etcd, { name: "a", flags: [], env });
  const orphan = await findChild(lab, first);
  context.onTestFinished(() => void (identifyProcess(orphan) && process.kill(orphan, "SIGKILL")));
  // An orphan dies when it writes to its agent's pipe, so wait for the last line of its start.
  await first.program.waitForOutput(/cluster version is updated/);
  await waitUntilHealthy([first]);
  first.program.kill("SIGKILL");
  const second = await startMember(lab, etcd, { ...first, flags: [] });
  await second.program.waitForOutput(/stopping a member that has outlived its agent/);
  await second.program.waitForOutput(READY);
  expect(identifyProcess(orphan)).toBeUndefined();

  second.program.kill("SIGHUP");
  expect(await second.program.waitForExit()).toEqual({ code: 129, signal: null });
});

test.for(["etcd", "node"])(
  "a member starts although its log is on a full disk (%s)",
  async (kind, context) => {
    const [lab, plain] = openLab(context, etcd35);
    const program = kind === "etcd" ? [plain.etcd] : ["quorate", "node"];
    const etcd = await wrap(lab, plain, program, 'exec "$@" >/dev/full 2>&1');
    const member = await startMember(lab, etcd, { name: "a", flags: [] });
    await waitUntilHealthy([member]);
    expect(await member.program.stop()).toEqual({ code: 0, signal: null });
  },
);

test("SIGUSR1 opens no debugger in a service, an agent or its node, and they dump no memory", async (context) => {
  const [lab, plain] = openLab(context, etcd35);
  const node = await wrap(lab, plain, ["quorate", "node"], 'ulimit -S -c unlimited; exec "$@"');
  const member = await startMember(lab, node, { name: "a", flags: [] });
  const child = await findChild(lab, member);
  const { program: service } = await sharedService(lab);
  for (const pid of [member.program.pid, child, service.pid]) {
    const read = (file: string): string => readFileSync(`/proc/${pid}/${file}`, "utf8");
    process.kill(Number(pid), "SIGUSR1");
    await waitUntilHealthy([member]);
    // Node leaves the signal blocked, so it stays pending. A process that had opened its debugger would have taken it.
    expect(read("status")).toMatch(/^ShdPnd:\s+0+200$/m);
    expect(read("limits")).toMatch(/^Max core file size +0 /m);
    expect(read("coredump_filter")).toBe("00000000\n");
  }
  expect(member.program.output + service.output).not.toMatch(/debugger|inspector/i);
});

test("a node sees no secret, reports readiness for its agent, and stops cleanly on Ctrl-C", async (context) => {
  const [lab, plain] = openLab(context, etcd35);
  const node = await wrap(lab, plain, ["quorate", "node"]);
  const calls = join(lab.dir, "calls");
  const PATH = shadowProgram(lab, "systemd-notify", `echo "$*" >> ${calls}`);
  const env = { PATH, NOTIFY_SOCKET: "/run/notify", WATCHDOG_USEC: "600000", QUORATE_WATCHDOG: "0s" };
  const member = await startMember(lab, node, { name: "a", flags: [], env });
  const { program } = member;
  const child = await findChild(lab, member);
  expect(readFileSync(`/proc/${child}/environ`, "utf8")).not.toMatch(/QUORATE_JOIN_URL|WATCHDOG/);
  await program.waitForOutput(/successfully notified/);
  await eventually(
    "the agent pings",
    async () => observe(await readFile(calls, "utf8")).includes("WATCHDOG") || undefined,
  );

  process.kill(child, "SIGINT");
  expect(await program.stop("SIGINT")).toEqual({ code: 0, signal: null });
  expect(program.output).toContain("closed etcd server");
  expect(program.output).not.toMatch(/ignores this variable|invalid file|please report it/);
  const states = new Set(readFileSync(calls, "utf8").trim().split("\n"));
  expect(states).toEqual(new Set([`--pid=${program.pid} WATCHDOG=1`, `--pid=${program.pid} READY=1`]));
});

test.for(
  selectRows<{ kind: string; env: Variables }>(
    [{ kind: "etcd", env: { WATCHDOG_USEC: "3000000" } }],
    [{ kind: "node", env: { QUORATE_WATCHDOG: "3s" } }],
  ),
)(
  "the watchdog spares a member without a quorum and a suspended machine, and restarts a hung $kind",
  async ({ kind, env }, context) => {
    const [lab, plain] = openLab(context, etcd35);
    const etcd = await wrap(lab, plain, kind === "etcd" ? [plain.etcd] : ["quorate", "node"]);
    const member = await startMember(lab, etcd, { name: "a", flags: [], env });
    const { program } = member;
    const child = await findChild(lab, member);
    // A second voter that never starts takes the quorum away.
    await lab.ok(plain.etcdctl, [
      `--endpoints=${member.clientUrl}`,
      "member",
      "add",
      "b",
      "--peer-urls=http://127.0.0.1:1",
    ]);
    await program.waitForOutput(/stepped down to follower/);

    process.kill(child, "SIGSTOP");
    program.kill("SIGSTOP");
    await sleep(4000);
    program.kill("SIGCONT");
    process.kill(child, "SIGCONT");
    await sleep(4000);
    expect(identifyProcess(child)).toBeDefined();

    process.kill(child, "SIGSTOP");
    await program.waitForOutput(/so the watchdog killed it.*starting etcd with its data/s);
    expect(identifyProcess(child)).toBeUndefined();
    expect(await program.stop()).toEqual({ code: 0, signal: null });
  },
);
