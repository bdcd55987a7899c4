/** Sends every request that `/openapi.json` describes, and compares the service's behaviour with that document. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Ajv2020 } from "ajv/dist/2020.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { NEW_PARAMETERS } from "#discovery/http/new.ts";
import { toBearerHeader } from "#discovery-api/client/http/token-service.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { must } from "#lib/assert.ts";
import { signFor } from "#test/support/sign-for-service.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import {
  announcement,
  descriptor,
  registration,
  report,
} from "#test/unit/discovery/support/signed-messages.ts";
import { fakeConnection, form, type HarnessOptions, openHarness } from "./harness.ts";

type Content = Record<string, { schema: { properties?: object } }>;

interface Operation {
  parameters: { name: string; in: string }[];
  requestBody?: { content: Content };
  responses: Record<string, { content: Content; headers?: object }>;
}

interface Document {
  paths: Record<string, Record<string, Operation>>;
  components: { schemas: Record<string, object> };
}

const KEY = "a".repeat(16);
/** Headers of HTTP itself. */
const USUAL_HEADERS =
  /^(?:connection|content-type|cache-control|vary|x-content-type-options|www-authenticate)$/;
/** The service reads these only to reject them. */
const UNSUPPORTED = ["ttl", "prevValue", "prevIndex", "dir", "refresh"];

async function open(options: HarnessOptions = {}) {
  const keys = join(createTemporaryFolder(), "keys");
  writeFileSync(keys, `ops ${KEY}`);
  const harness = await openHarness({
    access: { newKeyFile: keys, adminKeyFile: keys, requireOwnerKey: true },
    allowedDomains: ["example.com"],
    getDomain: () => "a.discovery.internal",
    ...options,
  });
  const { paths, components } = (await (await harness.app.request("/openapi.json")).json()) as Document;
  // Clients must accept new fields, but the service must not send one that is undescribed.
  for (const schema of Object.values(components.schemas))
    Object.assign(schema, { additionalProperties: false });
  const ajv = new Ajv2020({ keywords: ["components"], formats: { "date-time": /^\d{4}-[\d-]+T[\d:.]+Z$/ } });
  const validate = (schema: object, body: unknown): unknown =>
    ajv.validate({ ...schema, components }, body) || ajv.errorsText();
  const spies = (["get", "getAll", "has"] as const).map((name) => vi.spyOn(URLSearchParams.prototype, name));
  onTestFinished(() => void vi.restoreAllMocks());
  const succeeded = new Set<string>();
  const read = new Map<string, Set<string>>();

  /** @param line A method, and a path of the document with a query. `values` fills the path's parameters. */
  const send = async (
    status: number,
    line: string,
    values: Record<string, string> = {},
    init: RequestInit = {},
  ) => {
    const [method = "", path = "", query = ""] = line.split(/[ ?]/);
    const operation = must(paths[path]?.[method.toLowerCase()], () => `${line} is not described`);
    const url = `${path.replaceAll(/\{(\w+)\}/g, (_, name: string) => encodeURIComponent(values[name] ?? ""))}?${query}`;
    for (const spy of spies) spy.mockClear();
    const response = await harness.app.request(
      url,
      { method, ...init, headers: { ...toBearerHeader(KEY), ...(init.headers as object) } },
      fakeConnection("10.0.0.1"),
    );
    const names = spies.flatMap(({ mock }) => mock.calls.map(([name]) => name));
    read.set(`${method} ${path}`, new Set([...(read.get(`${method} ${path}`) ?? []), ...names]));
    const [text, type = ""] = [await response.text(), response.headers.get("content-type")?.split(";")[0]];
    expect({ line, text, status: response.status }).toEqual({ line, text, status });
    const described = operation.responses[status];
    const { schema } = must(described?.content[type], () => `${line}: ${status} ${type} is not described`);
    const isValid = validate(schema, type.endsWith("json") ? JSON.parse(text) : text);
    const known = Object.keys(described?.headers ?? {}).map((name) => name.toLowerCase());
    // etcd's error format repeats the index in a header.
    const undescribed = [...response.headers.keys()].filter(
      (name) =>
        !known.includes(name) && !USUAL_HEADERS.test(name) && (status < 400 || name !== "x-etcd-index"),
    );
    if (init.body !== undefined && operation.requestBody === undefined)
      undescribed.push("the request's body");
    expect({ line, text, isValid, undescribed }).toEqual({ line, text, isValid: true, undescribed: [] });
    if (status < 400) succeeded.add(`${method} ${path}`);
    return text;
  };
  return { ...harness, paths, send, succeeded, read };
}

