import { join } from "node:path";
import { expect, test } from "vitest";
import { storeMember } from "#test/unit/agent/backup/jobs/stored-machine.ts";
import { createFolderWith, examine, getFreeUrl, listCodes } from "../support.ts";

const SERVICE = await getFreeUrl();
const TOKEN = "d1f3f544983cc45239a1d6a6f868a632";
const TRAP = { ETCD_DISCOVERY: `${SERVICE}/${TOKEN}` };

const createFakeBinary = (version: string): string =>
  join(createFolderWith({ etcd: `\0dep\tgo.etcd.io/etcd/api/v3\tv${version}\t\n` }), "etcd");

async function listReleaseFindings(command: readonly string[], environment = {}) {
  const urls = [`--listen-peer-urls=${await getFreeUrl()}`, `--listen-client-urls=${await getFreeUrl()}`];
  const flags = [...urls, `--advertise-client-urls=${SERVICE}`, `--data-dir=${createFolderWith()}`];
  const findings = await examine([], [...command, ...flags], environment);
  return findings.filter(({ code }) => /_removed|_newer|flags_refused|node_warning/.test(code));
}

test("doctor rejects a discovery URL for etcd 3.7 and suggests the flags that replace it", async () => {
  const fix = expect.stringContaining(`--discovery-token ${TOKEN} --discovery-endpoints ${SERVICE},`);
  expect(await listReleaseFindings([createFakeBinary("3.7.1")], TRAP)).toMatchObject([
    { code: "discovery_removed", severity: "error", fix },
  ]);
  expect(await listReleaseFindings([createFakeBinary("3.6.14")], TRAP)).toEqual([]);
  expect(await listReleaseFindings(["quorate", "node"], TRAP)).toEqual([]);
});

test("doctor finds the discovery URL in a configuration file", async () => {
  const folder = createFolderWith({
    "etcd.yaml": `discovery: ${TRAP.ETCD_DISCOVERY}\n`,
  });
  expect(
    listCodes(await listReleaseFindings([createFakeBinary("3.7.1"), `--config-file=${folder}/etcd.yaml`])),
  ).toContain("discovery_removed");
});

test.each([
  ["3.5.30", "--max-learners=2", ["setting_newer"]],
  ["3.6.14", "--max-learners=2", []],
  ["3.6.14", "--enable-v2", ["setting_removed"]],
  ["3.6.14", "--experimental-corrupt-check-time=1h", []],
  ["3.7.1", "--experimental-corrupt-check-time=1h", ["setting_removed"]],
  ["3.7.1", "--feature-gates=A=true", ["flags_refused"]],
])("doctor knows whether etcd %s accepts %s", async (version, flag, codes) => {
  expect(listCodes(await listReleaseFindings([createFakeBinary(version), flag]))).toEqual(codes);
});

test("doctor rejects an etcd that is too old for the member's data", async () => {
  const { location } = await storeMember({ pending: [{ clusterVersionSet: { ver: "3.6.0" } }] });
  const listUnfit = async (version: string) => {
    const urls = [`--listen-peer-urls=${await getFreeUrl()}`, `--listen-client-urls=${await getFreeUrl()}`];
    const flags = [...urls, `--advertise-client-urls=${SERVICE}`, `--data-dir=${location.dataDir}`];
    const findings = await examine([], [createFakeBinary(version), ...flags]);
    return findings.filter(({ code }) => code === "version_unfit");
  };
  expect(await listUnfit("3.5.30")).toMatchObject([
    {
      severity: "error",
      what: "etcd 3.5.x is too old for its data, which has cluster version 3.6",
      fix: expect.stringContaining("install etcd 3.6") as string,
    },
  ]);
  expect(await listUnfit("3.6.14")).toEqual([]);
});
