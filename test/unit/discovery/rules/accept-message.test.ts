/**
 * The cost of signed messages, and their edge cases. test/unit/discovery/http/signed.test.ts follows them through the
 * service.
 */

import { expect, test } from "vitest";
import { summarizeToken } from "#discovery/http/token-summary.ts";
import type { SignedCluster, TokenRecord } from "#discovery/rules/cluster.ts";
import {
  buildInitialClusterValue,
  countVacancies,
  findClusterId,
  listCurrentMembers,
} from "#discovery/rules/current-members.ts";
import { assessTokenHealth, getPhase } from "#discovery/rules/phase.ts";
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";
import { isPaused, withPause } from "#discovery/rules/registration/paused-token.ts";
import { type RuleOutcome } from "#discovery/rules/registration/register-member.ts";
import type { Rules } from "#discovery/rules/rule-inputs.ts";
import { acceptMessage, isReportDue } from "#discovery/rules/signed/accept-message.ts";
import { applyExpiry } from "#discovery/rules/token-state.ts";
import { listTokenWarnings } from "#discovery/rules/warnings.ts";
import { buildNextReport } from "#discovery-api/client/signed/next-report.ts";
import { CLOCK_SKEW_MAX_MS } from "#discovery-api/messages/protocol.ts";
import { deriveFoundingToken } from "#discovery-api/signed/founding-token.ts";
import { ANNOUNCEMENT_TTL_MS } from "#discovery-api/signed/messages.ts";
import { parseMessage } from "#discovery-api/signed/parse-message.ts";
import { REPORT_INTERVAL_MS } from "#discovery-api/signed/reported-health.ts";
import type { Unsigned } from "#discovery-api/signed/token-key.ts";
import { catchRejection, NOW, requireSigned, rules } from "../support/make.ts";
import {
  announcement,
  DAY_MS,
  descriptor,
  health,
  member,
  registration,
  report,
  reportWithHealth,
  withUnreachable,
} from "../support/signed-messages.ts";

const TOKEN = "a".repeat(48);
const from = "10.0.0.1";

class SignedToken {
  now = NOW;
  rules: Rules;
  state: TokenRecord | undefined;
  #index = 2;

  constructor(changes: Partial<Rules> = {}) {
    this.rules = rules({ tokenTtlMs: DAY_MS, ...changes });
  }

  get cluster(): SignedCluster {
    return requireSigned(this.state);
  }

