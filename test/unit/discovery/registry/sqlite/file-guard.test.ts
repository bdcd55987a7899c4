import { copyFileSync, renameSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openServer } from "#test/unit/discovery/http/socket.ts";
import { V3TestClient } from "#test/unit/discovery/v3/client.ts";

test.each([
  ["registry.db", "missing"],
  ["registry.db", "replaced"],
  ["registry.db-wal", "missing"],
])("while %s is %s, writes and the health check fail without naming its path", async (name, state) => {
  const { app, url, folder, createToken, put, logged } = await openServer();
  const path = await createToken();
  const client = new V3TestClient(url);
  const file = join(folder, name);
  renameSync(file, `${file}.moved`);
  if (state === "replaced") copyFileSync(`${file}.moved`, file);

  const value = "a=http://10.0.0.1:2380";
  const responses = [await app.request("/health"), await app.request("/new"), await put(`${path}/a`, value)];
  expect(responses.map(({ status }) => status)).toEqual([503, 503, 403]);
  const v3 = client.catchStatus(client.put(`/_etcd/registry${path}/members/a`, value));
  for (const text of await Promise.all([v3, ...responses.map((response) => response.text())])) {
    expect(text).toContain("deleted or replaced");
    expect(text).not.toContain(folder);
  }
  expect(logged.join("")).toContain(folder);

  renameSync(`${file}.moved`, file);
  expect((await put(`${path}/a`, value)).status).toBe(201);
});

test("writes fail after an older copy was written over the registry in place", async () => {
  const { app, folder, createToken } = await openServer();
  const file = join(folder, "registry.db");
  copyFileSync(file, `${file}.backup`);
  await createToken();
  copyFileSync(`${file}.backup`, file);
  utimesSync(file, 0, 0);
  expect(await (await app.request("/new")).text()).toContain("deleted or replaced");
});
