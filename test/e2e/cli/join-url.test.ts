/** `quorate join` with real etcd and `quorate node` under one join URL, and the places that its secret must not reach. */

import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { formatJoinUrl, requireJoinUrl, toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { type EtcdBinaries, etcd35, QUORATE } from "#test/support/lab/binaries.ts";
import { listMemberNames, type Member, READY, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { waitForReport } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}

/** Reads a file in /proc about the agent's child. */
function readMemberFile({ program }: Pick<Member, "program">, name: string): string {
  return readFileSync(`/proc/${program.children[0]}/${name}`, "latin1");
}

const PASSWORD = "not-for-ps";
const commandLines = (): string[] => readdirSync("/proc").map((pid) => readOrEmpty(`/proc/${pid}/cmdline`));

test("a join URL founds a cluster, replaces a member and starts a proxy, and its secret appears nowhere", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const service = await Quorate.start(lab);
  const joinUrl = await service.newSignedToken(3);
  const { url, key } = requireJoinUrl(joinUrl);
  const previous = new TokenKey();
  const secrets = new RegExp(`${key.reveal()}|${previous.reveal()}`);
  const secretFile = join(lab.dir, "secret");
  const configFile = join(lab.dir, "etcd.yaml");
  const as = (...command: string[]): EtcdBinaries => ({ ...etcd, etcd: QUORATE, command, hasAgent: true });
  const waitUntilListed = (names: string): Promise<true> =>
    eventually(`the report lists ${names}`, async () => {
      const { report } = observe(await (await fetch(`${url}?signed`)).json()) as {
        report?: { message: string };
      };
      const { members = [] } = JSON.parse(report?.message ?? "{}") as { members?: Record<string, string>[] };
      const voters = members.filter((each) => !each["isLearner"]).map((each) => each["name"] ?? "");
      return voters.toSorted().join() === names || undefined;
    });

  // Each machine gets the secret in another way, and logs all that it can.
  const flags = ["--log-level=debug"];
  const peer = `http://127.0.0.1:${await getFreePort()}`;
  const client = `http://127.0.0.1:${await getFreePort()}`;
  const urls = `listen-peer-urls: ${peer}\ninitial-advertise-peer-urls: ${peer}\nlisten-client-urls: ${client}\nadvertise-client-urls: ${client}\n`;
  writeFileSync(configFile, `name: a\ndiscovery: ${joinUrl}\n${urls}`);
  writeFileSync(secretFile, `${joinUrl}\n`);
  const agentPort = `--agent-port=${await getFreePort()}`;
  const startA = (env = {}) =>
    lab.start("a", QUORATE, ["join", agentPort, "--", etcd.etcd, `--config-file=${configFile}`], { env });
  const a = startA();
  const b = await startMember(lab, as("join", "--", "quorate", "node"), {
    name: "b",
    flags,
    env: { ETCD_DISCOVERY: joinUrl },
  });
  const c = await startMember(lab, as("join", "--", etcd.etcd), {
    name: "c",
    flags,
    env: { QUORATE_JOIN_URL: joinUrl, JOIN_URL: joinUrl },
  });
  await Promise.all([a.waitForOutput(READY), waitUntilReady([b, c]), waitUntilListed("a,b,c")]);
  const environments = [readMemberFile(b, "environ"), readMemberFile(c, "environ")];

  // The replacement spells the URL differently, which must not matter.
  await c.program.stop("SIGKILL");
  const respelt = `${joinUrl.replace("127.0.0.1", "localhost")}/`;
  const login = ["--user", `root:${PASSWORD}`, "--insecure-transport"];
  const d = await startMember(
    lab,
    as("join", ...login, "--replace-after=1s", "--join-only", "--", etcd.etcd),
    {
      name: "d",
      flags: [...flags, `--discovery=${respelt}`],
    },
  );
  const proxy = await startMember(
    lab,
    as("join", `--secret-file=${secretFile}`, "--", "quorate", "node", "--proxy=on"),
    {
      name: "proxy",
      flags: ["--log-format=pretty"],
    },
  );
  await Promise.all([waitUntilListed("a,b,d"), proxy.program.waitForOutput(/ready to proxy|proxy.*ready/i)]);
  expect(await listMemberNames(lab, etcd, proxy)).toEqual(["a", "b", "d"]);
  const pages = await Promise.all(
    [
      `${b.clientUrl}/metrics`,
      `${d.clientUrl}/metrics`,
      `${d.clientUrl}/debug/vars`,
      `${service.url}/metrics`,
      url,
    ].map(async (page) => (await fetch(page, { headers: { accept: "text/html" } })).text()),
  );

  // A member with data needs no service.
  await Promise.all([service.program.stop(), a.stop("SIGKILL")]);
  const restarted = startA({ QUORATE_PREVIOUS_JOIN_URL: formatJoinUrl(service.url, previous) });
  await restarted.waitForOutput(READY);
  environments.push(readMemberFile(d, "environ"), readMemberFile({ program: restarted }, "environ"));
  const running = commandLines();
  for (const file of [secretFile, configFile]) rmSync(file);
  const files = readdirSync(lab.dir, { recursive: true, encoding: "utf8" }).map((file) =>
    join(lab.dir, file),
  );
  const members: readonly Member[] = [b, c, d, proxy];
  const logs = [a, restarted, service.program, ...members.map(({ program }) => program)].map(
    ({ output }) => output,
  );
  const findLeaks = (texts: readonly string[]): string[] =>
    texts.flatMap((text) =>
      secrets.test(text) ? text.split("\n").filter((line) => secrets.test(line)) : [],
    );
  expect(findLeaks([...logs, ...pages, ...environments, ...running])).toEqual([]);
  expect(files.filter((file) => secrets.test(readOrEmpty(file)))).toEqual([]);
  expect(running.filter((line) => line.includes(PASSWORD))).toEqual([]);
});

