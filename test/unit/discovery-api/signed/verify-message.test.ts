import { readFileSync } from "node:fs";
import { inspect } from "node:util";
import { expect, test } from "vitest";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { verifyMessage } from "#discovery-api/signed/verify-message.ts";
import { signWithForeignKey } from "#test/unit/discovery/support/signed-messages.ts";

const key = new TokenKey("ab".repeat(32));
const DESCRIPTOR = { purpose: "descriptor", time: 1, size: 3, foundUntil: 2 } as const;
const envelope = key.sign(DESCRIPTOR);
const BAD_SIGNATURE: Error = expect.objectContaining({ code: "bad_signature" });

test("a signed message verifies with its token alone", () => {
  expect(verifyMessage(key.token, envelope).message).toEqual({ ...DESCRIPTOR, token: key.token });
});

test.each([
  [
    "a changed message",
    { ...envelope, message: envelope.message.replace('"size":3', '"size":1') },
    "does not match",
  ],
  ["another token's message", new TokenKey().sign(DESCRIPTOR), "the key of another token"],
  ["a message without a signature", { ...envelope, signature: undefined }, "has no signature"],
])("%s is rejected", (_, value, problem) => {
  expect(() => verifyMessage(key.token, value)).toThrow(problem);
});

test("an attacker's message that names another token verifies for neither token", () => {
  const forged = signWithForeignKey(key.token, { purpose: "deletion", time: 1 });
  for (const token of [key.token, forged.ownToken])
    expect(() => verifyMessage(token, forged.envelope)).toThrow(BAD_SIGNATURE);
});

test.each([
  ["a message that is not text", { message: [envelope.message] }],
  ["a signature with a trailing half byte", { signature: `${envelope.signature}0` }],
  ["a signature in upper case", { signature: envelope.signature.toUpperCase() }],
])("an envelope with %s is rejected, although its bytes would verify", (_, change) => {
  expect(() => verifyMessage(key.token, { ...envelope, ...change })).toThrow(BAD_SIGNATURE);
});

test("a verified envelope loses the fields that nobody has signed", () => {
  expect(verifyMessage(key.token, { ...envelope, padding: "x" }).envelope).toEqual(envelope);
});

test("the protocol's test vector, which openssl has computed, matches the token and the signature", () => {
  const page = readFileSync(new URL("../../../../docs/reference/protocol.md", import.meta.url), "utf8");
  const documented = (name: string) => new RegExp(`^${name} {2,}(\\S+)$`, "m").exec(page)?.[1] ?? "";
  const to = { origin: "https://discovery.example.com", challenge: "1767225000000-7" };
  const known = new TokenKey(documented("secret"));
  expect({ token: known.token, ...known.sign({ purpose: "deletion", time: 1_767_225_600_000, to }) }).toEqual(
    Object.fromEntries(["token", "key", "message", "signature"].map((name) => [name, documented(name)])),
  );
});

test("a key shows its secret neither as JSON nor when it is inspected", () => {
  expect(JSON.stringify(key) + inspect(key, { showHidden: true })).not.toContain(key.reveal());
});
