import { expect, test } from "vitest";
import { getExpiry, isPermanent, type OpenCluster } from "#discovery/rules/cluster.ts";
import { toPublishedCluster } from "#discovery/rules/dns/dns-records.ts";
import { describeLifetime, extendCluster, LIFETIME_MS_MAX } from "#discovery/rules/lifetime.ts";
import { registerMember } from "#discovery/rules/registration/register-member.ts";
import type { Rules } from "#discovery/rules/rule-inputs.ts";
import { catchRejection, HOUR_MS, NOW, newCluster, request, rules } from "../support/make.ts";

const PRIVATE = rules();
const PUBLIC = rules({ clusterTtlMs: 720 * HOUR_MS });
const LATER = NOW + 1000;

function register(service: Rules, cluster: OpenCluster, n: number, now = LATER): OpenCluster {
  return registerMember(service, cluster, request(n), { now, nextIndex: 10 + n }).cluster;
}

test("a token keeps its date while it waits, and loses it with its last founder", () => {
  const waiting = register(PRIVATE, newCluster(2), 1);
  const complete = register(PRIVATE, waiting, 2);
  expect([waiting.expiresAt, complete.expiresAt]).toEqual([NOW + HOUR_MS, undefined]);
  expect([waiting, complete].map((it) => toPublishedCluster(it).expires)).toEqual([true, false]);
  expect(isPermanent(complete)).toBe(false);
});

test("--cluster-ttl counts from the last founder, and a proxy's registration does not renew it", () => {
  const complete = register(PUBLIC, newCluster(1), 1);
  expect(complete.expiresAt).toBe(LATER + 720 * HOUR_MS);
  expect(register(PUBLIC, complete, 2, LATER + HOUR_MS).expiresAt).toBe(complete.expiresAt);
});

test("completion does not undo an extension, or give a date to a token with a domain", () => {
  const extended = { ...newCluster(1), expiresAt: NOW + 1000 * HOUR_MS };
  expect(register(PUBLIC, extended, 1).expiresAt).toBe(extended.expiresAt);
  const named = newCluster(1, { settings: { domain: "example.com" } });
  expect(register(PUBLIC, named, 1).expiresAt).toBeUndefined();
});

test.for([PRIVATE, PUBLIC])("a complete custom token lasts as long as any other", (service) => {
  expect(register(service, { ...newCluster(1), isCustom: true }, 1).expiresAt).toBe(
    register(service, newCluster(1), 1).expiresAt,
  );
});

test("a complete token that was stored with a date keeps it when a proxy registers", () => {
  const stored = { ...register(PRIVATE, newCluster(1), 1), expiresAt: NOW + HOUR_MS };
  expect(register(PRIVATE, stored, 2).expiresAt).toBe(NOW + HOUR_MS);
});

test("the lifetime is described truthfully before and after completion", () => {
  const waiting = newCluster(1);
  const start = "this token and its DNS names";
  const provisional = `${start} expire at 2030-01-01T01:00:00.000Z unless the cluster is complete by then`;
  expect(describeLifetime(PRIVATE, waiting)).toBe(`${provisional}; once it is complete, they never expire`);
  expect(describeLifetime(PUBLIC, waiting)).toBe(
    `${provisional}; once it is complete, they last for at least 720h after its last use`,
  );
  expect(describeLifetime(PRIVATE, register(PRIVATE, waiting, 1))).toContain(
    `${start} never expire; new proxies`,
  );
  expect(describeLifetime(PUBLIC, register(PUBLIC, waiting, 1))).toContain(
    `${start} expire at 2030-01-31T00:00:01.000Z; new proxies`,
  );
  expect(describeLifetime(PRIVATE, { ...waiting, isCustom: true })).toContain(provisional);
});

test("a token can be extended to ten years from now, and no further", () => {
  const rest = LIFETIME_MS_MAX - HOUR_MS;
  expect(getExpiry(extendCluster(newCluster(3), rest, NOW))).toBe(NOW + LIFETIME_MS_MAX);
  expect(catchRejection(() => extendCluster(newCluster(3), rest + 1, NOW)).code).toBe("bad_extension");
});

test("extending a token that never expires succeeds, and changes nothing", () => {
  const permanent = newCluster(3, { settings: { domain: "example.com" } });
  for (const cluster of [permanent, register(PRIVATE, newCluster(1), 1)])
    expect(extendCluster(cluster, HOUR_MS, NOW)).toBe(cluster);
});