test("join reports with a secret from a pipe, which it can read only once", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const joinUrl = await (await Quorate.start(lab)).newSignedToken(1);
  const url = toPageUrl(joinUrl);
  const script = `exec "$0" join --secret-file <(echo ${joinUrl}) "$@"`;
  const piped = { ...etcd, etcd: "bash", command: ["-c", script, QUORATE, "--", etcd.etcd], hasAgent: true };
  await startMember(lab, piped, { name: "a", flags: [] });
  const state = async (): Promise<string> => (await fetch(`${url}?signed`)).text();
  expect(
    await eventually("a report", async () => /clusterId/.exec(observe(await state())) ?? undefined),
  ).toBeDefined();
});

test("a member with data starts without a usable join URL, keeps its token, and takes up a corrected file", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const joinUrl = await (await Quorate.start(lab)).newSignedToken(1);
  const { token } = requireJoinUrl(joinUrl).key;
  const dataDir = join(lab.dir, "data");
  const file = join(lab.dir, "join-url");
  const wrapped = { ...etcd, etcd: QUORATE, command: ["join", "--", etcd.etcd], hasAgent: true };
  const readAgentFile = (name: string): string => readOrEmpty(join(dataDir, "agent", name));
  let member = await startMember(lab, wrapped, {
    name: "a",
    dataDir,
    flags: [],
    env: { QUORATE_JOIN_URL: joinUrl },
  });
  const { clusterId } = await waitForReport(joinUrl, "a");
  await expect.poll(() => readAgentFile("state.json")).toContain(clusterId);
  await expect.poll(() => readAgentFile("quorate-report.json")).toContain(clusterId);

  for (const [env, problem] of [
    [{ QUORATE_JOIN_URL: joinUrl.replace("@", "0@") }, /its secret has 65 digits/],
    [{ QUORATE_SECRET_FILE: file }, /cannot read --secret-file/],
  ] as const) {
    await member.program.stop();
    member = await startMember(lab, wrapped, { ...member, dataDir, flags: [], env });
    await Promise.all([member.program.waitForOutput(READY), member.program.waitForOutput(problem)]);
    for (const name of ["state.json", "port.json", "quorate-report.json"])
      expect(readAgentFile(name)).toContain(token);
    expect(readAgentFile("state.json")).toContain(clusterId);
  }

  writeFileSync(file, formatJoinUrl("http://127.0.0.1:1", new TokenKey()));
  await member.program.waitForOutput(/is not the one that this member last used/);
  writeFileSync(file, joinUrl);
  await member.program.waitForOutput(/the agent's port is open/);
});
