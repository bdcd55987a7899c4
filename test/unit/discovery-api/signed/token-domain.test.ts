import { expect, test } from "vitest";
import { selectTokenDomains, toHashedLabel } from "#discovery-api/signed/token-domain.ts";

const LABEL = toHashedLabel("token");

test("a token has its hashed name, and the domain that its key has signed", () => {
  expect(selectTokenDomains("token", `${LABEL}.test`, "Own.Test.")).toEqual([`${LABEL}.test`, "own.test"]);
});

test.for([
  "bank.test",
  `${toHashedLabel("other")}.test`,
  `${LABEL}.*.test`,
  `${LABEL}..test`,
  LABEL + ".a".repeat(120),
])("a service cannot put %s into a certificate", (claimed) => {
  expect(selectTokenDomains("token", claimed)).toEqual([]);
});
