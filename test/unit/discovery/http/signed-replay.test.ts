/** The real client signs messages, and an attacker or another service replays them. */
import { expect, test } from "vitest";
import { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import { CLOCK_SKEW_MAX_MS } from "#discovery-api/messages/protocol.ts";
import { ANNOUNCEMENT_TTL_MS } from "#discovery-api/signed/messages.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import type { HttpClient } from "#net/client/outside-client.ts";
import {
  announcement,
  DAY_MS,
  descriptor,
  registration,
  report,
  reportWithHealth,
} from "../support/signed-messages.ts";
import { fakeConnection, type Harness, openHarness } from "./harness.ts";

const KEY = new TokenKey();
const A = "https://a.example.com";
const B = "https://b.example.com";

/** A client that dials `origin` and reaches `route.service`. `sent` collects the bodies of its posts. */
function connect(service: Harness, origin: string) {
  const route = { service };
  const sent: string[] = [];
  const request: HttpClient["request"] = async (_, { body }) => {
    const posted = typeof body === "string" ? body : undefined;
    if (posted !== undefined) sent.push(posted);
    const response = await send(route.service, origin, posted);
    const headers = {
      ...Object.fromEntries(response.headers),
      date: new Date(route.service.clock.now).toUTCString(),
    };
    const text = await response.text();
    return { status: response.status, headers, body: text, bytes: Buffer.from(text) };
  };
  return {
    token: new SignedToken({ url: new URL(`${origin}/${KEY.token}`), http: { request } }, KEY),
    route,
    sent,
  };
}

function send({ app }: Harness, origin: string, body: string | undefined): Promise<Response> | Response {
  const request = body === undefined ? {} : { method: "POST", body };
  return app.request(`${origin}/${KEY.token}?signed`, request, fakeConnection("10.0.0.1"));
}

/** Sends the messages again, with the Host header that they were signed for. @returns the statuses. */
async function replay(service: Harness, bodies: readonly string[]): Promise<number[]> {
  const statuses = [];
  for (const body of bodies) statuses.push((await send(service, A, body)).status);
  return statuses;
}

/** Opens two registries. The second one's clock is a second ahead. */
async function openTwo(firstUrl?: string, secondUrl?: string) {
  const first = await openHarness(firstUrl === undefined ? {} : { publicUrl: firstUrl });
  const second = await openHarness(secondUrl === undefined ? {} : { publicUrl: secondUrl });
  second.clock.now += 1000;
  return { first, second, now: first.clock.now };
}

test("nothing that was sent to a token's former service changes it at the new one", async () => {
  const { first, second, now } = await openTwo();
  const old = connect(first, A);
  const { token } = connect(second, B);
  const before = await token.post(report(now, 1));
  for (const message of [report(now, 8), report(now, 9), announcement(now, 1, "split")])
    await old.token.post(message);
  await old.token.post({ purpose: "deletion", time: now });
  expect(await replay(second, old.sent)).toEqual([409, 409, 409, 409]);
  expect(await token.read()).toEqual(before);
});

test("a former service that relays the new one's challenge still cannot pass on a deletion", async () => {
  const service = await openHarness();
  const deletion = { purpose: "deletion", time: service.clock.now } as const;
  const { token } = connect(service, B);
  await token.post(report(service.clock.now, 1));
  await expect(connect(service, A).token.post(deletion)).rejects.toThrow(`put ${B} into the join URL`);
  await token.post(deletion);
  await expect(token.read()).rejects.toMatchObject({ code: "token_deleted" });
});

test("machines may use any name of a service, and its public URL can always delete", async () => {
  const service = await openHarness({ publicUrl: B });
  const { now } = service.clock;
  for (const [at, message] of [descriptor(now), registration(now, 1), report(now, 1)].entries())
    await connect(service, `http://10.1.0.${at}:8087`).token.post(message);
  await connect(service, B).token.post({ purpose: "deletion", time: now });
  expect((await send(service, B, undefined)).status).toBe(410);
});

test("a descriptor cannot create its token at a service with another public URL", async () => {
  const { first, second, now } = await openTwo(A, B);
  const { token, sent } = connect(first, A);
  await token.post(descriptor(now));
  expect(await replay(second, sent)).toEqual([409]);
});

test("after a lost registry, an old report neither creates the token nor overtakes the new reports", async () => {
  const { first, second, now } = await openTwo(A, A);
  const { token, route, sent } = connect(first, A);
  for (const message of [descriptor(now), report(now, 50), report(now, 1, { generation: 7 })])
    await token.post(message);
  const reports = sent.slice(1);
  expect(await replay(second, reports)).toEqual([409, 409]);
  route.service = second;
  await expect(token.read()).rejects.toMatchObject({ code: "token_unknown" });
  await token.post(report(now, 1, { clusterId: "c2" }));
  expect(await replay(second, reports)).toEqual([409, 409]);
  expect((await token.post(report(now, 2, { clusterId: "c2" }))).report?.sequence).toBe(2);
});

test("a registry that was restored from a backup rejects the reports of long ago", async () => {
  const { first, second: restored, now } = await openTwo();
  restored.clock.now = now;
  const { token, sent } = connect(first, A);
  for (const sequence of [1, 2, 3]) await token.post(report(now, sequence));
  expect(await replay(restored, sent.slice(0, 2))).toEqual([200, 200]);
  restored.clock.now += 2 * CLOCK_SKEW_MAX_MS;
  expect(await replay(restored, sent.slice(2))).toEqual([400]);
});

test("founders bring back a lost token with its descriptor, and their old registrations leave no trace", async () => {
  const { first, second, now } = await openTwo(A, A);
  const { token, route, sent } = connect(first, A);
  for (const message of [descriptor(now), registration(now, 1)]) await token.post(message);
  expect(await replay(second, sent)).toEqual([200, 409]);
  route.service = second;
  expect((await token.post(registration(now, 2))).registrations).toMatchObject([{ name: "m2" }]);
  expect(await (await second.app.request(`/${KEY.token}?status`)).json()).toMatchObject({ refusals: [] });
});

test("an announcement cannot be replayed after its withdrawal", async () => {
  const service = await openHarness();
  const { now } = service.clock;
  const { token, sent } = connect(service, A);
  for (const message of [descriptor(now), announcement(now, 1, "split"), announcement(now, 1, "resolved")])
    await token.post(message);
  for (const pauseMs of [0, 2 * ANNOUNCEMENT_TTL_MS]) {
    service.clock.now += pauseMs;
    await replay(service, sent.slice(1, 2));
    expect((await token.read()).announcements).toBeUndefined();
  }
});

test("a withdrawn announcement makes room for a new machine, but not for a replayed message", async () => {
  const service = await openHarness();
  const { token, sent } = connect(service, A);
  await token.post(descriptor(service.clock.now));
  for (let machine = 1; machine <= 12; machine++) {
    service.clock.now += 10_000;
    expect((await token.post(announcement(0, machine))).announcements).toMatchObject([
      { name: `m${machine}` },
    ]);
    await token.post(announcement(0, machine, "resolved"));
  }
  await replay(
    service,
    sent.filter((body) => body.includes("waiting")),
  );
  expect((await token.read()).announcements).toBeUndefined();
});

test.for([-365 * DAY_MS, -900_000, 900_000, 365 * DAY_MS])(
  "a machine whose clock is off by %i ms reports and announces",
  async (offMs) => {
    const service = await openHarness();
    const time = service.clock.now + offMs;
    const { token } = connect(service, A);
    await token.post(reportWithHealth(time, 1));
    await token.post(announcement(time, 4, "no-quorum"));
    expect((await token.post(announcement(time, 4))).announcements).toMatchObject([{ kind: "waiting" }]);
    expect(await (await service.app.request(`/${KEY.token}?status`)).json()).toMatchObject({
      health: "healthy",
    });
  },
);

test("a machine goes on announcing after the service's clock was set back", async () => {
  const service = await openHarness();
  const { token } = connect(service, A);
  for (const message of [report(0, 1), announcement(0, 1, "split")]) await token.post(message);
  service.clock.now -= DAY_MS;
  await token.read();
  expect((await token.post(announcement(0, 1))).announcements).toMatchObject([{ kind: "waiting" }]);
});
