/** Runs `quorate up --signed` as a user without privileges, and checks its part of the page "Run a local cluster". */
import {
  chmodSync,
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join, relative } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { etcd35, type Found, findProgram, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { PATIENT_VARIABLES } from "#test/support/lab/etcd.ts";
import { HERE, type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Shell } from "#test/support/lab/shell.ts";
import { extractCommands, SIGNED_HEADING, TERMINAL_PAGE } from "#test/support/lab/typed.ts";
import { renderScreen } from "#test/support/screen.ts";

const ROOT = join(import.meta.dirname, "../../..");
const [, PAGE = ""] = readFileSync(join(ROOT, TERMINAL_PAGE), "utf8").split(SIGNED_HEADING);
/** Long timeouts keep a busy machine from causing elections. */
const STEADY = ["--", "--election-timeout=3000", "--heartbeat-interval=300"];
const AS_USER =
  process.getuid?.() === 0 ? ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] : [];
const OTHER_URL = formatJoinUrl("https://production.invalid", new TokenKey());
/** Variables that may be set in an operator's shell. */
const PRODUCTION = {
  QUORATE_JOIN_URL: OTHER_URL,
  QUORATE_PREVIOUS_JOIN_URL: OTHER_URL,
  QUORATE_DISCOVERY: OTHER_URL,
  ETCD_DISCOVERY: OTHER_URL,
  QUORATE_SECRET_FILE: "production.invalid",
  QUORATE_BACKUP_TO: "production.invalid",
  ETCDCTL_ENDPOINTS: "production.invalid:2379",
  ETCDCTL_DISCOVERY_SRV: "production.invalid",
};
const ANY_SYSTEM: Found<string> = findProgram("env");

/** Runs programs as an ordinary user in the lab's folder, with the variables of a production cluster. */
async function logIn(context: TestContext, lab: Lab, network = HERE): Promise<Place> {
  chmodSync(lab.dir, 0o777);
  const variables = Object.entries({ ...PATIENT_VARIABLES, ...PRODUCTION, TMPDIR: lab.dir, HOME: lab.dir });
  const words = [`--chdir=${lab.dir}`, ...variables.map((each) => each.join("=")), ...AS_USER];
  const place: Place = { wrap: (command, args) => network.wrap("env", [...words, command, ...args]) };
  const { code } = await lab.run("test", ["-x", QUORATE], { place });
  if (code !== 0) context.skip("an ordinary user cannot read this clone");
  return place;
}

/** The service, agents, members and reaper of the lab's cluster. */
function listProcesses(lab: Lab): readonly Record<"command" | "environment", string>[] {
  return readdirSync("/proc").flatMap((pid) => {
    try {
      const command = readFileSync(`/proc/${pid}/cmdline`, "utf8");
      if (!/quorate-up|quorate join/.test(command) || readlinkSync(`/proc/${pid}/cwd`) !== lab.dir) return [];
      return { command, environment: readFileSync(`/proc/${pid}/environ`, "utf8") };
    } catch {
      return []; // The entry is not a process, or the process has ended in the meantime.
    }
  });
}

/** Returns `PATH MODE` for each file that contains the text. */
function findFilesWith(text: string, folder: string): readonly string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter((file) => readFileSync(file).includes(text))
    .map((file) => `${relative(folder, file)} ${(statSync(file).mode & 0o777).toString(8)}`)
    .toSorted();
}

/** `…` stands for any text. */
function toPattern(shown: string): RegExp {
  return new RegExp(
    shown
      .trim()
      .replaceAll(/[.+]/g, "\\$&")
      .replaceAll(/\n?…\n?/g, "[^]*"),
  );
}

