/** The agent is optional. These tests run a copy of the sources that has no `src/agent`. */
import { cpSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd34, nothing } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { buildMemberCommand, getFreeUrl } from "#test/unit/cli/doctor/support.ts";
import { ROOT } from "#test/unit/cli/support/command.ts";

const MISSING = "this needs quorate's agent, which is missing from this installation";

const shared = shareAcrossTests(async (lab) => {
  const root = join(lab.dir, "quorate");
  for (const name of ["bin", "src", "migrations", "public", "package.json"])
    cpSync(join(ROOT, name), join(root, name), { recursive: true });
  symlinkSync(join(ROOT, "node_modules"), join(root, "node_modules"));
  rmSync(join(root, "src/agent"), { recursive: true });
  const binary = join(root, "bin/quorate");
  return { binary, service: await Quorate.start(lab, { binary }), dataDir: join(lab.dir, "registry") };
});

async function describeMember(lab: Lab): Promise<Parameters<typeof buildMemberCommand>[0]> {
  const dataDir = join(lab.dir, "infra1");
  return { name: "infra1", dataDir, peerUrl: await getFreeUrl(), clientUrl: await getFreeUrl() };
}

test.concurrent("`up` starts a cluster, in which `ctl` writes a key and reads it through the proxy", async (context) => {
  const [lab] = openLab(context, nothing);
  const { binary } = await shared(lab);
  const up = lab.start("up", binary, ["up", "--size=1", "--extra=1", "--port=0", "--json"]);
  const [line] = await up.waitForOutput(/^\{.*\}$/m);
  const [member, proxy] = (JSON.parse(line) as { members: { clientUrl: string }[] }).members;
  expect(await lab.ok(binary, ["ctl", `--endpoints=${member?.clientUrl}`, "put", "greeting", "hello"])).toBe(
    "OK",
  );
  expect(await lab.ok(binary, ["ctl", `--endpoints=${proxy?.clientUrl}`, "get", "greeting"])).toBe(
    "greeting\nhello",
  );
  expect(await up.stop()).toMatchObject({ code: 0 });
});

test.concurrent("etcd starts from a token, and doctor checks the token and etcd's command line", async (context) => {
  const [lab, etcd] = openLab(context, etcd34);
  const { binary, service } = await shared(lab);
  const url = await service.newToken("size=1");
  const [, ...flags] = buildMemberCommand(await describeMember(lab), `--discovery=${url}`);
  await lab.start("etcd", etcd.etcd, flags).waitForOutput(READY);
  expect(await examine(lab, binary, url)).toEqual(["token", "peers", "health"]);
  expect(await examine(lab, binary, "--", etcd.etcd, ...flags)).toEqual([
    "flags",
    "disk",
    "listen",
    "token",
    "peers",
    "health",
  ]);
});

test.concurrent("a node starts from SRV records, and doctor checks their domain", async (context) => {
  const [lab] = openLab(context, nothing);
  const { binary, service } = await shared(lab);
  const member = await describeMember(lab);
  const url = await service.newToken(`member=infra1=${member.peerUrl}`);
  const domain = await service.curl(`${url}?domain`);
  const nameServer = `--name-server=${service.dns}`;
  const [, ...flags] = buildMemberCommand(member, nameServer, `--discovery-srv=${domain}`);
  await lab.start("node", binary, ["node", ...flags]).waitForOutput(READY);
  expect(await examine(lab, binary, nameServer, domain)).toEqual(["dns", "peers", "health"]);
});

test.concurrent("the registry is backed up to a file and to a folder, and comes back from both", async (context) => {
  const [lab] = openLab(context, nothing);
  const { binary, service, dataDir } = await shared(lab);
  const { pathname } = new URL(await service.newToken());
  const env = { QUORATE_SECRET: "ab".repeat(32) };
  const backUp = (...args: string[]): Promise<string> =>
    lab.ok(binary, ["registry", "backup", ...args], { env });
  // Only the agent knows this variable, so the command asks all other commands about it.
  await lab.ok(binary, ["registry", "backup", `--data-dir=${dataDir}`, "saved.db"], {
    env: { QUORATE_REPLACE_AFTER: "1m" },
  });
  expect(await backUp(`--data-dir=${dataDir}`, "--to=backups")).toMatch(
    /saved in backups as discovery-\S+\.backup/,
  );
  await backUp("--backup-from=backups", "fetched.db");
  await lab.ok(binary, ["registry", "copy", "--from=saved.db", "--to=from-file"]);
  await lab.ok(binary, ["registry", "copy", "--from=fetched.db", "--to=registry"]);
  const restored = await Quorate.start(lab, { binary });
  expect(await restored.curl("--fail", `${pathname}/_config/size`)).toContain('"value":"3"');
});

test.concurrent("the service issues a join URL, and whatever needs the agent says that it is missing", async (context) => {
  const [lab] = openLab(context, nothing);
  const { binary, service } = await shared(lab);
  expect(await lab.ok(binary, ["--help"])).toContain("self-healing");
  const created = await lab.ok(binary, ["new", "--signed", `--server=${service.url}`]);
  const [joinUrl = ""] = /^quorate\+http:\S+$/m.exec(created) ?? [];
  const commands = [
    ["join"],
    ["doctor", joinUrl],
    ["ctl", `--join-url=${joinUrl}`, "get", "greeting"],
    ["up", "--signed", "--rm"],
  ];
  for (const args of commands)
    expect(await lab.run(binary, args)).toMatchObject({ code: 1, output: expect.stringContaining(MISSING) });
});

/** Runs doctor, which must find no error. @returns the names of the report's sections. */
async function examine(lab: Lab, binary: string, ...args: string[]): Promise<string[]> {
  const report = await lab.ok(binary, ["doctor", "--json", "--timeout=30s", ...args]);
  return (JSON.parse(report) as { sections: { name: string }[] }).sections.map(({ name }) => name);
}
