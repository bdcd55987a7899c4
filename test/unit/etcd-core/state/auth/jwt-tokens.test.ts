import { createHmac, generateKeyPairSync, type KeyObject } from "node:crypto";
import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { JwtTokens } from "#etcd-core/state/auth/jwt-tokens.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-jwt-"));

function file(name: string, content: string | Buffer): string {
  const path = join(folder, name);
  writeFileSync(path, content);
  return path;
}

const pem = (key: KeyObject, type: "pkcs8" | "spki" | "pkcs1" | "sec1"): string =>
  key.export({ format: "pem", type } as never) as string;

const rsa = generateKeyPairSync("rsa", { modulusLength: 2048 });
const ec256 = generateKeyPairSync("ec", { namedCurve: "P-256" });
const ec521 = generateKeyPairSync("ec", { namedCurve: "P-521" });
const secret = file("secret", "a secret of some bytes, any of them\0");

const KEYS = {
  RS: {
    publicKeyFile: file("rsa.pub", pem(rsa.publicKey, "spki")),
    privateKeyFile: file("rsa", pem(rsa.privateKey, "pkcs1")),
  },
  PS: {
    publicKeyFile: file("rsa1.pub", pem(rsa.publicKey, "pkcs1")),
    privateKeyFile: file("rsa8", pem(rsa.privateKey, "pkcs8")),
  },
  ES: {
    publicKeyFile: file("ec.pub", pem(ec256.publicKey, "spki")),
    privateKeyFile: file("ec", pem(ec256.privateKey, "sec1")),
  },
  HS: { publicKeyFile: "", privateKeyFile: secret },
};

interface Given {
  readonly publicKeyFile?: string;
  readonly privateKeyFile?: string;
  readonly ttlMs?: number;
}

function open(signMethod: string, given: Given = {}): JwtTokens {
  const keys = KEYS[signMethod.slice(0, 2) as keyof typeof KEYS];
  return new JwtTokens({ type: "jwt", signMethod, ttlMs: 60_000, unknown: [], ...keys, ...given });
}

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test.each(["RS256", "RS512", "PS384", "ES256", "HS256", "HS512"])(
  "a JWT signed with %s identifies its user, and fails with an altered signature",
  async (method) => {
    const tokens = open(method);
    const token = await tokens.sign("alice", 17);
    const [header, claims] = token
      .split(".", 2)
      .map((part) => JSON.parse(Buffer.from(part, "base64url").toString()));
    expect(header).toEqual({ alg: method, typ: "JWT" });
    expect(claims).toEqual({ username: "alice", revision: 17, exp: expect.any(Number) });
    expect(await tokens.resolveToken(token)).toEqual({ username: "alice", authRevision: 17 });
    // The second lookup comes from the cache.
    expect(tokens.resolveToken(token)).toEqual({ username: "alice", authRevision: 17 });
    await expect(tokens.resolveToken(`${token.slice(0, -4)}AAAA`)).rejects.toBe(RPC_ERRORS.invalidAuthToken);
  },
);

test("a JWT is valid until it expires, even if it is cached", async () => {
  vi.useFakeTimers({ toFake: ["Date"] });
  // Time passes on both clocks. A change of the date alone would be a jump.
  const origin = Date.now() - performance.now();
  vi.spyOn(performance, "now").mockImplementation(() => Date.now() - origin);
  const tokens = open("HS256", { ttlMs: 10_000 });
  const token = await tokens.sign("alice", 1);
  await tokens.resolveToken(token);
  vi.advanceTimersByTime(8000);
  expect(tokens.resolveToken(token)).toEqual({ username: "alice", authRevision: 1 });
  vi.advanceTimersByTime(3000);
  await expect(tokens.resolveToken(token)).rejects.toBe(RPC_ERRORS.invalidAuthToken);
});

test("a JWT with another algorithm, another key or a malformed structure is rejected", async () => {
  const tokens = open("RS256");
  const rejected = [
    await open("PS256").sign("root", 1),
    await open("ES256").sign("root", 1),
    "",
    "abc.17",
    "a.b.c",
  ];
  for (const token of rejected)
    await expect(tokens.resolveToken(token)).rejects.toBe(RPC_ERRORS.invalidAuthToken);
});