test("every described operation succeeds as described, and reads exactly its described parameters", async () => {
  const { send, paths, succeeded, read, clock, discovery } = await open();
  const dnsUrl = await send(200, "GET /new?member=a=http://10.0.0.9:2380&domain=a.example.com");
  const listed = { token: dnsUrl.slice(-32), name: "b" };
  await send(201, "PUT /{token}/members/{name}?url=http://10.0.0.8:2380", listed);
  for (const change of ["moved", "unchanged"]) {
    const body = form({ url: "http://10.0.0.7:2380" });
    expect(JSON.parse(await send(200, "PUT /{token}/members/{name}", listed, { body }))).toMatchObject({
      change,
    });
  }
  for (const line of ["GET /{token}?status", "GET /admin/tokens/{token}", "DELETE /{token}/members/{name}"])
    await send(200, line, listed);
  const list = "member=a=http://10.0.0.6:2380&member=c=http://10.0.0.5:2380&client-scheme=https";
  await send(200, `PUT /{token}/members?${list}`, listed);
  await send(200, "PUT /{token}/members", listed, { body: new URLSearchParams(list) });
  await send(200, "GET /{token}?zone=etcd.example.org", listed);
  await send(201, `PUT /admin/tokens/{token}?${list}`, { token: "a".repeat(32) });
  await send(409, "PUT /admin/tokens/{token}", listed, { body: new URLSearchParams(list) });
  await send(200, "PUT /new", {}, { headers: { "Idempotency-Key": "5d1c9e07b3a84f62c07e91ab48d3f625" } });
  const token = (await send(200, "POST /new", {}, { body: form({ size: "2", label: "a" }) })).slice(-32);
  const values = { token, path: "discovery/mine", member: "1a" };
  for (const status of [201, 200]) await send(status, "PUT /v2/keys/{path}/_config/size?value=2", values);
  for (const base of ["/{token}", "/v2/keys/{path}"]) {
    const register = (status: number, member: string, value: string) =>
      send(status, `PUT ${base}/{member}`, { ...values, member }, { body: form({ value }) });
    await register(201, "1a", "a=http://10.0.0.1:2380");
    await register(400, "1b", "nonsense");
    for (const query of ["", "status", "domain", "wait=true&waitIndex=1"])
      await send(200, `GET ${base}?${query}`, values);
    await send(400, `GET ${base}?signed`, values);
    for (const query of ["", "wait=true&waitIndex=1"])
      await send(200, `GET ${base}/{member}?${query}`, values);
    await send(200, `GET ${base}/_config/size`, values);
    await send(200, `PATCH ${base}?client-port=4001`, values);
    await send(400, `PATCH ${base}?client-port=x`, values);
    await send(200, `DELETE ${base}/{member}`, values);
    for (const id of [2, 3, 4]) await register(201, `${id}`, `m${id}=http://10.0.0.${id}:2380`);
    await register(412, "2", "m2=http://10.0.0.9:2380");
    await send(200, `POST ${base}/_config/sync`, values, { body: '{"views":[]}' });
    await send(400, `POST ${base}/_config/sync`, values, { body: "{}" });
  }
  const key = new TokenKey();
  const signed = { token: key.token };
  for (const message of [
    descriptor(clock.now),
    registration(clock.now, 1),
    report(clock.now, 1),
    announcement(clock.now, 2),
  ]) {
    await send(200, "POST /{token}?signed", signed, {
      body: JSON.stringify(await signFor(discovery, key, message)),
    });
    for (const query of ["signed", "status"]) await send(200, `GET /{token}?${query}`, signed);
  }
  for (const query of ["", "limit=1"]) await send(200, `GET /admin/tokens?${query}`);
  await send(200, "GET /admin/targets");
  await send(200, "GET /admin/storage");
  await send(200, "POST /admin/storage/purge?label=a");
  await send(200, "GET /admin/tokens/{token}", values);
  await send(200, "PATCH /admin/tokens/{token}?extend=1h", values);
  await send(409, "POST /admin/owner-keys/{token}", values);
  await send(201, "POST /admin/owner-keys/{token}?replace=true", values);
  await send(200, "DELETE /admin/tokens/{token}", signed);
  await send(410, "GET /{token}?signed", signed);
  for (const base of ["/{token}", "/v2/keys/{path}"]) await send(200, `DELETE ${base}`, values);
  for (const path of ["health", "readyz", "metrics", "version", "openapi.json"])
    await send(200, `GET /${path}`);

  for (const [path, methods] of Object.entries(paths))
    for (const [method, { parameters, requestBody }] of Object.entries(methods)) {
      const name = `${method.toUpperCase()} ${path}`;
      expect(succeeded).toContain(name);
      // The admin API parses with the tables that describe it, and rejects any other name.
      if (path.startsWith("/admin")) continue;
      const fields = Object.values(requestBody?.content ?? {}).flatMap(({ schema }) =>
        Object.keys(schema.properties ?? {}),
      );
      const described = new Set([
        ...parameters.filter((it) => it.in === "query").map((it) => it.name),
        ...fields,
      ]);
      // A poll for the size is rejected, and only the registry can tell a custom token from a member's key.
      const custom = path.startsWith("/v2") ? ["recursive"] : [];
      // The edit of one member reads the token's parameters only to reject them.
      const rejected =
        name === "PUT /{token}/members/{name}" ? Object.keys(NEW_PARAMETERS.entries) : UNSUPPORTED;
      const ignored = method === "get" ? ["wait", "waitIndex", ...custom] : rejected;
      const real = [...(read.get(name) ?? [])].filter((it) => described.has(it) || !ignored.includes(it));
      expect([name, new Set(real)]).toEqual([name, described]);
    }
});

