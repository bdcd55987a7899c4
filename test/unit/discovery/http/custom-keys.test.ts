/** Custom tokens below `/v2/keys`, which the caller names and creates as etcd's guides describe. */
import { expect, test } from "vitest";
import { stopClock } from "#test/support/stop-clock.ts";
import { fakeConnection, form, openHarness, readJson, readRejection } from "./harness.ts";

const BASE = "/v2/keys/discovery/my-cluster";
const M1 = "m1=http://10.0.0.1:2380";

test("setting a size creates a custom token, whose keys are relative to /v2/keys", async () => {
  const { app, put } = await openHarness();
  const response = await put(`${BASE}/_config/size`, "3");
  expect(response.status).toBe(201);
  expect(await readJson(response)).toEqual({
    action: "set",
    node: { key: "/discovery/my-cluster/_config/size", value: "3", modifiedIndex: 2, createdIndex: 2 },
  });
  expect((await put(`${BASE}/_config/size`, "3")).status).toBe(200);
  expect(await readRejection(put(`${BASE}/_config/size`, "5"))).toMatchObject({
    status: 403,
    errorCode: 107,
  });
  expect((await put(`${BASE}/abc?prevExist=false`, M1)).status).toBe(201);
  const directory = await readJson(app.request(`${BASE}/`));
  expect(directory.node).toMatchObject({
    key: "/discovery/my-cluster",
    dir: true,
    nodes: [{ key: "/discovery/my-cluster/abc", value: M1 }],
  });
  expect((await readJson(app.request(`${BASE}/abc`))).node?.value).toBe(M1);
  expect((await app.request(`${BASE}/abc`, { method: "DELETE" })).status).toBe(200);
  expect((await app.request(BASE, { method: "DELETE" })).status).toBe(200);
  expect((await app.request(BASE)).status).toBe(404);
});

test.each(["/v2/keys/one", "/v2/keys/_etcd/registry/my%20token", "/v2/keys/a/b/c/d", "//v2/keys/x/y"])(
  "%s works as a custom token",
  async (base) => {
    const { app, put } = await openHarness();
    expect((await put(`http://h${base}/_config/size`, "1")).status).toBe(201);
    expect((await put(`http://h${base}/abc`, M1)).status).toBe(201);
    expect((await readJson(app.request(`http://h${base}`))).node?.nodes).toHaveLength(1);
  },
);

test("a custom token whose path looks like a member's key is read as a token", async () => {
  const { app, put } = await openHarness();
  await put("/v2/keys/discovery/abc/_config/size", "1");
  expect((await readJson(app.request("/v2/keys/discovery/abc"))).node?.dir).toBe(true);
});

test.each([
  ["0", "a cluster cannot have size 0"],
  ["101", "size 101"],
  ["-1", 'value is "-1"'],
  ["3x", 'value is "3x"'],
  ["100000000000000000000000", 'value is "100000000000000000000000"; expected value=N'],
  ["", 'value is ""'],
])("the size %j is rejected", async (value, words) => {
  const { put } = await openHarness();
  const answer = await readRejection(put(`${BASE}/_config/size`, value));
  expect([answer.status, answer.errorCode]).toEqual([400, 209]);
  expect(answer.cause).toContain(words);
});

test("setting a size needs a value and honours prevExist, and registering needs an existing token", async () => {
  const { app, put } = await openHarness();
  const size = `${BASE}/_config/size`;
  expect((await readRejection(app.request(size, { method: "PUT" }))).cause).toContain("value is missing");
  expect(await readRejection(put(`${size}?prevExist=true`, "3"))).toMatchObject({
    status: 404,
    errorCode: 100,
  });
  expect((await put(`${size}?prevExist=false`, "3")).status).toBe(201);
  expect(await readRejection(put(`${size}?prevExist=false`, "3"))).toMatchObject({
    status: 412,
    errorCode: 105,
  });
  expect((await put(`${size}?prevExist=true`, "3")).status).toBe(200);
  expect(await readRejection(put("/v2/keys/other/abc", M1))).toMatchObject({ status: 404, errorCode: 100 });
  expect((await app.request(`${BASE}-2/_config/size?value=3`, { method: "PUT" })).status).toBe(201);
});

