/** The data of `quorate join`: a member's directory, a cluster's backups, and a signed cluster of three. */
import { readdirSync } from "node:fs";
import { READY } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import type { Place } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS, createBridge, Machine } from "#test/support/lab/machine.ts";
import type { Program } from "#test/support/lab/program.ts";
import type { Answers, Fixture } from "../fixture.ts";
import { ADMIN_KEY, SERVICE, type Site, withKey } from "../site.ts";
import { askAll, askKeys } from "./ask-keys.ts";
import { SQLITE } from "./stores.ts";
import type { Story } from "./story.ts";

interface AgentFixture extends Fixture {
  readonly joinUrl: string;
  /** The flags with which the operator starts a single member. */
  readonly flags?: readonly string[];
}

const FLAGS = ["--name", "m1", "--data-dir", "member", "--address", "127.0.0.1"];
const BACKUPS = "--backup-to=backups";
/** The address at which the machines of a cluster reach the service. */
const SHARED_SERVICE = `http://${CLIENT_ADDRESS}:8087`;

const toAddress = (n: number): string => `10.0.1.${n}`;

export const agent: Story<AgentFixture> = {
  async record(site, keep) {
    await site.startService(SQLITE.flags);
    const { agent: program, joinUrl } = await startSignedMember(site, [BACKUPS]);
    await ctl(site, joinUrl, "put", "/app/greeting", "hello");
    await ctl(site, joinUrl, "put", "/app/before-the-backup", "1");
    await site.runQuorate(["backup", "now"], { QUORATE_JOIN_URL: joinUrl });
    await ctl(site, joinUrl, "put", "/app/only-in-a-piece", "2");
    await eventually("a piece has the last write", () => {
      const files = observe(readdirSync(site.locate("backups"), { recursive: true, encoding: "utf8" }));
      return Promise.resolve(files.find((file) => /-r4-t.*\.piece$/.test(file)));
    });
    const member: AgentFixture = { joinUrl, flags: FLAGS, answers: await askSingle(site, joinUrl) };
    await program.stop();
    await keep("agent", ["member"], member);
    const backups: AgentFixture = { joinUrl, answers: await askBackups(site, joinUrl) };
    await keep("agent-backups", ["backups"], backups);
  },
  open: {
    async agent(site, { joinUrl, flags = [] }) {
      // The registry is new, so that its format does not count here. The agent puts its token back.
      await site.startService(SQLITE.flags);
      await startAgent(site, site.place, joinUrl, [BACKUPS, ...flags]).waitForOutput(READY);
      await waitForHealth(site, joinUrl);
      await site.runQuorate(["backup", "now"], { QUORATE_JOIN_URL: joinUrl });
      return askSingle(site, joinUrl);
    },
    "agent-backups": (site, { joinUrl }) => askBackups(site, joinUrl),
  },
};

/** m4 has replaced m3, and m2 has missed the last write. The other two were killed. The fixture includes the registry. */
export const agentCluster: Story<AgentFixture> = {
  async record(site, keep) {
    const service = await startSharedService(site);
    const joinUrl = await createJoinUrl(site, SHARED_SERVICE, 3);
    const [m1, m2, m3] = await startMachines(site, joinUrl, [1, 2, 3]);
    await waitForReport(site, SHARED_SERVICE, ["m1", "m2", "m3"]);
    await ctl(site, joinUrl, "put", "/app/greeting", "hello");

    await site.runQuorate(["leave", "--name=m3"], { QUORATE_JOIN_URL: joinUrl });
    await m3?.waitForExit();
    const [m4] = await startMachines(site, joinUrl, [4]);
    await waitForReport(site, SHARED_SERVICE, ["m1", "m2", "m4"]);
    await ctl(site, joinUrl, "put", "/app/after-the-replacement", "1");

    await m2?.stop();
    await waitForHealth(site, joinUrl, toEndpoint(1));
    await ctl(site, joinUrl, toEndpoint(1), "put", "/app/missed", "while m2 was down");
    const answers = await askAll([1, 4], (n) => askMember(site, joinUrl, n));
    await Promise.all([m1, m4].map(async (each) => each && killAgent(each)));
    await service.stop();
    const fixture: AgentFixture = { joinUrl, answers };
    await keep("agent-cluster", ["registry", "m1", "m2", "m4"], fixture);
  },
  open: {
    async "agent-cluster"(site, { joinUrl }) {
      const numbers = [1, 2, 4];
      await startSharedService(site);
      await startMachines(site, joinUrl, numbers);
      const answers = await askAll(numbers, (n) => askMember(site, joinUrl, n));
      // Without an endpoint, the command finds the members through the stored token.
      await ctl(site, joinUrl, "put", "/app/upgraded", "yes");
      await eventually("the agents call the cluster healthy", () =>
        site.runQuorate(["status"], { QUORATE_JOIN_URL: joinUrl }),
      );
      return answers;
    },
  },
};

