/**
 * Long polls (`?wait=true`). A past event is returned at once. Otherwise the headers are sent early and one event
 * follows. A poll never gets a 5xx.
 */
import { getEventListeners } from "node:events";
import { expect, test, vi } from "vitest";
import type { WaitRequest } from "#discovery/service/long-polls.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { EnvironmentError } from "#lib/errors.ts";
import {
  fakeConnection,
  type Harness,
  openHarness,
  readJson,
  readRejection,
  type V2ResponseBody,
} from "./harness.ts";

const M1 = "m1=http://10.0.0.1:2380";
const M2 = "m2=http://10.0.0.2:2380";

/** Resolves when `count` polls wait in the service. */
async function waitForPolls({ discovery }: Harness, count: number): Promise<void> {
  await expect.poll(() => discovery.waiting, { interval: 2 }).toBe(count);
}

test("a long poll for a past event is answered at once", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken();
  await put(`${path}/a1`, M1);
  await put(`${path}/a2`, M2);
  const own = await readJson(app.request(`${path}/a1?recursive=false&wait=true&waitIndex=3`));
  expect(own.node).toMatchObject({ key: `${path}/a1`, value: M1, modifiedIndex: 3 });
  expect((await readJson(app.request(`${path}?recursive=true&wait=true&waitIndex=4`))).node?.key).toBe(
    `${path}/a2`,
  );
  expect((await readJson(app.request(`${path}/?wait=true&waitIndex=1`))).node?.key).toBe(`${path}/a1`);
});

test("a founder's poll for its own key is never rejected, and stays empty until its confirmation is stored", async () => {
  const { app, discovery, polls, createToken, put } = await openHarness({ clientLimit: 1 });
  const path = await createToken("?size=1");
  await put(`${path}/a1`, M1);
  polls.add("10.0.0.1", () => undefined);
  const watch = async (): Promise<[number, string]> => {
    const url = `${path}/a1?recursive=false&wait=true&waitIndex=3`;
    const response = await app.request(url, {}, fakeConnection("10.0.0.1"));
    return [response.status, await response.text()];
  };
  vi.spyOn(discovery, "confirm")
    .mockRejectedValueOnce(new EnvironmentError("registry_unreachable", "no store"))
    .mockReturnValueOnce(new Promise(() => undefined));
  expect(await Promise.all([watch(), watch()])).toEqual([
    [200, ""],
    [200, ""],
  ]);
  expect((await put(`${path}/a1`, M1)).status).toBe(201);
  expect(await watch()).toEqual([200, expect.stringContaining(M1)]);
  expect((await put(`${path}/a1`, M1)).status).toBe(412);
});

test.each([
  ["a read of its key", "/a1"],
  ["a poll for its key from an earlier index", "/a1?wait=true&waitIndex=2"],
  ["a poll for the whole token", "?recursive=true&wait=true&waitIndex=3"],
])("%s does not confirm a founder", async (_what, request) => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken("?size=1");
  await put(`${path}/a1`, M1);
  expect((await readJson(app.request(path + request))).node?.value).toBe(M1);
  expect((await put(`${path}/a1`, M1)).status).toBe(201);
});

test("a long poll sends its headers at once, and the event when it happens", async () => {
  const harness = await openHarness();
  const { app, createToken, put } = harness;
  const path = await createToken();
  const response = await app.request(`${path}?recursive=true&wait=true&waitIndex=3`);
  expect([response.status, response.headers.get("x-etcd-index")]).toEqual([200, "2"]);
  await waitForPolls(harness, 1);
  await put(`${path}/a1`, M1);
  const event = (await response.json()) as V2ResponseBody;
  expect(event).toEqual({
    action: "create",
    node: { key: `${path}/a1`, value: M1, modifiedIndex: 3, createdIndex: 3 },
  });
  expect(harness.discovery.waiting).toBe(0);
  expect(harness.polls.size).toBe(0);
});

test("a long poll with waitIndex 0 or without one waits for the next event", async () => {
  const harness = await openHarness();
  const { app, createToken, put } = harness;
  const path = await createToken();
  await put(`${path}/a1`, M1);
  const responses = [
    await app.request(`${path}?wait=true&waitIndex=0`),
    await app.request(`${path}?wait=true`),
  ];
  await waitForPolls(harness, 2);
  await put(`${path}/a2`, M2);
  for (const response of responses) expect((await readJson(response)).node?.key).toBe(`${path}/a2`);
});

test("a repeated registration does not wake a long poll, and a new one does", async () => {
  const harness = await openHarness();
  const { app, createToken, put } = harness;
  const path = await createToken("?size=2");
  await put(`${path}/a1`, M1);
  const response = await app.request(`${path}?recursive=true&wait=true&waitIndex=4`);
  await waitForPolls(harness, 1);
  await put(`${path}/a1`, M1);
  expect(harness.discovery.waiting).toBe(1);
  await put(`${path}/a2`, M2);
  expect((await readJson(response)).node?.key).toBe(`${path}/a2`);
});

