import { expect, onTestFinished, test } from "vitest";
import { refusedRegistration } from "#discovery/rules/refused-registrations.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { temporaryFolder } from "#test/support/temporary-folder.ts";
import { openTestRegistry } from "#test/support/test-store.ts";
import type { TokenStatus } from "#wire/discovery/token-status.ts";
import { connectionFrom, refusal } from "../http/harness.ts";
import { openServer } from "../http/socket.ts";
import { NOW, rejectionOf, request } from "../support/make.ts";
import { FaceClient } from "../v3/client.ts";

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

test("a flood of refusals causes few writes, and the last ten survive a restart", async () => {
  const folder = temporaryFolder();
  const open = async () => {
    const discovery = await createDiscovery({
      registry: await openTestRegistry(folder),
      now: () => NOW,
      monotonicNow: () => 0,
    });
    onTestFinished(() => discovery.close());
    return discovery;
  };
  const first = await open();
  const { token } = await first.create({ size: 3, baseUrl: "http://d" });
  let writes = 0;
  first.onChange(() => writes++);
  const refuse = (n: number) =>
    rejectionOf(first.register(request(1, { token, value: `m${n}=${"x".repeat(900)}` })));
  for (let n = 0; n < 5; n++) await refuse(0);
  expect(writes).toBe(1);
  for (let n = 0; n < 300; n++) await refuse(n);
  expect(writes).toBeLessThan(200);
  await first.close();
  const refusals = Array.from({ length: 10 }, (_, at) => ({ name: `m${290 + at}` }));
  expect(await (await open()).find(token)).toMatchObject({ cluster: { refusals } });
});

test("a recorded refusal has long text truncated and control characters replaced", () => {
  const hostile = request(1, { value: `\u001b${"n".repeat(9000)}=x` });
  expect([refusedRegistration(hostile, "r".repeat(9000), NOW)]).toMatchObject([
    { name: `\uFFFD${"n".repeat(254)}…`, reason: `${"r".repeat(1000)}…` },
  ]);
});
