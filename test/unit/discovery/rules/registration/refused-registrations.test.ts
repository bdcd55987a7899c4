import { expect, onTestFinished, test } from "vitest";
import {
  listOpenRefusals,
  toRefusedRegistration,
  withRefusal,
} from "#discovery/rules/registration/refused-registrations.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { RefusedError } from "#lib/errors.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { openTestRegistry } from "#test/support/test-store.ts";
import { fakeConnection, readRejection } from "#test/unit/discovery/http/harness.ts";
import { openServer } from "#test/unit/discovery/http/socket.ts";
import {
  awaitRejection,
  NOW,
  newCluster,
  newCompleteCluster,
  request,
  withRegistrations,
} from "#test/unit/discovery/support/make.ts";
import { V3TestClient } from "#test/unit/discovery/v3/client.ts";

test("the status lists rejected registrations of both protocols", async () => {
  const { app, url, createToken, put, clock } = await openServer();
  const path = await createToken();
  await put(`${path}/a1`, "a=http://10.0.0.1:2380");
  const { cause } = await readRejection(
    put(`${path}/a2`, "a=http://10.0.0.2:2380", fakeConnection("10.0.0.2")),
  );
  await expect(new V3TestClient(url).put(`/_etcd/registry${path}/members/a3`, "oops")).rejects.toThrow(
    "oops",
  );
  const time = new Date(clock.now).toISOString();
  expect(((await (await app.request(`${path}?status`)).json()) as TokenStatus).refusals).toEqual([
    { time, name: "a", address: "10.0.0.2", reason: cause },
    { time, name: "", address: "127.0.0.1", reason: expect.stringContaining('has no "="') },
  ]);
});

test("a flood of refusals causes few writes, and the last ten survive a restart", async () => {
  const folder = createTemporaryFolder();
  const open = async () => {
    const discovery = await createDiscovery({
      registry: await openTestRegistry(folder),
      now: () => NOW,
      monotonicNow: () => 0,
    });
    onTestFinished(() => discovery.close());
    return discovery;
  };
  const first = await open();
  const { token } = await first.create({ size: 3 });
  let writes = 0;
  first.tokens.onChange(() => writes++);
  const registerInvalid = (n: number) =>
    awaitRejection(first.register(request(1, { token, value: `m${n}=${"x".repeat(900)}` })));
  for (let n = 0; n < 5; n++) await registerInvalid(0);
  expect(writes).toBe(1);
  for (let n = 0; n < 300; n++) await registerInvalid(n);
  expect(writes).toBeLessThan(200);
  await first.close();
  const refusals = Array.from({ length: 10 }, (_, at) => ({ name: `m${290 + at}` }));
  expect(await (await open()).tokens.find(token)).toMatchObject({ cluster: { refusals } });
});

test("a recorded refusal has long text truncated and control characters replaced", () => {
  const hostile = request(1, { value: `\u001b${"n".repeat(9000)}=x` });
  expect([
    toRefusedRegistration(hostile, new RefusedError("value_malformed", "r".repeat(9000)), NOW),
  ]).toMatchObject([{ name: `\uFFFD${"n".repeat(254)}…`, reason: `${"r".repeat(1000)}…` }]);
});

const refusedAt = (ms: number, name = "m1", address = "10.0.0.1", reason = "first") => {
  return { time: NOW + ms, name, address, reason };
};

test("a member that repeats its mistake has one refusal, whose time is updated once a minute", () => {
  const list = [refusedAt(0), refusedAt(1, "m2"), refusedAt(2, "m1", "10.0.0.2")];
  expect(withRefusal(list, refusedAt(59_999))).toBe(list);
  expect(withRefusal(list, refusedAt(60_000))).toEqual([...list.slice(1), refusedAt(60_000)]);
});

test("a member that returns to an earlier mistake gets that refusal last, and late refusals are sorted in", () => {
  const second = refusedAt(1, "m1", "10.0.0.1", "second");
  expect(withRefusal([refusedAt(0), second], refusedAt(2))).toEqual([second, refusedAt(2)]);
  expect(withRefusal([refusedAt(2)], second)).toEqual([second, refusedAt(2)]);
});

test("a member's latest refusal stays open until it registers, or the cluster completes or reports", () => {
  const refusals = [refusedAt(-3, "m3"), refusedAt(-2, "m3"), refusedAt(-1, "m1"), refusedAt(0, "m2")];
  const waiting = { ...withRegistrations(newCluster(3), request(1), request(2)), refusals };
  expect(listOpenRefusals(waiting, NOW)).toEqual([refusedAt(0, "m2"), refusedAt(-2, "m3")]);
  expect(listOpenRefusals({ ...newCompleteCluster(2), refusals }, NOW)).toEqual([refusedAt(0, "m2")]);
  expect(
    listOpenRefusals({ ...waiting, kind: "signed", signed: { registrations: [], reportedAt: NOW + 1 } }, NOW),
  ).toEqual([]);
});

test("a refusal on a complete token is no longer open after a week, because the token may last for years", () => {
  const cluster = { ...newCompleteCluster(2), refusals: [refusedAt(0, "m2")] };
  const weekLater = NOW + 7 * 86_400_000;
  expect(listOpenRefusals(cluster, weekLater)).toHaveLength(1);
  expect(listOpenRefusals(cluster, weekLater + 1)).toEqual([]);
});

test.each([
  ["name", "name_taken", "m1=http://10.0.0.2:2380"],
  ["name and peer URL", "loopback_url", "default=http://localhost:2380"],
] as const)("a refusal closes when its member registers with another %s", (_what, code, value) => {
  const refusals = [toRefusedRegistration(request(2, { value }), new RefusedError(code, "x"), NOW - 1)];
  const listOpen = (n: number) =>
    listOpenRefusals({ ...withRegistrations(newCluster(3), request(n)), refusals }, NOW);
  expect(listOpen(3)).toEqual(refusals);
  expect(listOpen(2)).toEqual([]);
});

test("a founder's refusal closes when its cluster is seen to have started or replaced it", () => {
  const cluster = newCompleteCluster(3);
  const refusals = [toRefusedRegistration(request(1), new RefusedError("member_exists", "x"), NOW + 1)];
  const countOpen = (change: object): number => {
    const members = cluster.members.map(({ id, name, peerUrls }, at) => ({
      id,
      name,
      peerUrls,
      clientUrls: ["http://h:2379"],
      isLearner: false,
      ...(at === 0 && change),
    }));
    const reached = members.flatMap(({ peerUrls }) => peerUrls);
    const observation = {
      state: "seen",
      members,
      reached,
      down: [],
      foreign: [],
      absent: [],
      seenAt: NOW + 2,
    } as const;
    return listOpenRefusals({ ...cluster, refusals, observation }, NOW + 3).length;
  };
  expect([{ clientUrls: [] }, {}, { id: "abc" }].map(countOpen)).toEqual([1, 0, 0]);
});
