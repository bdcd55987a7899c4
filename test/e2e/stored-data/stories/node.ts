/** The data of `quorate node`: a member's directory, a snapshot, a proxy's file, and a cluster of three. */
import { existsSync } from "node:fs";
import { eventually, retryUntilAccepted } from "#test/support/lab/eventually.ts";
import type { Program } from "#test/support/lab/program.ts";
import type { Answers } from "../fixture.ts";
import { QUICK_ELECTION, type Site } from "../site.ts";
import { askAll, askKeys } from "./ask-keys.ts";
import type { Story } from "./story.ts";

const ROOT = "--user=root:rootpw";
const READER = "--user=alice:alicepw";
const PROXY_URL = "http://127.0.0.1:2479";
/** 25 years, so that the leased keys outlive the release that stored them. */
const TTL_SECONDS = "788400000";
/** Low enough that a member has both snapshots and a log after them. */
const SNAPSHOT_COUNT = "--snapshot-count=25";

const toClientUrl = (n: number): string => `http://127.0.0.${n}:2379`;
const toPeerUrl = (n: number): string => `http://127.0.0.${n}:2380`;
const toEndpoint = (n: number): string => `--endpoints=${toClientUrl(n)}`;
const toInitialCluster = (numbers: readonly number[]): string =>
  `--initial-cluster=${numbers.map((n) => `n${n}=${toPeerUrl(n)}`).join()}`;

export const node: Story = {
  async record(site, keep) {
    const flags = [toInitialCluster([1]), SNAPSHOT_COUNT, "--bcrypt-cost=4"];
    const member = await startSingle(site, flags);
    await writeKeys(site);
    for (const line of [
      "user add root:rootpw",
      "user add alice:alicepw",
      "role add root",
      "user grant-role root root",
      "role add reader",
      "role grant-permission reader read /app/ --prefix",
      "user grant-role alice reader",
      "auth enable",
    ])
      await site.etcdctl(...line.split(" "));
    await writeV2(site, "PUT", "after-the-snapshot", { value: "only in the log" });
    await site.runQuorate(["ctl", ROOT, "snapshot", "save", "snapshot.db"]);
    await keep("node-snapshot", ["snapshot.db"], { answers: await askKeys(site, ROOT) });

    const proxy = await startProxy(site, toPeerUrl(1));
    await eventually("the proxy has saved its file", () =>
      Promise.resolve(existsSync(site.locate("proxy/proxy/cluster")) || undefined),
    );
    const proxyAnswers = await askProxy(site);
    await proxy.stop();

    await site.etcdctl(ROOT, "put", "/app/last", "just before kill -9");
    const answers = await askSingle(site);
    await member.stop("SIGKILL");
    await keep("node", ["node"], { answers });
    // The proxy needs its cluster, which also covers a member that has had a clean stop.
    await (await startSingle(site, flags)).stop();
    await keep("proxy", ["node", "proxy"], { answers: proxyAnswers });
  },
  open: {
    async node(site) {
      await startSingle(site);
      const answers = await askSingle(site);
      await site.etcdctl(ROOT, "put", "/app/upgraded", "yes");
      return answers;
    },
    async "node-snapshot"(site) {
      const member = ["--name=n1", toInitialCluster([1]), `--initial-advertise-peer-urls=${toPeerUrl(1)}`];
      await site.runQuorate(["ctl", "snapshot", "restore", "snapshot.db", "--data-dir=node", ...member]);
      await startSingle(site);
      return askKeys(site, ROOT);
    },
    async proxy(site) {
      await startSingle(site);
      // Nothing listens at this peer URL, so only the proxy's file can lead to the cluster.
      await startProxy(site, "http://127.0.0.1:9");
      return askProxy(site);
    },
  },
};

/** n4 has replaced n3, and n2 has missed the last writes. The other two were killed. */
export const nodeCluster: Story = {
  async record(site, keep) {
    const founders = [1, 2, 3];
    const [n1, n2, n3] = await startCluster(site, founders, [toInitialCluster(founders), SNAPSHOT_COUNT]);
    await writeKeys(site);

    const id = /^(\w+), started, n3,/m.exec(await site.etcdctl("member", "list"))?.[1] ?? "";
    await retryUntilAccepted(/unhealthy cluster/, () => site.etcdctl("member", "remove", id));
    await n3?.stop();
    await site.etcdctl("endpoint", "health");
    const add = ["member", "add", "n4", `--peer-urls=${toPeerUrl(4)}`];
    await retryUntilAccepted(/unhealthy cluster/, () => site.etcdctl(...add));
    const joining = [toInitialCluster([1, 2, 4]), "--initial-cluster-state=existing", SNAPSHOT_COUNT];
    const [n4] = await startCluster(site, [4], joining);

    await n2?.stop();
    await site.etcdctl("endpoint", "health");
    for (let n = 0; n < 30; n++) await site.etcdctl("put", "/app/missed", `${n}`);
    await writeV2(site, "PUT", "missed", { value: "while n2 was down" });
    const answers = await askAll([1, 4], (n) => askMember(site, n));
    await Promise.all([n1?.stop("SIGKILL"), n4?.stop("SIGKILL")]);
    await keep("node-cluster", ["n1", "n2", "n4"], { answers });
  },
  open: {
    async "node-cluster"(site) {
      const numbers = [1, 2, 4];
      await startCluster(site, numbers, []);
      const answers = await askAll(numbers, (n) => askMember(site, n));
      await site.etcdctl(toEndpoint(2), "put", "/app/upgraded", "yes");
      return answers;
    },
  },
};

