/** `/health`, `/livez` and `/readyz`: the response of each to each kind of failure. */
import { expect, test } from "vitest";
import { ApiError } from "#node/replica/api-error.ts";
import { type Served, serveApi } from "./support/serve.ts";

async function get({ url }: Served, path: string): Promise<[number, string, string | null]> {
  const response = await fetch(`${url}${path}`);
  return [response.status, await response.text(), response.headers.get("content-type")];
}

const TEXT = "text/plain; charset=utf-8";
const GOOD = [200, '{"health":"true","reason":""}', TEXT];
const bad = (reason: string): unknown[] => [503, `{"health":"false","reason":"${reason}"}\n`, TEXT];

test("/health checks the node with a quorum read", async () => {
  const served = await serveApi();
  expect(await get(served, "/health")).toEqual(GOOD);
  expect(served.node.proposed).toEqual(["QGET "]);
});

test("/health succeeds without a v2 proposal when such proposals would stop other members", async () => {
  const served = await serveApi();
  served.node.propose = () => Promise.reject(new ApiError("endsMembers", "member b runs etcd 3.6.14"));
  expect(await get(served, "/health")).toEqual(GOOD);
  served.node.failure = new ApiError("noLeader", "etcdserver: no leader");
  expect(await get(served, "/health")).toEqual(bad("QGET ERROR:etcdserver: no leader"));
});

test.each([true, false])("/health reports the reason for each kind of failure (v2: %s)", async (enableV2) => {
  const served = await serveApi({ enableV2 });
  const { node } = served;
  node.failure = new ApiError("timeout", "etcdserver: request timed out");
  const failed = bad(`${enableV2 ? "QGET" : "RANGE"} ERROR:etcdserver: request timed out`);
  expect(await get(served, "/health")).toEqual(failed);
  // A serializable read needs no quorum, but the v2 API's health check cannot use one.
  expect(await get(served, "/health?serializable=true")).toEqual(enableV2 ? failed : GOOD);
  node.leader = 0n;
  expect(await get(served, "/health")).toEqual(bad("RAFT NO LEADER"));
  expect(await get(served, "/health?serializable=true")).toEqual(enableV2 ? failed : GOOD);
  node.alarms = ["NOSPACE", "CORRUPT"];
  expect(await get(served, "/health")).toEqual(bad("ALARM NOSPACE"));
  expect(await get(served, "/health?exclude=NOSPACE")).toEqual(bad("ALARM CORRUPT"));
  expect(await get(served, "/health?exclude=NOSPACE&exclude=CORRUPT")).toEqual(bad("RAFT NO LEADER"));
  expect(served.logged.at(-1)).toContain('"msg":"/health error"');
});

test("/livez and /readyz report each check separately, as etcd 3.5 does", async () => {
  const served = await serveApi({ enableV2: false });
  const { node } = served;
  expect(await get(served, "/livez")).toEqual([200, "ok\n", TEXT]);
  expect(await get(served, "/livez?verbose")).toEqual([200, "[+]serializable_read ok\nok\n", TEXT]);
  node.alarms = ["CORRUPT"];
  node.failure = new ApiError("noLeader", "etcdserver: no leader");
  expect(await get(served, "/readyz")).toEqual([
    503,
    "[-]data_corruption failed: alarm activated: CORRUPT\n[+]serializable_read ok\n[-]linearizable_read failed: etcdserver: no leader\n[+]non_learner ok\n\n",
    TEXT,
  ]);
  expect((await get(served, "/readyz?exclude=data_corruption&exclude=linearizable_read"))[0]).toBe(200);
  expect((await get(served, "/readyz/serializable_read"))[0]).toBe(200);
  expect((await get(served, "/readyz/linearizable_read?exclude=linearizable_read"))[0]).toBe(503);
  expect((await get(served, "/livez"))[0]).toBe(200);
  expect((await get(served, "/livez/linearizable_read"))[0]).toBe(404);
  const metrics = (await get(served, "/metrics"))[1];
  expect(metrics).toContain('etcd_server_healthcheck{name="data_corruption",type="readyz"} 0');
  expect(metrics).toContain(
    'etcd_server_healthchecks_total{name="serializable_read",status="success",type="livez"} 3',
  );
  expect((await fetch(`${served.url}/livez`, { method: "POST" })).headers.get("allow")).toBe("GET");
});
