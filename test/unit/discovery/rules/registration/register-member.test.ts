/** One test for each rule in docs/reference/protocol.md. */
import { describe, expect, expectTypeOf, test } from "vitest";
import {
  type DnsCluster,
  isComplete,
  isTokenRecord,
  type MemberId,
  type OpenCluster,
  type Token,
} from "#discovery/rules/cluster.ts";
import { createCustomCluster } from "#discovery/rules/create-cluster.ts";
import { buildInitialClusterValue } from "#discovery/rules/current-members.ts";
import { getPhase } from "#discovery/rules/phase.ts";
import { confirmFounder, markResponseLost } from "#discovery/rules/registration/confirm-founder.ts";
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";
import { EXTRAS_MAX, VALUES_LENGTH_MAX } from "#discovery/rules/registration/member-limits.ts";
import { registerMember } from "#discovery/rules/registration/register-member.ts";
import { REMOVALS_MAX, removeMember } from "#discovery/rules/registration/remove-member.ts";
import type { RegisterRequest } from "#discovery/rules/requests.ts";
import {
  applyExpiry,
  isCluster,
  isExpired,
  rejectMissingToken,
  toTombstoneAt,
} from "#discovery/rules/token-state.ts";
import { listTokenWarnings } from "#discovery/rules/warnings.ts";
import {
  BASE_URL,
  catchRejection,
  getNextIndex,
  getNodeAddress,
  getNodeId,
  getNodeUrl,
  HOUR_MS,
  listMembers,
  NOW,
  newCluster,
  newCompleteCluster,
  newDnsCluster,
  request,
  rules,
  TOKEN,
  withRegistrations,
} from "#test/unit/discovery/support/make.ts";

function register(cluster: OpenCluster, next: RegisterRequest) {
  return registerMember(rules(), cluster, next, { now: NOW, nextIndex: getNextIndex(cluster) });
}

/** Lets every registered member watch its own key. */
function confirmAll(cluster: OpenCluster): OpenCluster {
  return cluster.members.reduce(
    (before, { id, createdIndex }) => confirmFounder(before, id, createdIndex)?.cluster ?? before,
    cluster,
  );
}

function requestV3(n: number, changes: Partial<RegisterRequest> = {}): RegisterRequest {
  return request(n, { protocol: "v3", id: computeDiscoveryMemberId([getNodeUrl(n)], TOKEN), ...changes });
}

test("a repeat from another address leaves a founder confirmed, so it cannot found a second history", () => {
  const waiting = confirmAll(register(newCluster(2), request(1)).cluster);
  const repeated = register(waiting, request(1, { from: "203.0.113.7" })).cluster;
  const complete = register(repeated, request(2)).cluster;
  expect(() => register(complete, request(1))).toThrow("has already joined this complete cluster");
});

describe("creating a token", () => {
  test("sets its size, first index and expiry time", () => {
    expect(newCluster(3)).toEqual({
      token: TOKEN,
      kind: "open",
      isCustom: false,
      size: 3,
      createdIndex: 2,
      createdAt: NOW,
      expiresAt: NOW + HOUR_MS,
      settings: {},
      members: [],
      removed: [],
      needsConvention: true,
      sealedIndex: undefined,
    });
  });

  test.each([0, -1, 101, 1.5, Number.NaN, Number.POSITIVE_INFINITY])("rejects size %d", (size) => {
    const error = catchRejection(() => newCluster(size));
    expect(error.code).toBe("size_out_of_range");
    expect(error.message).toContain("from 1 to 100");
  });

  test("accepts the sizes 1 and 100", () => {
    expect([newCluster(1).size, newCluster(100).size]).toEqual([1, 100]);
  });

  test("with a domain gives it no expiry time", () => {
    const cluster = newCluster(3, { settings: { domain: "Infra.Example.com." } });
    expect(cluster.settings.domain).toBe("infra.example.com");
    expect(cluster.expiresAt).toBeUndefined();
    expect(isExpired(cluster, Number.MAX_SAFE_INTEGER)).toBe(false);
  });

  test.each(["example.org", "badexample.com", "com.example", "x.example.co"])(
    "rejects a domain outside the allowed ones: %s",
    (domain) => {
      const error = catchRejection(() => newCluster(3, { settings: { domain } }));
      expect(error.code).toBe("domain_not_allowed");
      expect(error.message).toContain("--dns-allow-domain");
    },
  );

  test.each(["", "example", "a..b.example.com", "a b.example.com"])(
    "rejects an invalid domain: %j",
    (domain) => {
      expect(catchRejection(() => newCluster(3, { settings: { domain } })).code).toBe("bad_domain");
    },
  );
});

