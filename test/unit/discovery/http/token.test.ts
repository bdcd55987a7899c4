/** `/TOKEN` and the paths below it: etcd's v2 keys API as its discovery client uses it, including errors. */
import { expect, test } from "vitest";
import { selectByStore } from "#test/support/test-store.ts";
import { fakeConnection, form, openHarness, readJson, readRejection } from "./harness.ts";

const UNKNOWN = "/0123456789abcdef0123456789abcdef";
const M1 = "m1=http://10.0.0.1:2380";
const M2 = "m2=http://10.0.0.2:2380";
const M3 = "m3=http://10.0.0.3:2380";

test("a new token is an empty directory with a size", async () => {
  const { app, createToken } = await openHarness();
  const path = await createToken("?size=5");
  const response = await app.request(path);
  expect(response.status).toBe(200);
  expect(response.headers.get("content-type")).toBe("application/json");
  expect(response.headers.get("x-etcd-index")).toBe("2");
  expect(await response.text()).toBe(
    `{"action":"get","node":{"key":"${path}","dir":true,"modifiedIndex":2,"createdIndex":2}}`,
  );
  const size = { key: `${path}/_config/size`, value: "5", modifiedIndex: 2, createdIndex: 2 };
  expect(await readJson(app.request(`${path}/_config/size`))).toEqual({ action: "get", node: size });
  expect((await readJson(app.request(`${path}/_config`))).node?.nodes).toEqual([size]);
});

test("a registration creates a key, and keys are listed in registration order unless sorted", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken();
  const response = await put(`${path}/ff?prevExist=false`, M1);
  expect(response.status).toBe(201);
  expect(response.headers.get("x-etcd-index")).toBe("3");
  const node = { key: `${path}/ff`, value: M1, modifiedIndex: 3, createdIndex: 3 };
  expect(await readJson(response)).toEqual({ action: "create", node });
  await put(`${path}/0a?prevExist=false`, M2);
  expect((await readJson(app.request(`${path}/ff`))).node).toEqual(node);
  const keys = async (query: string): Promise<string[]> =>
    ((await readJson(app.request(path + query))).node?.nodes ?? []).map(({ key }) =>
      key.slice(path.length + 1),
    );
  expect(await keys("?quorum=false&recursive=false&sorted=false")).toEqual(["ff", "0a"]);
  expect(await keys("?sorted=true")).toEqual(["0a", "ff"]);
  expect((await app.request(path)).headers.get("x-etcd-index")).toBe("4");
});

test.each(["/", "//", "?x=1", "/?quorum=true&recursive=true&sorted=1&x=%zz", "#fragment"])(
  "a token's path with the suffix %j returns the same directory",
  async (suffix) => {
    const { app, createToken } = await openHarness();
    const path = await createToken();
    const plain = await readJson(app.request(path));
    expect(await readJson(app.request(path + suffix))).toEqual(plain);
    expect(await readJson(app.request(`http://h/${path}${suffix}`))).toEqual(plain);
  },
);

test("slashes may be doubled everywhere, also in a registration", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken();
  expect((await put(`http://h/${path}//ab`, M1)).status).toBe(201);
  expect((await readJson(app.request(`http://h//${path}//_config//size/`))).node?.value).toBe("3");
  expect((await readJson(app.request(`${path}/%61b`))).node?.key).toBe(`${path}/ab`);
});

test("HEAD on a token responds like GET, and never waits", async () => {
  const { app, createToken } = await openHarness();
  const path = await createToken();
  for (const query of ["", "?wait=true&waitIndex=99"]) {
    const response = await app.request(path + query, { method: "HEAD" });
    expect([response.status, response.headers.get("x-etcd-index")]).toEqual([200, "2"]);
    const { length } = await (await app.request(path)).text();
    expect(response.headers.get("content-length")).toBe(String(length));
  }
  expect((await app.request(UNKNOWN, { method: "HEAD" })).status).toBe(404);
});

test("the advice for a missing token uses --public-url", async () => {
  const { app } = await openHarness({ publicUrl: "https://example.com/discovery" });
  const { cause } = await readRejection(app.request(UNKNOWN));
  expect(cause).toContain("curl 'https://example.com/discovery/new?size=3'");
});

