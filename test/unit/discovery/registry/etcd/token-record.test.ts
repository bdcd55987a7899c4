import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { Layout } from "#discovery/registry/etcd/layout.ts";
import { getRecordCluster, parseRecord, type TokenRecord } from "#discovery/registry/etcd/token-record.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { prefixSpan } from "#etcd-api/client/keyspace.ts";
import { Deployment, LAYOUT } from "#test/sim/registry/deployment.ts";
import { newCompleteCluster, TOKEN } from "#test/unit/discovery/support/make.ts";

const record = {
  format: 1,
  isHashed: true,
  hasRightExpiry: true,
  index: 5,
  writes: ["a.1"],
  state: newCompleteCluster(3),
};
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

test("a token that version 0.5 made permanent without rewriting it survives its expiry, and others do not", async () => {
  const site = new Deployment();
  onTestFinished(() => site.stop());
  const { time, etcd } = site;
  const createdAt = time.now;
  const store = (digit: string, registeredAt: number): Token => {
    const token = digit.repeat(32) as Token;
    const cluster = newCompleteCluster(1);
    const members = cluster.members.map((member) => ({ ...member, registeredAt }));
    const state = { ...cluster, token, createdAt, expiresAt: createdAt + 1000, members };
    const old: TokenRecord = { format: 1, isHashed: true, index: 3, writes: [], state };
    etcd.txn({ compare: [], success: LAYOUT.buildOperations(token, undefined, old) });
    return token;
  };
  const listed = store("a", createdAt);
  const registered = store("b", createdAt + 1);
  const { discovery } = await time.run(site.start());
  await time.pass(2000);
  await time.run(discovery.collectExpired());
  expect(await time.run(discovery.find(listed))).toMatchObject({ cluster: { expiresAt: undefined } });
  expect(await time.run(discovery.find(registered))).toMatchObject({ type: "gone" });
  expect(etcd.range(prefixSpan(`${LAYOUT.prefix}expire/`)).count).toBe(0);
});