test("a custom token's name may have 255 characters, but must not look like a generated token", async () => {
  const { app, createToken, put } = await openHarness();
  const minted = await createToken();
  expect((await app.request(`/v2/keys${minted}`)).status).toBe(404);
  expect((await put("/v2/keys/0123456789abcdef0123456789abcdef/_config/size", "3")).status).toBe(404);
  expect((await put(`/v2/keys/${"x".repeat(255)}/_config/size`, "3")).status).toBe(201);
});

test("the error for a missing token explains how to create it, with its own path", async () => {
  const { app, put } = await openHarness({ publicUrl: "https://disc.example.com" });
  const miss = (path: string): object => ({
    status: 404,
    errorCode: 100,
    cause: `this custom token does not exist or has expired; if the cluster is running, replace this member (see https://disc.example.com/docs/bootstrap/members#replace-a-failed-member); only for a new cluster, create it: curl -X PUT https://disc.example.com${path}/_config/size -d value=3`,
  });
  for (const below of ["", "/_config/size", "?wait=true", "?status"])
    expect(await readRejection(app.request(BASE + below))).toEqual(miss(BASE));
  expect(await readRejection(put(`${BASE}/abc?prevExist=false`, M1))).toEqual(miss(BASE));
  expect(await readRejection(put(`${BASE}/abc?prevExist=true`, M1))).toEqual(miss(BASE));
  expect(await readRejection(app.request(BASE, { method: "DELETE" }))).toEqual(miss(BASE));
  expect(await readRejection(app.request("/v2/keys/my%20own"))).toEqual(miss("/v2/keys/my%20own"));
});

test.each([
  ["/v2/keys/_config/size", "the token has no name; expected /v2/keys/NAME/_config/size"],
  [`/v2/keys/${"x".repeat(256)}/_config/size`, "the token's name is too long; the limit is 255 characters"],
  [`/v2/keys/a/${"x".repeat(256)}/abc`, "the token's name is too long; the limit is 255 characters"],
])("%s is rejected as a token name", async (path, cause) => {
  const { app, put } = await openHarness();
  for (const request of [put(path, "3"), app.request(path)])
    expect(await readRejection(request)).toEqual({ status: 400, errorCode: 209, cause });
});

test("with custom tokens disabled, requests get 404 with the flag's name", async () => {
  const { app, put } = await openHarness({ allowCustomTokens: false });
  for (const request of [put(`${BASE}/_config/size`, "3"), app.request(BASE), put(`${BASE}/abc`, M1)]) {
    const answer = await readRejection(request);
    expect(answer).toMatchObject({ status: 404, errorCode: 100 });
    expect(answer.cause).toContain("--allow-custom-tokens");
  }
});

test("creating custom tokens is rate-limited, and registering is not", async () => {
  stopClock("Date", "setTimeout", "clearTimeout");
  const { app, put } = await openHarness({ rateLimit: 1 });
  const env = fakeConnection("10.0.0.1");
  await put(`${BASE}/_config/size`, "3", env);
  const limited = await app.request(
    "/v2/keys/b/_config/size",
    { method: "PUT", body: form({ value: "3" }) },
    env,
  );
  expect([limited.status, limited.headers.get("retry-after")]).toEqual([429, "1"]);
  expect(await readJson(limited)).toMatchObject({ message: "Too Many Requests" });
  for (let n = 1; n <= 5; n++) {
    expect((await put(`${BASE}/a${n}`, `m${n}=http://10.0.0.${n}:2380`, env)).status).toBe(201);
  }
});

test("the page of a custom token escapes ? and # in its discovery URL", async () => {
  const { app, put } = await openHarness();
  await put("/v2/keys/a%3Fb%23c/_config/size", "3");
  const page = await app.request("http://q.test/v2/keys/a%3Fb%23c", { headers: { Accept: "text/html" } });
  expect(await page.text()).toContain("<code>http://q.test/v2/keys/a%3Fb%23c</code>");
});

test("a complete custom token outlasts --token-ttl, and its name is only free again once it is deleted", async () => {
  const { app, put, clock } = await openHarness();
  await put(`${BASE}/_config/size`, "1");
  await put(`${BASE}/abc`, M1);
  clock.now += 365 * 86_400_000;
  for (const size of ["1", "3"])
    expect(await readRejection(put(`${BASE}/_config/size`, size))).toMatchObject({
      status: 403,
      cause: expect.stringContaining("delete this token first"),
    });
  expect((await app.request(BASE, { method: "DELETE" })).status).toBe(200);
  expect((await put(`${BASE}/_config/size`, "1")).status).toBe(201);
});