test("a long poll that times out ends as an empty 200", async () => {
  const { app, createToken } = await openHarness({ waitTimeoutMs: 20 });
  const response = await app.request(`${await createToken()}?wait=true&waitIndex=3`);
  expect([response.status, await response.text()]).toEqual([200, ""]);
});

test("on shutdown, open and later long polls end as an empty 200", async () => {
  const harness = await openHarness();
  const path = await harness.createToken();
  const response = await harness.app.request(`${path}?wait=true&waitIndex=3`);
  await waitForPolls(harness, 1);
  harness.polls.endAll();
  expect([response.status, await response.text()]).toEqual([200, ""]);
  const later = await harness.app.request(`${path}?wait=true&waitIndex=3`);
  expect([later.status, await later.text()]).toEqual([200, ""]);
  expect(harness.discovery.waiting).toBe(0);
});

test("a long poll is released when its client disconnects", async () => {
  const harness = await openHarness();
  const path = await harness.createToken();
  const response = await harness.app.request(`${path}?wait=true&waitIndex=3`);
  await waitForPolls(harness, 1);
  await response.body?.cancel();
  expect(harness.discovery.waiting).toBe(0);
  expect(harness.polls.size).toBe(0);
});

test("deleting a token ends its long polls with an empty body, and the next request gets the error", async () => {
  const harness = await openHarness();
  const { app, createToken } = harness;
  const path = await createToken();
  const response = await app.request(`${path}?wait=true&waitIndex=3`);
  await waitForPolls(harness, 1);
  await app.request(path, { method: "DELETE" });
  expect(await response.text()).toBe("");
  const next = await readRejection(app.request(`${path}?wait=true&waitIndex=3`));
  expect(next).toMatchObject({ status: 404, errorCode: 100 });
  expect(next.cause).toContain("was deleted");
});

test.each(["x", "-1", "3.5", "", "123456789012345678901"])("the waitIndex %j is rejected", async (index) => {
  const { app, createToken } = await openHarness();
  const answer = await readRejection(app.request(`${await createToken()}?wait=true&waitIndex=${index}`));
  expect(answer).toMatchObject({ status: 400, errorCode: 209 });
  expect(answer.cause).toContain("expected a whole number");
});

test("a long poll with the largest waitIndex waits until it times out", async () => {
  const { app, createToken } = await openHarness({ waitTimeoutMs: 20 });
  const response = await app.request(`${await createToken()}?wait=true&waitIndex=18446744073709551615`);
  expect([response.status, await response.text()]).toEqual([200, ""]);
});

test("a long poll below _config is rejected", async () => {
  const { app, createToken } = await openHarness();
  const path = await createToken();
  for (const below of ["_config", "_config/size"]) {
    expect(await readRejection(app.request(`${path}/${below}?wait=true`))).toMatchObject({
      status: 400,
      errorCode: 209,
    });
  }
});

/** Replaces the service's `wait` method. */
function withWait(
  wait: (request: WaitRequest) => ReturnType<Discovery["wait"]>,
): (discovery: Discovery) => Discovery {
  return (discovery) =>
    new Proxy(discovery, {
      get(target, name) {
        if (name === "wait") return wait;
        const value: unknown = Reflect.get(target, name);
        return typeof value === "function" ? (value.bind(target) as unknown) : value;
      },
    });
}

test("if the registry cannot be read, a long poll stays open and ends empty, without a 5xx", async () => {
  const harness = await openHarness({
    wrap: withWait(() => Promise.reject(new EnvironmentError("disk_error", "disk gone"))),
  });
  const response = await harness.app.request(`${await harness.createToken()}?wait=true&waitIndex=3`);
  expect(response.status).toBe(200);
  expect(harness.polls.size).toBe(1);
  harness.polls.endAll();
  expect(await response.text()).toBe("");
  expect(harness.logged.join("")).toContain("disk gone");
});

test("an ended poll leaves no listener behind", async () => {
  let signal: AbortSignal | undefined;
  const harness = await openHarness({
    wrap: withWait((request) => {
      ({ signal } = request);
      return new Promise((resolve) => {
        setTimeout(() => resolve({ type: "quiet" }), 5);
      });
    }),
  });
  const response = await harness.app.request(`${await harness.createToken()}?wait=true&waitIndex=3`);
  expect(await response.text()).toBe("");
  expect(signal === undefined ? -1 : getEventListeners(signal, "abort").length).toBeLessThanOrEqual(1);
});