test("every unknown token gets the same 404 error", async () => {
  const { app, createToken, put } = await openHarness();
  await createToken();
  const cause =
    "no such token: it was never created here, or expired long ago; check that the token is exactly the one that the other members have; if the cluster is running, replace this member (see http://localhost/docs/bootstrap/members#replace-a-failed-member); only for a new cluster, get a new token: curl 'http://localhost/new?size=3'";
  const miss = {
    errorCode: 100,
    message: "Key not found",
    cause,
    index: selectByStore({ sqlite: 2, etcd: 1 }),
  };
  const paths = [
    UNKNOWN,
    `${UNKNOWN}/`,
    `${UNKNOWN}/_config/size`,
    `${UNKNOWN}/abc`,
    `${UNKNOWN}01234567`,
    `${UNKNOWN}?wait=true&waitIndex=1`,
    "/v2/keys",
  ];
  for (const path of paths) {
    const response = await app.request(path);
    expect([path, response.status, response.headers.get("x-etcd-index")]).toEqual([
      path,
      404,
      String(miss.index),
    ]);
    expect(await readJson(response)).toEqual(miss);
  }
  expect(await readRejection(put(`${UNKNOWN}/abc`, M1))).toEqual({ status: 404, errorCode: 100, cause });
  expect(await readRejection(app.request(`${UNKNOWN}/abc`, { method: "DELETE" }))).toMatchObject({
    status: 404,
    cause,
  });
});

test.each([
  "/healthz",
  "/new/x",
  "/%",
  UNKNOWN.toUpperCase(),
  UNKNOWN.slice(0, -1),
  `${UNKNOWN}0`,
  `/%00${UNKNOWN.slice(1)}`,
])("the unknown path %s gets etcd's 404 error, which says that the path is wrong", async (path) => {
  const { app, put } = await openHarness();
  const cause = expect.stringMatching(/^no such path: .* curl 'http:\/\/localhost\/new\?size=3'$/);
  for (const request of [app.request(path), app.request(`${path}/_config/size`), put(`${path}/abc`, M1)])
    expect(await readRejection(request)).toEqual({ status: 404, errorCode: 100, cause });
});

test("a missing key below an existing token gets 404 with the key as the cause", async () => {
  const { app, createToken } = await openHarness();
  const path = await createToken();
  for (const [below, method] of [
    ["/abc", "GET"],
    ["/XYZ", "GET"],
    ["/abc/d", "GET"],
    ["/abc/d?wait=true", "GET"],
    ["/_config/other", "GET"],
    ["/_config/other", "DELETE"],
  ] as const) {
    const key = path + below.replace("?wait=true", "");
    expect(await readRejection(app.request(path + below, { method }))).toEqual({
      status: 404,
      errorCode: 100,
      cause: key,
    });
  }
});

test("the error for an expired or deleted token says when that happened", async () => {
  const { app, createToken, clock, put } = await openHarness({ tokenTtlMs: 3_600_000 });
  const path = await createToken();
  const other = await createToken();
  expect((await app.request(other, { method: "DELETE" })).status).toBe(200);
  expect((await readRejection(app.request(other))).cause).toContain(
    "this token was deleted at 2026-01-02T03:04:05.000Z",
  );
  clock.now += 3_600_000;
  for (const request of [app.request(path), app.request(`${path}/_config/size`), put(`${path}/abc`, M1)]) {
    const { status, errorCode, cause } = await readRejection(request);
    expect([status, errorCode]).toEqual([404, 100]);
    expect(cause).toContain("this token expired at 2026-01-02T04:04:05.000Z");
  }
});

test("a repeated registration succeeds until the token is complete and the founder is confirmed, and then gets error 105", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken("?size=2");
  const first = await readJson(put(`${path}/a1?prevExist=false`, M1));
  const again = await put(`${path}/a1?prevExist=false`, M1);
  expect(again.status).toBe(201);
  expect(await readJson(again)).toEqual(first);
  const other = await readRejection(put(`${path}/a1?prevExist=false`, M2));
  expect(other).toMatchObject({ status: 412, errorCode: 105 });
  expect(other.cause).toContain("m1");
  expect((await put(`${path}/a2?prevExist=false`, M2)).status).toBe(201);
  expect(await readJson(put(`${path}/a1?prevExist=false`, M1))).toMatchObject({ node: first.node });
  await app.request(`${path}/a1?recursive=false&wait=true&waitIndex=${first.node?.createdIndex}`);
  expect(await readRejection(put(`${path}/a1?prevExist=false`, M1))).toMatchObject({
    status: 412,
    errorCode: 105,
  });
  expect((await put(`${path}/a3?prevExist=false`, M3)).status).toBe(201);
});

test("prevExist is optional, may be in the body, and requires an existing member if it is true", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken();
  expect(await readRejection(put(`${path}/a1?prevExist=true`, M1))).toMatchObject({
    status: 404,
    errorCode: 100,
  });
  expect((await put(`${path}/a1`, M1)).status).toBe(201);
  expect((await put(`${path}/a1?prevExist=true`, M1)).status).toBe(201);
  expect(await readRejection(put(`${path}/a1?prevExist=true`, M2))).toMatchObject({
    status: 412,
    errorCode: 105,
  });
  expect(await readRejection(put(`${path}/a1?prevExist=maybe`, M1))).toEqual({
    status: 400,
    errorCode: 209,
    cause: 'prevExist is "maybe"; expected true or false',
  });
  const body = form({ value: M2, prevExist: "true" });
  expect(await readRejection(app.request(`${path}/b2`, { method: "PUT", body }))).toMatchObject({
    status: 404,
  });
  expect((await app.request(`${path}/b2?value=${encodeURIComponent(M2)}`, { method: "PUT" })).status).toBe(
    201,
  );
});

