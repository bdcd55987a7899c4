import { expect, test } from "vitest";
import { PeerStats } from "#node/peer/stats.ts";

const START = Date.UTC(2026, 0, 2, 3, 4, 5, 60);
const START_TEXT = "2026-01-02T03:04:05.06Z";

test("peer statistics start as a follower without a leader", () => {
  const stats = new PeerStats(0xabcn, "<m1>", START);
  expect(stats.renderSelfJson(START + 6_360)).toBe(
    `{"name":"\\u003cm1\\u003e","id":"abc","state":"StateFollower","startTime":"${START_TEXT}",` +
      `"leaderInfo":{"leader":"","uptime":"6.36s","startTime":"${START_TEXT}"},` +
      `"recvAppendRequestCnt":0,"sendAppendRequestCnt":0}`,
  );
  expect(stats.renderLeaderJson()).toBe('{"leader":"abc","followers":{}}');
});

test("received appends set the leader, its uptime and the receive rates in the statistics", () => {
  const stats = new PeerStats(1n, "m", START);
  stats.recordReceivedAppend(0xf00n, 100, START + 1_000);
  stats.recordReceivedAppend(0xf00n, 300, START + 1_500);
  expect(JSON.parse(stats.renderSelfJson(START + 2_000))).toMatchObject({
    state: "StateFollower",
    leaderInfo: { leader: "f00", uptime: "1s", startTime: "2026-01-02T03:04:06.06Z" },
    recvAppendRequestCnt: 2,
    recvPkgRate: 4,
    recvBandwidthRate: 800,
  });
});

test("the first sent append makes the statistics report this member as leader", () => {
  const stats = new PeerStats(1n, "m", START);
  stats.recordReceivedAppend(2n, 1, START);
  stats.recordSentAppend(50, START + 1_000);
  stats.recordSentAppend(50, START + 1_500);
  stats.onBecameLeader(START + 1_700);
  const self: unknown = JSON.parse(stats.renderSelfJson(START + 2_000));
  expect(self).toMatchObject({
    state: "StateLeader",
    leaderInfo: { leader: "1", uptime: "1s" },
    sendAppendRequestCnt: 2,
    sendPkgRate: 4,
    sendBandwidthRate: 200,
  });
  expect(self).not.toHaveProperty("recvPkgRate", 0);
});

test("leader statistics list each follower's latency and counts, sorted by ID", () => {
  const stats = new PeerStats(1n, "m", START);
  stats.addPeer(0xbn).recordFailure();
  const a = stats.addPeer(0xan);
  for (const ms of [1, 3]) a.recordSuccess(ms);
  expect(stats.renderLeaderJson()).toBe(
    '{"leader":"1","followers":{' +
      '"a":{"latency":{"current":3,"average":2,"standardDeviation":1,"minimum":1,"maximum":3},"counts":{"fail":0,"success":2}},' +
      '"b":{"latency":{"current":0,"average":0,"standardDeviation":0,"minimum":9223372036854776000,"maximum":0},"counts":{"fail":1,"success":0}}}}',
  );
  stats.removePeer(0xan);
  expect(Object.keys((JSON.parse(stats.renderLeaderJson()) as { followers: object }).followers)).toEqual([
    "b",
  ]);
});

test("peer statistics count all unknown sender IDs together under ID 0", () => {
  const stats = new PeerStats(1n, "m", START);
  stats.addPeer(2n);
  for (let id = 2n; id <= 2_000n; id += 1n) stats.getCounters(id).receivedBytes += 1;
  expect([...stats.getAllCounters()].map(([id, { receivedBytes }]) => [id, receivedBytes])).toEqual([
    [2n, 1],
    [0n, 1_998],
  ]);
});

test("a peer that is removed and added again keeps its counters", () => {
  const stats = new PeerStats(1n, "m", START);
  stats.addPeer(2n);
  stats.getCounters(2n).sentBytes += 5;
  stats.removePeer(2n);
  stats.addPeer(2n);
  expect(stats.getCounters(2n).sentBytes).toBe(5);
});