describe("the members of a new DNS token", () => {
  const listed = listMembers(1, 2, 3);

  test("are stored as they were listed, without indexes of their own", () => {
    const { members, createdIndex } = newDnsCluster(listed);
    expect([createdIndex, members]).toEqual([2, listed]);
  });

  test("complete the token", () => {
    expect(isComplete(newDnsCluster(listed))).toBe(true);
  });

  test("cannot register, which the compiler checks", () => {
    type Accepted = Parameters<typeof registerMember>[1];
    expectTypeOf<OpenCluster>().toExtend<Accepted>();
    expectTypeOf<DnsCluster>().not.toExtend<Accepted>();
  });

  test("cannot be registrations, for the compiler and for the stores", () => {
    const cluster = newDnsCluster(listed);
    // @ts-expect-error A registration is not a DnsMember.
    const mixed: TokenCluster = { ...cluster, members: newCompleteCluster(3).members };
    expect([isTokenRecord(TOKEN, cluster), isTokenRecord(TOKEN, mixed)]).toEqual([true, false]);
  });

  test.each([
    [2, listed, "bad_member", "the size is 2, but the request lists 3 members"],
    [4, listed, "bad_member", "the size is 4, but the request lists 3 members"],
    [1, [{ name: "a", peerUrl: "http://10.0.0.1" }], "value_malformed", "has no port"],
    [1, [{ name: "", peerUrl: getNodeUrl(1) }], "bad_member", "cannot be part of a host name"],
    [1, [{ name: "a", peerUrl: `${getNodeUrl(1)},a=${getNodeUrl(2)}` }], "bad_member", "is a list"],
  ])("are rejected for size %d and %j", (size, members, code, reason) => {
    const error = catchRejection(() => newDnsCluster(members, { size }));
    expect(error.code).toBe(code);
    expect(error.message).toContain(reason);
  });

  test("are rejected if two share a name or a URL", () => {
    const one = { name: "a", peerUrl: getNodeUrl(1) };
    const two = { name: "b", peerUrl: getNodeUrl(2) };
    expect(catchRejection(() => newDnsCluster([one, { ...two, name: "a" }])).code).toBe("name_taken");
    expect(catchRejection(() => newDnsCluster([one, { ...two, peerUrl: getNodeUrl(1) }])).code).toBe(
      "url_taken",
    );
  });

  test("are rejected with advice if one is on loopback and another is not", () => {
    const members = [
      { name: "a", peerUrl: "http://localhost:2380" },
      { name: "b", peerUrl: getNodeUrl(1) },
    ];
    const error = catchRejection(() => newDnsCluster(members));
    expect(error.code).toBe("loopback_url");
    expect(error.message).toContain("; use loopback addresses for all members or for none");
  });

  test.each([undefined, "example.com"])("need names that are host labels if the domain is %s", (domain) => {
    const members = [{ name: "infra_0", peerUrl: getNodeUrl(1) }];
    const error = catchRejection(() => newDnsCluster(members, { settings: { domain } }));
    expect(error.code).toBe("bad_member");
    expect(error.message).toContain('"infra_0" cannot be part of a host name');
  });
});

describe("a custom token", () => {
  const token = "discovery/my-cluster" as Token;
  const make = (size: number, existing?: OpenCluster): OpenCluster =>
    createCustomCluster(rules(), token, { size }, existing, { now: NOW, nextIndex: 7 });

  test("is created with its size", () => {
    expect(make(3)).toMatchObject({
      token,
      kind: "open",
      isCustom: true,
      size: 3,
      createdIndex: 7,
      expiresAt: NOW + HOUR_MS,
    });
  });

  test("is unchanged when created again with the same size", () => {
    const existing = make(3);
    expect(make(3, existing)).toBe(existing);
  });

  test("cannot be created again with another size", () => {
    expect(catchRejection(() => make(5, make(3))).code).toBe("size_fixed");
  });

  test("rejects a size that is out of range", () => {
    expect(catchRejection(() => make(0)).code).toBe("size_out_of_range");
  });
});