test.each([
  ["", 209, "the member's value is empty"],
  ["nonsense", 209, 'has no "="'],
  ["m1=ftp://10.0.0.1:2380", 209, "ftp"],
  ["m1=http://10.0.0.1", 209, "10.0.0.1"],
])("the value %j is rejected with errorCode %d", async (value, errorCode, words) => {
  const { createToken, put } = await openHarness();
  const path = await createToken();
  const answer = await readRejection(put(`${path}/abc?prevExist=false`, value));
  expect([answer.status, answer.errorCode]).toEqual([400, errorCode]);
  expect(answer.cause).toContain(words);
});

test.each(["ABC", "xyz", "00112233445566778", "a.b"])("%s is rejected as a member id", async (id) => {
  const { createToken, put } = await openHarness();
  const answer = await readRejection(put(`${await createToken()}/${id}`, M1));
  expect(answer).toEqual({
    status: 400,
    errorCode: 209,
    cause: `"${id}" is not a valid member ID: expected 1 to 16 lower-case hex digits`,
  });
});

test.each(["ttl=5", "prevValue=x", "prevIndex=3", "dir=true", "refresh=true"])(
  "a registration with the unsupported parameter %s is rejected",
  async (parameter) => {
    const { app, createToken, put } = await openHarness();
    const path = await createToken();
    expect(await readRejection(put(`${path}/abc?${parameter}`, M1))).toMatchObject({
      status: 400,
      errorCode: 209,
    });
    const body = `value=${encodeURIComponent(M1)}&${parameter}`;
    const headers = { "Content-Type": "application/x-www-form-urlencoded" };
    expect((await app.request(`${path}/abc`, { method: "PUT", body, headers })).status).toBe(400);
  },
);

test("a registration beyond the token's size is accepted and listed", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken("?size=1");
  await put(`${path}/a1`, M1);
  expect((await put(`${path}/a2`, M2)).status).toBe(201);
  expect((await readJson(app.request(path))).node?.nodes).toHaveLength(2);
});

test("a member can be deleted until the token is complete", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken("?size=2");
  await put(`${path}/a1`, M1);
  const response = await app.request(`${path}/a1`, { method: "DELETE" });
  expect([response.status, response.headers.get("x-etcd-index")]).toEqual([200, "4"]);
  expect(await readJson(response)).toEqual({
    action: "delete",
    node: { key: `${path}/a1`, modifiedIndex: 4, createdIndex: 3 },
    prevNode: { key: `${path}/a1`, value: M1, modifiedIndex: 3, createdIndex: 3 },
  });
  expect(await readRejection(app.request(`${path}/a1`, { method: "DELETE" }))).toMatchObject({ status: 404 });
  await put(`${path}/a1`, M1);
  await put(`${path}/a2`, M2);
  expect(await readRejection(app.request(`${path}/a1`, { method: "DELETE" }))).toMatchObject({
    status: 403,
    errorCode: 107,
  });
});

test("by default, deleting a token needs only its URL", async () => {
  const { app, createToken } = await openHarness();
  const path = await createToken();
  const answer = await readJson(app.request(path, { method: "DELETE" }));
  expect(answer).toMatchObject({ action: "delete", node: { key: path, dir: true, createdIndex: 2 } });
  expect((await app.request(path)).status).toBe(404);
});

test("a token's size and directories cannot be changed", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken();
  for (const request of [
    put(`${path}/_config/size`, "5"),
    put(path, "5"),
    put(`${path}/_config`, "5"),
    app.request(`${path}/_config/size`, { method: "DELETE" }),
    app.request(`${path}/_config`, { method: "DELETE" }),
  ]) {
    expect(await readRejection(request)).toMatchObject({ status: 403, errorCode: 107 });
  }
});

test("unsupported methods get 405 with Allow and a JSON error", async () => {
  const { app, createToken } = await openHarness();
  const path = await createToken();
  for (const method of ["POST", "PATCH", "TRACER"]) {
    const response = await app.request(`${path}/abc`, { method });
    expect([response.status, response.headers.get("allow")]).toEqual([
      405,
      "GET, PUT, PATCH, DELETE, HEAD, OPTIONS",
    ]);
    expect(await readJson(response)).toMatchObject({ errorCode: 0, message: "Method Not Allowed" });
  }
  const options = await app.request(path, { method: "OPTIONS" });
  expect([options.status, options.headers.get("allow")]).toEqual([
    204,
    "GET, PUT, PATCH, DELETE, HEAD, OPTIONS",
  ]);
});