/** Starts a signed cluster of one on the site's service, and waits until it has reported itself. */
export async function startSignedMember(
  site: Site,
  flags: readonly string[],
): Promise<{ agent: Program; joinUrl: string; tokenUrl: string }> {
  const joinUrl = await createJoinUrl(site, SERVICE, 1);
  const program = startAgent(site, site.place, joinUrl, [...flags, ...FLAGS]);
  await program.waitForOutput(READY);
  return { agent: program, joinUrl, tokenUrl: await waitForReport(site, SERVICE, ["m1"]) };
}

async function createJoinUrl(site: Site, service: string, size: number): Promise<string> {
  const output = await site.runQuorate(["new", "--signed", `--size=${size}`, `--server=${service}`]);
  // Notes on standard error surround the URL.
  return /^\S+:\/\/\S+$/m.exec(output)?.[0] ?? "";
}

async function startSharedService(site: Site): Promise<Program> {
  await createBridge(site.lab, site.place);
  return site.startService(SQLITE.flags, SHARED_SERVICE);
}

function startMachines(site: Site, joinUrl: string, numbers: readonly number[]): Promise<Program[]> {
  return Promise.all(
    numbers.map(async (n) => {
      const machine = new Machine(site.lab, `m${n}`, toAddress(n), site.place);
      await machine.plugIn();
      const flags = [`--name=m${n}`, `--data-dir=m${n}`, `--address=${machine.address}`];
      const program = startAgent(site, machine, joinUrl, flags);
      await program.waitForOutput(READY);
      return program;
    }),
  );
}

function startAgent(site: Site, place: Place, joinUrl: string, flags: readonly string[]): Program {
  const options = { place, env: { QUORATE_JOIN_URL: joinUrl } };
  const program = site.lab.start(`join ${flags.join(" ")}`, site.quorate, ["join", ...flags], options);
  site.lab.beforeClose(() => killAgent(program));
  return program;
}

/** Kills the agent with its member, which would otherwise live on. */
async function killAgent(program: Program): Promise<void> {
  if (!program.running) return;
  // A stopped agent cannot start another child, nor collect one, whose ID would then be free.
  program.kill("SIGSTOP");
  for (const pid of program.children) process.kill(pid, "SIGKILL");
  await program.stop("SIGKILL");
}

/** Waits until the only signed token of the service lists these voters with their client URLs. @returns its URL. */
function waitForReport(site: Site, service: string, names: readonly string[]): Promise<string> {
  return eventually(`the cluster has reported ${names.join(", ")}`, async () => {
    const list = await site.requestOk("GET", `${service}/admin/tokens`, withKey(ADMIN_KEY));
    const url = `${service}/${/"token": ?"(\w{48})"/.exec(list.body)?.[1]}`;
    const { body } = observe(await site.requestOk("GET", `${url}?status`));
    const { members } = JSON.parse(body) as {
      members: { name: string; role: string; client_urls?: string[] }[];
    };
    const voters = members.filter(
      ({ role, client_urls = [] }) => role === "member" && client_urls.length > 0,
    );
    const reported = voters.map(({ name }) => name).toSorted();
    return reported.join() === names.join() ? url : undefined;
  });
}

function toEndpoint(n: number): string {
  return `--endpoints=https://${toAddress(n)}:2379`;
}

function ctl(site: Site, joinUrl: string, ...args: readonly string[]): Promise<string> {
  return site.runQuorate(["ctl", `--join-url=${joinUrl}`, ...args]);
}

async function waitForHealth(site: Site, joinUrl: string, ...flags: readonly string[]): Promise<void> {
  await eventually("the cluster is healthy", () => ctl(site, joinUrl, ...flags, "endpoint", "health"));
}

async function askSingle(site: Site, joinUrl: string): Promise<Answers> {
  const member = (await ctl(site, joinUrl, "member", "list")).split(",").slice(0, 4).join();
  return { keys: await ctl(site, joinUrl, "get", "--prefix", "/app/"), member };
}

async function askMember(site: Site, joinUrl: string, n: number): Promise<Answers> {
  return {
    keys: await ctl(site, joinUrl, toEndpoint(n), "get", "--prefix", "/app/"),
    members: await ctl(site, joinUrl, toEndpoint(n), "member", "list"),
  };
}

async function askBackups(site: Site, joinUrl: string): Promise<Answers> {
  const args = ["backup", "fetch", "fetched.db", "--backup-from=backups"];
  await site.runQuorate(args, { QUORATE_JOIN_URL: joinUrl });
  await site.restoreEtcd("fetched.db", 2379);
  return { keys: (await askKeys(site))["keys"] };
}