describe("registering", () => {
  test("ranks members in order of creation, and the last member completes the token", () => {
    const two = withRegistrations(newCluster(3), request(1), request(2));
    expect([isComplete(two), getPhase(two, NOW)]).toEqual([false, "waiting"]);
    expect(buildInitialClusterValue(two)).toBeUndefined();
    const third = register(two, request(3));
    expect(third).toMatchObject({ created: true, rank: 2, role: "member" });
    expect(third.cluster.sealedIndex).toBe(third.member.createdIndex);
    expect(getPhase(third.cluster, NOW)).toBe("complete");
    expect(buildInitialClusterValue(third.cluster)).toBe(
      "m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380,m3=http://10.0.0.3:2380",
    );
  });

  test("after the token is complete records the node as a proxy", () => {
    const extra = register(newCompleteCluster(3), request(4));
    expect(extra).toMatchObject({ created: true, rank: 3, role: "proxy" });
    expect(extra.cluster.sealedIndex).toBe(newCompleteCluster(3).sealedIndex);
    expect(buildInitialClusterValue(extra.cluster)).toBe(buildInitialClusterValue(newCompleteCluster(3)));
  });

  test("as a proxy is rejected for a malformed value, but not for its name, URL or address", () => {
    const cluster = newCompleteCluster(3);
    expect(register(cluster, request(4, { value: `m1=${getNodeUrl(4)}` })).role).toBe("proxy");
    expect(register(cluster, request(4, { value: `m4=${getNodeUrl(1)}` })).role).toBe("proxy");
    expect(register(cluster, request(4, { value: "m4=http://localhost:2380" })).role).toBe("proxy");
    expect(catchRejection(() => register(cluster, request(4, { value: "m4" }))).code).toBe("value_malformed");
  });

  test("is rejected beyond the limit on the number of proxies", () => {
    const cluster = newCompleteCluster(1);
    const extras = Array.from({ length: EXTRAS_MAX }, (_extra, at) => at + 2);
    const full = withRegistrations(cluster, ...extras.map((n) => request(n)));
    expect(full.members).toHaveLength(1 + EXTRAS_MAX);
    expect(catchRejection(() => register(full, request(5000))).code).toBe("too_many_members");
  });

  test("is rejected beyond the limit on the total length of values", () => {
    const buildLongValue = (n: number): string =>
      Array.from({ length: 16 }, (_, at) => `m${n}=http://h${n}-${at}.${"x".repeat(60)}.example:2380`).join(
        ",",
      );
    let cluster = newCluster(100);
    const fit = Math.floor(VALUES_LENGTH_MAX / buildLongValue(100).length);
    for (let n = 100; n < 100 + fit; n++)
      ({ cluster } = register(cluster, request(n, { value: buildLongValue(n) })));
    const { code, message } = catchRejection(() =>
      register(cluster, request(999, { value: buildLongValue(999) })),
    );
    expect([code, message]).toEqual([
      "too_many_members",
      expect.stringContaining(`more than ${VALUES_LENGTH_MAX}`),
    ]);
  });

  test("a malformed value is rejected and changes nothing", () => {
    const cluster = newCluster(3);
    expect(catchRejection(() => register(cluster, request(1, { value: "http://10.0.0.1:2380" }))).code).toBe(
      "value_malformed",
    );
    expect(cluster).toEqual(newCluster(3));
  });
});

