/** Reporters against a service that the test controls, with time that passes only in their sleeps. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { adoptCluster } from "#agent/token/adopt-cluster.ts";
import { reportCluster } from "#agent/token/report-cluster.ts";
import { REPORT_FILE, reportMemory } from "#agent/token/report-memory.ts";
import { keepReporting } from "#agent/upkeep/keep-reporting.ts";
import { resizeToken } from "#client/signed/manage-token.ts";
import type { ClusterView } from "#client/signed/next-report.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";
import { temporaryFolder } from "#test/support/temporary-folder.ts";
import { FakeService } from "./fake-service.ts";

function viewOf(ids: string, isLeader = true, clusterId = "c1"): ClusterView {
  const members = Array.from(ids, (id) => ({
    id,
    name: id,
    peerUrls: [`http://${id}:2380`],
    clientUrls: [],
    isLearner: false,
  }));
  return { clusterId, members, isLeader };
}

function adopt(token: FakeService, view: ClusterView, supersedes = false): Promise<unknown> {
  return adoptCluster({ token, readCluster: () => Promise.resolve(view) }, { supersedes, label: "team-a" });
}

/** Starts a reporter for a token of the cluster "abc", and lets it finish its first round. */
async function start(isLeader = true, given?: FakeService, directory?: string) {
  const token = given ?? new FakeService();
  if (given === undefined) await adopt(token, viewOf("abc"));
  const lines: string[] = [];
  const reportLines: string[] = [];
  let asleep = Promise.withResolvers<{ ms: number; wake: () => void }>();
  const member = {
    token,
    lines,
    reportLines,
    date: Date.now,
    view: viewOf("abc", isLeader) as ClusterView | Error,
    memory: reportMemory(token.key.token, directory),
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

const namesIn = ({ report }: FakeService) => report?.members.map(({ name }) => name).join("");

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
  member.view = viewOf("abd");
  await member.pass(60);
  expect(member.reportLines).toHaveLength(1);
});

test("the leader reports a change at once, and a follower only if the token stays stale", async () => {
  const leader = await start();
  const follower = await start(false, leader.token);
  leader.view = viewOf("abd");
  follower.view = viewOf("abd", false);
  await follower.pass(2);
  expect(namesIn(leader.token)).toBe("abc");
  await leader.pass(2);
  await follower.pass(60);
  expect(leader.token.accepted).toMatchObject([{ sequence: 1 }, { sequence: 2 }]);
  follower.view = viewOf("abe", false);
  await follower.pass(10);
  expect(namesIn(leader.token)).toBe("abe");
});

test("a restarted member restores a lost token with its size, label and generation", async () => {
  const directory = temporaryFolder();
  const { token, pass } = await start(false, undefined, directory);
  await adopt(token, viewOf("abc"), true);
  await resizeToken(token, 5);
  await pass(20);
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
    deceived.view = viewOf(ids);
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
  await expect(adopt(token, viewOf("d", true, "c2"))).rejects.toThrow("add --yes");
  await adopt(token, viewOf("d", true, "c2"), true);
  expect(token.report).toMatchObject({ clusterId: "c2", generation: 2, size: 3 });
  for (const shown of [token.report, old, undefined]) {
    token.report = shown;
    await pass(60);
  }
  expect(token.accepted).toHaveLength(2);
  expect(lines).toEqual([expect.stringContaining("the token follows cluster c2")]);
});

test("a deleted token stays deleted after the service has forgotten it and the member has restarted", async () => {
  const directory = temporaryFolder();
  const before = await start(true, undefined, directory);
  const { token } = before;
  token.failure = new RefusedError("token_retired", "deleted");
  await before.pass(20);
  token.failure = undefined;
  token.report = undefined;
  const member = await start(true, token, directory);
  const { pass } = member;
  await Promise.all([before.pass(120), pass(120)]);
  expect(token.report).toBeUndefined();
  await adopt(token, viewOf("abc"));
  member.view = viewOf("abd");
  await pass(2);
  expect(namesIn(token)).toBe("abd");
});

test("a service that needs a key for a lost token is explained once, with the command that repairs it", async () => {
  const { token, pass, lines } = await start();
  token.report = undefined;
  token.postFailure = new RefusedError("key_required", "401");
  await pass(300);
  expect(lines).toEqual([
    expect.stringMatching(/quorate adopt --discovery .* --access-key-file FILE --label team-a`/),
  ]);
});

test("a change during an outage is reported afterwards, and only a lasting outage is logged, once", async () => {
  const member = await start();
  const { token, pass, lines } = member;
  member.view = new EnvironmentError("cluster_unavailable", "no leader");
  await pass(4);
  member.view = viewOf("abc");
  await pass(20);
  expect(lines).toEqual([]);
  token.failure = new EnvironmentError("unreachable", "down");
  member.view = viewOf("abd");
  await pass(300);
  token.failure = undefined;
  await pass(6);
  expect(namesIn(token)).toBe("abd");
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
  member.view = viewOf("abd");
  await pass(2);
  Object.assign(token, { postFailure: undefined, reads: 0 });
  member.view = viewOf("abe");
  await pass(56);
  expect(token.reads).toBe(0);
  await pass(4);
  expect(namesIn(token)).toBe("abe");
});

test("a reporter that loses against another reads the members again", async () => {
  const { token, memory } = await start();
  const views = [viewOf("abd"), viewOf("abe")];
  const readCluster = async () => {
    if (views.length === 2) await adopt(token, viewOf("abe"));
    return views.shift() ?? viewOf("");
  };
  expect(await reportCluster({ token, memory, readCluster, date: Date.now })).toBe("current");
  expect(namesIn(token)).toBe("abe");
});

test("a damaged or unwritable report file does not stop the reports", async () => {
  const directory = temporaryFolder();
  writeFileSync(join(directory, REPORT_FILE), "{");
  expect((await start(true, undefined, directory)).lines).toEqual([]);
  const member = await start(true, undefined, join(directory, REPORT_FILE));
  member.view = viewOf("abd");
  await member.pass(10);
  expect(namesIn(member.token)).toBe("abd");
  expect(member.lines[0]).toContain("cannot keep the token's report");
});

test("the report memory creates its folder, unless it is read-only", async () => {
  const { token } = await start();
  const folder = join(temporaryFolder(), "agent");
  const openReadOnly = () => reportMemory(token.key.token, folder, { isReadOnly: true });
  openReadOnly().keep(token.report);
  expect(existsSync(folder)).toBe(false);
  reportMemory(token.key.token, folder).keep(token.report);
  expect(openReadOnly().report).toEqual(token.report);
});
