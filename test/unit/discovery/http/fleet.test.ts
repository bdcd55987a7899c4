/** What owners and operators see of running clusters. The looks are made up, so nothing connects to a member. */
import { expect, test, vi } from "vitest";
import { formatTokenDetails, formatTokenList } from "#cli/commands/token/text.ts";
import { startSession } from "#discovery/http/console/sign-in.ts";
import type { TargetGroup } from "#discovery/rules/admin/scrape-targets.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import type { Followed } from "#discovery/rules/follow/known-members.ts";
import type { Look, MemberStatus } from "#discovery/rules/follow/look.ts";
import type { LookMemory } from "#discovery/rules/follow/observe.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import type { PurgeResult, TokenDetails, TokenList } from "#discovery-api/messages/admin-api.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { computeClusterId, formatId } from "#etcd-api/proto/member-id.ts";
import { signFor } from "#test/support/sign-for-service.ts";
import { descriptor, reportWithHealth } from "../support/signed-messages.ts";
import { ADMIN_KEY, writeSecretFile } from "../support/start-service.ts";
import { openHarness } from "./harness.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const ORIGIN = "http://quorate.test";
const FOUNDERS = [1, 2, 3];

function createMember(n: number, more?: Partial<Member>): Member {
  const urls = { peerUrls: [`http://10.0.0.${n}:2380`], clientUrls: [`http://10.0.0.${n}:4001`] };
  return { id: BigInt(n), name: `m${n}`, ...urls, isLearner: false, ...more };
}

/** What the founders' client ports say. A founder that is left out gives no evidence. */
function answerStatus(changes: Readonly<Record<number, Partial<MemberStatus>>>): Pick<Look, "clients"> {
  const status: MemberStatus = {
    type: "status",
    clusterId: formatId(computeClusterId(FOUNDERS.map(BigInt))),
    leaderId: "1",
    version: "3.5.21",
    revision: 1n,
    raftIndex: 9n,
    dbBytes: 2_000_000,
    alarms: [],
  };
  const entries = Object.entries(changes).map(
    ([n, more]) => [`http://10.0.0.${n}:4001`, { ...status, ...more }] as const,
  );
  return { clients: new Map(entries) };
}

const LEADERLESS = { leaderId: undefined };

interface Scene extends Pick<Look, "sync" | "locked" | "isClaimed" | "clients"> {
  readonly members?: readonly Member[];
  /** The addresses at which another cluster answers. */
  readonly strangers?: readonly number[];
  readonly clusterId?: bigint;
}

