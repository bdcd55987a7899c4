import { expect, test } from "vitest";
import type { TokenStatus } from "../../src/discovery/http/status.ts";
import { RefusalLog } from "../../src/discovery/refusal-log.ts";
import { connectionFrom, refusal } from "./http/harness.ts";
import { openServer } from "./http/socket.ts";
import { NOW, newCluster, request } from "./make.ts";
import { FaceClient } from "./v3/client.ts";

test("the status lists refused registrations of both protocols", async () => {
  const { app, url, newToken, put, clock } = await openServer();
  const path = await newToken();
  await put(`${path}/a1`, "a=http://10.0.0.1:2380");
  const { cause } = await refusal(put(`${path}/a2`, "a=http://10.0.0.2:2380", connectionFrom("10.0.0.2")));
  await expect(new FaceClient(url).put(`/_etcd/registry${path}/members/a3`, "oops")).rejects.toThrow("oops");
  const time = new Date(clock.now).toISOString();
  expect(((await (await app.request(`${path}?status`)).json()) as TokenStatus).refusals).toEqual([
    { time, name: "a", address: "10.0.0.2", reason: cause },
    { time, name: "", address: "127.0.0.1", reason: expect.stringContaining('has no "="') },
  ]);
});

test("a token keeps its last ten refusals until other tokens need the memory", () => {
  const [log, cluster] = [new RefusalLog(), newCluster(3)];
  for (let n = 1; n <= 12; n++) log.add(cluster, request(n), "no", n);
  expect(log.of(cluster).map(({ time }) => time)).toEqual([3, 4, 5, 6, 7, 8, 9, 10, 11, 12]);
  for (let n = 0; n < 4000; n++) log.add({ ...cluster, createdIndex: 10 + n }, request(1), "no", NOW);
  expect(log.of(cluster)).toEqual([]);
});

test("long text is cut and control characters are replaced", () => {
  const [log, cluster] = [new RefusalLog(), newCluster(3)];
  log.add(cluster, request(1, { value: `\u001b${"n".repeat(9000)}=x` }), "r".repeat(9000), NOW);
  expect(log.of(cluster)).toMatchObject([
    { name: `\uFFFD${"n".repeat(254)}…`, reason: `${"r".repeat(1000)}…` },
  ]);
});