  send(unsigned: Unsigned): RuleOutcome {
    const envelope = { key: "", signature: "", message: JSON.stringify({ ...unsigned, token: TOKEN }) };
    const request = { message: parseMessage(envelope.message), envelope, from, creator: () => ({ from }) };
    const moment = { now: this.now, systemNow: this.now, nextIndex: this.#index++ };
    const outcome = acceptMessage(this.rules, applyExpiry(this.rules, this.state, this.now), request, moment);
    this.state = outcome.state;
    return outcome;
  }

  /** Sends a message that must be rejected, and returns the error code. */
  reject(unsigned: Unsigned): string {
    return catchRejection(() => this.send(unsigned)).code;
  }
}

test("a signed token goes from founding to unreported and running, and only then has a health", () => {
  const token = new SignedToken();
  const messages = [descriptor(NOW), ...[1, 2, 3].map((n) => registration(NOW, n)), report(NOW, 1)];
  const phases = messages.map((message) => {
    token.send(message);
    return [getPhase(token.cluster, NOW), assessTokenHealth(token.cluster, NOW) !== undefined];
  });
  expect(phases).toEqual([
    ...Array.from({ length: 3 }, () => ["founding", false]),
    ["unreported", true],
    ["running", true],
  ]);
  expect(getPhase(token.cluster, NOW + 2 * DAY_MS)).toBe("running");
});

test("a signed token is abandoned after its founding window, unless a machine has announced a fault", () => {
  const token = new SignedToken();
  token.send(descriptor(NOW));
  token.send(registration(NOW, 1));
  const late = NOW + DAY_MS + 1;
  expect([getPhase(token.cluster, late - 1), getPhase(token.cluster, late)]).toEqual([
    "founding",
    "abandoned",
  ]);
  expect(summarizeToken(token.cluster, late).problem).toBe(
    "the founding window has ended with 2 members missing",
  );
  token.send(announcement(NOW, 1, "cannot-report"));
  expect(getPhase(token.cluster, late)).toBe("unreported");
});

test("only a change of the members, the size or the healthy members uses an index", () => {
  const token = new SignedToken();
  const messages = [
    descriptor(NOW),
    registration(NOW, 1),
    registration(NOW + 1, 1),
    reportWithHealth(NOW, 1),
    reportWithHealth(NOW, 2),
    reportWithHealth(NOW, 3, withUnreachable(2)),
    { ...reportWithHealth(NOW, 4, withUnreachable(2)), size: 5 },
    report(NOW, 5, { size: 5 }),
    announcement(NOW, 1),
    { purpose: "deletion", time: NOW },
  ] as const;
  expect(messages.map((each) => token.send(each).events ?? 0)).toEqual([1, 1, 0, 1, 0, 1, 1, 1, 0, 1]);
  expect(new SignedToken().send(report(NOW, 1))).toMatchObject({ events: 1, state: { kind: "signed" } });
});

test("a report is due after the interval, also if the clock has gone back, and never before the first report", () => {
  const token = new SignedToken();
  token.send(descriptor(NOW));
  expect(isReportDue(token.cluster, NOW + DAY_MS)).toBe(false);
  token.send(report(NOW, 1));
  const offsets = [REPORT_INTERVAL_MS - 1, REPORT_INTERVAL_MS, -REPORT_INTERVAL_MS];
  expect(offsets.map((ms) => isReportDue(token.cluster, NOW + ms))).toEqual([false, true, true]);
});

test("a token that a report creates expires by --cluster-ttl, even if --token-ttl is longer", () => {
  const token = new SignedToken({ clusterTtlMs: 1000 });
  expect(token.send(report(NOW, 1)).state).toMatchObject({ expiresAt: NOW + 1000 });
});

test("a lower --max-size does not stop the reports of a cluster that is already larger", () => {
  const token = new SignedToken();
  const members = Array.from({ length: 9 }, (_, at) => member(at + 1));
  token.send(report(NOW, 1, { size: 5, members: members.slice(0, 8) }));
  token.rules = rules({ maxSize: 3 });
  expect(token.reject(report(NOW, 2, { size: 5, members }))).toBe("size_out_of_range");
  expect(token.send(report(NOW, 2, { size: 5, members: members.slice(1) })).events).toBe(1);
});

test("the registrations of one token are limited in their total length", () => {
  const token = new SignedToken();
  token.send(descriptor(NOW, { size: 100 }));
  const padded = (n: number) => ({ ...registration(NOW, n), padding: "x".repeat(100_000) });
  for (const n of [1, 2]) token.send(padded(n));
  expect(token.reject(padded(3))).toBe("too_many_members");
});

test("a replay changes nothing, so it costs no write", () => {
  const token = new SignedToken();
  for (const message of [descriptor(NOW), registration(NOW, 1), announcement(NOW, 1)])
    expect(token.send(message).state).toBe(token.send(message).state);
});

test("a report drops the announcements that have expired", () => {
  const token = new SignedToken();
  for (const message of [report(NOW, 1), announcement(NOW, 1), announcement(NOW + 1, 2)]) token.send(message);
  token.now += ANNOUNCEMENT_TTL_MS;
  token.send(report(token.now, 2));
  expect(token.cluster.signed.announcements).toMatchObject([{ message: expect.stringContaining("m2") }]);
});

test("a crowd of waiting spares leaves half of the slots to members without a quorum", () => {
  const token = new SignedToken();
  token.send(report(NOW, 1));
  for (const n of [11, 12, 13, 14, 15]) token.send(announcement(NOW, n));
  expect(token.reject(announcement(NOW, 16))).toBe("too_many_members");
  for (const n of [1, 2, 3, 4, 5]) token.send(announcement(NOW, n, "no-quorum"));
  expect(token.reject(announcement(NOW, 6, "no-quorum"))).toBe("too_many_members");
  for (const n of [1, 15]) token.send(announcement(NOW + 1, n));
  expect(token.reject(announcement(NOW + 2, 1))).toBe("too_many_members");
  expect(token.cluster.signed.announcements).toHaveLength(10);
});

test("an announcement that is old, postdated or long is rejected", () => {
  const token = new SignedToken();
  token.send(report(NOW, 1));
  const padded = { ...announcement(NOW, 1), padding: "x".repeat(2048) };
  const messages = [announcement(NOW - ANNOUNCEMENT_TTL_MS, 1), announcement(NOW + 60_001, 1), padded];
  expect(messages.map((each) => token.reject(each))).toEqual([
    "wrong_clock",
    "wrong_clock",
    "value_malformed",
  ]);
});

test("an announcement may be almost expired, a minute ahead, or 2048 characters long", () => {
  const token = new SignedToken();
  token.send(report(NOW, 1));
  const padded = { ...announcement(NOW, 3), token: TOKEN, padding: "" };
  padded.padding = "x".repeat(2048 - JSON.stringify(padded).length);
  for (const each of [announcement(NOW - ANNOUNCEMENT_TTL_MS + 1, 1), announcement(NOW + 60_000, 2), padded])
    token.send(each);
  expect(token.cluster.signed.announcements).toHaveLength(3);
});

test("a report from a clock that is ahead cannot revive a deleted token, even with a short --token-ttl", () => {
  const token = new SignedToken({ tokenTtlMs: 1 });
  const ahead = report(NOW + CLOCK_SKEW_MAX_MS, 1);
  token.send(ahead);
  token.send({ purpose: "deletion", time: NOW });
  token.now += 2 * CLOCK_SKEW_MAX_MS;
  expect(token.reject(ahead)).toBe("token_deleted");
  token.now += 1;
  expect(token.reject(ahead)).toBe("wrong_clock");
});

test("a complete token shows its founders with the IDs that they compute from all nonces", () => {
  const token = new SignedToken();
  const founders = [1, 2].map((n) => registration(NOW, n));
  token.send(descriptor(NOW, { size: 2 }));
  token.send(registration(NOW, 1));
  expect([
    buildInitialClusterValue(token.cluster),
    findClusterId(token.cluster),
    countVacancies(token.cluster),
  ]).toEqual([undefined, undefined, 1]);
  token.send(registration(NOW, 2));
  expect(listCurrentMembers(token.cluster)).toEqual(
    founders.map(({ name, peerUrls }) => {
      return {
        id: computeDiscoveryMemberId(peerUrls, deriveFoundingToken(TOKEN, founders)),
        name,
        peerUrls,
        clientUrls: [],
        isLearner: false,
      };
    }),
  );
});

test("--initial-cluster names a reported voter by its ID if its name is empty, taken or could add a member", () => {
  const token = new SignedToken();
  const names = ["m", "m", "", "x=y", "x,y"];
  const members = [...names.map((name, at) => member(at + 1, { name })), member(6, { isLearner: true })];
  token.send(report(NOW, 1, { members }));
  expect(buildInitialClusterValue(token.cluster)?.replaceAll(/=[^,]+/g, "")).toBe("m,a2,a3,a4,a5");
  expect(countVacancies(token.cluster)).toBe(0);
});

test("the warnings of a running cluster follow its report, and do not mistake unstarted members for namesakes", () => {
  const token = new SignedToken();
  const members = [member(1), member(2, { name: "" }), member(3, { name: "" })];
  token.send(report(NOW, 1, { members, domain: "example.com" }));
  expect(listTokenWarnings(rules(), token.cluster)).toEqual([]);
  token.send({ ...reportWithHealth(NOW, 2, { healingFault: "the fault" }), size: 4 });
  expect(listTokenWarnings(rules(), token.cluster)).toEqual(
    ["the fault", "4 members"].map((text) => expect.stringContaining(text) as string),
  );
});

test("only a founder that has reached a majority completes the token", () => {
  const token = new SignedToken();
  token.send(descriptor(NOW));
  for (const n of [1, 2, 3]) token.send({ ...registration(NOW, n), reached: 0 });
  expect(token.cluster.members).toHaveLength(2);
  token.send({ ...registration(NOW, 3), reached: 1 });
  expect(token.cluster.members).toHaveLength(3);
});

const listUrls = (count: number): string[] =>
  Array.from({ length: count }, (_, at) => `http://10.0.1.${at}:2380`);
const listAlarms = (count: number) =>
  Array.from({ length: count }, () => ({ member: "a1", type: "NOSPACE" }));
const listFailures = (count: number) =>
  Array.from({ length: count }, () => ({ id: "a1", state: "unreachable", error: "e".repeat(300) }) as const);
const PUBLIC = { isPublic: true, maxSize: 9 };

test.for([
  ["peer URLs", 4, (n: number) => ({ members: [member(1, { peerUrls: listUrls(n) })] })],
  ["client URLs", 4, (n: number) => ({ members: [member(1, { clientUrls: listUrls(n) })] })],
  ["alarms", 22, (n: number) => ({ health: health(NOW, { alarms: listAlarms(n) }) })],
  ["unknown fields", 7, (n: number) => ({ unknownField: "x".repeat(100 * n) })],
  ["characters", 16, (n: number) => ({ health: health(NOW, { members: listFailures(n) }) })],
] as const)(
  "a public service limits a report's %s, but not below what the token already has",
  ([, limit, build]) => {
    const send = (sequence: number, count: number) => ({ ...report(NOW, sequence), ...build(count) });
    const fresh = new SignedToken(PUBLIC);
    expect(fresh.reject(send(1, limit + 1))).toBe("value_malformed");
    fresh.send(send(1, limit));

    const older = new SignedToken();
    older.send(send(1, limit + 2));
    older.rules = rules(PUBLIC);
    older.send(send(2, limit + 2));
    expect(older.reject(send(3, limit + 3))).toBe("value_malformed");
  },
);

test("a public service limits the URLs of a founder and of an announcement", () => {
  const token = new SignedToken(PUBLIC);
  token.send(descriptor(NOW));
  for (const message of [registration(NOW, 1), announcement(NOW, 1)]) {
    expect(token.reject({ ...message, peerUrls: listUrls(5) })).toBe("value_malformed");
    token.send({ ...message, peerUrls: listUrls(4) });
  }
});

test("a public service accepts the report of a member with many client URLs, which only lists the first four", () => {
  const members = [member(1, { clientUrls: listUrls(6) })];
  const token = new SignedToken(PUBLIC);
  token.send({ ...buildNextReport({ clusterId: "c1", members }, undefined, undefined), time: NOW });
  expect(listCurrentMembers(token.cluster)[0]?.clientUrls).toEqual(listUrls(4));
});

test("a public service accepts an honest cluster of nine with long names, while it replaces two members", () => {
  const toUrls = (n: number, port: number): string[] =>
    ["a", "b"].map((network) => `https://${network}${n}.${"long-name.".repeat(20)}example.com:${port}`);
  const members = Array.from({ length: 11 }, (_, n) =>
    member(n, { name: "n".repeat(60) + n, peerUrls: toUrls(n, 2380), clientUrls: toUrls(n, 2379) }),
  );
  const checked = members.map(({ id }) => ({ id, state: "unreachable", error: "e".repeat(300) }) as const);
  const token = new SignedToken(PUBLIC);
  token.send(
    report(NOW, 1, { size: 9, members, health: health(NOW, { members: checked, alarms: listAlarms(22) }) }),
  );
  expect(listCurrentMembers(token.cluster)).toHaveLength(11);
});

test("a paused token takes a founder that repeats, and its cluster's report, but no new founder", () => {
  const token = new SignedToken();
  token.send(descriptor(NOW));
  token.send(registration(NOW, 1));
  token.state = withPause(token.cluster, true);
  token.send(registration(NOW + 1, 1));
  expect(token.reject(registration(NOW, 2))).toBe("token_paused");
  token.send(report(NOW, 1));
  expect([getPhase(token.cluster, NOW), isPaused(token.cluster)]).toEqual(["running", false]);
});
