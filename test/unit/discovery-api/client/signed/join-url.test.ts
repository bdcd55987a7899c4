import { inspect } from "node:util";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { formatJoinUrl, isJoinUrl, readJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { catchRejection } from "#lib/errors.ts";
import { hideSecrets, hideUrlSecrets } from "#lib/hide-secrets.ts";
import { revealsSecret } from "#test/support/damage-join-url.ts";

/** The example in docs/reference/protocol.md, whose checksum is from sha256sum. */
const SECRET = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b53ffccc3";
const KEY = new TokenKey(SECRET);
const JOIN_URL = `quorate://${SECRET}@example.com`;

test.for([
  ["https://example.com", JOIN_URL],
  ["https://example.com:80/a/b", `${JOIN_URL}:80/a/b`],
  ["http://127.0.0.1:8087", `quorate+http://${SECRET}@127.0.0.1:8087`],
  ["http://[fe80::1%25eth0]:8087", `quorate+http://${SECRET}@[fe80::1%25eth0]:8087`],
] as const)("a join URL for %s leads back to that service", ([server, joinUrl]) => {
  expect(formatJoinUrl(`${server}/`, KEY)).toBe(joinUrl);
  expect(readJoinUrl(` ${joinUrl}/\r\n`).url).toBe(`${server}/${KEY.token}`);
});

test.for([
  `https://example.com/${"a".repeat(32)}`,
  `https://user:${"5e".repeat(32)}@example.com/token`,
  `http://quorate:8087/v2/keys/discovery/${"5e".repeat(32)}`,
])("%s is an open token", (url) => {
  expect(readJoinUrl(url, JOIN_URL)).toEqual({ url, key: undefined });
});

test("a previous join URL becomes the key's previous one, unless it has the same secret", () => {
  const next = formatJoinUrl("https://other.example.com", new TokenKey());
  expect(readJoinUrl(next, JOIN_URL).key?.previous?.token).toBe(KEY.token);
  expect(readJoinUrl(next, next).key?.previous).toBeUndefined();
  expect(() => readJoinUrl(next, JOIN_URL.slice(0, 40))).toThrow("QUORATE_PREVIOUS_JOIN_URL is damaged");
});

test("random damage never names another token or an open one, and no result reveals the secret", async () => {
  const inserted = fc.oneof(
    fc.string({ maxLength: 3 }),
    fc.string({ unit: "binary", maxLength: 1 }),
    fc.constantFrom("@", "/", "#", "%40", "\n", "0", SECRET, `/${SECRET}/`, JOIN_URL),
  );
  const property = fc.property(fc.nat(JOIN_URL.length), fc.nat(8), inserted, (at, removed, insert) => {
    const text = JOIN_URL.slice(0, at) + insert + JOIN_URL.slice(at + removed);
    const result = catchRejection(() => readJoinUrl(text));
    expect(isJoinUrl(text)).toBe(true);
    expect(result).toMatchObject(
      result instanceof Error ? { code: "bad_secret" } : { key: { token: KEY.token } },
    );
    expect(revealsSecret(inspect(result) + hideSecrets(text), SECRET)).toBe(false);
  });
  await fc.assert(property, { numRuns: 500 });
});

test("an access key's secret in a bucket's URL is hidden too", () => {
  expect(hideSecrets('"s3://AKIA:wJalr/K7MD@bucket/etcd"')).toBe('"s3://AKIA:SECRET@bucket/etcd"');
});

describe("a join URL of the form SERVER/TOKEN#SECRET", () => {
  // These secrets have no checksum.
  const secret = "5e".repeat(32);
  const url = `https://example.com/a/${new TokenKey(secret).token}`;

  test("gives the same key as its secret, and is hidden in logs", () => {
    const { url: pageUrl, key } = readJoinUrl(`${url}#${secret}\n`);
    expect([pageUrl, key?.reveal(), isJoinUrl(`${url}#${secret}`)]).toEqual([url, secret, true]);
    expect(hideUrlSecrets(`got "${url}#${secret}"`)).toBe(`got "${url}#SECRET"`);
  });

  test.for([secret.slice(0, 40), `${secret}/`, `6${secret.slice(1)}`])(
    "with the secret %s is damaged",
    (damaged) => {
      expect(() => readJoinUrl(`${url}#${damaged}`)).toThrow(
        /^the join URL is damaged: the secret after "#"/,
      );
      expect(hideUrlSecrets(`${url}#${damaged}`)).not.toContain("e5e5e5e5");
    },
  );

  test.for([
    ["no scheme", `${url.replace(/^\w+:\/\//, "")}#${secret}`],
    ["an escaped #", `${url}%23${secret}`],
    ["a slash before the #", `${url}/#${secret}`],
  ] as const)("with %s gets an error that shows this form", ([, damaged]) => {
    expect(() => readJoinUrl(damaged)).toThrow(
      /^the join URL is damaged: it does not have the form http\[s\]:\/\/HOST\/TOKEN#SECRET; copy the whole URL again$/,
    );
    expect(revealsSecret(hideUrlSecrets(damaged), secret)).toBe(false);
  });
});
