import { expect, test } from "vitest";
import type { LogFields, LogThreshold } from "#lib/log/log-entry.ts";
import { createPrettyFormat } from "#lib/log/pretty-line.ts";
import { createNodeWording } from "#node/node-wording.ts";

function createFormat() {
  const format = createPrettyFormat({ hasColor: false, wording: createNodeWording() });
  return (level: LogThreshold, caller: string, msg: string, fields?: LogFields): string =>
    format({ level, ts: "", caller, msg, ...fields });
}

test("a terminal shows a lost peer and a lost leader, but not while the node stops", () => {
  const line = createFormat();
  const format = (level: LogThreshold, msg: string, fields?: LogFields): string =>
    line(level, "node/peer", msg, fields).slice("00:00:00 ".length, -1);
  const lost = (): string[] => [
    format("warn", "peer became inactive (message send to peer failed)", { "peer-id": "a" }),
    format("info", "lost leader"),
    format("info", "peer became active", { "peer-id": "a" }),
  ];
  format("info", "added remote peer", { "remote-peer-id": "a", "remote-peer-urls": ["http://a:2380"] });
  expect(lost()).toEqual([
    "WARN lost the connection to peer http://a:2380",
    "WARN no leader; waiting for an election",
    "connected to peer http://a:2380",
  ]);
  format("info", "received signal; shutting down");
  expect(lost().slice(0, 2)).toEqual(["", ""]);
});

test("a terminal hides Raft's steps but shows its warnings", () => {
  const line = createFormat();
  expect(line("info", "raft", "a became candidate at term 2")).toBe("");
  expect(line("warn", "raft", "a stepped down")).toContain("WARN a stepped down");
});

test("a terminal shows the members that DNS lists, but not the absence of the other record set", () => {
  const line = createFormat();
  const absent = { "found-cluster": [], error: "no such host" };
  expect(line("info", "node/bootstrap", "get cluster for etcd-server-ssl SRV", absent)).toBe("");
  expect(
    line("info", "node/bootstrap", "get cluster for etcd-server SRV", { "found-cluster": ["a=b"] }),
  ).toContain("found the members in DNS members=a=b");
});
