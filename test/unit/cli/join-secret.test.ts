/** No message may contain a join URL's secret, whichever command gets the URL and at whichever position. */

import { execFileSync, spawn } from "node:child_process";
import { readdirSync, writeFileSync } from "node:fs";
import { afterEach, expect, test, vi } from "vitest";
import { CLI_COMMANDS, runCli } from "#cli/run.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { readSecretFile } from "#discovery-api/client/signed/read-secret-file.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { hideArguments, hideUrlSecrets } from "#lib/hide-secrets.ts";
import { damageJoinUrl, revealsSecret } from "#test/support/damage-join-url.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const key = new TokenKey();
const url = `http://127.0.0.1:1/${key.token}`;
const secret = key.reveal();
const joinUrl = formatJoinUrl("http://127.0.0.1:1", key);

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

/** Runs a command that must not print the secret. */
async function runFailing(...argv: string[]): Promise<string> {
  let text = "";
  for (const stream of [process.stdout, process.stderr])
    vi.spyOn(stream, "write").mockImplementation((chunk) => (text += Buffer.from(chunk).toString()) !== "");
  await runCli(argv);
  expect(text).not.toSatisfy((printed: string) => revealsSecret(printed, secret));
  return text;
}

test.for(Object.keys(CLI_COMMANDS))("quorate %s does not quote a secret in a usage error", async (name) => {
  expect(await runFailing(name, `--x${joinUrl}`)).not.toBe("");
  // Doctor takes any number of join URLs.
  if (name !== "doctor") await runFailing(name, joinUrl, joinUrl, secret);
});

test.for(damageJoinUrl(joinUrl))(
  "commands say of a damaged join URL that %s (%#)",
  async ([damage, text]) => {
    const folder = createTemporaryFolder();
    const message = `the join URL is damaged: ${damage}`;
    expect(
      await runFailing("join", `--join-url=${text}`, "--", "true", `--data-dir=${folder}/data`),
    ).toContain(message);
    expect(readdirSync(folder)).toEqual([]);
    vi.stubEnv("QUORATE_JOIN_URL", text);
    for (const line of ["status", "recover", "leave --name=a", "resize 3", "token delete --yes", "ctl get a"])
      expect(await runFailing(...line.split(" "))).toContain(message);
    await runFailing("status", text);
  },
);

test.for([
  "new --label",
  "new --server",
  "join --name",
  "status --machine",
  "ctl get a --endpoints",
  "node --discovery-srv",
])("quorate %s rejects a join URL as its value", async (line) => {
  expect(await runFailing(...line.split(" "), joinUrl)).toContain("must not be set to a join URL");
});

test("an empty --join-url does not fall back to the cluster of the environment", async () => {
  vi.stubEnv("QUORATE_JOIN_URL", joinUrl);
  expect(await runFailing("restore", "--join-url", "", "--time=latest", "--yes")).toContain("it is empty");
});

test("token delete only names a token that it has found in the environment", async () => {
  vi.stubEnv("QUORATE_JOIN_URL", joinUrl);
  vi.stubEnv("QUORATE_YES", "true");
  expect(await runFailing("token", "delete")).toContain(`this would delete the token ${url}`);
  expect(await runFailing("token", "delete", "", "--yes")).toContain("missing");
});

test.for([
  [["--join-url", url], /page was given in place of the join URL/],
  [["--secret-file", "/nonexistent"], /cannot read --secret-file/],
  [["--secret-file", "/dev/null"], /it is empty/],
  [["--secret-file", secret], /instead of the name of a file/],
  [["--discovery", "http://127.0.0.1:1/open", "--join-only"], /--join-only needs a join URL/],
  [["--discovery", "http://127.0.0.1:1/open", "--rejoin"], /--rejoin needs a join URL/],
  [["--replace-after", joinUrl], /must not be set to a join URL/],
] as const)("join rejects a damaged join URL before it writes anything (%#)", async ([flags, message]) => {
  const folder = createTemporaryFolder();
  expect(await runFailing("join", ...flags, "--", "true", `--data-dir=${folder}/data`)).toMatch(message);
  expect(readdirSync(folder)).toEqual([]);
});

test("a join URL that is given to another of etcd's flags goes neither to etcd nor to a server", async () => {
  expect(await runFailing("join", "--join-url", joinUrl, "--", "true", joinUrl)).toContain("etcd would log");
  vi.stubEnv("ETCD_NAME", secret);
  expect(await runFailing("join", "--join-url", joinUrl, "--", "true")).toContain("which is in --name");
  const v3 = [`--discovery-token=${joinUrl}`, "--discovery-endpoints=http://127.0.0.1:1"];
  expect(await runFailing("node", ...v3)).toContain("must not be set to a join URL");
});

test("a log keeps a join URL's host, and hides its secret", () => {
  expect(hideUrlSecrets(`got "${joinUrl}"`)).toBe('got "quorate+http://SECRET@127.0.0.1:1"');
});

test("hashes, keys and Docker's paths are not taken for secrets", async () => {
  const hash = "ab".repeat(32);
  const line = `key "/blobs/${hash}/${hash}", key "user#0123456789abcdef"`;
  expect(hideUrlSecrets(line)).toBe(line);
  expect(await runFailing("doctor", `/volumes/${hash}/_data`)).toContain(hash);
  const folder = createTemporaryFolder();
  writeFileSync(`${folder}/db`, Buffer.alloc(4096 + 32, 0xab));
  const restore = ["snapshot", "restore", `${folder}/db`, `--data-dir=${folder}/data`];
  expect(await runFailing("ctl", ...restore)).toContain(`expected sha256 ${hash}`);
});

test("a --secret-file that is a pipe is read only once", () => {
  const pipe = `${createTemporaryFolder()}/pipe`;
  execFileSync("mkfifo", [pipe]);
  const read = (text: string): string | undefined => {
    const writer = spawn("sh", ["-c", 'echo "$0" > "$1"', text, pipe]);
    const found = readSecretFile(pipe);
    writer.kill();
    return found;
  };
  expect([read(secret), read("")]).toEqual([secret, secret]);
});

test("a command line in the log or in ps shows no password, in either form of a flag", () => {
  const argv = ["--discovery-password", "a", "--user=root:b", "-password=c=d", "--name", "password"];
  expect(hideArguments(argv).join(" ")).toBe(
    "--discovery-password SECRET --user=SECRET -password=SECRET --name password",
  );
});
