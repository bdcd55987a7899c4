import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { hostedCtl } from "#test/interop/ctl/host.ts";
import { common } from "#test/interop/v3/etcdctl/compare.ts";
import { type Script, scriptsIn, type Typed, typeScript } from "#test/interop/v3/etcdctl/session.ts";
import { replay } from "#test/node/api/v2/support/transcript.ts";
import { gatewayPlace } from "#test/node/api/v3/gateway/support/place.ts";
import { type EtcdBinaries, etcd36, etcd37, quorateAs } from "#test/support/lab/binaries.ts";
import { startLoner } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { shared } from "#test/support/lab/shared.ts";

const sharedCtl = shared(hostedCtl);
const pathOf = (name: string): string => join(import.meta.dirname, `recorded/${name}.txt`);

/**
 * Reads a recording.
 * @param real The real program's output. With `UPDATE=1`, it first replaces the recording.
 */
function recorded(name: string, real?: string): string {
  if (real !== undefined && process.env["UPDATE"] === "1") writeFileSync(pathOf(name), real);
  return readFileSync(pathOf(name), "utf8");
}

/**
 * The series that the gateway's requests produce. Histograms are shown by their counts' labels and one high bucket.
 * The excluded types differ, as docs/reference/etcd-3.6-3.7.md says.
 */
const NEW_METRICS =
  /^etcd_server_feature_enabled\{name="(?!Fast|Priority).*|^etcd_\w*server_(?:range_d|request_d|watch_send)\w+(?:_count(?!.*(?:Cluster|AuthStatus|LeaseRevoke))\S*|_bucket\{(?:success="true",(?:type="Put",)?)?le="(?:8\.192|52\.4288)"\})/gm;

async function askGateway(
  lab: Lab,
  kind: EtcdBinaries,
  minor: string,
): Promise<Record<"gateway" | "metrics", string>> {
  const { clientUrl, peerUrl, clientPort: port } = await startLoner(lab, kind, "m");
  const list = await fetch(`${clientUrl}/v3/cluster/member/list`, { method: "POST" });
  const { header } = (await list.json()) as { header: { cluster_id: string; member_id: string } };
  const place = gatewayPlace({
    clusterId: header.cluster_id,
    memberId: header.member_id,
    port,
    peerUrl,
    clientUrl,
  });
  const answers = await replay(recorded(`gateway-${minor}`), place);
  const metrics = await (await fetch(`${clientUrl}/metrics`)).text();
  return {
    // Go's protojson puts a space after commas in some builds.
    gateway: answers.replaceAll(/, (?=["{])/g, ",").replaceAll(/^Content-Length: .*\n/gm, ""),
    metrics: `${metrics.match(NEW_METRICS)?.toSorted().join("\n")}\n`,
  };
}

const shown = (typed: readonly Typed[]): string =>
  typed
    .map(common)
    .map(({ command, printed }) => `$ ${command}\n${printed}\n`)
    .join("\n");

const scriptNamed = (folder: string, name: string): Script =>
  must(
    scriptsIn(folder).find((script) => script.name === name),
    () => `no script ${name}`,
  );

describe.for([
  ["3.6", etcd36, scriptNamed("scripts-36", "additions")],
  ["3.7", etcd37, scriptNamed("scripts-37", "range-stream")],
] as const)("version %s", ([minor, etcd, script]) => {
  test.for([
    ["etcd", etcd],
    ["quorate", quorateAs(minor)],
  ] as const)("the gateway and metrics of %s match the recording", async ([source, found], context) => {
    const [lab, kind] = openLab(context, found);
    for (const [name, text] of Object.entries(await askGateway(lab, kind, minor)))
      expect(text).toBe(recorded(`${name}-${minor}`, source === "etcd" ? text : undefined));
  });

  test("etcdctl's output against etcd matches the recording", async (context) => {
    const [lab, real] = openLab(context, etcd);
    const typed = await typeScript(lab, "real", real, real.etcdctl, { ...script, variables: {} });
    expect(shown(typed)).toBe(recorded(`etcdctl-${minor}`, shown(typed)));
  });

  test("quorate ctl's output against a node matches the recording", async (context) => {
    const [lab, node] = openLab(context, quorateAs(minor));
    const pinned = { ...script, variables: { ETCDCTL_OUTPUT_VERSION: minor } };
    const typed = await typeScript(lab, "ours", node, await sharedCtl(lab), pinned);
    expect(shown(typed)).toBe(recorded(`etcdctl-${minor}`));
  });
});

test("a node applies the new flags, and ctl and doctor follow the member's version by default", async (context) => {
  const [lab, node] = openLab(context, quorateAs("3.7"));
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
  const typed = await typeScript(lab, "ours", node, await sharedCtl(lab), {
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
