/** Reporters against a service that the test controls, with time that passes only in their sleeps. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { adoptCluster } from "#agent/token/adopt-cluster.ts";
import { reportCluster } from "#agent/token/report-cluster.ts";
import { openReportMemory, REPORT_FILE } from "#agent/token/report-memory.ts";
import { keepReporting } from "#agent/upkeep/keep-reporting.ts";
import { resizeToken } from "#discovery-api/client/signed/manage-token.ts";
import type { ReportFacts } from "#discovery-api/client/signed/next-report.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { FakeService } from "./fake-service.ts";

function makeView(ids: string, isLeader = true, clusterId = "c1"): ReportFacts {
  const members = Array.from(ids, (id) => ({
    id,
    name: id,
    peerUrls: [`http://${id}:2380`],
    clientUrls: [],
    isLearner: false,
  }));
  return { clusterId, members, isLeader };
}

function adopt(token: FakeService, view: ReportFacts, supersedes = false): Promise<unknown> {
  return adoptCluster({ token, readCluster: () => Promise.resolve(view) }, { supersedes, label: "team-a" });
}

/** Starts a reporter for a token of the cluster "abc", and lets it finish its first round. */
async function start(isLeader = true, given?: FakeService, directory?: string) {
  const token = given ?? new FakeService();
  if (given === undefined) await adopt(token, makeView("abc"));
  const lines: string[] = [];
  const reportLines: string[] = [];
  let asleep = Promise.withResolvers<{ ms: number; wake: () => void }>();
  const member = {
    token,
    lines,
    reportLines,
    date: Date.now,
    view: makeView("abc", isLeader) as ReportFacts | Error,
    memory: openReportMemory(token.key.token, directory),
    readCluster: () =>
      member.view instanceof Error ? Promise.reject(member.view) : Promise.resolve(member.view),
    pass: async (seconds: number) => {
      for (let left = seconds * 1000; left > 0; await asleep.promise) {
        const { ms, wake } = await asleep.promise;
        asleep = Promise.withResolvers();
        left -= ms;
        wake();
      }
    },
  };
  const sleep = (ms: number) => new Promise<void>((wake) => asleep.resolve({ ms, wake }));
  keepReporting(
    member,
    sleep,
    createLogger("info", (line) => (line.includes("reported the members") ? reportLines : lines).push(line)),
  ).catch((error: unknown) => asleep.reject(error));
  await asleep.promise;
  return member;
}

const joinReportedNames = ({ report }: FakeService) => report?.members.map(({ name }) => name).join("");

test("a quiet cluster only reads its token, until the service asks for a report", async () => {
  const { token, pass } = await start();
  await pass(600);
  expect(token.accepted).toHaveLength(1);
  expect(token.reads).toBeLessThan(35);
  token.isReportDue = true;
  await pass(20);
  expect(token.accepted).toHaveLength(2);
});

test("a member logs each report that it sends, and no check that finds the token current", async () => {
  const member = await start();
  member.view = makeView("abd");
  await member.pass(60);
  expect(member.reportLines).toHaveLength(1);
});

test("the leader reports a change at once, and a follower only if the token stays stale", async () => {
  const leader = await start();
  const follower = await start(false, leader.token);
  leader.view = makeView("abd");
  follower.view = makeView("abd", false);
  await follower.pass(2);
  expect(joinReportedNames(leader.token)).toBe("abc");
  await leader.pass(2);
  await follower.pass(60);
  expect(leader.token.accepted).toMatchObject([{ sequence: 1 }, { sequence: 2 }]);
  follower.view = makeView("abe", false);
  await follower.pass(10);
  expect(joinReportedNames(leader.token)).toBe("abe");
});

test("a restarted member restores a lost token with its size, label and generation", async () => {
  const directory = createTemporaryFolder();
  const { token, pass, memory } = await start(false, undefined, directory);
  await adopt(token, makeView("abc"), true);
  await resizeToken(token, 5);
  await pass(20);
  // This changes nothing, and only waits for the write.
  await memory.keep(memory.report);
  token.report = undefined;
  await (await start(false, token, directory)).pass(10);
  expect(token.report).toMatchObject({ size: 5, label: "team-a", generation: 2, sequence: 3 });
});

test("a replayed report does not undo a resize, even if another member has been made to overtake it", async () => {
  const informed = await start();
  const deceived = await start(true, informed.token);
  const { token } = informed;
  const old = token.report;
  await resizeToken(token, 5);
  await informed.pass(20);
  token.report = old;
  for (const ids of ["abd", "abe", "abc"]) {
    deceived.view = makeView(ids);
    await deceived.pass(2);
  }
  expect(token.report).toMatchObject({ size: 3, sequence: 4 });
  await informed.pass(20);
  await deceived.pass(20);
  expect(token.report).toMatchObject({ size: 5, sequence: 5 });
  expect(deceived.memory.report?.size).toBe(5);
});

