import { chmodSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { SystemdNotifier } from "#cli/support/systemd-notify.ts";
import { createLogger } from "#lib/log/logger.ts";

function setUp(script: string) {
  const folder = mkdtempSync(join(tmpdir(), "init-"));
  const program = join(folder, "notify");
  writeFileSync(program, `#!/bin/sh\n${script}\n`);
  chmodSync(program, 0o755);
  const lines: { level: string; msg: string; error?: string }[] = [];
  const logger = createLogger("debug", (line) => lines.push(JSON.parse(line) as (typeof lines)[number]));
  return { folder, program, lines, logger };
}

test("without NOTIFY_SOCKET, systemd-notify is not run", async () => {
  const { program, lines, logger, folder } = setUp('touch "$(dirname "$0")/called"');
  await new SystemdNotifier({}, logger, program).notify("READY=1");
  await new SystemdNotifier({ NOTIFY_SOCKET: "" }, logger, program).notify("READY=1");
  expect(lines).toEqual([]);
  expect(() => readFileSync(join(folder, "called"))).toThrow("ENOENT");
});

test("systemd-notify receives the state and our PID", async () => {
  const { program, lines, logger, folder } = setUp('echo "$NOTIFY_SOCKET $*" >> "$(dirname "$0")/called"');
  const daemon = new SystemdNotifier({ NOTIFY_SOCKET: "/run/s", PATH: process.env["PATH"] }, logger, program);
  await daemon.notify("READY=1");
  await daemon.notify("STOPPING=1");
  const pid = process.pid;
  expect(readFileSync(join(folder, "called"), "utf8")).toBe(
    `/run/s --pid=${pid} READY=1\n/run/s --pid=${pid} STOPPING=1\n`,
  );
  expect(lines.map(({ msg }) => msg).slice(0, 2)).toEqual([
    "notifying init daemon",
    "successfully notified init daemon",
  ]);
});

test("a failure ends the unit's start and becomes its status, until it is removed", async () => {
  const { program, logger, folder } = setUp('echo "$*" >> "$(dirname "$0")/called"');
  const daemon = new SystemdNotifier(
    { NOTIFY_SOCKET: "/run/s", MAINPID: "7", PATH: process.env["PATH"] },
    logger,
    program,
  );
  daemon.notifyFailure("no space");
  daemon.notifyFailure(undefined);
  await expect
    .poll(() => readFileSync(join(folder, "called"), "utf8"))
    .toBe("--pid=7 READY=1 STATUS=no space\n--pid=7 STATUS=\n");
});

test("an agent's child reports readiness for the agent, and does not report its own stop", async () => {
  const { program, logger, folder } = setUp('echo "$*" >> "$(dirname "$0")/called"');
  const daemon = new SystemdNotifier(
    { NOTIFY_SOCKET: "/run/s", MAINPID: "7", PATH: process.env["PATH"] },
    logger,
    program,
  );
  await daemon.notify("READY=1");
  await daemon.notify("STOPPING=1");
  expect(readFileSync(join(folder, "called"), "utf8")).toBe("--pid=7 READY=1\n");
});

test.each([
  ["fails with a message", 'echo "No notification socket" >&2; exit 1', "No notification socket"],
  ["fails silently", "exit 3", "Command failed"],
])("a systemd-notify that %s is logged, and does not stop the process", async (_what, script, error) => {
  const { program, lines, logger } = setUp(script);
  await new SystemdNotifier({ NOTIFY_SOCKET: "/run/s" }, logger, program).notify("READY=1");
  expect(lines.at(-1)).toMatchObject({ level: "error", msg: "failed to notify systemd for readiness" });
  expect(lines.at(-1)?.error).toContain(error);
});

test("a missing systemd-notify is logged, and does not stop the process", async () => {
  const { lines, logger } = setUp("");
  await new SystemdNotifier({ NOTIFY_SOCKET: "/run/s" }, logger, "/nowhere/systemd-notify").notify("READY=1");
  expect(lines.at(-1)?.error).toContain("ENOENT");
});

describe("a unit with WatchdogSec=", () => {
  const env = { NOTIFY_SOCKET: "/run/s", PATH: process.env["PATH"], WATCHDOG_USEC: "30000" };
  const readNotifications = (folder: string): string[] =>
    readFileSync(join(folder, "called"), "utf8")
      .split("\n")
      .map((line) => line.replace(/^--pid=\d+ /, ""));

  test.each([
    ["our PID", process.pid],
    ["our launcher's PID", process.ppid],
  ])("is pinged after READY=1 when WATCHDOG_PID is %s", async (_whose, pid) => {
    const { program, lines, logger, folder } = setUp('echo "$*" >> "$(dirname "$0")/called"');
    await new SystemdNotifier({ ...env, WATCHDOG_PID: String(pid) }, logger, program).notify("READY=1");
    await expect
      .poll(() => readNotifications(folder).slice(0, 4), { timeout: 60_000 })
      .toEqual(["READY=1", "WATCHDOG=1", "WATCHDOG=1", "WATCHDOG=1"]);
    // Pings are not logged.
    expect(lines).toHaveLength(2);
  });

  test("is not pinged if the watchdog is off or for another PID, and a failed ping is logged", async () => {
    const { program, lines, logger, folder } = setUp(
      'echo "$*" >> "$(dirname "$0")/called"; test "$2" = READY=1',
    );
    await new SystemdNotifier({ ...env, WATCHDOG_PID: "1999999999" }, logger, program).notify("READY=1");
    await new SystemdNotifier({ ...env, WATCHDOG_USEC: "0" }, logger, program).notify("READY=1");
    const before = readNotifications(folder);
    await new SystemdNotifier(env, logger, program).notify("READY=1");
    await expect
      .poll(() => lines.find(({ level }) => level === "error"))
      .toMatchObject({ state: "WATCHDOG=1" });
    expect(before).toEqual(["READY=1", "READY=1", ""]);
  });
});
