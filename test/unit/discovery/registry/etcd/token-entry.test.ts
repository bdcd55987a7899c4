import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Layout } from "#discovery/registry/etcd/layout.ts";
import { getEntryCluster, parseEntry } from "#discovery/registry/etcd/token-entry.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { requireOpen } from "#discovery/rules/token-state.ts";
import { listMembers, newCompleteCluster, newDnsCluster, TOKEN } from "#test/unit/discovery/support/make.ts";

const record = { format: 2, index: 5, writes: ["a.1"], state: newCompleteCluster(3) };
const text = JSON.stringify(record);

test("a record is read only under its own token and in a known format", () => {
  expect(parseEntry(TOKEN, text)).toEqual(record);
  expect(parseEntry("discovery/other" as Token, text)).toBeUndefined();
  expect(parseEntry(TOKEN, JSON.stringify({ ...record, format: 3 }))).toBeUndefined();
  expect(parseEntry(TOKEN, JSON.stringify({ ...record, format: 1 }))).toBeUndefined();
});

test("a DNS token keeps a member's converted host name", () => {
  const state = newDnsCluster(listMembers(1));
  const members = state.members.map((member) => ({ ...member, hostLabel: "8e9e05c52164694d" }));
  expect(parseEntry(TOKEN, JSON.stringify({ ...record, state }))).toBeDefined();
  expect(parseEntry(TOKEN, JSON.stringify({ ...record, state: { ...state, members } }))?.state).toEqual({
    ...state,
    members,
  });
});

test("a record with a damaged signed message is rejected, but one with an unknown report field is read", () => {
  const parse = (more: object) =>
    parseEntry(TOKEN, JSON.stringify({ ...record, state: { ...record.state, ...more } }));
  expect(parse({ kind: "signed", signed: { registrations: [] } })).toBeDefined();
  expect(
    parse({ kind: "signed", signed: { registrations: [{ key: "", message: "{}", signature: "" }] } }),
  ).toBeUndefined();
  expect(parse({ report: { count: 1 }, wantedSize: 5 })).toBeDefined();
});

test("a record with a random value in any field is either rejected or safe to use", async () => {
  const fields = fc.constantFrom("", ...(text.match(/\w+(?=":)/g) ?? []));
  const property = fc.property(fields, fc.jsonValue({ maxDepth: 2 }), (field, replacement) => {
    let isReplaced = false;
    const damaged = JSON.stringify(record, (key, value: unknown) => {
      if (isReplaced || key !== field) return value;
      isReplaced = true;
      return replacement;
    });
    const parsed = parseEntry(TOKEN, damaged);
    expect(new Layout("/").listPointers(parsed?.state).join()).not.toContain("NaN");
    const cluster = getEntryCluster(parsed);
    for (const { name, peerUrls } of cluster ? requireOpen(cluster).members : [])
      for (const each of [name, ...peerUrls]) expect(each).toBeTypeOf("string");
  });
  await fc.assert(property, { numRuns: 1000 });
});