describe("registering the same id again", () => {
  test("with the same value before completion succeeds, with the original index and no change", () => {
    const cluster = withRegistrations(newCluster(3), request(1), request(2));
    const again = register(cluster, request(1));
    expect(again).toMatchObject({ created: false, rank: 0, role: "member" });
    expect(again.member.createdIndex).toBe(3);
    expect(again.cluster).toBe(cluster);
  });

  test("with the same value from another address succeeds before completion, as after a reboot", () => {
    const cluster = withRegistrations(newCluster(3), request(1));
    expect(register(cluster, request(1, { from: "10.9.9.9" })).created).toBe(false);
  });

  test("with the same value after completion is rejected once the founder is confirmed", () => {
    const unconfirmed = newCompleteCluster(3);
    expect(register(unconfirmed, request(2))).toMatchObject({
      created: false,
      rank: 1,
      cluster: unconfirmed,
    });
    const error = catchRejection(() => register(confirmAll(unconfirmed), request(2)));
    expect(error.advice).toMatch(/never had a quorum, start all members with a new token/);
    expect(error.code).toBe("member_exists");
    expect(error.message).toContain('member "m2"');
    expect(error.message).toContain("from 10.0.0.2");
  });

  test("before completion needs another confirmation", () => {
    const confirmed = confirmAll(withRegistrations(newCluster(2), request(1)));
    const complete = withRegistrations(confirmed, request(1), request(2));
    expect(register(complete, request(1)).created).toBe(false);
    expect(catchRejection(() => register(confirmAll(complete), request(1))).code).toBe("member_exists");
  });

  test("over v3 after completion succeeds once if the first response is known to be lost", () => {
    const cluster = withRegistrations(newCluster(3), requestV3(1), requestV3(2), requestV3(3));
    const member = cluster.members[2];
    const lost = markResponseLost(cluster, requestV3(3).id, member?.createdIndex ?? 0);
    expect(lost).toBeDefined();
    const again = register(confirmAll(lost ?? cluster), requestV3(3));
    expect(again).toMatchObject({ created: false, rank: 2, role: "member" });
    expect(again.member.createdIndex).toBe(member?.createdIndex);
    expect(catchRejection(() => register(again.cluster, requestV3(3))).code).toBe("member_exists");
  });

  test("over v3 after completion succeeds only on the same connection", () => {
    const cluster = withRegistrations(newCluster(1), requestV3(1, { connection: "a" }));
    expect(register(cluster, requestV3(1, { connection: "a" })).cluster).toBe(cluster);
    for (const connection of ["b", undefined])
      expect(catchRejection(() => register(cluster, requestV3(1, { connection }))).code).toBe(
        "member_exists",
      );
  });

  test("is not enabled by a lost response to a different registration", () => {
    const cluster = withRegistrations(newCluster(1), requestV3(3));
    expect(markResponseLost(cluster, requestV3(3).id, 999)).toBeUndefined();
    expect(markResponseLost(cluster, getNodeId(9), 3)).toBeUndefined();
  });

  test("after completion is rejected if the lost response was already retried before", () => {
    const first = withRegistrations(newCluster(2), requestV3(1));
    const lost = markResponseLost(first, requestV3(1).id, 3) ?? first;
    const complete = withRegistrations(lost, requestV3(1), requestV3(2));
    expect(catchRejection(() => register(complete, requestV3(1))).code).toBe("member_exists");
  });

  test("with another value after completion is rejected, naming the member that has the id", () => {
    const cluster = newCompleteCluster(3);
    const error = catchRejection(() =>
      register(cluster, request(1, { value: "other=http://10.0.0.1:2380" })),
    );
    expect(error.code).toBe("member_exists");
    expect(error.message).toContain('member "m1"');
    expect(error.message).toContain('"m1=http://10.0.0.1:2380"');
  });

  test("always succeeds for a proxy", () => {
    const cluster = withRegistrations(newCompleteCluster(3), request(4));
    const again = register(cluster, request(4));
    expect(again).toMatchObject({ created: false, rank: 3, role: "proxy" });
    expect(again.cluster).toBe(cluster);
  });
});

