/** Mistakes with signed tokens that the commands find before they contact anything. */
import { expect, test } from "vitest";
import { TokenKey } from "#wire/signed/token-key.ts";
import { quorate } from "../support/command.ts";

const KEY = new TokenKey();
const SIGNED = `http://127.0.0.1:1/${KEY.token}`;
const WORDS: Readonly<Record<string, string>> = {
  JOIN_URL: `${SIGNED}#${KEY.reveal()}`,
  BARE_URL: SIGNED,
  OPEN_URL: `http://127.0.0.1:1/${"a".repeat(32)}`,
};

test.for([
  ["new --founding-window 1h", 2, "needs --signed"],
  ["new --signed --member a=http://a:2380", 2, "cannot declare members"],
  ["new --signed --owner-key-file owner.key", 2, "has no owner key"],
  ["adopt --discovery JOIN_URL", 2, "--endpoints is missing"],
  ["adopt --endpoints a:2379 --yes", 2, "--yes needs --discovery"],
  ["adopt --endpoints a:2379 --discovery OPEN_URL", 2, "leave it out to get a join URL"],
  ["adopt --endpoints a:2379 --discovery JOIN_URL --server http://b", 2, "change the server in --discovery"],
  ["recover", 2, "--discovery is missing"],
  ["recover --discovery OPEN_URL", 2, "cannot recover a cluster"],
  ["leave --name a", 2, "--discovery is missing"],
  ["leave --discovery JOIN_URL", 2, "--name is missing"],
  ["leave --discovery OPEN_URL --name a", 2, "quorate adopt"],
  ["leave --discovery JOIN_URL --name a --user root:secret", 2, "--cacert"],
  ["join --discovery OPEN_URL --discovery-fallback wait -- etcd", 2, "wait needs a join URL"],
  ["token resize OPEN_URL 5", 2, "quorate adopt"],
  ["token resize 5 JOIN_URL", 2, "expected a join URL and a number"],
  ["token delete BARE_URL", 1, "its secret is missing"],
  ["token show JOIN_URL", 2, "missing --access-key-file"],
  ["discover --discovery JOIN_URL", 1, "quorate join"],
] as const)("quorate %s exits with %i and says: %s", async ([line, code, advice]) => {
  const outcome = await quorate(line.split(" ").map((word) => WORDS[word] ?? word));
  expect(outcome).toMatchObject({ code, stdout: "", stderr: expect.stringContaining(advice) });
  expect(outcome.stderr).not.toContain(KEY.reveal());
});

test("quorate recover reads the join URL from ETCD_DISCOVERY, as a member does", async () => {
  const { stderr } = await quorate(["recover"], { env: { ETCD_DISCOVERY: WORDS["BARE_URL"] ?? "" } });
  expect(stderr).toContain("its secret is missing");
});
