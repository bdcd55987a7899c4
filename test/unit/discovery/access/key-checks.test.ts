/** The decisions of `Access` for each configuration. access.test.ts follows keys through the routes. */
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Access, type AccessOptions, parseAuthorizationKey } from "#discovery/access/access.ts";
import { hashKey, isKey, KeyFile, parseKeyField, parseKeys } from "#discovery/access/key-file.ts";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import { getErrorCode } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { newCluster } from "../support/make.ts";

const ADMIN = "admin-secret-0123456789";
const OWNER = "owner-secret-0123456789";
const from = "10.0.0.1";
const TOKENS = {
  open: newCluster(3),
  owned: newCluster(3, { ownerKeyHash: hashKey(OWNER).toString("hex") }),
  signed: { ...newCluster(3), kind: "signed", signed: { registrations: [] } },
} satisfies Record<string, TokenCluster>;

function writeKeys(content: string): string {
  const file = join(createTemporaryFolder(), "keys");
  writeFileSync(file, content);
  return file;
}

function open(options: AccessOptions = { adminKeyFile: writeKeys(`ops ${ADMIN}`) }): Access {
  return new Access(options, silentLogger, { keyRejected: () => undefined });
}

/** Tries to change a token with this key. Returns "ok", or the code of the rejection. */
function tryToChange(access: Access, cluster: TokenCluster, key?: string): string {
  try {
    access.authenticateOwner({ from, key }, cluster).authorize?.(cluster);
    return "ok";
  } catch (error) {
    return getErrorCode(error);
  }
}

test.for([
  ["open", false, ["ok", "ok", "ok", "ok"]],
  ["open", true, ["key_required", "key_required", "key_required", "ok"]],
  ["owned", false, ["key_required", "key_required", "ok", "ok"]],
  ["signed", false, ["key_required", "key_required", "key_required", "ok"]],
] as const)(
  "for a token that is %s, with --require-owner-key=%s, no key, a wrong key, the owner's and an admin's get %j",
  ([kind, requireOwnerKey, expected]) => {
    const access = open({ adminKeyFile: writeKeys(`ops ${ADMIN}`), requireOwnerKey });
    expect([undefined, "wrong", OWNER, ADMIN].map((key) => tryToChange(access, TOKENS[kind], key))).toEqual(
      expected,
    );
  },
);

test.for([
  ["open", "wrong", "ok"],
  ["owned", undefined, "ok"],
  ["owned", "wrong", "too_many_requests"],
  ["signed", "wrong", "too_many_requests"],
] as const)(
  "after five requests for a token that is %s with the key %s, an admin key gets %s",
  ([kind, key, expected]) => {
    stopClock();
    const access = open();
    for (let n = 0; n < 5; n++) tryToChange(access, TOKENS[kind], key);
    expect(tryToChange(access, TOKENS.owned, ADMIN)).toBe(expected);
  },
);

test("without any key files, anybody creates tokens, gets no owner key, and cannot change a protected token", () => {
  const access = open({ generatesAdminKey: true });
  expect([access.authenticateCreator({ from, key: "any" }, ""), access.offerOwnerKey(false)]).toEqual([
    { from },
    undefined,
  ]);
  expect([TOKENS.open, TOKENS.owned].map((each) => tryToChange(access, each, ADMIN))).toEqual([
    "ok",
    "key_required",
  ]);
});

test("a missing admin key file is generated only on request, privately, and only once", () => {
  const adminKeyFile = join(createTemporaryFolder(), "admin");
  expect(() => open({ adminKeyFile })).toThrow(adminKeyFile);
  open({ adminKeyFile, generatesAdminKey: true });
  const key = parseKeyField(readFileSync(adminKeyFile, "utf8"));
  expect(open({ adminKeyFile, generatesAdminKey: true }).authenticateAdmin({ from, key })).toEqual({
    from,
    keyName: "admin",
  });
  expect(statSync(adminKeyFile).mode & 0o777).toBe(0o600);
});

test.for([
  ["BEARER  key", "key"],
  ["Bearer name key # comment", "key"],
  ["Bearer key #comment", "key"],
  ["Bearer name  key", "key"],
  [`Basic ${btoa("user:a:b")}`, "a:b"],
  ["Digest Bearer key", undefined],
  ["Bearer ", undefined],
  [undefined, undefined],
] as const)("the Authorization header %j has the key %j", ([header, key]) => {
  expect(parseAuthorizationKey(header)).toBe(key);
});

test("a key has 16 to 256 visible characters, and cannot be mistaken for a comment", () => {
  const valid = "x".repeat(16);
  const keys = [valid, "x".repeat(256), valid.slice(1), "x".repeat(257), `#${valid}`, `${valid}é`];
  expect(keys.map(isKey)).toEqual([true, true, false, false, false, false]);
});

test("a key file may have 1000 keys, with any white space and comments", () => {
  const lines = Array.from({ length: 1001 }, (_, n) => `  k${n} \t ${ADMIN}${n} #comment`);
  expect(parseKeys("keys", ["#comment", ...lines.slice(1)].join("\n"))).toHaveLength(1000);
  expect(() => parseKeys("keys", lines.join("\n"))).toThrow(
    expect.objectContaining({ code: "key_unusable" }),
  );
});

test("each key belongs to one name, so an admin cannot sign a session in another admin's name", () => {
  const keys = new KeyFile(writeKeys(`a ${ADMIN}\nb ${OWNER}`), silentLogger);
  expect([keys.listKeyDigests("a"), keys.listKeyDigests("c")]).toEqual([[hashKey(ADMIN)], []]);
});

test("the log records which admin changed a token, and which address sent a wrong key", () => {
  const rejected: unknown[] = [];
  const events = { keyRejected: (caller: unknown) => void rejected.push(caller) };
  const access = new Access({ adminKeyFile: writeKeys(`ops ${ADMIN}`) }, silentLogger, events);
  expect(access.authenticateOwner({ from, key: ADMIN }, TOKENS.owned)).toEqual({ from, keyName: "ops" });
  expect(() => access.authenticateAdmin({ from, key: "wrong" })).toThrow(
    expect.objectContaining({ code: "key_required" }),
  );
  expect(rejected).toEqual([{ from }]);
});