function startNode(site: Site, n: number, flags: readonly string[]): Program {
  return site.start(`n${n}`, site.quorate, [
    "node",
    `--name=n${n}`,
    "--enable-v2",
    `--listen-peer-urls=${toPeerUrl(n)}`,
    `--initial-advertise-peer-urls=${toPeerUrl(n)}`,
    `--listen-client-urls=${toClientUrl(n)}`,
    `--advertise-client-urls=${toClientUrl(n)}`,
    ...flags,
  ]);
}

async function startSingle(site: Site, flags: readonly string[] = []): Promise<Program> {
  const member = startNode(site, 1, ["--data-dir=node", ...QUICK_ELECTION, ...flags]);
  await site.waitUntilUp(member, `${toClientUrl(1)}/health`);
  return member;
}

function startCluster(site: Site, numbers: readonly number[], flags: readonly string[]): Promise<Program[]> {
  return Promise.all(
    numbers.map(async (n) => {
      const member = startNode(site, n, [`--data-dir=n${n}`, ...flags]);
      await site.waitUntilUp(member, `${toClientUrl(n)}/health`);
      return member;
    }),
  );
}

async function startProxy(site: Site, peerUrl: string): Promise<Program> {
  const flags = ["--data-dir=proxy", `--listen-client-urls=${PROXY_URL}`, `--initial-cluster=n1=${peerUrl}`];
  const proxy = site.start("proxy", site.quorate, ["node", "--proxy=on", ...flags]);
  await site.waitUntilUp(proxy, `${PROXY_URL}/v2/keys/`);
  return proxy;
}

async function writeV2(site: Site, method: string, key: string, form: Record<string, string>): Promise<void> {
  await site.requestOk(method, `${toClientUrl(1)}/v2/keys/${key}`, { form });
}

async function writeKeys(site: Site): Promise<void> {
  await writeV2(site, "PUT", "config/colour", { value: "blue" });
  await writeV2(site, "PUT", "config/long-lived", { value: "ü", ttl: TTL_SECONDS });
  await writeV2(site, "PUT", "empty", { dir: "true" });
  for (const value of ["first", "second"]) await writeV2(site, "POST", "queue", { value });
  await site.etcdctl("put", "/app/greeting", "hello");
  await site.etcdctl("put", "/app/large", "0123456789".repeat(5000));
  for (let n = 0; n < 30; n++) await site.etcdctl("put", "/app/counter", `${n}`);
  await site.etcdctl("put", "/app/deleted", "x");
  await site.etcdctl("del", "/app/deleted");
  await site.etcdctl("compact", "10");
  const [, lease] = (await site.etcdctl("lease", "grant", TTL_SECONDS)).split(" ");
  await site.etcdctl("put", "/app/leased", "x", `--lease=${lease}`);
}

/** Reads what `writeKeys` has written. */
async function askMember(site: Site, n: number, ...credentials: readonly string[]): Promise<Answers> {
  const flags = [toEndpoint(n), ...credentials];
  // This read is linearizable, so the member has caught up before the v2 read, which is not.
  const keys = await askKeys(site, ...flags);
  const v2 = await site.requestOk("GET", `${toClientUrl(n)}/v2/keys/?recursive=true&sorted=true`);
  const [, lease = ""] = (await site.etcdctl(...flags, "lease", "list")).split("\n");
  const timeToLive = await site.etcdctl(...flags, "lease", "timetolive", "--keys", lease);
  return {
    ...keys,
    "v2 keys": JSON.stringify(JSON.parse(v2.body), (key, value: unknown) =>
      key === "ttl" ? undefined : value,
    ),
    "old revision": await site.etcdctl(...flags, "get", "/app/counter", "--rev=20"),
    "compacted revision": (await site.tryEtcdctl(...flags, "get", "/app/counter", "--rev=3")).code,
    lease: timeToLive.replace(/remaining\(\d+s\)/, ""),
    members: await site.etcdctl(...flags, "member", "list"),
  };
}

async function askSingle(site: Site): Promise<Answers> {
  return {
    ...(await askMember(site, 1, ROOT)),
    users: [await site.etcdctl(ROOT, "user", "list"), await site.etcdctl(ROOT, "role", "get", "reader")],
    "a reader reads": await site.etcdctl(READER, "get", "/app/greeting"),
    "a reader writes": (await site.tryEtcdctl(READER, "put", "/app/greeting", "no")).code,
  };
}

async function askProxy(site: Site): Promise<Answers> {
  const { body } = await site.requestOk("GET", `${PROXY_URL}/v2/keys/config/colour`);
  return { "v2 key through the proxy": (JSON.parse(body) as { node: { value: string } }).node.value };
}
