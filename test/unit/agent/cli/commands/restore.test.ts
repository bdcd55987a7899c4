/** Mistakes that `quorate restore` finds before it contacts anything. */

import { expect, it } from "vitest";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";

const KEY = new TokenKey();
const WORDS: Readonly<Record<string, string>> = {
  JOIN_URL: formatJoinUrl("http://127.0.0.1:1", KEY),
  SAME_TOKEN_ELSEWHERE: formatJoinUrl("http://127.0.0.1:2", KEY),
  OPEN_URL: `http://127.0.0.1:1/${"a".repeat(32)}`,
};

it.for([
  ["--join-url JOIN_URL", "--time is missing"],
  ["--join-url JOIN_URL --time yesterday", 'invalid --time "yesterday"'],
  ["--join-url JOIN_URL --time 2026-01-31T08:00:00", "a time with its zone"],
  ["--join-url JOIN_URL --time 2026-02-30T08:00:00Z", "invalid --time"],
  ["--join-url JOIN_URL --time 2026-13-01T08:00:00Z", "invalid --time"],
  ["--join-url JOIN_URL --time 1969-12-31T08:00:00Z", "invalid --time"],
  ["--join-url JOIN_URL --time 10m", "such as '10m ago'"],
  ["--join-url JOIN_URL --revision 0", "expected a whole number from 1"],
  ["--join-url JOIN_URL --revision 7 --time 2026-01-31T08:00Z", "cannot be used together"],
  ["--join-url JOIN_URL --revision 7 --backup-from backups", "is a relative path"],
  ["--join-url JOIN_URL --time latest --backup-from backups", "is a relative path"],
  ["--join-url JOIN_URL --time latest --from-cluster OPEN_URL", "is an open token, which has no backups"],
  ["--join-url JOIN_URL --time latest --from-cluster SAME_TOKEN_ELSEWHERE", "name the same cluster"],
  ["--join-url JOIN_URL --prefix /app/", "--time is missing"],
  ["--join-url JOIN_URL --time latest --yes --prefix=", "--prefix is empty"],
  ["--join-url JOIN_URL --time latest --prefix /app/\uFFFD", "--prefix is not valid UTF-8"],
  ["--join-url JOIN_URL --time latest --overwrite", "--overwrite needs --prefix"],
  [
    "--join-url JOIN_URL --time latest --prefix /app/ --gone a",
    "--gone and --prefix cannot be used together",
  ],
  ["--join-url OPEN_URL --time latest", "open token"],
  ["--time latest", "the join URL is missing"],
] as const)("`quorate restore %s` is a usage error that says: %s", async ([flags, expected]) => {
  const { code, stdout, stderr } = await runHere([
    "restore",
    ...flags.split(" ").map((word) => WORDS[word] ?? word),
  ]);
  expect(stderr).toContain(expected);
  expect(stderr).not.toContain(KEY.reveal());
  expect({ code, stdout }).toEqual({ code: 2, stdout: "" });
});

it.for(["2026-01-31T08:00:00Z", "2026-01-31 00:30+01:00", "2028-02-29T23:59:59.5-08:00", "1h30m ago"])(
  "`quorate restore` accepts the time %s, and goes on to check the location",
  async (time) => {
    const { stderr } = await runHere([
      "restore",
      `--join-url=${WORDS["JOIN_URL"]}`,
      `--time=${time}`,
      "--backup-from=backups",
    ]);
    expect(stderr).toContain("is a relative path");
  },
);

it.for([
  [60, true],
  [-60, false],
] as const)(
  "a time that is %i minutes from now is reported as in the future: %s",
  async ([minutes, isReported]) => {
    const time = new Date(Date.now() + minutes * 60_000).toISOString();
    const { stderr } = await runHere([
      "restore",
      `--join-url=${WORDS["JOIN_URL"]}`,
      `--time=${time}`,
      "--backup-from=backups",
    ]);
    expect(stderr.includes(`--time ${time} is in the future`)).toBe(isReported);
  },
);
