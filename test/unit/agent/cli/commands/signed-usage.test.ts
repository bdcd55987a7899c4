/** Mistakes with signed tokens that the commands find before they contact anything. */

import { expect, test, vi } from "vitest";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";

const KEY = new TokenKey();
const SIGNED = `http://127.0.0.1:1/${KEY.token}`;
const WORDS: Readonly<Record<string, string>> = {
  JOIN_URL: formatJoinUrl("http://127.0.0.1:1", KEY),
  BARE_URL: SIGNED,
  EXISTING: import.meta.dirname,
  OPEN_URL: `http://127.0.0.1:1/${"a".repeat(32)}`,
};

test.for([
  ["new --founding-window 1h", 2, "needs --signed"],
  ["new --signed --member a=http://a:2380", 2, "cannot list members"],
  ["new --signed --owner-key-file owner.key", 2, "has no owner key"],
  ["adopt --join-url JOIN_URL", 2, "--endpoints is missing"],
  ["adopt --join-url= --endpoints a:2379", 2, "it is empty"],
  ["status JOIN_URL", 2, "put the join URL in QUORATE_JOIN_URL"],
  ["join --join-url JOIN_URL -- --name a", 2, "quorate join -- etcd FLAGS"],
  ["adopt", 2, "set QUORATE_JOIN_URL instead"],
  ["adopt --delete-backups backups", 2, "needs --finish"],
  ["adopt --finish --join-url JOIN_URL", 2, "QUORATE_PREVIOUS_JOIN_URL"],
  ["adopt --endpoints a:2379 --yes", 2, "--yes needs --join-url"],
  ["adopt --endpoints a:2379 --join-url OPEN_URL", 2, "leave it out to get a join URL"],
  ["adopt --endpoints a:2379 --join-url JOIN_URL --server http://b", 2, "change the server in --join-url"],
  ["recover", 2, "the join URL is missing"],
  ["recover --join-url OPEN_URL", 2, "bootstrap/snapshots recover-from-lost-quorum"],
  ["leave --name a", 2, "the join URL is missing"],
  ["leave --join-url JOIN_URL", 2, "--name is missing"],
  ["leave --join-url OPEN_URL --name a", 2, "quorate adopt"],
  ["leave --join-url JOIN_URL --name=", 2, "--name must not be empty"],
  ["credentials --join-url JOIN_URL", 2, "--dir is missing"],
  ["credentials --join-url OPEN_URL --dir app", 2, "quorate pki"],
  ["backup list snapshot.db", 2, 'unexpected argument "snapshot.db"'],
  ["join --discovery OPEN_URL --discovery-fallback wait -- etcd", 2, "wait needs a join URL"],
  ["resize 5 --join-url OPEN_URL", 2, "quorate adopt"],
  ["resize JOIN_URL", 2, "expected a number of members"],
  ["backup fetch --backup-from backups --join-url JOIN_URL EXISTING", 1, "exists; move it away"],
  ["token delete BARE_URL", 1, "page was given in place of the join URL"],
  ["token show JOIN_URL", 2, "missing --access-key-file"],
  ["discover --discovery JOIN_URL", 1, "quorate join"],
] as const)("quorate %s exits with %i and says: %s", async ([line, code, advice]) => {
  const outcome = await runHere(line.split(" ").map((word) => WORDS[word] ?? word));
  expect(outcome).toMatchObject({ code, stdout: "", stderr: expect.stringContaining(advice) });
  expect(outcome.stderr).not.toContain(KEY.reveal());
});

test("quorate recover reads the join URL from ETCD_DISCOVERY, as a member does", async () => {
  vi.stubEnv("ETCD_DISCOVERY", SIGNED);
  const { stderr } = await runHere(["recover"]);
  expect(stderr).toContain("page was given in place of the join URL");
});