test("rejected requests get the described errors", async () => {
  const { send, clock, discovery } = await open();
  const unknown = { token: "0".repeat(32), path: "discovery/none", member: "1" };
  const wrongKey = { headers: toBearerHeader("wrong") };
  const once = { headers: { "Idempotency-Key": "5d1c9e07b3a84f62c07e91ab48d3f625" } };
  const token = (await send(200, "POST /new?domain=a.example.com", {}, once)).slice(-32);
  await send(400, "GET /new?size=x");
  await send(401, "GET /new", {}, wrongKey);
  await send(403, "GET /new?domain=a.example.org");
  await send(409, "GET /new?domain=a.example.com");
  await send(413, "POST /new", {}, { body: form({ label: "x".repeat(70_000) }) });
  await send(422, "POST /new", {}, once);
  await send(401, "DELETE /{token}", { token }, wrongKey);
  await send(400, "GET /{token}?wait=maybe", { token });
  await send(400, "PATCH /admin/tokens/{token}", { token });
  await send(200, "DELETE /{token}", { token });
  await send(410, "POST /new?domain=a.example.com", {}, once);
  for (const line of [
    "GET /{token}",
    "GET /{token}?domain",
    "PUT /{token}/{member}?value=a=http://a:1",
    "GET /v2/keys/{path}",
    "DELETE /{token}/{member}",
    "GET /admin/tokens/{token}",
  ])
    await send(404, line, unknown);
  await send(401, "PUT /v2/keys/{path}/_config/size?value=3", unknown, wrongKey);
  await send(401, "GET /admin/tokens", {}, wrongKey);
  await send(400, "GET /admin/tokens?nonsense=1");
  const key = new TokenKey();
  const post = (status: number, body: unknown) =>
    send(status, "POST /{token}?signed", { token: key.token }, { body: JSON.stringify(body) });
  await post(400, []);
  await post(404, await signFor(discovery, key, registration(clock.now, 1)));
  await post(403, new TokenKey().sign(descriptor(clock.now)));
  await post(200, await signFor(discovery, key, report(clock.now, 2)));
  await post(409, await signFor(discovery, key, report(clock.now, 1)));
  expect(await send(403, "GET /{token}", { token: key.token })).toContain("quorate join");
});

test("rejected requests for a DNS token get the described errors", async () => {
  const { send } = await open();
  const token = (await send(200, "GET /new?member=a=http://10.0.0.1:2380")).slice(-32);
  const openToken = (await send(200, "GET /new")).slice(-32);
  const values = { token, name: "b", member: "1" };
  const put = "PUT /{token}/members/{name}";
  const remove = "DELETE /{token}/members/{name}";
  for (const query of ["", "url=nonsense", "url=a&url=b", "url=http://10.0.0.1:2380"])
    await send(400, `${put}?${query}`, values);
  await send(413, put, values, { body: form({ url: "x".repeat(70_000) }) });
  await send(404, remove, values);
  expect(await send(400, remove, { token, name: "a" })).toContain("is the last one");
  for (const line of [
    "GET /{token}",
    "GET /{token}/_config/size",
    "PUT /{token}/{member}?value=a=http://a:1",
  ])
    await send(403, line, values);
  const edits = [`${put}?url=http://10.0.0.2:2380`, remove];
  for (const line of edits) {
    await send(401, line, values, { headers: toBearerHeader("wrong") });
    await send(403, line, { ...values, token: openToken });
    await send(404, line, { ...values, token: "0".repeat(32) });
  }
  await send(200, "DELETE /{token}", values);
  for (const line of edits) await send(404, line, values);
});

test("a limited or stopping service sends the described errors", async () => {
  const { send, discovery, clock } = await open({ rateLimit: 1 });
  const values = { token: (await send(200, "GET /new")).slice(-32), path: "discovery/a", member: "1" };
  await send(429, "GET /new");
  for (const method of ["PUT", "DELETE"])
    await send(429, `${method} /{token}/members/{name}?url=http://a:1`, { ...values, name: "a" });
  await send(429, "PUT /v2/keys/{path}/_config/size?value=3", values);
  clock.now += 60_000;
  await discovery.close();
  for (const line of ["GET /new", "GET /health", "GET /readyz"]) await send(503, line);
  expect(await send(403, "PUT /{token}/{member}?value=a=http://a:1", values)).toContain("stopping");
});
