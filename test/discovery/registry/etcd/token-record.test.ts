import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Layout } from "#discovery/registry/etcd/layout.ts";
import { getRecordCluster, parseRecord } from "#discovery/registry/etcd/token-record.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { newCompleteCluster, TOKEN } from "#test/discovery/support/make.ts";

const record = { format: 1, isHashed: true, index: 5, writes: ["a.1"], state: newCompleteCluster(3) };
const text = JSON.stringify(record);

test("a record is read only under its own token and in a known format", () => {
  expect(parseRecord(TOKEN, text)).toEqual(record);
  expect(parseRecord("discovery/other" as Token, text)).toBeUndefined();
  expect(parseRecord(TOKEN, JSON.stringify({ ...record, format: 2 }))).toBeUndefined();
});

test("a record with a damaged signed message is rejected, but one with an unknown report field is read", () => {
  const parse = (more: object) =>
    parseRecord(TOKEN, JSON.stringify({ ...record, state: { ...record.state, ...more } }));
  expect(parse({ signed: { registrations: [{ key: "", message: "{}", signature: "" }] } })).toBeUndefined();
  expect(parse({ report: { count: 1 }, wantedSize: 5 })).toBeDefined();
});

test("a record with a random value in any field is either rejected or safe to use", () => {
  const fields = fc.constantFrom("", ...(text.match(/\w+(?=":)/g) ?? []));
  const property = fc.property(fields, fc.jsonValue({ maxDepth: 2 }), (field, replacement) => {
    let isReplaced = false;
    const damaged = JSON.stringify(record, (key, value: unknown) => {
      if (isReplaced || key !== field) return value;
      isReplaced = true;
      return replacement;
    });
    const parsed = parseRecord(TOKEN, damaged);
    expect(new Layout("/").listPointers(parsed?.state).join()).not.toContain("NaN");
    for (const { name, peerUrls } of getRecordCluster(parsed)?.members ?? [])
      for (const each of [name, ...peerUrls]) expect(each).toBeTypeOf("string");
  });
  fc.assert(property, { numRuns: 1000 });
});
