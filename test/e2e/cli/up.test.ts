/**
 * Runs `quorate up` in a terminal and controls it from a second one, on etcd's usual ports in a network namespace. It
 * also checks the page "Run a local cluster".
 */
import { chmodSync, existsSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd34, type Found, findProgram, QUORATE } from "#test/support/lab/binaries.ts";
import { PATIENT_VARIABLES } from "#test/support/lab/etcd.ts";
import { type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Shell } from "#test/support/lab/shell.ts";
import { extractCommands, SIGNED_HEADING, TERMINAL_PAGE } from "#test/support/lab/typed.ts";
import { renderScreen } from "#test/support/screen.ts";

const ROOT = join(import.meta.dirname, "../../..");
const [PAGE = ""] = readFileSync(join(ROOT, TERMINAL_PAGE), "utf8").split(SIGNED_HEADING);
/** Long timeouts keep a busy machine from causing elections. */
const STEADY = ["--", "--election-timeout=3000", "--heartbeat-interval=300"];

const requireNamespaces = <T>(needed: Found<T>): Found<T> =>
  namespaces.type === "missing" ? namespaces : needed;

/** Starts in the lab's folder, since entering a namespace resets the working directory. */
function start(lab: Lab, place: Place, args: readonly string[], command = 'exec "$@"'): Program {
  const script = `cd '${lab.dir}' && ${command}`;
  return lab.start("quorate up", "sh", ["-c", script, "sh", QUORATE, "up", ...args], { place });
}

/** Processes of the lab's cluster, by their command lines. */
function listProcesses(lab: Lab): readonly string[] {
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .flatMap((pid) => {
      try {
        const command = readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ");
        return command.includes("quorate-up") && readlinkSync(`/proc/${pid}/cwd`) === lab.dir
          ? [command]
          : [];
      } catch {
        return []; // The process has ended in the meantime.
      }
    });
}

/** Masks the leader, numbers and durations, which differ between runs. */
function normalize(text: string): string {
  return text
    .replaceAll(QUORATE, "bin/quorate")
    .replaceAll(/\b(?:leader|follower)\b(?= +\d)/g, "ROLE")
    .replaceAll(/(?<=Leader: )infra\d |infra\d (?=killed|registered)/g, "NAME ")
    .replaceAll(/[0-9a-f]{32}\b/g, "HEX")
    .replaceAll(/\b\d+\.\d s\b/g, "TIME")
    .replaceAll(/(?<= )\d+(?= )/g, "N")
    .replaceAll(/ +/g, " ")
    .trim();
}

/** Drops the notes about a process that missed a probe, which takes only a stall of one second. */
function withoutStalls(lines: readonly string[]): readonly string[] {
  if (!lines.some((line) => line.endsWith(" is not responding"))) return lines;
  const firstLeader = lines.findIndex((line) => line.startsWith("Leader: "));
  const note = / is not responding$| resumed$|^No leader: |^Leader: /;
  return lines.filter((line, at) => at === firstLeader || !note.test(line));
}

test("a local cluster behaves as its page shows, and Ctrl-C leaves no process", async (context) => {
  const [lab] = openLab(context, requireNamespaces(findProgram("script")));
  const place = await openNamespace(lab, { nameserver: "127.0.0.1" });
  // This pipe acts as the keyboard and never reaches its end.
  const keys = join(lab.dir, "keys");
  await lab.ok("mkfifo", [keys]);
  // Without `exec`, the parent shell would die of Ctrl-C first.
  const terminal = `exec 3<>keys; exec script -qec "exec $* ${STEADY.join(" ")}" /dev/null <&3`;
  const up = start(lab, place, [], terminal);
  await up.waitForOutput(/Press Ctrl-C to stop/);
  const shown = [...PAGE.matchAll(/^```text\n([\s\S]*?)^```/gm)].map(([, text = ""]) => text);
  expect(shown).toHaveLength(1);
  await expect
    .poll(() => normalize(withoutStalls(renderScreen(up.output)).join("\n")))
    .toBe(normalize(shown.join("")));

  const shell = new Shell(lab, place, PATIENT_VARIABLES);
  await shell.run(`ln -s ${join(ROOT, "bin")} bin`);
  const typed = extractCommands(PAGE);
  expect(typed.length).toBeGreaterThan(3);
  const before = up.mark();
  for (const { command, expected } of typed)
    expect(normalize(await shell.run(command))).toBe(normalize(expected));
  const [, killed = ""] = await up.waitForOutput(/(infra\d) exited: killed by SIGKILL/, before);
  const [, next] = await up.waitForOutput(/Leader: (infra\d)/, up.output.indexOf(`${killed} exited`));
  expect(next).not.toBe(killed);

  expect(await shell.run(`bin/quorate up start ${killed}`)).toBe(`${killed} started`);
  expect(await shell.run(`bin/quorate up pause ${next}; bin/quorate up pause ${next}`)).toBe(
    `${next} paused\nquorate: ${next} is paused: nothing to pause`,
  );
  expect(await shell.run("bin/quorate up")).toBe(
    "quorate: another `quorate up` is running in quorate-up; stop it, or choose another --data-dir",
  );
  expect(listProcesses(lab).length).toBeGreaterThanOrEqual(5);
  writeFileSync(keys, "\u0003");
  expect(await up.waitForExit()).toEqual({ code: 0, signal: null });
  expect(up.output).toContain("restart this cluster with");
  expect(listProcesses(lab)).toEqual([]);

  // Run the same cluster without a terminal, and kill it with no chance to clean up.
  const again = start(lab, place, STEADY);
  await again.waitForOutput(/up after/);
  expect(await shell.run("bin/quorate ctl get greeting")).toBe("greeting\nhello");
  again.kill("SIGKILL");
  await expect.poll(() => listProcesses(lab)).toEqual([]);
});

