/** Doctor finds the member behind `quorate join`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readSubject } from "#cli/doctor/subject.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { addChecksum } from "#discovery-api/signed/secret-checksum.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { createFolderWith, examine, listCodes } from "#test/unit/cli/doctor/support.ts";

const KEY = new TokenKey(addChecksum("1".repeat(64)));
const TOKEN_URL = `https://127.0.0.1:1/${KEY.token}`;
const URL = formatJoinUrl("https://127.0.0.1:1", KEY);

const readShipped = (path: string): string =>
  readFileSync(join(import.meta.dirname, "../../../../../deploy", path), "utf8");

test.each([
  [`quorate join --join-url ${URL} -- etcd`, {}],
  [`quorate join -- /opt/store --discovery ${URL}`, {}],
  [`quorate join --join-url ${URL} -- etcd --discovery http://other/token`, {}],
  ["quorate join", { QUORATE_JOIN_URL: URL }],
  ["/usr/bin/quorate join -- quorate node", { QUORATE_JOIN_URL: URL }],
])("doctor finds the member's settings in %s", async (line, environment) => {
  for (const command of [`${line} --data-dir /d`.split(" "), ["sh", "-c", `exec ${line} --data-dir /d`]])
    expect((await readSubject([], command, environment)).nodes).toMatchObject([
      { config: { discovery: TOKEN_URL, dataDir: "/d" }, join: { hasJoinUrl: true }, findings: [] },
    ]);
});

test.each([
  ["-- etcd", "the join URL is missing"],
  [`--join-url ${URL} etcd`, 'unexpected argument "etcd"'],
  [`--join-url ${URL} --replace-afer 1m -- etcd`, "--replace-after"],
  [`--join-url ${URL} --dry-run -- etcd`, "does not start etcd"],
  [`-- etcd --discovery ${URL} --initial-cluster a=http://a:2380`, "multiple discovery"],
])("doctor reports quorate join %s as invalid", async (line, problem) => {
  const [node] = (await readSubject([], `quorate join ${line}`.split(" "), {})).nodes;
  expect(node?.findings.find(({ code }) => code === "flags_refused")?.what).toContain(problem);
});

function writeFiles(): string {
  return createFolderWith({
    "member.env": `QUORATE_JOIN_URL=${URL}\n`,
    "quorate-member.service": readShipped("systemd/quorate-member.service").replaceAll(
      "/etc/quorate/",
      "@DIR@/",
    ),
  });
}

test("the packaged unit and its settings alone describe the same member", async () => {
  const folder = writeFiles();
  const files = ["quorate-member.service", "member.env"].map((name) => join(folder, name));
  const member = {
    config: { discovery: TOKEN_URL, dataDir: "/var/lib/quorate-member" },
    join: { settings: { policy: { isSpare: true } } },
    derivedTls: { peer: true, client: true },
    findings: [],
  };
  expect((await readSubject(files, undefined, {})).nodes).toMatchObject([member, member]);
});

test.each([URL.replace("11", "12"), URL.replace("quorate://", ""), URL.replace("@", ",")])(
  "doctor reports a damaged join URL without quoting it (%#)",
  async (damaged) => {
    const findings = await examine([damaged]);
    expect(listCodes(findings)).toEqual(["token_secret"]);
    expect(JSON.stringify(findings)).not.toContain("1111");
  },
);