describe("a new registration", () => {
  const one = withRegistrations(newCluster(3), request(1));

  test("is rejected for another member's name, naming it and its holder once", () => {
    const error = catchRejection(() => register(one, request(2, { value: `m1=${getNodeUrl(2)}` })));
    expect(error.code).toBe("name_taken");
    expect(error.problem).toBe('the name "m1" is taken by http://10.0.0.1:2380');
    expect(error.advice).toMatch(/^give each member a unique --name; but if that is this member/);
  });

  test.each([
    ["peer URL", request(2, { value: `m1=${getNodeUrl(2)}`, from: getNodeAddress(1) }), "name_taken"],
    ["name", request(1, { value: `other=${getNodeUrl(1)}` }), "url_taken"],
  ])("with a corrected %s is first told to remove its earlier registration", (setting, corrected, code) => {
    const error = catchRejection(() => register(one, corrected));
    expect(error.code).toBe(code);
    expect(error.advice).toMatch(
      new RegExp(
        `^that is probably this member with its earlier ${setting}, .*DELETE DISCOVERY_URL/${getNodeId(1)}`,
      ),
    );
  });

  test("of the same member after the service has moved blames the discovery URL", () => {
    const error = catchRejection(() => register(one, request(1, { id: getNodeId(2) })));
    expect(error.code).toBe("discovery_url_mismatch");
    expect(error.advice).toContain(`DELETE DISCOVERY_URL/${getNodeId(1)}`);
  });

  test.each([
    ["", "/", "without"],
    ["/", "", "with"],
  ])("with a v3 token that ends in %j only accepts the same spelling", (first, other, word) => {
    const spell = (n: number, end: string): RegisterRequest =>
      request(n, { protocol: "v3", id: computeDiscoveryMemberId([getNodeUrl(n)], TOKEN + end) });
    const cluster = withRegistrations(newCluster(3), spell(1, first));
    expect(catchRejection(() => register(cluster, spell(2, other))).problem).toContain(
      `${word} a trailing slash`,
    );
    expect(register(cluster, spell(2, first)).created).toBe(true);
  });

  test.each(["http://10.0.0.1:2380", "HTTP://10.0.0.1:02380"])("is rejected for a taken URL: %s", (url) => {
    const error = catchRejection(() => register(one, request(2, { value: `m2=${url}` })));
    expect(error.code).toBe("url_taken");
    expect(error.message).toContain(url);
    expect(error.message).toContain('member "m1"');
  });

  test.each(["http://localhost:2380", "http://127.0.0.1:2380", "http://0.0.0.0:2380", "http://[::]:2380"])(
    "is rejected for %s when another member advertises a routable address",
    (url) => {
      const error = catchRejection(() =>
        register(one, request(2, { value: `m2=${url}`, from: getNodeAddress(1) })),
      );
      expect(error.code).toBe("loopback_url");
      expect(error.message).toContain("advertises http://10.0.0.1:2380");
    },
  );

  test("is rejected for a loopback URL when another member is on another machine", () => {
    const named = withRegistrations(newCluster(3), request(1, { value: "m1=http://node1.example:2380" }));
    const error = catchRejection(() => register(named, request(2, { value: "m2=http://localhost:2380" })));
    expect(error.code).toBe("loopback_url");
    expect(error.message).toContain("is on another machine");
  });

  test.each([
    ["a routable address", `m2=${getNodeUrl(2)}`],
    ["another machine's name", "m2=http://node2.example:2380"],
  ])("is rejected for %s when an earlier member advertises loopback", (_what, value) => {
    const local = withRegistrations(newCluster(3), request(1, { value: "m1=http://localhost:2380" }));
    const error = catchRejection(() => register(local, request(2, { value })));
    expect(error.code).toBe("loopback_url");
    expect(error.message).toContain('member "m1"');
    expect(error.message).toContain(`curl -X DELETE DISCOVERY_URL/${getNodeId(1)}`);
  });

  test("is accepted for a loopback URL when all members are on one machine", () => {
    const requests = [1, 2, 3].map((n) =>
      request(n, { value: `m${n}=http://127.0.0.1:238${n}`, from: n === 1 ? "::1" : "127.0.0.1" }),
    );
    expect(isComplete(withRegistrations(newCluster(3), ...requests))).toBe(true);
  });

  test("is accepted for a loopback URL beside a member with a host name on the same machine", () => {
    const from = "127.0.0.1";
    const cluster = withRegistrations(
      newCluster(2),
      request(1, { value: "m1=http://node1.example:2380", from }),
      request(2, { value: "m2=http://127.0.0.2:2380", from }),
    );
    expect(isComplete(cluster)).toBe(true);
  });

  test("is rejected for the default peer URL from a second machine, which yields the same id", () => {
    const value = "default=http://localhost:2380";
    const first = withRegistrations(newCluster(3), request(1, { value, id: "abc" as MemberId }));
    const error = catchRejection(() => register(first, request(2, { value, id: "abc" as MemberId })));
    expect(error.code).toBe("defaulted_url");
    expect(error.message).toContain("10.0.0.1 and 10.0.0.2 both advertise http://localhost:2380");
    expect(register(first, request(1, { value, id: "abc" as MemberId })).created).toBe(false);
  });

  test("is rejected if its id shows that it spells the discovery URL differently", () => {
    const spelling = `${BASE_URL}/${TOKEN}/`;
    const id = computeDiscoveryMemberId([getNodeUrl(2)], spelling);
    const error = catchRejection(() => register(one, request(2, { id, discoveryUrls: [spelling] })));
    expect(error.code).toBe("discovery_url_mismatch");
    expect(error.message).toContain(`not ${spelling};`);
    expect(error.message).toContain(`URL ${BASE_URL}/${TOKEN},`);
  });

  test("is matched against the other members' discovery URL if the request suggests none", () => {
    expect(register(one, request(2, { discoveryUrls: [] })).member.discoveryUrl).toBe(`${BASE_URL}/${TOKEN}`);
  });

  test.each([
    [BASE_URL, `${BASE_URL}/${TOKEN}`],
    [BASE_URL.slice(0, -1), undefined],
  ])("with --public-url %s records the discovery URL %s", (publicUrl, recorded) => {
    expect(register(newCluster(3), request(1, { publicUrl })).member.discoveryUrl).toBe(recorded);
  });

  test("is accepted if its id matches no known spelling of the discovery URL", () => {
    expect(register(one, request(2, { id: "beef" as MemberId })).member.discoveryUrl).toBeUndefined();
  });
});