async function open() {
  const follower = {
    mayLook: true,
    mayLookAt: () => follower.mayLook,
    lookNow: (_token: Token): Promise<unknown> => Promise.resolve(),
    askFounders: () => Promise.resolve([]),
    noteRead: () => undefined,
    explainFailure: () => undefined,
  };
  const harness = await openHarness({
    access: { adminKeyFile: writeSecretFile(`ops ${ADMIN_KEY}`) },
    console: { follower },
  });
  const { app, clock, discovery } = harness;
  discovery.observed.start(follower);
  await expect.poll(() => discovery.observed.isLoading).toBe(false);
  const [cookie = ""] = startSession(ORIGIN, "ops", ADMIN_KEY).split(";");
  const read = async (path: string): Promise<string> =>
    (await app.request(ORIGIN + path, { headers: { cookie, accept: "text/html" } })).text();
  const ask = async <T>(path: string, method = "GET"): Promise<T> => {
    const headers = { authorization: `Bearer ${ADMIN_KEY}` };
    return (await (await app.request(`/admin/${path}`, { method, headers })).json()) as T;
  };

  async function found(label: string, kind: "open" | "dns" = "open") {
    const values = FOUNDERS.map((n) => `m${n}=http://10.0.0.${n}:2380`);
    const query = kind === "open" ? "size=3" : values.map((value) => `member=${value}`).join("&");
    const path = await harness.createToken(`?label=${label}&${query}`);
    if (kind === "open")
      for (const [at, value] of values.entries()) await harness.put(`${path}/${at + 1}`, value);
    const token = path.slice(1) as Token;
    let memory: LookMemory | undefined;
    /** Looks twice, so that a silence has lasted long enough. */
    async function see(answering = FOUNDERS, scene: Scene = {}): Promise<void> {
      const { members = FOUNDERS.map((n) => createMember(n)), strangers = [], ...others } = scene;
      const { clusterId = computeClusterId(FOUNDERS.map(BigInt)) } = scene;
      const answer = (n: number, cluster: { clusterId: bigint; members: readonly Member[] }) => ({
        url: `http://10.0.0.${n}:2380`,
        cluster,
      });
      const answers = [
        ...answering.map((n) => answer(n, { clusterId, members })),
        ...strangers.map((n) =>
          answer(n, { clusterId: 99n, members: [createMember(n, { id: 99n, name: "x" })] }),
        ),
      ];
      const versions = new Map(answering.map((n) => [`http://10.0.0.${n}:2380`, "3.5.21"]));
      for (const _ of [1, 2]) {
        clock.now += 30_000;
        const cluster = (await discovery.tokens.findLive(token, "current")) as Followed;
        const look = { ...others, answers, versions, now: clock.now };
        ({ memory } = await discovery.following.recordLook(cluster, look, memory));
      }
    }
    return { path, token, see, page: () => read(path), details: () => ask<TokenDetails>(`tokens${path}`) };
  }

  return {
    ...harness,
    follower,
    read,
    cookie,
    ask,
    found,
    /** Creates a token whose cluster was healthy, and is now as the arguments say. */
    run: async (label: string, answering = FOUNDERS, scene: Scene = {}) => {
      const cluster = await found(label);
      await cluster.see(FOUNDERS, scene.sync && { sync: scene.sync });
      await cluster.see(answering, scene);
      return cluster;
    },
    listInConsole: async (filter: string) =>
      [...(await read(`/admin/list?filter=${filter}`)).matchAll(/token\?id=\w+">([^<]+)/g)].map(
        ([, it]) => it,
      ),
    listFaults: async () =>
      (await read("/metrics")).match(/(?<=quorate_observed_faults\{fault=").*[1-9]$/gm) ?? [],
    listTargets: async () =>
      (await ask<TargetGroup[]>("targets")).map(
        ({ targets, labels }) => `${labels["member"]} ${targets.join()}`,
      ),
  };
}

test("the page and token show have the present members, and the page's commands their real client URLs", async () => {
  const { run, clock } = await open();
  const members = [1, 2, 4].map((n) => createMember(n, n === 4 ? { name: "<i>m4" } : {}));
  const cluster = await run("a", [1, 2, 4], { members });
  clock.now += 50 * MINUTE_MS;
  expect(await cluster.page()).toMatch(
    /<h1>The cluster is healthy.*3 of 3 members answer\. Last contact: within the minute\./s,
  );

  await cluster.see([1, 4], { members });
  const page = await cluster.page();
  expect(page).toMatch(/<h1>The cluster is degraded.*2 of 3 members answer/s);
  expect(page).toMatch(/<b>&lt;i&gt;m4<\/b>.*etcd 3\.5\.21.*>Answers</);
  expect(page).toMatch(/<b>m2<\/b>.*?>Down</);
  expect(page).not.toContain("<b>m3</b>");
  expect(page).toContain("ETCDCTL_ENDPOINTS=http://10.0.0.1:4001,http://10.0.0.4:4001 ");
  const shown = formatTokenDetails(await cluster.details());
  expect(shown).toMatch(
    /State: +degraded: 2 of 3 members answer\nLast contact: +within the minute\nProblem: +m2 is unreachable; check/,
  );
  expect(shown).toMatch(
    /^<i>m4 +4 +member +answers,unchecked +3\.5\.21 +- +\S+ +http:\/\/10\.0\.0\.4:4001$/m,
  );
});

test.for(["open", "dns"] as const)(
  "the page's health check includes a voter that has not started or is down, but not another cluster: %s token",
  async (kind) => {
    const cluster = await (await open()).found("a", kind);
    const readCommands = async () =>
      [...(await cluster.page()).matchAll(/ENDPOINTS=(\S+) \\\s+etcdctl (\w+)/g)].map(
        ([, urls = "", verb]) => `${verb} ${urls.replaceAll("http://10.0.0.", "")}`,
      );
    const members = [createMember(1), createMember(2), createMember(3, { clientUrls: [] })];
    await cluster.see([1, 2], { members });
    expect(await readCommands()).toEqual(["endpoint 1:4001,2:4001,3:2379", "put 1:4001,2:4001"]);
    await cluster.see();
    await cluster.see([1, 2]);
    expect(await readCommands()).toEqual(["endpoint 1:4001,2:4001,3:4001", "put 1:4001,2:4001"]);
    await cluster.see([1, 2], { strangers: [3] });
    expect(await readCommands()).toEqual(["endpoint 1:4001,2:4001", "put 1:4001,2:4001"]);
  },
);

test.for(["open", "dns"] as const)("the page of a destroyed cluster is not green: %s token", async (kind) => {
  const { found, clock } = await open();
  const cluster = await found("a", kind);
  expect(await cluster.page()).toMatch(/verdict neutral.*has not seen this cluster.*quorate token sync/s);
  await cluster.see();
  expect(await cluster.page()).toContain("verdict good");
  await cluster.see([1]);
  expect(await cluster.page()).toMatch(/lost its majority.*1 of 3 members answers/s);
  await cluster.see([]);
  clock.now += 2 * HOUR_MS;
  const page = await cluster.page();
  expect(page).toMatch(
    /verdict bad.*The cluster is silent.*No member answers\. Last contact: .*2 hours ago/s,
  );
  expect(page.match(/>Down</g)).toHaveLength(3);
  expect((await cluster.details()).summary).toBe("silent: no member answers");
});

test("the last contact is only now while the service itself looks", async () => {
  const { run, clock, follower } = await open();
  const [watched, synced] = [await run("watched"), await run("synced", FOUNDERS, { sync: "own" })];
  const readContacts = async () =>
    (await Promise.all([watched.details(), synced.details()])).map(({ running }) => running?.contact);
  expect(await readContacts()).toEqual(["within the minute", "within the hour"]);
  follower.mayLook = false;
  expect(await readContacts()).toEqual([undefined, "within the hour"]);
  clock.now += 4 * HOUR_MS;
  expect(await readContacts()).toEqual([undefined, undefined]);
  expect(await synced.page()).toMatch(/The cluster is unobserved.*4 hours ago.*last sync was hours ago/s);
  expect(formatTokenDetails(await synced.details())).toMatch(/Unobserved: +the last sync/);
});

test("the API and the console list each cluster's state, and filter by it", async () => {
  const { run, found, createToken, ask, listInConsole, clock, read } = await open();
  await createToken("?label=waiting");
  await found("unobserved");
  await run("healthy");
  await run("degraded", [1, 2]);
  await run("silent", []);
  const superseded = await run("superseded", FOUNDERS, { clusterId: 7n, isClaimed: true });
  expect(await superseded.page()).not.toContain("put greeting");
  const list = async (state: string) => (await ask<TokenList>(`tokens?state=${state}`)).tokens;
  for (const state of ["waiting", "unobserved", "healthy", "degraded", "silent", "superseded"]) {
    expect((await list(state)).map(({ label }) => label)).toEqual([state]);
    expect(await listInConsole(state)).toEqual([state]);
  }
  const table = formatTokenList(await list("complete"), clock.now);
  expect(table.split("\n")).toHaveLength(6);
  expect(table).toMatch(/degraded +2\/3 +3\.5\.21 +within the minute .* m3 is unreachable$/m);
  expect(table).toMatch(/silent +0\/3 +3\.5\.21 +3m ago .* no member answers$/m);
  expect(await read("/admin/list?filter=degraded")).toMatch(
    /m3 is unreachable.*3 members.*etcd 3\.5\.21.*<td>within the minute</,
  );
});

test("the console and the metrics agree on what needs attention, and a cluster that is gone stops after a day", async () => {
  const { run, put, clock, listInConsole, listFaults } = await open();
  const mended = await run("mended");
  expect((await put(`${mended.path}/1`, "m9=http://10.0.0.9:2380")).ok).toBe(false);
  await expect.poll(async () => (await mended.details()).refusals).toHaveLength(1);
  await run("down", [1, 2]);
  await run("stranger", [1, 2], { strangers: [3] });
  await run("minority", [1]);
  await run("gone", []);
  expect(await listInConsole("attention")).toEqual(["minority", "stranger", "down", "gone"]);
  expect(await listFaults()).toEqual(['lost_majority"} 1', 'silent"} 1', 'stranger"} 1', 'member_down"} 1']);

  clock.now += 25 * HOUR_MS;
  await mended.see();
  expect(await listInConsole("attention")).toEqual(["minority", "stranger", "down"]);
  expect(await listFaults()).toEqual(['lost_majority"} 1', 'unobserved"} 2']);
});

test.for(["open", "dns"] as const)(
  "a voter that has never started counts as down: %s token",
  async (kind) => {
    const { found, clock, listInConsole, listFaults } = await open();
    const cluster = await found("a", kind);
    const withThird = (more: Partial<Member>) => ({
      members: [createMember(1), createMember(2), createMember(3, { clientUrls: [], ...more })],
    });
    const list = async () => formatTokenList([await cluster.details()], clock.now);
    await cluster.see([1, 2], withThird({}));
    expect(await list()).toMatch(/degraded +2\/3 .* m3 has never started at /);
    expect(formatTokenDetails(await cluster.details())).toMatch(
      /Problem: +m3 has never started at .*; start/,
    );
    expect([await listInConsole("attention"), await listFaults()]).toEqual([["a"], ['member_down"} 1']]);

    // After `etcdctl member add`, a member has no name until it starts.
    await cluster.see([1, 2], withThird({ name: "" }));
    expect(await list()).toMatch(/ 3 has never started at http:\/\/10\.0\.0\.3:2380,/);
    await cluster.see([1], withThird({ name: "" }));
    expect((await cluster.details()).problems).toEqual([
      "the cluster has no quorum: m2 is unreachable",
      expect.stringContaining("3 has never started"),
    ]);
    await cluster.see([1, 2], withThird({ name: "", isLearner: true }));
    expect(await list()).toMatch(/healthy +2\/2 .* -$/);
  },
);

test("a cluster that was never seen has no count of answers, and a stranger comes before a rejection", async () => {
  const { found, put, clock, read } = await open();
  const cluster = await found("a");
  const list = async () => formatTokenList([await cluster.details()], clock.now);
  await cluster.see([], { strangers: [3] });
  expect(await list()).toMatch(/unobserved +3 .* another cluster answers at the address of m3$/);
  expect(await read("/admin/")).toContain("another cluster answers at the address of m3");
  await put(`${cluster.path}/1`, "m9=http://10.0.0.9:2380");
  await expect.poll(async () => (await cluster.details()).refusals).toHaveLength(1);
  expect(await list()).toMatch(/ another cluster answers at the address of m3$/);
  expect(await read("/admin/list?filter=attention")).toContain("address of m3");
});

test("the leader, an alarm, the databases and a failing member are shown, and the alarm is the worst fault", async () => {
  const { run, listFaults, listTargets, listInConsole } = await open();
  const alarms = [{ member: "2", type: "NOSPACE" }];
  const cluster = await run("a", FOUNDERS, answerStatus({ 1: { alarms }, 2: { alarms }, 3: LEADERLESS }));
  const details = await cluster.details();
  expect(details.observed?.members).toMatchObject([
    { condition: "answers", leader: true, checked: true, db_bytes: 2_000_000 },
    { condition: "answers", alarms: ["NOSPACE"] },
    { condition: "failing" },
  ]);
  expect(formatTokenDetails(details)).toMatch(
    /degraded: 2 of 3.*Problem: +the database is full: m2 .*Problem: +m3 is running, but not serving.*m1 +1 +leader +answers +3\.5\.21 +2\.0 MB.*answers,NOSPACE/s,
  );
  const page = await cluster.page();
  expect(page).toMatch(
    /verdict bad.*database is full.*2\.0 MB database.*>Leader<.*>NOSPACE<.*>Not serving</s,
  );
  expect(page).toMatch(/ENDPOINTS=\S+10\.0\.0\.3:4001 \\\s+etcdctl endpoint/);
  expect([await listFaults(), await listInConsole("attention")]).toEqual([['alarm"} 1'], ["a"]]);
  expect(await listTargets()).toHaveLength(3);

  await cluster.see(FOUNDERS, answerStatus({ 1: {}, 2: {}, 3: LEADERLESS }));
  expect(await listFaults()).toEqual(['member_down"} 1']);
  await cluster.see(FOUNDERS, answerStatus({ 1: {}, 2: {} }));
  expect(await listFaults()).toEqual([]);
  expect(formatTokenDetails(await cluster.details())).toMatch(/m3 +3 +member +answers,unchecked/);
});

test("members that answer without a leader have lost their majority, and no purge takes their token", async () => {
  const { run, listFaults, listTargets, ask, clock } = await open();
  const cluster = await run("a", FOUNDERS, answerStatus({ 1: LEADERLESS, 2: LEADERLESS, 3: LEADERLESS }));
  clock.now += 48 * HOUR_MS;
  expect(await cluster.details()).toMatchObject({
    summary: "silent: 3 of 3 members answer, but none serves",
    problem: "the cluster has no quorum: m1, m2, m3 have no leader",
  });
  expect([await listFaults(), (await listTargets()).length]).toEqual([['lost_majority"} 1'], 3]);
  for (const filter of ["silent-for=1h&include-protected=true", "older-than=1h"])
    await ask(`storage/purge?confirm=true&${filter}`, "POST");
  expect((await ask<TokenList>("tokens")).tokens).toHaveLength(1);
});

test("a member that the service has never reached may complete a majority, so nobody is paged", async () => {
  const { found, listFaults } = await open();
  const cluster = await found("a");
  await cluster.see([1, 2]);
  await cluster.see([1]);
  expect(await cluster.details()).toMatchObject({
    summary: "degraded: 1 of 3 members answers",
    problem: "cannot tell whether the cluster has a quorum: m3 has not answered",
  });
  expect(await listFaults()).toEqual(['member_down"} 1']);
});

test("a cluster that nobody sees any more needs attention, and keeps its targets and its token for a week", async () => {
  const { run, found, discovery, ask, clock, listFaults, listTargets, listInConsole } = await open();
  await found("never-seen");
  await run("synced", FOUNDERS, { sync: "own" });
  await run("stale");
  await run("locked", [], { locked: FOUNDERS.map((n) => `http://10.0.0.${n}:2380`) });
  const frozen = await run("frozen");
  await discovery.edits.setSettings(frozen.token, { follow: false }, { from: "127.0.0.1" });
  expect(await listFaults()).toEqual(['unobserved"} 2']);
  clock.now += 4 * HOUR_MS;
  expect(await listFaults()).toEqual(['sync_stopped"} 1', 'unobserved"} 3']);
  expect(await listTargets()).toHaveLength(12);
  await ask("storage/purge?confirm=true&older-than=1h", "POST");
  expect(await listInConsole("attention")).toEqual(["frozen", "locked", "stale", "synced"]);
  expect((await ask<TokenList>("tokens?label=synced")).tokens[0]?.problem).toMatch(/^no sync has seen/);
  clock.now += 7 * 24 * HOUR_MS;
  expect([await listFaults(), await listTargets()]).toEqual([[], []]);
});

test("a service that restarts with --follow off calls no cluster healthy, and pages for none", async () => {
  const { run, discovery, follower, listFaults, listTargets, ask } = await open();
  await run("healthy");
  await run("minority", [1]);
  follower.mayLook = false;
  discovery.observed.start(undefined);
  await expect.poll(listFaults).toEqual(['unobserved"} 2']);
  expect((await ask<TokenList>("tokens?state=unobserved")).tokens).toHaveLength(2);
  expect(await listTargets()).toHaveLength(6);
});

test("Prometheus' targets keep a member on the other scheme", async () => {
  const { run, listTargets } = await open();
  const members = [
    createMember(1),
    createMember(2),
    createMember(3, { clientUrls: ["https://10.0.0.3:4001"] }),
  ];
  const cluster = await run("a", FOUNDERS, { members });
  expect((await cluster.details()).client_endpoints).toHaveLength(2);
  expect(await listTargets()).toHaveLength(3);
});

test("the console confirms the offered cluster and no other, looks at once, and logs it", async () => {
  const { run, app, cookie, read, follower, clock, logged, listFaults } = await open();
  const restore = { clusterId: 0xc2n, members: FOUNDERS.map((n) => createMember(n, { name: `r${n}` })) };
  const cluster = await run("a", FOUNDERS, restore);
  clock.now += 48 * HOUR_MS;
  expect(await listFaults()).toEqual(['unconfirmed"} 1']);
  expect((await cluster.details()).observed?.offered_cluster_id).toBe("c2");
  const [id] = /(?<=token\?id=)\w+/.exec(await read("/admin/list?filter=attention")) ?? [];
  expect(await read(`/admin/token?id=${id}`)).toContain(`admin/confirm?id=${id}&amp;cluster=c2`);
  expect(await read(`/admin/confirm?id=${id}&cluster=c2`)).toMatch(/<code>c2<.*<code>194<.*Confirm cluster/s);
  follower.lookNow = () => cluster.see(FOUNDERS, restore);
  const confirm = async (clusterId: string, origin = ORIGIN) => {
    const init = {
      method: "POST",
      headers: { cookie, origin },
      body: new URLSearchParams({ cluster: clusterId }),
    };
    const response = await app.request(`${ORIGIN}/admin/confirm?id=${id}`, init);
    return response.status === 303
      ? read(`/admin/token?${response.headers.get("location")?.split("?")[1]}`)
      : response.status;
  };
  expect(await confirm("c2", "http://other.test")).toBe(403);
  expect(await confirm("c3")).toContain("Is this your cluster");
  for (const _ of [1, 2]) expect(await confirm("c2")).toContain("The client records now follow it");
  expect(await cluster.details()).toMatchObject({ cluster_id: "c2", running: { state: "healthy" } });
  expect(await listFaults()).toEqual([]);
  expect(logged.filter((line) => /cluster (confirmed|adopted)/.test(line))).toEqual([
    expect.stringMatching(/cluster confirmed.*ops.*c2/),
  ]);

  await cluster.see(FOUNDERS, { ...restore, clusterId: 0xc4n });
  expect(logged).toContainEqual(
    expect.stringMatching(/cluster adopted.*"cluster-id":"c4","old-cluster-id":"c2"/),
  );
});

test("a purge by silence only takes the clusters that were seen to be silent for that long", async () => {
  const { run, found, ask, clock, follower } = await open();
  await (await found("never-seen")).see([]);
  await run("stale");
  await run("locked", [], { locked: FOUNDERS.map((n) => `http://10.0.0.${n}:2380`) });
  await run("minority", [1]);
  await run("gone", []);
  await run("synced", [], { sync: "own" });
  const [back, noticedLate] = [await run("back", []), await run("noticed-late")];
  clock.now += 49 * HOUR_MS;
  await back.see();
  await noticedLate.see([]);
  const purge = async (query: string) => {
    const before = await listLabels();
    await ask<PurgeResult>(`storage/purge?confirm=true&${query}`, "POST");
    const after = await listLabels();
    return before.filter((label) => !after.includes(label));
  };
  const listLabels = async () => (await ask<TokenList>("tokens")).tokens.map(({ label }) => label);
  expect(await purge("silent-for=3d")).toEqual([]);
  follower.mayLook = false;
  expect(await purge("silent-for=2d")).toEqual(["synced"]);
  follower.mayLook = true;
  expect(await purge("silent-for=2d")).toEqual(["gone"]);
});

test("a purge by silence keeps a cluster that comes back after its token was read", async () => {
  const { run, registry, ask, clock } = await open();
  const cluster = await run("back", []);
  clock.now += HOUR_MS;
  const scan = registry.scan.bind(registry);
  registry.scan = async (cursor) => {
    const page = await scan(cursor);
    await cluster.see();
    return page;
  };
  expect(await ask("storage/purge?confirm=true&silent-for=1m", "POST")).toEqual({ networks: [] });
  expect((await cluster.details()).running?.state).toBe("healthy");
});

test("a purge by silence looks once more before it deletes, but not for a preview", async () => {
  const { run, ask, clock, follower } = await open();
  const [back] = [await run("back", []), await run("gone", [])];
  clock.now += 200 * HOUR_MS;
  const looked: Token[] = [];
  follower.lookNow = (token) => (looked.push(token) && token === back.token ? back.see() : Promise.resolve());
  await ask("storage/purge?silent-for=7d", "POST");
  expect(looked).toEqual([]);
  await ask("storage/purge?confirm=true&silent-for=7d", "POST");
  expect((await ask<TokenList>("tokens")).tokens.map(({ label }) => label)).toEqual(["back"]);
});

test("a purge by age keeps the clusters that are seen running, unless it includes protected tokens", async () => {
  const { run, found, ask, clock } = await open();
  await Promise.all([run("healthy"), found("never-seen")]);
  await run("degraded", [1, 2]);
  await run("gone", []);
  clock.now += 5 * MINUTE_MS;
  const purge = async (more = "") => {
    await ask(`storage/purge?confirm=true&older-than=1m${more}`, "POST");
    return (await ask<TokenList>("tokens")).tokens.map(({ label }) => label ?? "").toSorted();
  };
  expect(await purge()).toEqual(["degraded", "healthy"]);
  expect(await purge("&include-protected=true")).toEqual([]);
});

test("Prometheus' targets keep a learner and a member that is down, but no stranger, and need the admin key", async () => {
  const { run, found, app, ask, clock, listTargets } = await open();
  await found("unobserved");
  const learner = createMember(4, { isLearner: true, clientUrls: ["https://10.0.0.4:4001"] });
  const members = [
    ...FOUNDERS.map((n) => createMember(n)),
    learner,
    createMember(5, { name: "", clientUrls: [], isLearner: true }),
  ];
  const cluster = await run("shop", [1, 2, 4], { members });
  const all = [1, 2, 3, 4].map((n) => `m${n} 10.0.0.${n}:4001`);
  expect(await listTargets()).toEqual(all);
  const groups = await ask<TargetGroup[]>("targets");
  expect(groups.at(-1)?.labels).toMatchObject({
    __scheme__: "https",
    token_hash: hashToken(cluster.token),
    token_label: "shop",
    __meta_quorate_role: "learner",
  });
  expect(JSON.stringify(groups)).not.toContain(cluster.token);
  expect((await app.request("/admin/targets")).status).toBe(401);

  await cluster.see([1, 2, 4], { members, strangers: [3] });
  expect(await listTargets()).toEqual(all.toSpliced(2, 1));
  await cluster.see([]);
  expect(await listTargets()).toEqual(all.toSpliced(2, 1));
  clock.now += 25 * HOUR_MS;
  expect(await listTargets()).toEqual([]);
});

test("the search for Prometheus' targets ends when the client has gone", async () => {
  const { run, app, services } = await open();
  for (const label of ["a", "b"]) await run(label, FOUNDERS);
  const client = new AbortController();
  const findLive = vi
    .spyOn(services.discovery.tokens, "findLive")
    .mockImplementation(() => Promise.resolve(void client.abort()));
  const headers = { authorization: `Bearer ${ADMIN_KEY}` };
  await app.request("/admin/targets", { headers, signal: client.signal });
  expect(findLive).toHaveBeenCalledOnce();
});

test("a signed token's cluster is listed by its state, and among Prometheus' targets unless a stranger created it", async () => {
  const { app, clock, listTargets, ask, services } = await open();
  const key = new TokenKey();
  for (const message of [descriptor(clock.now), reportWithHealth(clock.now, 1)])
    await app.request(`/${key.token}?signed`, {
      method: "POST",
      body: JSON.stringify(await signFor(services.discovery, key, message, services.urls.publicUrl)),
    });
  expect((await ask<TokenList>("tokens?state=healthy")).tokens).toMatchObject([{ running: { size: 3 } }]);
  expect(await listTargets()).toEqual(FOUNDERS.map((n) => `m${n} 10.0.0.${n}:4001`));
  Object.assign(services.options, { publicHost: "discovery.example.com" });
  expect(await listTargets()).toEqual([]);
});
