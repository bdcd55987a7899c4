/** A value that doctor cannot know is reported as not checked, and causes no other finding. */
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Finding } from "#cli/doctor/finding.ts";
import { createFolderWith, examine, listCodes } from "../support.ts";

const check = (file: string): Promise<readonly Finding[]> =>
  examine([join(createFolderWith({ file }), "file")]);

const UNIT = "[Unit]\n[Service]\n";
const runInShell = (script: string): string => `${UNIT}ExecStart=sh -c '${script}'\n`;

test.each([
  ["the shell expands $HOSTNAME", runInShell("exec etcd --name $HOSTNAME")],
  ["the shell expands ${HOSTNAME##*-}", runInShell("etcd --name e$${HOSTNAME##*-}")],
  ["a shell script starts", runInShell("sleep 1; etcd --name a")],
  ["the shell expands $(hostname -s)", runInShell("etcd --name $(hostname -s)")],
  ["which a shell expands", "ETCD_LISTEN_PEER_URLS=http://$(hostname -i):2380\n"],
])("doctor says only that it cannot know the settings: %s", async (reason, file) => {
  expect(await check(file)).toMatchObject([
    { code: "settings_not_visible", severity: "unchecked", what: expect.stringContaining(reason) },
  ]);
});

test("a missing environment file is no error if the unit may create it", async () => {
  const file = `${UNIT}ExecStartPre=prepare\nEnvironmentFile=@DIR@/later\nExecStart=etcd --name=\${NAME}\n`;
  expect(listCodes(await check(file))).toEqual(["unit_prepares", "settings_not_visible"]);
});

test.each([
  ["a misspelt flag", runInShell("etcd --listen-peer-urls $U --nmae=a"), "flags_refused"],
  ["an invalid value", runInShell("etcd --listen-peer-urls $U --election-timeout=soon"), "flags_refused"],
  ["a misspelt variable", "ETCD_NAME=$N\nETCD_DISCOVRY=$D\n", "setting_unknown"],
])("doctor still finds %s beside an unknown value", async (_title, file, code) => {
  expect(listCodes(await check(file))).toEqual([code, "settings_not_visible"]);
});

test("an unknown value that is not a setting leaves all checks in place", async () => {
  const file = runInShell("HTTP_PROXY=$P etcd --data-dir=@DIR@/data --election-timeout=10");
  expect(listCodes(await check(file))).toEqual(["flags_refused"]);
});
