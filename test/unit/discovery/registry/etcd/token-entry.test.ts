import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { Layout } from "#discovery/registry/etcd/layout.ts";
import { getEntryCluster, parseEntry } from "#discovery/registry/etcd/token-entry.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { requireOpen } from "#discovery/rules/cluster-rules.ts";
import { prefixSpan } from "#etcd-api/client/keyspace.ts";
import { Deployment, LAYOUT } from "#test/sim/registry/deployment.ts";
import { newCompleteCluster, TOKEN } from "#test/unit/discovery/support/make.ts";
import { OLD_CLUSTER, OLD_MEMBER } from "#test/unit/discovery/support/old-records.ts";

const record = { format: 2, index: 5, writes: ["a.1"], state: newCompleteCluster(3) };
const text = JSON.stringify(record);

test("a record is read only under its own token and in a known format", () => {
  expect(parseEntry(TOKEN, text)).toEqual(record);
  expect(parseEntry("discovery/other" as Token, text)).toBeUndefined();
  expect(parseEntry(TOKEN, JSON.stringify({ ...record, format: 3 }))).toBeUndefined();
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

test("a record with a random value in any field is either rejected or safe to use", () => {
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
  fc.assert(property, { numRuns: 1000 });
});

test("a token that version 0.5 made permanent without rewriting it survives its expiry, and others do not", async () => {
  const site = new Deployment();
  onTestFinished(() => site.stop());
  const { time, etcd } = site;
  const createdAt = time.now;
  const store = (digit: string, registeredAt: number): Token => {
    const token = digit.repeat(32) as Token;
    const members = [{ ...OLD_MEMBER, registeredAt }];
    const state = { ...OLD_CLUSTER, token, createdAt, expiresAt: createdAt + 1000, members };
    const value = JSON.stringify({ format: 1, isHashed: true, index: 3, writes: [], state });
    etcd.write(
      { type: "put", key: LAYOUT.tokenKey(token), value },
      { type: "put", key: LAYOUT.dueKey("expire", state.expiresAt) + token, value: token },
    );
    return token;
  };
  const listed = store("a", createdAt);
  const registered = store("b", createdAt + 1);
  const { discovery } = await time.run(site.start());
  await time.pass(2000);
  await time.run(discovery.collectExpired());
  expect(await time.run(discovery.tokens.find(listed))).toMatchObject({ cluster: { expiresAt: undefined } });
  expect(await time.run(discovery.tokens.find(registered))).toMatchObject({ type: "gone" });
  expect(etcd.range(prefixSpan(`${LAYOUT.prefix}expire/`)).count).toBe(0);
});
