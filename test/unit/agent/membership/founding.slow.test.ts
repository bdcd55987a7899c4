/** The founding decision, with the real client and a scripted service. */

import { expect, test } from "vitest";
import { Founding } from "#agent/membership/founding.ts";
import type { ClusterMembers } from "#agent/rules/machine-status.ts";
import { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import type { Envelope } from "#discovery-api/signed/messages.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { openReader } from "./open-reader.ts";

const MINUTE = 60_000;
const DAY = 86_400_000;
const OWN_NONCE = "a".repeat(32);
const key = new TokenKey();
const start = Date.now();

const getPeerUrls = (name: string): string[] => [`http://${name}:2380`];
const descriptor = (size: number, time = start, foundUntil = time + DAY): Envelope =>
  key.sign({ purpose: "descriptor", time, size, foundUntil });
const registration = (name: string, nonce = "b".repeat(32), signer = key, time = start): Envelope =>
  signer.sign({ purpose: "registration", time, name, peerUrls: getPeerUrls(name), nonce });
const report = key.sign({
  purpose: "report",
  time: start,
  size: 3,
  clusterId: "c1",
  generation: 1,
  sequence: 1,
  members: [{ id: "b", name: "b", peerUrls: getPeerUrls("b"), clientUrls: [], isLearner: false }],
});

interface ScriptedResponse {
  readonly descriptor?: Envelope;
  readonly registrations?: readonly Envelope[];
  readonly report?: Envelope;
  readonly status?: number;
  readonly headers?: Record<string, string>;
}

/**
 * Sets up machine "a" and a service that responds as `answer` says. The service also lists the registrations that the
 * machine has posted. The machine's start is cut off after an hour.
 */
function machine(
  answer: (nowMs: number) => ScriptedResponse,
  { joinOnly = false, views = [] as ClusterMembers[], isReachable = (_nowMs: number): boolean => true } = {},
) {
  const seen = { nowMs: 1, nonce: undefined as string | undefined, posts: [] as Envelope[], requests: 0 };
  const request = (_url: URL, { body }: { body?: unknown }) => {
    seen.requests++;
    if (typeof body === "string") seen.posts.push(JSON.parse(body) as Envelope);
    const { status = 200, headers = {}, registrations = [], ...state } = answer(seen.nowMs);
    const own = seen.posts.filter(({ message }) => message.includes("nonce"));
    const json = status === 200 ? { ...state, registrations: [...registrations, ...own] } : { cause: "no" };
    return Promise.resolve({ status, headers, body: JSON.stringify(json), bytes: new Uint8Array() });
  };
  const callFounders = (others: readonly { name: string }[]) => {
    const failures = isReachable(seen.nowMs) ? [] : others.map(({ name }) => `a cannot reach ${name}`);
    return Promise.resolve({ reached: others.length - failures.length, failures });
  };
  const founding = new Founding(
    { name: "a", peerUrls: getPeerUrls("a"), protection: { peer: "plain", client: "plain" }, joinOnly },
    {
      token: openReader(
        new SignedToken({ url: new URL(`http://service/${key.token}`), http: { request } }, key),
      ),
      probe: { readMemberLists: () => Promise.resolve(views) },
      checks: { beforeRegistration: callFounders, beforeStart: callFounders },
      mark: {
        read: () => seen.nonce,
        create: () => (seen.nonce = OWN_NONCE),
        remove: () => void (seen.nonce = undefined),
      },
      clock: {
        now: () => seen.nowMs,
        date: () => start + seen.nowMs,
        sleep: (ms) =>
          (seen.nowMs += ms) > 60 * MINUTE ? Promise.reject(new Error("still waiting")) : Promise.resolve(),
      },
      logger: { info: () => undefined },
    },
  );
  return { founding, seen };
}

test("a founder starts within a second of a last registration that comes in the first two minutes", async () => {
  const lastMs = 2 * MINUTE - 1000;
  const { founding, seen } = machine((nowMs) => ({
    descriptor: descriptor(2),
    registrations: nowMs < lastMs ? [] : [registration("b")],
  }));
  expect(await founding.begin()).toMatchObject({ cluster: { text: "b=http://b:2380,a=http://a:2380" } });
  expect(seen.nowMs - lastMs).toBeLessThanOrEqual(1000);
  expect(seen.posts).toHaveLength(1);
});

test.for<[string, ScriptedResponse, number]>([
  ["has an incomplete token", { descriptor: descriptor(2) }, 800],
  ["fails", { status: 500 }, 130],
  ["does not know the token", { status: 404 }, 130],
  ["asks for a pause", { status: 429, headers: { "retry-after": "120" } }, 31],
])("a machine backs off from a service that %s", async ([, answer, requestsMax]) => {
  const { founding, seen } = machine(() => answer);
  await expect(founding.begin()).rejects.toThrow("still waiting");
  expect(seen.requests).toBeLessThanOrEqual(requestsMax);
});

test("a service cannot put a machine to sleep with Retry-After", async () => {
  const rateLimited = { status: 429, headers: { "retry-after": "999999999" } };
  const { founding } = machine((nowMs) => (nowMs === 1 ? rateLimited : { report }));
  expect((await founding.begin()).type).toBe("join");
});

const forged = { ...descriptor(3), message: descriptor(1).message };
const yesterday = { date: new Date(start - DAY).toUTCString() };

test.for<[string, ScriptedResponse, RegExp]>([
  ["a forged size", { descriptor: forged }, /forged or damaged message.*quorate adopt/],
  [
    "a stranger's registration",
    { descriptor: descriptor(2), registrations: [registration("b", undefined, new TokenKey())] },
    /signed with the key of another token/,
  ],
  [
    "an ended window",
    { descriptor: descriptor(1, start - 2 * DAY) },
    /founding window ended.*new --signed.*--join-only/,
  ],
  [
    "a clock that is ahead",
    { descriptor: descriptor(1, start - DAY - 1), headers: yesterday },
    /ahead of.*correct/,
  ],
  [
    "a clock that is behind",
    { descriptor: descriptor(1, start + DAY) },
    /before the token's creation.*correct/,
  ],
  ["a deleted token", { status: 410 }, /410/],
])("%s ends a first start with its own message, and changes nothing", async ([, answer, message]) => {
  const { founding, seen } = machine(() => answer);
  await expect(founding.previewStep()).rejects.toThrow(message);
  await expect(founding.begin()).rejects.toThrow(message);
  expect(seen).toMatchObject({ nonce: undefined, posts: [] });
});

test.for<[string, ScriptedResponse, Parameters<typeof machine>[1]]>([
  ["--join-only", { descriptor: descriptor(1) }, { joinOnly: true }],
  ["--join-only after the window", { descriptor: descriptor(1, start - 2 * DAY) }, { joinOnly: true }],
  ["a predecessor's registration", { descriptor: descriptor(1), registrations: [registration("a")] }, {}],
  ["an adopted token", { descriptor: descriptor(1, start, 0) }, {}],
  [
    "a listed founder that already runs",
    { descriptor: descriptor(2), registrations: [registration("b")] },
    { views: [{ clusterId: "1", members: [] }] },
  ],
])("with %s, a machine does not register, and waits for a report", async ([, answer, options]) => {
  const { founding, seen } = machine((nowMs) => (nowMs < MINUTE ? answer : { ...answer, report }), options);
  expect(await founding.previewStep()).toEqual({
    type: "wait",
    reason: expect.stringContaining("has not reported"),
  });
  expect(await founding.begin()).toMatchObject({ type: "join", report: { clusterId: "c1" } });
  expect(seen.posts).toEqual([]);
});

test("a spare machine keeps waiting if the service forgets the founders after the window", async () => {
  const { founding } = machine((nowMs) => ({
    descriptor: descriptor(1, start - 2 * DAY),
    registrations: nowMs === 1 ? [registration("b")] : [],
  }));
  await expect(founding.begin()).rejects.toThrow("still waiting");
});

test("a report lets a machine join, whatever the window and the clock say", async () => {
  const { founding } = machine(() => ({
    descriptor: descriptor(3, start - 2 * DAY),
    report,
    headers: yesterday,
  }));
  expect((await founding.begin()).type).toBe("join");
});

test("a waiting founder restores a lost token, but a spare machine does not", async () => {
  const lose = (answer: ScriptedResponse) => machine((nowMs) => (nowMs === 1 ? answer : { status: 404 }));
  const founder = lose({ descriptor: descriptor(2) });
  const spare = lose({ descriptor: descriptor(1), registrations: [registration("b")] });
  for (const { founding } of [founder, spare])
    await expect(founding.begin()).rejects.toThrow("still waiting");
  expect(founder.seen.posts).toContainEqual(descriptor(2));
  expect(spare.seen.posts).toEqual([]);
});

test("a machine whose registration is replaced by a later one with its name stops instead of competing", async () => {
  const twin = registration("a", undefined, key, start + 100);
  const { founding, seen } = machine((nowMs) => {
    if (nowMs > 1) seen.posts.length = 0;
    return { descriptor: descriptor(3), registrations: nowMs > 1 ? [twin] : [] };
  });
  await expect(founding.begin()).rejects.toThrow("duplicate name");
});

test("a machine with another founder's address, as behind NAT, is told about --address", async () => {
  const other = key.sign({
    purpose: "registration",
    time: start,
    name: "b",
    peerUrls: getPeerUrls("a"),
    nonce: "b".repeat(32),
  });
  const { founding } = machine(() => ({ descriptor: descriptor(3), registrations: [other] }));
  await expect(founding.begin()).rejects.toThrow(/duplicate url.*--address, which behind NAT/);
});

test("a newcomer whose founders have never reported learns that it may need a new token", async () => {
  const { founding } = machine(() => ({ descriptor: descriptor(1), registrations: [registration("b")] }));
  expect(await founding.previewStep()).toEqual({
    type: "wait",
    reason: expect.stringContaining("new --signed") as string,
  });
});

test("a founder does not start if the service lists another one under its old and its new name", async () => {
  const registrations = [registration("b"), registration("renamed")];
  const { founding } = machine(() => ({ descriptor: descriptor(3), registrations }));
  await expect(founding.begin()).rejects.toThrow("still waiting");
  expect(await founding.previewStep()).toMatchObject({
    reason: expect.stringContaining("one machine twice"),
  });
});

test("a founder that has moved after the token was completed learns its registered name and address", async () => {
  const registrations = [registration("old", OWN_NONCE)];
  const { founding, seen } = machine(() => ({ descriptor: descriptor(1), registrations }));
  seen.nonce = OWN_NONCE;
  expect(await founding.previewStep()).toMatchObject({
    reason: expect.stringContaining("old=http://old:2380"),
  });
});

test("the last founder leaves the token open until it reaches a majority", async () => {
  const answer = { descriptor: descriptor(2), registrations: [registration("b")] };
  const { founding, seen } = machine(() => answer, { isReachable: () => false });
  await expect(founding.begin()).rejects.toThrow("still waiting");
  expect(seen.posts).toEqual([]);
});

test("a founder of a complete token starts only once it reaches a majority", async () => {
  const { founding, seen } = machine(
    (nowMs) => ({ descriptor: descriptor(2), registrations: nowMs === 1 ? [] : [registration("b")] }),
    { isReachable: (nowMs) => nowMs > MINUTE },
  );
  expect((await founding.begin()).type).toBe("found");
  expect(seen.nowMs).toBeGreaterThan(MINUTE);
});
