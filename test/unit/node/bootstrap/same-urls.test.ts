import { expect, test } from "vitest";
import { RetryingResolver } from "#net/client/retrying-resolver.ts";
import { findUrlDifference } from "#node/bootstrap/same-urls.ts";
import { createRecordingLogger, fakeResolver } from "./support.ts";

const HOSTS = fakeResolver(
  {},
  { a: ["192.0.2.1"], alias: ["192.0.2.1", "192.0.2.9"], b: ["192.0.2.2"], six: ["2001:db8::1"] },
);
const resolver = () =>
  new RetryingResolver(HOSTS, createRecordingLogger().logger, new AbortController().signal, 0);
const difference = (some: string[], others: string[]) => findUrlDifference(some, others, resolver());

test.each([
  [["http://x:1"], ["http://x:1"]],
  [
    ["http://x:1", "http://y:2"],
    ["http://y:2", "http://x:1"],
  ],
  [["http://a:1"], ["http://192.0.2.1:1"]],
  [["http://a:1"], ["http://alias:1"]],
  [["http://six:1"], ["http://[2001:db8::1]:1"]],
  [
    ["http://localhost:1", "http://a:2"],
    ["http://localhost:1", "http://192.0.2.1:2"],
  ],
  [
    ["unix://x:1", "http://a:1"],
    ["unix://x:1", "http://alias:1"],
  ],
])("the URLs %j are equivalent to %j", async (some, others) => {
  expect(await difference(some, others)).toBeUndefined();
});

test.each([
  [["http://a:1"], ["http://a:1", "http://b:1"], 'len(["http://a:1"]) != len(["http://a:1" "http://b:1"])'],
  [["http://a:1"], ["http://b:1"], 'resolved urls: "http://192.0.2.1:1" != "http://192.0.2.2:1"'],
  [["http://a:1"], ["http://a:2"], 'resolved urls: "http://192.0.2.1:1" != "http://192.0.2.1:2"'],
  [["http://a:1"], ["https://a:1"], 'resolved urls: "http://192.0.2.1:1" != "https://192.0.2.1:1"'],
  [
    ["http://localhost:1"],
    ["http://127.0.0.1:1"],
    'resolved urls: "http://localhost:1" != "http://127.0.0.1:1"',
  ],
  [["http://a:1"], ["http://c:1"], 'failed to resolve "http://c:1" (lookup c: no such host)'],
])("the URLs %j differ from %j", async (some, others, why) => {
  expect(await difference(some, others)).toBe(why);
});

test("an aborted URL comparison rejects instead of reporting a difference", async () => {
  const controller = new AbortController();
  const patient = new RetryingResolver(HOSTS, createRecordingLogger().logger, controller.signal);
  const asked = findUrlDifference(["http://a:1"], ["http://c:1"], patient);
  controller.abort();
  await expect(asked).rejects.toThrow(/abort/i);
});
