import { expect, test } from "vitest";
import type { NameResolver } from "#lib/resolver.ts";
import { RetryingResolver } from "#net/client/retrying-resolver.ts";
import { createRecordingLogger, fakeResolver } from "#test/unit/node/bootstrap/support.ts";

const NEVER = new AbortController().signal;

function failing(times: number, code = "ENOTFOUND"): NameResolver & { asked: number } {
  const resolver = {
    asked: 0,
    services: () => Promise.resolve([]),
    texts: () => Promise.resolve([]),
    addresses: () => {
      resolver.asked++;
      return resolver.asked <= times
        ? Promise.reject(Object.assign(new Error("x"), { code }))
        : Promise.resolve(["192.0.2.1"]);
    },
  };
  return resolver;
}

test("RetryingResolver caches a resolved host", async () => {
  const names = failing(0);
  const resolver = new RetryingResolver(names, createRecordingLogger().logger, NEVER);
  expect(await resolver.addresses("a")).toEqual(["192.0.2.1"]);
  expect(await resolver.addresses("a")).toEqual(["192.0.2.1"]);
  expect(names.asked).toBe(1);
});

test("RetryingResolver retries a host that does not resolve yet, and logs it", async () => {
  const { logger, lines } = createRecordingLogger();
  const resolver = new RetryingResolver(failing(1), logger, NEVER);
  expect(await resolver.addresses("a")).toEqual(["192.0.2.1"]);
  expect(lines.map(({ msg, error }) => [msg, error])).toEqual([
    ["failed to resolve URL Host", "lookup a: no such host"],
    ["resolved URL Host", undefined],
  ]);
});

test.each([
  ["ENOTFOUND", "lookup a: no such host"],
  ["ENODATA", "lookup a: no such host"],
  ["ESERVFAIL", "lookup a: server misbehaving"],
  ["ETIMEOUT", "lookup a: i/o timeout"],
  ["EAI_AGAIN", "lookup a: Temporary failure in name resolution"],
  ["EOTHER", "lookup a: x"],
])("RetryingResolver gives up on %s with Go's error message", async (code, message) => {
  const { logger, lines } = createRecordingLogger();
  const resolver = new RetryingResolver(failing(Number.POSITIVE_INFINITY, code), logger, NEVER, 0);
  await expect(resolver.addresses("a")).rejects.toThrow(message);
  expect(lines.map(({ msg }) => msg)).toEqual(["failed to resolve URL Host; returning"]);
});

test("RetryingResolver stops waiting when its signal aborts", async () => {
  const controller = new AbortController();
  const resolver = new RetryingResolver(
    fakeResolver({}, {}),
    createRecordingLogger().logger,
    controller.signal,
  );
  const asked = resolver.addresses("a");
  controller.abort();
  await expect(asked).rejects.toThrow(/abort/i);
});
