/** Password hashes: compatibility with etcd's, caching, and the limits on concurrent checks. */

import { expect, test } from "vitest";
import { DEFAULT_COST } from "#etcd-core/state/auth/bcrypt.ts";
import { Lane } from "#lib/limits/scheduler.ts";
import { Passwords } from "#node/api/passwords.ts";
import { openPasswords } from "./support/passwords.ts";

/** The hash of `b`, made by etcd 3.4.23. */
const ETCD_HASH = "$2a$10$vWPZaSOttoZ6SvS5.FCqTeFuIZstNPDHC/0BrligU5Sn2N5lP1jn.";

test("passwords are verified against a bcrypt hash made by etcd", async () => {
  const passwords = openPasswords();
  expect(await passwords.matches("b", ETCD_HASH)).toBe(true);
  expect(await passwords.matches("c", ETCD_HASH)).toBe(false);
  expect(await passwords.matches("b", "no hash")).toBe(false);
});

test("a verified password is cached, but only for the hash that it matched", async () => {
  const passwords = openPasswords();
  await passwords.matches("b", ETCD_HASH);
  expect(passwords.matches("b", ETCD_HASH)).toBe(true);
  await passwords.matches("x", ETCD_HASH);
  expect(await passwords.matches("x", ETCD_HASH)).toBe(false);
  const other = await passwords.hash("b");
  const again = passwords.matches("b", other);
  expect(again).toBeInstanceOf(Promise);
  expect(await again).toBe(true);
});

test("password hashes have etcd's bcrypt format", async () => {
  const passwords = openPasswords();
  const hash = await passwords.hash("pässword");
  expect(hash).toMatch(/^\$2a\$10\$[./A-Za-z0-9]{53}$/);
  expect(await passwords.matches("pässword", hash)).toBe(true);
});

test("password hashes use the configured bcrypt cost", async () => {
  expect(await openPasswords(4).hash("x")).toMatch(/^\$2a\$04\$/);
});

test("password checks are rejected when the queue is full, and queued checks fail on close", async () => {
  const passwords = new Passwords(DEFAULT_COST);
  const all = Array.from({ length: 200 }, async (_, at) => passwords.matches(`guess ${at}`, ETCD_HASH));
  passwords.close();
  const results = await Promise.allSettled(all);
  const reasons = results.map((result) =>
    result.status === "rejected" ? (result.reason as Error).message : "",
  );
  expect(reasons.filter((reason) => reason === "etcdserver: too many requests")).toHaveLength(200 - 128);
  expect(reasons.filter((reason) => reason === "etcdserver: server stopped")).toHaveLength(128);
  await expect(passwords.hash("x")).rejects.toThrow("server stopped");
});

test("a client that fills the queue with guesses delays another client's login by one check", async () => {
  const passwords = new Passwords(DEFAULT_COST);
  const guesser = new Lane("192.0.2.1");
  let checked = 0;
  const guesses = Array.from({ length: 128 }, async (_, at) => {
    await passwords.matches(`guess ${at}`, ETCD_HASH, guesser);
    checked++;
  });
  expect(await passwords.matches("b", ETCD_HASH, new Lane("192.0.2.2"))).toBe(true);
  expect(checked).toBe(1);
  passwords.close();
  await Promise.allSettled(guesses);
});

test("a network that guesses from many addresses delays another network's login by one check", async () => {
  const passwords = new Passwords(DEFAULT_COST);
  let checked = 0;
  const guesses = Array.from({ length: 300 }, async (_, at) => {
    await passwords.matches(`guess ${at}`, ETCD_HASH, new Lane(`2001:db8:1:${at}::1`));
    checked++;
  });
  const settled = Promise.allSettled(guesses);
  await expect(guesses.at(-1)).rejects.toThrow("too many requests");
  expect(await passwords.matches("b", ETCD_HASH, new Lane("198.51.100.1"))).toBe(true);
  expect(checked).toBe(1);
  passwords.close();
  await settled;
});