describe("deleting a member", () => {
  test("before the token is complete frees its slot", () => {
    const cluster = withRegistrations(newCluster(3), request(1), request(2));
    const { cluster: after, member } = removeMember(cluster, getNodeId(1), { now: NOW, nextIndex: 5 });
    expect(member.name).toBe("m1");
    expect(after.members.map(({ name }) => name)).toEqual(["m2"]);
    expect(after.removed).toEqual([{ id: getNodeId(1), createdIndex: 3, removedIndex: 5 }]);
    const again = register(after, request(1));
    expect(again).toMatchObject({ created: true, rank: 1 });
    expect(again.member.createdIndex).toBe(6);
  });

  test("after the token is complete is rejected, even for a proxy", () => {
    const cluster = withRegistrations(newCompleteCluster(3), request(4));
    for (const n of [1, 4])
      expect(
        catchRejection(() => removeMember(cluster, getNodeId(n), { now: NOW, nextIndex: 99 })).code,
      ).toBe("sealed");
  });

  test("is rejected for an unknown id", () => {
    expect(
      catchRejection(() => removeMember(newCluster(3), getNodeId(1), { now: NOW, nextIndex: 3 })).code,
    ).toBe("member_unknown");
  });

  test("is rejected beyond the limit on deletions per token", () => {
    const removed = Array.from({ length: REMOVALS_MAX }, (_removal, at) => ({
      id: getNodeId(1),
      createdIndex: 3 + 2 * at,
      removedIndex: 4 + 2 * at,
    }));
    const cluster = withRegistrations({ ...newCluster(3), removed }, request(1));
    expect(
      catchRejection(() => removeMember(cluster, getNodeId(1), { now: NOW, nextIndex: 9999 })).code,
    ).toBe("too_many_removals");
  });
});

describe("a token", () => {
  const cluster = newCluster(3);
  const end = NOW + HOUR_MS;

  test("expires at the exact millisecond of its expiry time", () => {
    expect(applyExpiry(rules(), cluster, end - 1)).toBe(cluster);
    expect(applyExpiry(rules(), cluster, end)).toEqual({
      kind: "tombstone",
      token: TOKEN,
      reason: "expired",
      at: end,
      forgetAt: end + HOUR_MS,
    });
  });

  test("is remembered as expired for one more lifetime, whether or not it was collected", () => {
    expect(isCluster(applyExpiry(rules(), cluster, end + HOUR_MS - 1))).toBe(false);
    expect(applyExpiry(rules(), cluster, end + HOUR_MS - 1)).toBeDefined();
    expect(applyExpiry(rules(), cluster, end + HOUR_MS)).toBeUndefined();
    expect(applyExpiry(rules(), toTombstoneAt(rules(), cluster, end), end + HOUR_MS)).toBeUndefined();
  });

  test("that is deleted before it expires is remembered as deleted", () => {
    expect(toTombstoneAt(rules(), cluster, NOW + 5)).toMatchObject({ reason: "deleted", at: NOW + 5 });
  });

  test("that is gone rejects a late member with the reason, and the time if it expired", () => {
    const expired = catchRejection(() => rejectMissingToken(toTombstoneAt(rules(), cluster, end)));
    expect(expired.code).toBe("token_expired");
    expect(expired.message).toContain("2030-01-01T01:00:00.000Z");
    expect(catchRejection(() => rejectMissingToken(toTombstoneAt(rules(), cluster, NOW))).code).toBe(
      "token_deleted",
    );
    expect(catchRejection(() => rejectMissingToken(undefined)).code).toBe("token_unknown");
  });
});