test("a superseded cluster says so once, and stays silent if the service replays or loses the token", async () => {
  const { token, pass, lines } = await start();
  const old = token.report;
  await expect(adopt(token, makeView("d", true, "c2"))).rejects.toThrow("add --yes");
  await adopt(token, makeView("d", true, "c2"), true);
  expect(token.report).toMatchObject({ clusterId: "c2", generation: 2, size: 3 });
  for (const shown of [token.report, old, undefined]) {
    token.report = shown;
    await pass(60);
  }
  expect(token.accepted).toHaveLength(2);
  expect(lines).toEqual([expect.stringContaining("the token follows cluster c2")]);
});

test("a deleted token stays deleted after the service has forgotten it and the member has restarted", async () => {
  const directory = createTemporaryFolder();
  const before = await start(true, undefined, directory);
  const { token } = before;
  token.failure = new RefusedError("token_deleted", "deleted");
  await before.pass(20);
  expect(before.memory.isDeleted).toBe(true);
  await before.memory.keep("deleted");
  token.failure = undefined;
  token.report = undefined;
  const member = await start(true, token, directory);
  const { pass } = member;
  await Promise.all([before.pass(120), pass(120)]);
  expect(token.report).toBeUndefined();
  await adopt(token, makeView("abc"));
  member.view = makeView("abd");
  await pass(2);
  expect(joinReportedNames(token)).toBe("abd");
});

test("a service that needs a key for a lost token is explained once, with the command that repairs it", async () => {
  const { token, pass, lines } = await start();
  token.report = undefined;
  token.postFailure = new RefusedError("key_required", "401");
  await pass(300);
  expect(lines).toEqual([
    expect.stringMatching(/quorate adopt --join-url .* --access-key-file FILE --label team-a`/),
  ]);
});

test("a change during an outage is reported afterwards, and only a lasting outage is logged, once", async () => {
  const member = await start();
  const { token, pass, lines } = member;
  member.view = new EnvironmentError("cluster_unavailable", "no leader");
  await pass(4);
  member.view = makeView("abc");
  await pass(20);
  expect(lines).toEqual([]);
  token.failure = new EnvironmentError("unreachable", "down");
  member.view = makeView("abd");
  await pass(300);
  token.failure = undefined;
  await pass(6);
  expect(joinReportedNames(token)).toBe("abd");
  expect(lines).toEqual([
    expect.stringContaining("cannot report"),
    expect.stringContaining("current members"),
  ]);
});

test("a reporter waits for the service's Retry-After, and then reports the latest members", async () => {
  const member = await start();
  const { token, pass } = member;
  Object.assign(token, {
    postFailure: new EnvironmentError("service_unavailable", "429"),
    retryAfterMs: 60_000,
  });
  member.view = makeView("abd");
  await pass(2);
  Object.assign(token, { postFailure: undefined, reads: 0 });
  member.view = makeView("abe");
  await pass(56);
  expect(token.reads).toBe(0);
  await pass(4);
  expect(joinReportedNames(token)).toBe("abe");
});

test("a reporter that loses against another reads the members again", async () => {
  const { token, memory } = await start();
  const views = [makeView("abd"), makeView("abe")];
  const readCluster = async () => {
    if (views.length === 2) await adopt(token, makeView("abe"));
    return views.shift() ?? makeView("");
  };
  expect(await reportCluster({ token, memory, readCluster, date: Date.now })).toBe("current");
  expect(joinReportedNames(token)).toBe("abe");
});

test.for(["members", "health"])(
  "a reporter starts again if its machine learns of a newer report while it reads the %s",
  async (step) => {
    const { token, memory } = await start();
    const old = token.report;
    let view = makeView("abd");
    const overtake = async (current: string): Promise<void> => {
      if (current !== step || token.accepted.length > 1) return;
      view = makeView("abe");
      await adopt(token, view);
      await memory.keep((await token.read()).report);
      // A service that has gone back to an older report does not reject the outdated one.
      if (step === "health") token.report = old;
    };
    const readCluster = async () => {
      const read = view;
      await overtake("members");
      return read;
    };
    const watch = {
      observe: () => overtake("health"),
      hasNews: () => false,
      collectFindings: () => Promise.resolve({}),
    };
    await reportCluster({ token, memory, readCluster, watch, date: Date.now });
    expect(joinReportedNames(token)).toBe("abe");
  },
);

test("a damaged or unwritable report file does not stop the reports", async () => {
  const directory = createTemporaryFolder();
  writeFileSync(join(directory, REPORT_FILE), "{");
  expect((await start(true, undefined, directory)).lines).toEqual([]);
  const member = await start(true, undefined, join(directory, REPORT_FILE));
  member.view = makeView("abd");
  await member.pass(10);
  expect(joinReportedNames(member.token)).toBe("abd");
});

test("the report memory creates its folder, unless it is read-only", async () => {
  const { token } = await start();
  const folder = join(createTemporaryFolder(), "agent");
  const openReadOnly = () => openReportMemory(token.key.token, folder, { isReadOnly: true });
  await openReadOnly().keep(token.report);
  expect(existsSync(folder)).toBe(false);
  await openReportMemory(token.key.token, folder).keep(token.report);
  expect(openReadOnly().report).toEqual(token.report);
});
