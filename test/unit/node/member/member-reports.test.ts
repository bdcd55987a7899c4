import { expect, onTestFinished, test, vi } from "vitest";
import { MemberReports } from "#node/member/services.ts";

test("status pages share one request per second to each connected peer, and skip peers that fail", async () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const asked: string[] = [];
  const progress = new Map([1n, 2n, 3n].map((id, at) => [id, { match: [9, 4, 0][at] ?? 0 }]));
  const reports = new MemberReports(
    {
      memberId: 1n,
      serverVersion: "3.5.16",
      members: [1n, 2n, 3n, 4n].map((id) => ({
        id,
        name: "",
        peerUrls: [`m${id}`],
        clientUrls: [],
        isLearner: false,
      })),
      isConnected: (id) => id !== 4n,
      raftStatus: () => ({ term: 1, commit: 9, applied: 9, progress }),
    },
    (url) => {
      asked.push(url);
      return url === "m2" ? Promise.resolve({ etcd: "3.4.23", lags: {} }) : Promise.reject(new Error("down"));
    },
  );
  const [all] = await Promise.all([reports.collect(), reports.collect()]);
  expect([...all.keys()]).toEqual([2n, 1n]);
  expect(all.get(1n)?.lags).toEqual({ 1: 0, 2: 5 });
  await reports.collect();
  expect(asked).toEqual(["m2", "m3"]);
  vi.advanceTimersByTime(1000);
  await reports.collect();
  expect(asked).toHaveLength(4);
});
