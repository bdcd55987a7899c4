import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { startHostedCtl } from "#test/e2e/cli/ctl/host.ts";
import { keepCommonOutput, withRepeatedTerm } from "#test/e2e/node/v3/etcdctl/compare.ts";
import {
  type CommandOutput,
  readScripts,
  runScript,
  type Script,
} from "#test/e2e/node/v3/etcdctl/session.ts";
import {
  type EtcdBinaries,
  etcd36,
  etcd37,
  pinQuorateTo,
  withPresentedVersion,
} from "#test/support/lab/binaries.ts";
import { startSingleMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { shouldRewriteExpectations } from "#test/support/rewrite-expectations.ts";
import { replay } from "#test/unit/node/api/v2/support/transcript.ts";
import { withGatewayMasks } from "#test/unit/node/api/v3/gateway/support/gateway-masks.ts";

const sharedCtl = shareAcrossTests(startHostedCtl);
const getRecordingPath = (name: string): string => join(import.meta.dirname, `recorded/${name}.txt`);

/**
 * Reads a recording.
 * @param real The real program's output. With `TEST_REWRITE_EXPECTATIONS=true`, it first replaces the recording.
 */
function readRecording(name: string, real?: string): string {
  if (real !== undefined && shouldRewriteExpectations()) writeFileSync(getRecordingPath(name), real);
  return readFileSync(getRecordingPath(name), "utf8");
}

/**
 * The series that the gateway's requests produce. Histograms are shown by their counts' labels and one high bucket.
 * The excluded types differ, because a node does not measure internal requests or `AuthStatus`.
 */
const NEW_METRICS =
  /^etcd_server_feature_enabled\{name="(?!Fast|Priority).*|^etcd_\w*server_(?:range_d|request_d|watch_send)\w+(?:_count(?!.*(?:Cluster|AuthStatus|LeaseRevoke))\S*|_bucket\{(?:success="true",(?:type="Put",)?)?le="(?:8\.192|52\.4288)"\})/gm;

async function queryGateway(
  lab: Lab,
  kind: EtcdBinaries,
  minor: string,
): Promise<Record<"gateway" | "metrics", string>> {
  const { clientUrl, peerUrl, clientPort: port } = await startSingleMember(lab, kind, "m");
  const list = await fetch(`${clientUrl}/v3/cluster/member/list`, { method: "POST" });
  const { header } = (await list.json()) as { header: { cluster_id: string; member_id: string } };
  const place = withGatewayMasks({
    clusterId: header.cluster_id,
    memberId: header.member_id,
    port,
    peerUrl,
    clientUrl,
  });
  const answers = withPresentedVersion(await replay(readRecording(`gateway-${minor}`), place), kind);
  const text = await (await fetch(`${clientUrl}/metrics`)).text();
  // The order of labels has no meaning. Go's client writes `le` last, and Node's writes it first.
  const metrics = text.replaceAll(/\{(le="[^"]+"),(.+)\}/g, "{$2,$1}");
  return {
    // Go's protojson puts a space after commas in some builds.
    gateway: answers.replaceAll(/, (?=["{])/g, ",").replaceAll(/^Content-Length: .*\n/gm, ""),
    metrics: `${metrics.match(NEW_METRICS)?.toSorted().join("\n")}\n`,
  };
}

const formatTranscript = (typed: readonly CommandOutput[]): string =>
  typed
    .map(keepCommonOutput)
    .map(({ command, printed }) => `$ ${command}\n${printed}\n`)
    .join("\n");

const findScript = (folder: string, name: string): Script =>
  must(
    readScripts(folder).find((script) => script.name === name),
    () => `no script ${name}`,
  );

describe.for([
  ["3.6", etcd36, findScript("scripts-36", "additions")],
  ["3.7", etcd37, findScript("scripts-37", "range-stream")],
] as const)("version %s", ([minor, etcd, script]) => {
  test.for([
    ["etcd", etcd],
    ["quorate", pinQuorateTo(minor)],
  ] as const)("the gateway and metrics of %s match the recording", async ([source, found], context) => {
    const [lab, kind] = openLab(context, found);
    for (const [name, text] of Object.entries(await queryGateway(lab, kind, minor)))
      expect(text).toBe(readRecording(`${name}-${minor}`, source === "etcd" ? text : undefined));
  });

  test("etcdctl's output against etcd matches the recording", async (context) => {
    const [lab, real] = openLab(context, etcd);
    const typed = await runScript(lab, "real", real, real.etcdctl, { ...script, variables: {} });
    const transcript = withPresentedVersion(formatTranscript(typed.map(withRepeatedTerm)), real);
    expect(transcript).toBe(readRecording(`etcdctl-${minor}`, transcript));
  });

  test("quorate ctl's output against a node matches the recording", async (context) => {
    const [lab, node] = openLab(context, pinQuorateTo(minor));
    const pinned = { ...script, variables: { ETCDCTL_OUTPUT_VERSION: minor } };
    const typed = await runScript(lab, "ours", node, await sharedCtl(lab), pinned);
    expect(formatTranscript(typed)).toBe(readRecording(`etcdctl-${minor}`));
  });
});

test("a node applies the new flags, and ctl and doctor follow the member's version by default", async (context) => {
  const [lab, node] = openLab(context, pinQuorateTo("3.7"));
  const log = join(lab.dir, "node.log");
  const flags = [
    "--max-learners=2",
    "--log-format=console",
    `--log-outputs=stderr,${log}`,
    "--warning-unary-request-duration=1us",
  ];
  const commands = [
    "etcdctl endpoint status | cut -d, -f3,4; etcdctl endpoint status --output-version 3.5 | cut -d, -f3,4",
    "etcdctl downgrade enable 3.6 >/dev/null; etcdctl endpoint status | cut -d, -f15,16",
    "for n in 1 2 3; do etcdctl member add l$n --learner --peer-urls http://127.0.0.1:$n; done | grep -o 'added\\|too many learner'",
    `{ etcdctl user add root:r; etcdctl auth enable; } >/dev/null; '${node.etcd}' doctor $E1 | grep -o 'no status\\|only to users\\|ERROR'`,
  ];
  const typed = await runScript(lab, "ours", node, await sharedCtl(lab), {
    name: "flags",
    members: 1,
    flags,
    commands,
  });
  expect(typed.map(({ printed }) => printed.trim())).toEqual([
    "3.7.1, 3.7.0\n 3.7.1, … B",
    "3.6.0, true",
    "added\nadded\ntoo many learner",
    "no status\nonly to users",
  ]);
  expect(readFileSync(log, "utf8")).toMatch(/^\d{4}-\S+\twarn\t\S+\trequest stats\t\{"time spent"/m);
});
