import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { KeyFile } from "#discovery/access/key-file.ts";
import { endSession, readSession, startSession, verifySession } from "#discovery/http/console/sign-in.ts";
import type { HttpContext } from "#discovery/http/context.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const KEY = "admin-secret-0123456789";
const OTHER_KEY = "other-secret-0123456789";

function findName(cookie?: string): string | undefined {
  const file = join(createTemporaryFolder(), "admin");
  writeFileSync(file, `ops ${KEY}\nother ${OTHER_KEY}`);
  const context = { req: { header: () => cookie } } as unknown as HttpContext;
  const session = readSession(context);
  return session && verifySession(session, new KeyFile(file, silentLogger)) ? session.keyName : undefined;
}

function signIn(origin: string | undefined, name = "ops", key = KEY): string {
  return startSession(origin, name, key).split(";")[0] ?? "";
}

test("a session over plain http is found among other cookies, and ends after exactly 12 hours", () => {
  stopClock("Date");
  const cookie = `a=b; ${signIn("http://localhost")}; c=d`;
  vi.advanceTimersByTime(12 * 3_600_000 - 1);
  expect(findName(cookie)).toBe("ops");
  vi.advanceTimersByTime(1);
  expect(findName(cookie)).toBeUndefined();
});

test("a cookie that a neighbouring host has set does not replace a secure session", () => {
  const planted = signIn("http://localhost", "other", OTHER_KEY);
  expect(findName(`${planted}; ${signIn("https://quorate.test")}`)).toBe("ops");
});

test("neither a missing cookie nor one that is signed with another admin's key is a session", () => {
  const forged = signIn("https://quorate.test", "ops", OTHER_KEY);
  expect([findName(), findName(forged)]).toEqual([undefined, undefined]);
});

test.for([
  ["https://quorate.test", "__Host-quorate-console"],
  [undefined, "__Host-quorate-console"],
  ["http://localhost", "quorate-console"],
] as const)("signing out from the origin %s deletes the cookie %s", ([origin, name]) => {
  expect(endSession(origin)).toMatch(new RegExp(`^${name}=; Max-Age=0;`));
});