test("an invalid, oversized or compressed body, or a badly escaped path, gets a JSON error", async () => {
  const { app, createToken } = await openHarness();
  const path = await createToken();
  const put = async (body: string, type = "application/x-www-form-urlencoded"): Promise<Response> =>
    app.request(`${path}/abc`, { method: "PUT", body, headers: { "Content-Type": type } });
  expect(await readRejection(put("{}", "application/json"))).toMatchObject({ status: 400, errorCode: 210 });
  expect(await readRejection(put("value=%g0"))).toMatchObject({ status: 400, errorCode: 210 });
  expect(await readRejection(put(`value=${"x".repeat(65_536)}`))).toMatchObject({
    status: 413,
    errorCode: 210,
  });
  const compressed = await app.request(`${path}/abc`, {
    method: "PUT",
    body: "\x1f\x8b",
    headers: { "Content-Encoding": "gzip", "Content-Type": "application/x-www-form-urlencoded" },
  });
  expect(await readRejection(compressed)).toMatchObject({
    status: 400,
    errorCode: 210,
    cause: 'the body is encoded ("gzip"); send it without Content-Encoding',
  });
  expect(await readRejection(app.request(`${path}/%zz`))).toMatchObject({ status: 400, errorCode: 209 });
  expect(await readRejection(app.request(`${path}/%c0%80`))).toMatchObject({ status: 400, errorCode: 209 });
});

test.each(["wait", "sorted"])("the parameter %s is parsed as a Go boolean", async (name) => {
  const { app, createToken } = await openHarness();
  const path = await createToken();
  for (const no of ["false", "0", "f", "F", "FALSE", "False"]) {
    expect((await app.request(`${path}?${name}=${no}`)).status).toBe(200);
  }
  for (const bad of ["yes", "", "2"]) {
    expect(await readRejection(app.request(`${path}?${name}=${bad}`))).toMatchObject({
      status: 400,
      errorCode: 209,
    });
  }
});

test("the handler passes the member's address and candidate discovery URLs to register()", async () => {
  const asked: { from: string; discoveryUrls: readonly string[] }[] = [];
  const { createToken, put } = await openHarness({
    publicUrl: "https://d.example.com",
    wrap: (discovery) =>
      new Proxy(discovery, {
        get(target, name) {
          if (name === "register") {
            return (request: Parameters<typeof discovery.register>[0]) => {
              asked.push(request);
              return target.register(request);
            };
          }
          const value: unknown = Reflect.get(target, name);
          return typeof value === "function" ? (value.bind(target) as unknown) : value;
        },
      }),
  });
  const path = await createToken();
  const env = fakeConnection("::ffff:10.1.2.3", { host: "Disc:8087" });
  expect((await put(`${path}/abc?prevExist=false&x=1`, M1, env)).status).toBe(201);
  expect(asked[0]?.from).toBe("10.1.2.3");
  expect(asked[0]?.discoveryUrls).toEqual([
    `http://Disc:8087${path}?x=1`,
    `http://Disc:8087${path}/?x=1`,
    `https://Disc:8087${path}?x=1`,
    `https://Disc:8087${path}/?x=1`,
    `https://d.example.com${path}?x=1`,
    `https://d.example.com${path}/?x=1`,
  ]);
});

test("a registration's warnings are sent in an ASCII-only header", async () => {
  const { createToken, put } = await openHarness();
  const path = await createToken("?size=2");
  const response = await put(`${path}/abc`, "mé1=http://10.0.0.1:2380");
  const warning = response.headers.get("x-quorate-warning") ?? "";
  expect(warning).toContain("an even size adds no fault tolerance");
  expect(warning).toMatch(/^[\x20-\x7e]+$/);
});

test("no rejection sends the owner of a running cluster to a new token", async () => {
  const { app, createToken, put } = await openHarness({ allowCustomTokens: true });
  const path = await createToken("?size=1");
  await put(`${path}/1`, "a=http://10.0.0.1:2380");
  const deletion = await app.request(`${path}/1`, { method: "DELETE" });
  expect(await deletion.text()).toContain("a complete token keeps its founders");
  expect(await (await put(`${path}/_config/size`, "3")).text()).toContain("`etcdctl member add`");
  const custom = await app.request("/v2/keys/discovery/gone/_config/size");
  expect(await custom.text()).toMatch(/replace this member .*; only for a new cluster, create/);
});

test("the page of a missing token links to replacing a member before it offers a new token", async () => {
  const { app } = await openHarness();
  const page = await app.request(`/${"0".repeat(32)}`, { headers: { Accept: "text/html" } });
  expect(await page.text()).toMatch(/members#replace-a-failed-member.*For a new cluster, create/s);
});