describe("mixing http and https", () => {
  const using = (n: number, ...schemes: string[]): RegisterRequest =>
    request(n, {
      value: schemes.map((scheme, at) => `m${n}=${scheme}://10.0.0.${n}:238${at}`).join(),
      discoveryUrls: [],
    });

  test.each([
    [["https"], ["http"]],
    [["https"], ["https", "http"]],
    [["http"], ["https"]],
    [["http", "https"], ["https"]],
  ])("after a founder with %j, rejects one with %j", (first, second) => {
    const cluster = withRegistrations(newCluster(3), using(1, ...first));
    expect(catchRejection(() => register(cluster, using(2, ...second))).code).toBe("scheme_mismatch");
  });

  test("accepts the same schemes in any order and number, and a proxy with any", () => {
    const founders = [using(1, "http", "https"), using(2, "https", "http", "http")];
    expect(register(withRegistrations(newCluster(2), ...founders), using(3, "http")).role).toBe("proxy");
  });
});

describe("mixing v2 and v3 discovery", () => {
  const v3 = (n: number, changes: Partial<RegisterRequest> = {}): RegisterRequest =>
    request(n, {
      protocol: "v3",
      id: computeDiscoveryMemberId([getNodeUrl(n)], TOKEN),
      discoveryUrls: [],
      ...changes,
    });

  test("rejects a member whose protocol differs from the earlier members'", () => {
    const v2First = withRegistrations(newCluster(3), request(1));
    expect(catchRejection(() => register(v2First, v3(2))).code).toBe("protocol_mismatch");
    const v3First = withRegistrations(newCluster(3), v3(1));
    expect(catchRejection(() => register(v3First, request(2))).code).toBe("protocol_mismatch");
  });

  test("rejects a registered member that returns with the other protocol", () => {
    const cluster = withRegistrations(newCluster(3), request(1));
    expect(catchRejection(() => register(cluster, v3(1))).code).toBe("protocol_mismatch");
    expect(register(cluster, request(1)).created).toBe(false);
  });

  test("accepts a proxy with the other protocol", () => {
    const cluster = withRegistrations(newCluster(1), v3(1));
    expect(register(cluster, request(2))).toMatchObject({ created: true, role: "proxy" });
  });

  test("deleting a v3 member drops the others, and warns until they are back", () => {
    const before = withRegistrations(newCluster(3), v3(1), v3(2));
    const { cluster } = removeMember(before, v3(1).id, { now: NOW, nextIndex: 9 });
    expect(cluster.members).toEqual([]);
    expect(listTokenWarnings(rules(), cluster)).toEqual([
      expect.stringMatching(/^1 other member .* restart it/),
    ]);
    expect(listTokenWarnings(rules(), withRegistrations(cluster, v3(2)))).toEqual([]);
  });
});

test("a public service takes four peer URLs for a member, or as many as the first founder has", () => {
  const withUrls = (n: number, count: number) =>
    request(n, {
      value: Array.from({ length: count }, (_, at) => `m${n}=http://10.0.${at}.${n}:2380`).join(),
    });
  const registerInPublic = (cluster: OpenCluster, next: RegisterRequest) =>
    registerMember(rules({ isPublic: true }), cluster, next, { now: NOW, nextIndex: getNextIndex(cluster) });
  expect(registerInPublic(newCluster(3), withUrls(1, 4)).created).toBe(true);
  expect(catchRejection(() => registerInPublic(newCluster(3), withUrls(1, 5))).message).toContain(
    "has 5 peer URLs",
  );
  const begun = register(newCluster(3), withUrls(1, 6)).cluster;
  expect(registerInPublic(begun, withUrls(2, 6)).created).toBe(true);
});
