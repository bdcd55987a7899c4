/** A join URL's secret is in no message, whichever command gets it and wherever it stands. */
import { execFileSync, spawn } from "node:child_process";
import { readdirSync, writeFileSync } from "node:fs";
import { afterEach, expect, test, vi } from "vitest";
import { COMMANDS, runCli } from "#cli/run.ts";
import { secretFrom } from "#client/signed/secret-from.ts";
import { hideArguments, hideUrlSecrets } from "#lib/hide-secrets.ts";
import { TokenKey } from "#wire/signed/token-key.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const key = new TokenKey();
const [url, secret] = [`http://127.0.0.1:1/${key.token}`, key.reveal()];
const joinUrl = `${url}#${secret}`;

afterEach(() => vi.restoreAllMocks());

/** Runs a command that must not print the secret. */
async function failure(...argv: string[]): Promise<string> {
  let text = "";
  for (const stream of [process.stdout, process.stderr])
    vi.spyOn(stream, "write").mockImplementation((chunk) => (text += Buffer.from(chunk).toString()) !== "");
  await runCli(argv);
  expect(text).not.toContain(secret.slice(8, 40));
  return text;
}

test.for(Object.keys(COMMANDS))("quorate %s does not quote a secret in a usage error", async (name) => {
  expect(await failure(name, `--x${joinUrl}`)).not.toBe("");
  // Doctor takes any number of join URLs.
  if (name !== "doctor") await failure(name, joinUrl, joinUrl, secret);
});

test.for([
  [["--discovery", url], /its secret is missing.*--secret-file/],
  [["--discovery", `${joinUrl.slice(0, -1)}O`], /secret has invalid characters/],
  [["--discovery", joinUrl.slice(0, -1)], /has 63 characters.*copy the whole join URL/],
  [["--discovery", `${url}#${new TokenKey().reveal()}`], /does not belong to.*copy the whole join URL/],
  [["--discovery", `${url.slice(0, -1)}#${secret}`], /is not a signed token/],
  [["--discovery", `${url.slice(0, -1)}%23${secret}`], /before its secret is missing or escaped/],
  [["--discovery", joinUrl.replace("http", "htp")], /is not a discovery URL/],
  [["--discovery", url, "--secret-file", secret], /cannot read --secret-file/],
  [["--discovery", "http://127.0.0.1:1/open", "--join-only"], /--join-only needs a join URL/],
  [["--discovery", "http://127.0.0.1:1/open", "--rejoin"], /--rejoin needs a join URL/],
  [["--replace-after", joinUrl], /bad value/],
] as const)("join refuses a damaged join URL before it writes anything (%#)", async ([flags, message]) => {
  const folder = temporaryFolder();
  expect(await failure("join", ...flags, "--", "true", `--data-dir=${folder}/data`)).toMatch(message);
  expect(readdirSync(folder)).toEqual([]);
});

test("a join URL that is given to another of etcd's flags goes neither to etcd nor to a server", async () => {
  expect(await failure("join", "--discovery", joinUrl, "--", "true", joinUrl)).toContain("etcd would log");
  const v3 = [`--discovery-token=${joinUrl}`, "--discovery-endpoints=http://127.0.0.1:1"];
  expect(await failure("node", ...v3)).toContain("only with --discovery");
});

test.for(["#", "/#", "%23", "%2523", "?", "/", "\\#", ""])(
  "a log hides the secret after a token and %j",
  (mark) => {
    for (const head of [url, url.slice(0, -1), `${url}0`])
      expect(hideUrlSecrets(`${head}${mark}${secret}`)).toMatch(/^[^ ]{60,72}SECRET$/);
  },
);

test("hashes, keys and Docker's paths are not taken for secrets", async () => {
  const hash = "ab".repeat(32);
  const line = `key "/blobs/${hash}/${hash}", key "user#0123456789abcdef"`;
  expect(hideUrlSecrets(line)).toBe(line);
  expect(await failure("doctor", `/volumes/${hash}/_data`)).toContain(hash);
  const folder = temporaryFolder();
  writeFileSync(`${folder}/db`, Buffer.alloc(4096 + 32, 0xab));
  const restore = ["snapshot", "restore", `${folder}/db`, `--data-dir=${folder}/data`];
  expect(await failure("ctl", ...restore)).toContain(`expected sha256 ${hash}`);
});

test("a --secret-file that is a pipe is read only once", () => {
  const pipe = `${temporaryFolder()}/pipe`;
  execFileSync("mkfifo", [pipe]);
  const read = (text: string): string | undefined => {
    const writer = spawn("sh", ["-c", 'echo "$0" > "$1"', text, pipe]);
    const found = secretFrom(pipe);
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