test("one key destroys a machine, a blank one replaces it, and the cluster resumes after Ctrl-C", async (context) => {
  const [lab] = openLab(
    context,
    requireBoth(namespaces, requireBoth(findProgram("script"), findProgram("ss"))),
  );
  const place = await logIn(context, lab, await openNamespace(lab, { nameserver: "127.0.0.1" }));
  const shell = new Shell(lab, place, {});
  await shell.run(`ln -s ${join(ROOT, "bin")} bin; mkfifo keys`);
  const press = (keys: string): void => writeFileSync(join(lab.dir, "keys"), keys);
  // An interactive shell provides job control. The pipe acts as the keyboard and never reaches its end.
  const script = "exec 3<>keys; SHELL=/bin/sh exec script -qec 'exec bash --norc' /dev/null <&3";
  const terminal = lab.start("terminal", "sh", ["-c", script], { place });
  const readScreen = (): string =>
    renderScreen(terminal.output).join("\n").replaceAll(QUORATE, "bin/quorate");
  const [started = "", replaced = ""] = [...PAGE.matchAll(/^```text\n([^]*?)^```/gm)].map(([, text]) => text);
  await terminal.waitForOutput(/\$ /);
  press(`bin/quorate up --signed ${STEADY.join(" ")} &\n`);
  await terminal.waitForOutput(/Press Ctrl-C/);
  expect(terminal.output).not.toContain("Press a key");
  press("fg\n");
  await terminal.waitForOutput(/Press a key.*disk\./);
  expect(readScreen()).toMatch(toPattern(started));
  const [, secret = ""] = await terminal.waitForOutput(/Join URL: \S+\/\/([0-9a-f]{32})/);

  const processes = listProcesses(lab);
  expect(processes.length).toBeGreaterThanOrEqual(8);
  expect(JSON.stringify(processes)).not.toContain(secret);
  expect(JSON.stringify(processes)).not.toContain("production.invalid");
  expect(await shell.run("ss -Hltn | awk '{print $4}' | cut -d: -f1 | sort -u")).toBe("127.0.0.1");
  for (const { command, expected } of extractCommands(PAGE)) expect(await shell.run(command)).toBe(expected);

  // Keys still work after Ctrl-Z and `fg`.
  press("\u001a");
  await terminal.waitForOutput(/Stopped[^]*\$ /);
  const suspended = terminal.mark();
  press("fg\n");
  await shell.run("bin/quorate ctl put redraw now; touch quorate-up/infra2/old-disk");
  await terminal.waitForOutput(/Press a key/, suspended);
  const readId = (): Promise<string> => shell.run("bin/quorate ctl member list | grep infra2 | cut -d, -f1");
  const oldId = await readId();
  press("2");
  await terminal.waitForOutput(/infra2 was destroyed/);
  press("1");
  await terminal.waitForOutput(/another machine is still being replaced/);
  await terminal.waitForOutput(/the new infra2 is a voting member after \S+ s/);
  expect(readScreen()).toMatch(toPattern(replaced));
  expect(existsSync(join(lab.dir, "quorate-up/infra2/old-disk"))).toBe(false);
  expect(await readId()).toMatch(new RegExp(`^(?!${oldId})[0-9a-f]+$`));
  expect(await shell.run("bin/quorate status")).toMatch(/infra1[^]*infra2[^]*infra3/);

  expect(await shell.run("QUORATE_JOIN_URL= bin/quorate status")).toMatch(/^Cluster \w+ is \w+\.$/m);
  expect(await shell.run("bin/quorate up kill infra1")).toBe("infra1 killed");
  press("3");
  await terminal.waitForOutput(/cannot destroy infra3: .* the quorum is 2/);
  expect(await shell.run("bin/quorate up start infra1")).toBe("infra1 started");

  // Stop in the middle of a replacement, which the next run completes.
  await shell.run("until bin/quorate ctl endpoint health; do sleep 1; done");
  press("1");
  await terminal.waitForOutput(/infra1 was destroyed/);
  press("\u0003");
  await terminal.waitForOutput(/restart this cluster with[^]*\$ /);
  press('echo "code $?"; stty -a\n');
  await terminal.waitForOutput(/code 0[^]*\sisig icanon/);
  expect(listProcesses(lab)).toEqual([]);
  expect(findFilesWith(secret, join(lab.dir, "quorate-up"))).toEqual([
    "signed/env.sh 600",
    "signed/join-url 600",
  ]);

  const again = lab.start(
    "quorate up",
    QUORATE,
    ["up", "--data-dir=quorate-up", "--rm", "--json", ...STEADY],
    { place },
  );
  const [json = ""] = await again.waitForOutput(/^\{.*\n/m);
  expect(JSON.parse(json)).toMatchObject({
    endpoints: [2379, 2389, 2399].map((port) => `https://127.0.0.1:${port}`),
    joinUrl: expect.stringContaining(secret),
    tls: { keyFile: join(lab.dir, "quorate-up/signed/key.pem") },
  });
  expect(await shell.run("(unset ETCDCTL_{ENDPOINTS,CACERT,CERT,KEY}; bin/quorate ctl get greeting)")).toBe(
    "greeting\nhello",
  );
  again.kill("SIGKILL");
  await expect.poll(() => listProcesses(lab)).toEqual([]);
  expect(existsSync(join(lab.dir, "quorate-up"))).toBe(false);
});

test.for(selectPrograms("etcd 3.6", "etcd 3.5", "etcd 3.4", "etcd 3.7"))(
  "a script destroys the leader of %s with users enabled, and etcdctl needs no flag",
  async ([, found], context) => {
    const [lab, { etcd, etcdctl }] = openLab(context, found);
    const place = await logIn(context, lab);
    const script = `set -e
    ${etcdctl} put greeting hello
    (unset ETCDCTL_CERT ETCDCTL_KEY; ! ETCDCTL_COMMAND_TIMEOUT=2s ETCDCTL_DIAL_TIMEOUT=2s ${etcdctl} get greeting)
    ${etcdctl} user add root:password
    ${etcdctl} auth enable
    echo enabled
    ${QUORATE} up destroy leader
    ${etcdctl} get greeting`;
    const up = lab.start(
      "quorate up",
      QUORATE,
      ["up", "--signed", "--port=0", "--etcd", etcd, "--exec", script, ...STEADY],
      { place },
    );
    await up.waitForOutput(/^enabled$/m);
    await up.waitForOutput(/infra\d destroyed and replaced\n[^]*greeting\nhello/);
    expect((await up.waitForExit()).code).toBe(0);
    expect(listProcesses(lab)).toEqual([]);
    expect(readdirSync(lab.dir).filter((name) => name.startsWith("quorate-up"))).toEqual([]);
  },
);

test("up --signed quotes a member that fails to restart, instead of waiting for it", async (context) => {
  const [lab, { etcd }] = openLab(context, etcd35);
  const script = join(lab.dir, "etcd");
  writeFileSync(script, `#!/bin/sh\nexec ${etcd} "$@"\n`, { mode: 0o755 });
  const flags = [
    "--signed",
    "--size=1",
    "--port=0",
    `--etcd=${script}`,
    `--data-dir=${join(lab.dir, "cluster")}`,
  ];
  expect(await lab.run(QUORATE, ["up", ...flags, "--exec=true"])).toMatchObject({ code: 0 });
  writeFileSync(script, `#!/bin/sh\nexec ${etcd} --nope "$@"\n`);
  const { code, output } = await lab.run(QUORATE, ["up", ...flags, "--exec=true"]);
  expect(output).toMatch(/its member does not start.*not defined: -nope/);
  expect(code).toBe(1);
});

test("up without --signed also hides a production cluster from --exec, and destroys no machine", async (context) => {
  const [lab] = openLab(context, ANY_SYSTEM);
  const place = await logIn(context, lab);
  const script = `env | grep -e production.invalid -e ^QUORATE_JOIN_URL; ${QUORATE} up destroy infra1`;
  const { output } = await lab.run(
    QUORATE,
    ["up", "--size=1", "--port=0", "--exec", `exec 2>&1; ${script}`],
    { place },
  );
  expect(output).toMatch(
    /^QUORATE_JOIN_URL=\nquorate: only a signed cluster can replace a destroyed machine/,
  );
});

test.for(["--dns", "--extra=1"])("up --signed rejects %s", async (flag, context) => {
  const [lab] = openLab(context, ANY_SYSTEM);
  const finished = await lab.run(QUORATE, ["up", "--signed", "--rm", flag]);
  expect(finished).toMatchObject({ code: 2, output: expect.stringContaining("cannot be used together") });
});
