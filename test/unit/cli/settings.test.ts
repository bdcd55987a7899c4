/** The ways to give a join URL, and the errors for a setting in the wrong place. */
import { afterEach, expect, test, vi } from "vitest";
import { EtcdCommand } from "#agent/member/settings/etcd-command.ts";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import { readJoinCommand } from "#agent/member/settings/read-join-command.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { type Environment, parseFlags } from "#lib/flags/parse.ts";
import { runHere } from "./support/run-here.ts";

const KEY = new TokenKey();
const JOIN_URL = formatJoinUrl("http://127.0.0.1:1", KEY);
const WORDS: Readonly<Record<string, string>> = {
  JOIN_URL,
  OPEN_URL: `http://127.0.0.1:1/${"a".repeat(32)}`,
};

const split = (text: string): string[] => text.trim().split(/\s+/);
const run = (line: string) => runHere(split(line).map((word) => WORDS[word] ?? word));

afterEach(() => void vi.unstubAllEnvs());

test.for(["QUORATE_JOIN_URL", "ETCD_DISCOVERY"])(
  "a join URL in %s works for join and for an operator's command",
  async (name) => {
    const environment: Environment = { [name]: JOIN_URL };
    const flags = parseFlags(JOIN_FLAGS, [], environment);
    const etcd = new EtcdCommand({ argv: ["etcd"], environment }, flags.values);
    expect(readJoinCommand(flags, etcd, environment)).toMatchObject({
      hasJoinUrl: true,
      settings: { token: { joinUrl: JOIN_URL } },
    });
    vi.stubEnv(name, JOIN_URL);
    expect(await run("status --machine 127.0.0.1:1")).toMatchObject({
      stdout: expect.stringContaining(`Page: http://127.0.0.1:1/${KEY.token}`),
      stderr: "",
    });
  },
);

test.for([
  ["join --discovery JOIN_URL -- true", "quorate join --join-url"],
  ["join --join-url OPEN_URL -- true", "quorate join --discovery"],
  ["ctl get a --discovery JOIN_URL", "quorate ctl --join-url"],
  ["ctl get a --join-url OPEN_URL", "quorate ctl --discovery"],
] as const)("quorate %s fails, and shows %s", async ([line, command]) => {
  const { code, stdout, stderr } = await run(line);
  // `ctl` uses etcdctl's exit code for bad arguments.
  expect({ code, stdout }).toEqual({ code: line.startsWith("ctl") ? 128 : 2, stdout: "" });
  expect(stderr).toContain(`use \`${command}`);
  expect(stderr).not.toContain(KEY.reveal());
});

test("join rejects a join URL in QUORATE_DISCOVERY, without quoting it", async () => {
  vi.stubEnv("QUORATE_DISCOVERY", JOIN_URL);
  const { code, stderr } = await run("join --dry-run -- true");
  expect({ code, stderr }).toEqual({ code: 2, stderr: expect.stringContaining("to QUORATE_JOIN_URL") });
  expect(stderr).not.toContain(KEY.reveal());
});

test("ctl with ETCDCTL_API=2 recommends etcdctl instead of using the v3 API", async () => {
  vi.stubEnv("ETCDCTL_API", "2");
  expect(await run("ctl get /key")).toMatchObject({
    code: 1,
    stdout: "",
    stderr: expect.stringContaining("etcd's own etcdctl"),
  });
});

test.for([
  ["resize JOIN_URL 5", "put the join URL in QUORATE_JOIN_URL"],
  ["up --data-dir x kill leader", "put it before the flags"],
  ["backup list --backup-from x --machine 127.0.0.1:1", "cannot be used together"],
] as const)("quorate %s says: %s", async ([line, advice]) => {
  const { code, stderr } = await run(line);
  expect({ code, stderr }).toEqual({ code: 2, stderr: expect.stringContaining(advice) });
  expect(stderr).not.toContain(KEY.reveal());
});

test("join rejects a join URL together with a discovery URL", async () => {
  expect((await run("join --join-url JOIN_URL --discovery OPEN_URL -- true")).stderr).toContain(
    "cannot be used together",
  );
});

test("--backup-from defaults to QUORATE_BACKUP_TO, unless that switches backups off", async () => {
  vi.stubEnv("QUORATE_JOIN_URL", JOIN_URL);
  vi.stubEnv("QUORATE_BACKUP_TO", import.meta.dirname);
  for (const line of ["backup list", "backup fetch /nonexistent/a.db"])
    expect((await run(line)).stderr).toContain(`${import.meta.dirname} has no backup of this cluster`);
  expect((await run("backup list --backup-from= --machine 127.0.0.1:1")).stderr).toContain("127.0.0.1:1");
  expect((await run("backup list --machine 127.0.0.1:1")).stderr).toContain("127.0.0.1:1");
  vi.stubEnv("QUORATE_BACKUP_TO", "none");
  expect((await run("backup fetch a.db")).stderr).toContain("--backup-from is missing");
});