test("up --dns bootstraps members through DNS, and an unlisted member becomes a proxy", async (context) => {
  const [lab] = openLab(context, requireNamespaces(findProgram("dig")));
  const place = await openNamespace(lab, { nameserver: "127.0.0.1" });
  const up = start(lab, place, ["--size=1", "--dns", "--rm"]);
  await up.waitForOutput(
    /DNS domain: \S+\ninfra1 has an SRV record \(1 of 1\)\ninfra2 is not in the SRV records/,
  );
  const [dig = ""] = await up.waitForOutput(/dig .*(?=\n)/);
  expect(await lab.ok("sh", ["-c", dig], { place })).toMatch(/ 2380 \S+\.discovery\.internal\.$/);
  await up.waitForOutput(/infra2 +proxy .* http:\/\/127\.0\.0\.1:2389/);
  expect(await lab.ok("curl", ["-sS", "http://127.0.0.1:2389/version"], { place })).toContain('"etcdserver"');
  expect((await up.stop()).code).toBe(0);
  const [, removed = ""] = await up.waitForOutput(/stopped; removed (.*)\n/);
  expect(existsSync(removed)).toBe(false);
  expect(readdirSync(lab.dir)).not.toContain("quorate-up");
});

test("up runs a real etcd as a member, and shows the last log lines of one that exits", async (context) => {
  const [lab, etcd] = openLab(context, requireNamespaces(etcd34));
  const place = await openNamespace(lab, { nameserver: "127.0.0.1" });
  const failed = start(lab, place, [
    "--size=1",
    "--rm",
    "--etcd",
    etcd.etcd,
    "--",
    "--heartbeat-interval=900",
  ]);
  expect((await failed.waitForExit()).code).toBe(1);
  expect(failed.output).toMatch(/quorate: infra1 exited \(exit code 1\): .*election-timeout/);
  const up = start(lab, place, ["--size=1", "--etcd", etcd.etcd]);
  await up.waitForOutput(/infra1 registered \(1 of 1\)\ninfra2 found the cluster full and became a proxy/);
  await up.waitForOutput(/infra1 +leader/);
  const endpoint = ["--endpoints=127.0.0.1:2379", "put", "greeting", "hello"];
  expect(await lab.ok(etcd.etcdctl, endpoint, { place, env: { ETCDCTL_API: "3" } })).toBe("OK");
  const putV2 = ["-sS", "127.0.0.1:2379/v2/keys/message", "-XPUT", "-d", "value=hello"];
  expect(await lab.ok("curl", putV2, { place })).toContain('"value":"hello"');
  const control = ["--data-dir", join(lab.dir, "quorate-up")];
  expect(await lab.ok(QUORATE, ["up", "kill", "leader", ...control])).toBe("infra1 killed");
  expect(await lab.ok(QUORATE, ["up", "start", "infra1", ...control])).toBe("infra1 started");
  expect(await lab.ok(etcd.etcdctl, endpoint, { place, env: { ETCDCTL_API: "3" } })).toBe("OK");
});

test.for([
  ["Ctrl-C", "INT", 130],
  ["SIGTERM", "TERM", 143],
] as const)("the command of up --exec keeps the terminal, and gets %s", async ([, signal, code], context) => {
  const [lab] = openLab(context, requireNamespaces(findProgram("script")));
  const place = await openNamespace(lab, { nameserver: "127.0.0.1" });
  const keys = join(lab.dir, "keys");
  await lab.ok("mkfifo", [keys]);
  const program = `trap 'echo got ${signal} >got; exit' ${signal}; echo "up is $1" >/dev/tty; while :; do sleep 1; done`;
  writeFileSync(join(lab.dir, "program"), program);
  writeFileSync(join(lab.dir, "command"), `exec "$@" --exec 'sh program $PPID; echo not reached'`);
  const up = start(
    lab,
    place,
    ["--size=1"],
    'exec 3<>keys; exec script -qec "exec sh command $*" /dev/null <&3',
  );
  const [, pid] = await up.waitForOutput(/up is (\d+)\s/);
  if (signal === "INT") writeFileSync(keys, "\u0003");
  else process.kill(Number(pid), "SIGTERM");
  expect((await up.waitForExit()).code).toBe(code);
  expect(readFileSync(join(lab.dir, "got"), "utf8")).toBe(`got ${signal}\n`);
});

test("up --dns lets a real etcd look up the records itself, for a user without privileges", async (context) => {
  const [lab, etcd] = openLab(context, requireNamespaces(etcd34));
  chmodSync(lab.dir, 0o777);
  const asUser =
    process.getuid?.() === 0 ? ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] : [];
  const run = (...command: readonly string[]) => lab.run("env", [`TMPDIR=${lab.dir}`, ...asUser, ...command]);
  const up = [QUORATE, "up", "--size=2", "--port=0", "--dns", "--etcd", etcd.etcd, "--exec"];
  const canRun = await run("unshare", "--user", "--map-root-user", "--net", "test", "-x", QUORATE);
  if (canRun.code !== 0) context.skip("an ordinary user cannot create namespaces or read this clone");

  const listed = await run(...up, `'${etcd.etcdctl}' member list`);
  expect(listed.output.match(/started, infra\d, https:\S+\.discovery\.internal:/g)).toHaveLength(2);
  const forbidding = 'echo 0 > /proc/sys/user/max_net_namespaces && exec "$@"';
  const rejected = await run(
    "unshare",
    "--user",
    "--map-root-user",
    "sh",
    "-c",
    forbidding,
    "sh",
    ...up,
    "true",
  );
  expect(rejected).toMatchObject({ code: 1, output: expect.stringContaining("Leave out --dns or --etcd") });
});