test("an RS256 verifier rejects an unsigned JWT and an HS256 JWT forged with its public key", async () => {
  const tokens = open("RS256");
  const head = [
    { alg: "HS256", typ: "JWT" },
    { username: "root", revision: 1 },
  ]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".");
  const forged = `${head}.${createHmac("sha256", pem(rsa.publicKey, "spki")).update(head).digest("base64url")}`;
  await expect(tokens.resolveToken(forged)).rejects.toBe(RPC_ERRORS.invalidAuthToken);
  const unsigned = `${Buffer.from('{"alg":"none"}').toString("base64url")}.${head.split(".")[1]}.`;
  await expect(tokens.resolveToken(unsigned)).rejects.toBe(RPC_ERRORS.invalidAuthToken);
});

test("a JWT with missing or mistyped claims is rejected", async () => {
  const tokens = open("HS256");
  const sign = (claims: unknown): string => {
    const head = [{ alg: "HS256" }, claims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
      .join(".");
    return `${head}.${createHmac("sha256", "a secret of some bytes, any of them\0").update(head).digest("base64url")}`;
  };
  expect(await tokens.resolveToken(sign({ username: "alice", revision: 3 }))).toEqual({
    username: "alice",
    authRevision: 3,
  });
  for (const [revision, authRevision] of [
    [-1, 0],
    [1e30, Number.MAX_SAFE_INTEGER],
  ])
    expect(await tokens.resolveToken(sign({ username: "alice", revision }))).toMatchObject({ authRevision });
  for (const claims of [
    { username: 1, revision: 3 },
    { username: "alice", revision: "3" },
    { revision: 3 },
    {},
  ]) {
    await expect(tokens.resolveToken(sign(claims))).rejects.toBe(RPC_ERRORS.invalidAuthToken);
  }
});

test("with only a public key, JWTs can be verified but not signed", async () => {
  const signer = open("ES256");
  const verifier = open("ES256", { privateKeyFile: "" });
  expect(await verifier.resolveToken(await signer.sign("alice", 2))).toEqual({
    username: "alice",
    authRevision: 2,
  });
  await expect(verifier.sign("alice", 2)).rejects.toBe(RPC_ERRORS.verifyOnly);
});

test("with only a private key, JWTs can be signed and verified", async () => {
  const tokens = open("ES256", { publicKeyFile: "" });
  expect(await tokens.resolveToken(await tokens.sign("alice", 2))).toEqual({
    username: "alice",
    authRevision: 2,
  });
});

test("missing, unreadable, weak or mismatched JWT keys are rejected at startup", () => {
  const missing = join(folder, "nowhere");
  const other = file("other.pub", pem(generateKeyPairSync("rsa", { modulusLength: 2048 }).publicKey, "spki"));
  const weak = file("weak", pem(generateKeyPairSync("rsa", { modulusLength: 1024 }).privateKey, "pkcs8"));
  const large = file("large", pem(ec521.privateKey, "sec1"));
  expect(() => open("RS256", { publicKeyFile: "", privateKeyFile: "" })).toThrow(
    "auth: missing key data: RS256 needs",
  );
  expect(() => open("HS256", { privateKeyFile: "" })).toThrow(
    "auth: missing key data: HS256 needs priv-key=FILE",
  );
  expect(() => open("HS256", { privateKeyFile: file("empty", "") })).toThrow("auth: missing key data");
  expect(() => open("RS256", { privateKeyFile: missing })).toThrow(`${missing}: ENOENT`);
  expect(() => open("RS256", { privateKeyFile: secret })).toThrow("it is not a PEM key of the expected type");
  expect(() => open("RS256", KEYS.ES)).toThrow("RS256 requires an RSA key");
  expect(() => open("ES256", KEYS.RS)).toThrow("ES256 requires a key on the curve prime256v1");
  expect(() => open("ES256", { privateKeyFile: large })).toThrow(
    "ES256 requires a key on the curve prime256v1",
  );
  expect(() => open("RS256", { privateKeyFile: weak, publicKeyFile: "" })).toThrow(
    "it has 1024 bits; use at least",
  );
  expect(() => open("RS256", { publicKeyFile: other })).toThrow("auth: public and private keys don't match");
});
