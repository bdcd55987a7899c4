/** When the service looks. The test moves the clocks, and stands in for the network, so nothing opens a connection. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { FollowPolicy } from "#discovery/access/follow-policy.ts";
import { Follower } from "#discovery/follow/follower.ts";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { getMembers, getVersion } from "#etcd-api/peers/peer-requests.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { PeerUnreachableError } from "#net/client/http-client.ts";
import { Lan } from "#test/sim/follow/lan.ts";
import { openHarness } from "../http/harness.ts";

vi.mock("#etcd-api/peers/peer-requests.ts");

const HOUR_S = 3600;
const DAY_S = 24 * HOUR_S;

/** A service with one token, whose members run on these machines. */
async function startFollowing(machines = [1]) {
  const { app, discovery, registry, clock, createToken, put } = await openHarness({ trustsClients: true });
  const lan = new Lan();
  const { members } = lan.found(machines);
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const startedAt = clock.now;
  vi.spyOn(performance, "now").mockImplementation(() => clock.now - startedAt);
  vi.mocked(getVersion).mockResolvedValue({ server: "3.6.0", cluster: "3.6.0", isNode: false });
  vi.mocked(getMembers).mockImplementation((url) => {
    const answer = lan.ask(url);
    if (typeof answer === "object") return Promise.resolve(answer);
    const reason = answer === "locked" ? "remote error: tls: certificate required" : "connection refused";
    return Promise.reject(new PeerUnreachableError(url, reason));
  });
  const work = [vi.spyOn(discovery.tokens, "findLive"), vi.spyOn(discovery.following, "recordLook")];

  const policy = new FollowPolicy({ networks: ["private"], isLocalOnly: false });
  const lock = vi.spyOn(registry, "tryLockFollowing");
  let follower: Follower | undefined;
  const restart = async () => {
    await follower?.close();
    follower = new Follower({ discovery, registry, policy, logger: silentLogger });
    await lock.mock.results.at(-1)?.value;
    await nextTurn();
  };
  await restart();
  discovery.observed.start();
  onTestFinished(async () => {
    await follower?.close();
    vi.useRealTimers();
    vi.restoreAllMocks();
  });
  const path = await createToken(`?size=${members.length}`);
  for (const { id, name, peerUrls } of members)
    await put(`${path}/${formatId(id)}`, `${name}=${peerUrls[0]}`);

  /** Lets time pass in steps, and returns how many looks there were. */
  const countLooks = async (seconds: number, stepSeconds = 1) => {
    vi.mocked(getMembers).mockClear();
    for (let passed = 0; passed < seconds; passed += stepSeconds) {
      clock.now += stepSeconds * 1000;
      vi.advanceTimersByTime(100);
      for (const spy of work) {
        await Promise.all(spy.mock.results.splice(0).map(({ value }) => value as Promise<unknown>));
        await nextTurn();
      }
    }
    return vi.mocked(getMembers).mock.calls.length;
  };
  const readState = async () =>
    ((await (await app.request(`${path}?status`)).json()) as TokenStatus).observed?.state;
  return { lan, discovery, countLooks, readState, restart };
}

test("a new cluster is asked every second until it answers, and then every ten, and is written once", async () => {
  const { lan, discovery, countLooks, readState } = await startFollowing();
  lan.stop(1);
  expect(await countLooks(20)).toBe(20);
  const onChange = vi.fn<() => void>();
  discovery.tokens.onChange(onChange);
  lan.start(1);
  expect(await countLooks(1)).toBe(1);
  expect(await readState()).toBe("healthy");
  expect(await countLooks(100)).toBe(10);
  expect(onChange).toHaveBeenCalledOnce();
});

test("a silent cluster is asked less and less often, and after a week only when somebody reads its token", async () => {
  const { lan, countLooks, readState } = await startFollowing();
  await countLooks(1);
  lan.stop(1);
  expect(await countLooks(100, 10)).toBe(10);
  await countLooks(DAY_S, 600);
  expect(await countLooks(10 * HOUR_S, 600)).toBe(10);
  await countLooks(6 * DAY_S, HOUR_S);
  expect(await countLooks(DAY_S, HOUR_S)).toBe(0);

  for (const expected of [1, 0, 1]) {
    expect(await readState()).toBe("silent");
    expect(await countLooks(30, 10)).toBe(expected);
  }
  lan.start(1);
  await countLooks(60, 10);
  await readState();
  expect(await countLooks(40, 10)).toBe(4);
  expect(await readState()).toBe("healthy");
});

test("a member that outlives its cluster's majority by an hour is then found to be down too", async () => {
  const { lan, discovery, countLooks } = await startFollowing([1, 2, 3]);
  await countLooks(1);
  lan.stop(2, 3);
  await countLooks(60, 10);
  await countLooks(HOUR_S, 60);
  expect(discovery.observed.count().faults).toMatchObject({ lost_majority: 1, silent: 0 });
  lan.stop(1);
  await countLooks(HOUR_S, 60);
  expect(discovery.observed.count().faults).toMatchObject({ lost_majority: 0, silent: 1 });
});

test("after a demand for a certificate, reading the token brings one look an hour", async () => {
  const { lan, countLooks, readState } = await startFollowing();
  lan.isLocked = true;
  expect(await countLooks(120, 10)).toBe(1);
  expect(await readState()).toBe("unobserved");
  expect(await countLooks(HOUR_S, 600)).toBe(0);
  await readState();
  expect(await countLooks(120, 10)).toBe(1);
});

test("a restart resumes a token that was seen in the last week, and no other", async () => {
  const { lan, countLooks, restart } = await startFollowing();
  await countLooks(1);
  await restart();
  expect(await countLooks(30, 10)).toBe(3);
  lan.stop(1);
  await countLooks(6 * DAY_S, HOUR_S);
  await restart();
  expect(await countLooks(10)).toBe(1);
  await countLooks(2 * DAY_S, HOUR_S);
  await restart();
  expect(await countLooks(10)).toBe(0);
});
