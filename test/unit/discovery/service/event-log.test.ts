import { expect, test, vi } from "vitest";
import type { Token, TokenCluster } from "#discovery/rules/cluster.ts";
import { EventLog } from "#discovery/service/event-log.ts";
import type { Report } from "#discovery-api/signed/messages.ts";
import { createLogger } from "#lib/log/logger.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { getNodeUrl, NOW, newCompleteCluster, newDnsCluster, TOKEN } from "../support/make.ts";
import { member, report } from "../support/signed-messages.ts";

function open() {
  const lines: Record<string, unknown>[] = [];
  const logger = createLogger("info", (line) => lines.push(JSON.parse(line) as Record<string, unknown>));
  return { lines, events: new EventLog(logger) };
}

function withReport(changes: Partial<Report>): TokenCluster {
  const message = JSON.stringify({ ...report(NOW, 1, changes), token: "0".repeat(48) });
  return {
    ...newCompleteCluster(3),
    kind: "signed",
    signed: { registrations: [], report: { key: "", signature: "", message } },
  };
}

test("a network's flood of refusals is summarised, and hides neither other kinds nor other networks", () => {
  stopClock("setTimeout", "clearTimeout");
  const { lines, events } = open();
  for (let n = 0; n < 250; n++) events.logRefusal("key refused", undefined, { from: `192.0.2.${n}` }, {});
  events.logRefusal("registration refused", undefined, { from: "192.0.2.1" }, {});
  events.logRefusal("key refused", undefined, { from: "192.0.3.1" }, {});
  vi.advanceTimersByTime(60_000);
  events.logRefusal("key refused", undefined, { from: "192.0.2.1" }, {});
  expect(lines.slice(20)).toMatchObject([
    { msg: "registration refused" },
    { msg: "key refused", "remote-addr": "192.0.3.1" },
    { msg: "more requests were rejected", event: "key refused", skipped: 230, network: "192.0.2.0/24" },
    { msg: "key refused", "remote-addr": "192.0.2.1" },
  ]);
});

test("a flood of refusals from many networks is summarised too", () => {
  stopClock("setTimeout", "clearTimeout");
  const { lines, events } = open();
  for (let n = 0; n < 300; n++) events.logRefusal("key refused", undefined, { from: `2001:db8:${n}::1` }, {});
  vi.advanceTimersByTime(60_000);
  expect(lines.slice(200)).toMatchObject([{ skipped: 100 }]);
});

test.for([
  ["discovery/my-secret", "a my-secret b", "a TOKEN b"],
  ["discovery/eight-ch", "eight-ch", "TOKEN"],
  ["discovery/the", "the name", "the name"],
  [TOKEN, `dns${TOKEN.toUpperCase()}.example`, "dnsTOKEN.example"],
  [
    TOKEN,
    'uses "http://host:1/other/name", not https://h/x; stop',
    'uses "http://host:1/…", not https://h/…; stop',
  ],
] as const)("for the token %s, the reason %j is logged as %j", ([token, reason, logged]) => {
  const { lines, events } = open();
  events.logRefusal("registration refused", { token: token as Token }, undefined, { reason });
  expect(lines).toMatchObject([{ reason: logged }]);
  expect(lines[0]).not.toHaveProperty("skipped");
});

test.for<[Partial<Report>, object[]]>([
  [{ sequence: 2 }, []],
  [{ generation: 2 }, [{ msg: "cluster accepted", "cluster-id": "c1", generation: 2 }]],
  [{ clusterId: "c2" }, [{ msg: "cluster accepted", "cluster-id": "c2", generation: 1 }]],
  [{ members: [member(2)] }, [{ msg: "members reported", "cluster-id": "c1", ids: ["a2"] }]],
  [{ size: 5 }, [{ msg: "token resized", size: 5 }]],
])("a report that differs from the last in %j logs only that change", ([changes, logged]) => {
  const { lines, events } = open();
  events.logChange(
    { before: withReport({}), after: withReport(changes), ended: undefined, plan: undefined },
    undefined,
  );
  expect(lines).toMatchObject(logged);
});

test("neither a DNS token nor a token that a report restores counts as completed", () => {
  const { events } = open();
  events.logCreation(newDnsCluster([{ name: "a", peerUrl: getNodeUrl(1) }]), undefined);
  events.logCreation(withReport({}), undefined);
  expect(events.counts).toEqual({ created: 2 });
});
