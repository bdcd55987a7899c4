/**
 * `quorate node` accepts the same flags, variables and files as etcd, and rejects others with etcd's exit code and
 * text. To prove acceptance without starting a member, a case adds the invalid `--heartbeat-interval=0`, which is
 * checked nearly last.
 */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, test, vi } from "vitest";
import { node } from "#cli/commands/node.ts";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";

interface Case {
  readonly argv?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** `FILE` in the arguments becomes its path. */
  readonly file?: string;
  /** The common part of the message, if quorate's wording differs. */
  readonly both?: RegExp;
}

interface Rejection {
  readonly code: number | null;
  /** The reason without Go's bracketed details. */
  readonly reason: string;
}

const OK = "--heartbeat-interval=0";
const OK_FILE = "\nheartbeat-interval: 0\n";

const LINES: readonly Case[] = [
  { argv: [OK] },
  ...[
    "foo",
    `${OK} --`,
    "-- x",
    "-",
    "--nope",
    "--name",
    "---x",
    "--=x",
    "--snapshot-count=abc",
    "--snapshot-count=-1",
    "--snapshot-count=1.5",
    "--snapshot-count=99999999999999999999",
    "--max-wals=08",
    "--pre-vote=maybe",
    "--max-concurrent-streams=x",
    "--max-concurrent-streams=4294967296",
    "--grpc-keepalive-interval=5",
    "--grpc-keepalive-interval=5d",
    "--backend-batch-limit=x",
    "--quota-backend-bytes=9223372036854775808",
    "--initial-cluster-state=x",
    "--v2-deprecation=x",
    "--proxy=x",
    "--discovery-fallback=x",
    "--listen-client-urls=foo",
    "--listen-client-urls=http://localhost:1/x",
    "--listen-client-urls=ftp://localhost:1",
    "--listen-client-urls=http://localhost",
    "--listen-client-urls=127.0.0.1:2379",
    "--listen-peer-urls=http://a:b",
    "--listen-peer-urls=http://a b:1",
    "--listen-peer-urls=http://::1:2380",
    "--listen-metrics-urls=x",
    "--cors=foo",
    "--listen-peer-urls=http://:2380",
    "--listen-client-urls=http://0.0.0.0:1",
    "--advertise-client-urls=http://:2379",
    "--initial-advertise-peer-urls=http://:2380",
    "--heartbeat-interval=300",
    "--election-timeout=0",
    "--election-timeout=60000",
    "--logger=capnslog",
    "--logger=foo",
    "--log-outputs=stderr,default",
    "--tls-min-version=TLS1.1",
    "--tls-min-version=TLS1.3 --tls-max-version=TLS1.2",
    "--tls-min-version=TLS1.3 --cipher-suites=TLS_RSA_WITH_AES_128_CBC_SHA",
    "--auto-compaction-mode=x",
    "--experimental-enable-lease-checkpoint-persist",
    "--experimental-compact-hash-check-time=0",
    "--experimental-enable-distributed-tracing --experimental-distributed-tracing-sampling-rate=-1",
    "--discovery=http://x/y --initial-cluster=a=http://localhost:2380",
    "--discovery=http://x/y --discovery-srv=x",
    "--snapshot 3",
    `--pre-vote false ${OK}`,
    `-name=x -pre-vote -snapshot-count 0x10 ${OK}`,
    `--name= --initial-cluster-token= ${OK}`,
    `--max-snapshots=1_000 --quota-backend-bytes=-1 ${OK}`,
    `--name=a --name=b --log-outputs=stdout --log-outputs=stderr ${OK}`,
    `--config=x --force --v=3 --vv ${OK}`,
    `--listen-client-urls=unix://x:1,http://[::1]:2 --advertise-client-urls=http://a:1 ${OK}`,
    `--listen-client-urls= --cors=* --host-whitelist=a,b ${OK}`,
    `--listen-client-urls=http://127.0.0.1:1 --proxy=on ${OK}`,
    `--grpc-keepalive-interval=1h1.5m --raft-read-timeout=100us ${OK}`,
    `--discovery-srv-name=x --discovery-srv=y ${OK}`,
    "--config-file=/nonexistent",
    "--config-file=/nonexistent --nope",
  ].map((line): Case => ({ argv: line.split(" ") })),
];

const VARIABLES: readonly Case[] = [
  { env: { ETCD_NAME: "y" }, argv: ["--name=x"] },
  { env: { ETCD_NAME: "" }, argv: ["--name=x"] },
  { env: { ETCD_SNAPSHOT_COUNT: "abc" } },
  { env: { ETCD_PRE_VOTE: "abc" } },
  { env: { ETCD_LISTEN_PEER_URLS: "abc" } },
  { env: { ETCD_INITIAL_CLUSTER_STATE: "abc" } },
  { env: { ETCD_HEARTBEAT_INTERVAL: "0", ETCD_NOPE: "x", ETCD_VERSION: "3.5" } },
  { env: { ETCD_HEARTBEAT_INTERVAL: "0", ETCD_CORS: "", ETCD_PROXY: "on" } },
  { env: { ETCD_CONFIG_FILE: "/nonexistent", ETCD_SNAPSHOT_COUNT: "abc" } },
];

const CANNOT = /cannot unmarshal \w+( [-\d.]+)? into/;
const FILES: readonly Case[] = [
  ...[
    "snapshot-count: abc",
    "snapshot-count: '5'",
    "snapshot-count: 5.5",
    "snapshot-count: -5",
    "name: 123",
    "name: yes",
    "name: [a]",
    "pre-vote: 'true'",
    "pre-vote: 1",
    "grpc-keepalive-interval: 5s",
    "listen-client-urls: [http://localhost:1]",
    "log-outputs: stderr",
    "peer-transport-security: {allowed-cn: x}",
    "peer-transport-security: 5",
    "socket-options: {reuse-port: 5}",
    "max-wals: -1",
    "max-concurrent-streams: 4294967296",
    "just text",
  ].map((file): Case => ({ file, both: CANNOT })),
  { file: "a: b: c", both: /error converting YAML to JSON: yaml: / },
  { file: "initial-cluster-state: foo", both: /unexpected clusterState "foo"/ },
  {
    file: "listen-client-urls: foo",
    both: /unexpected error setting up listen-client-urls: URL scheme must be .*: foo/,
  },
  { file: "discovery: http://x:1/y\ninitial-cluster: a=http://localhost:2380" },
  { file: "logger: capnslog" },
  { file: "logger: ''" },
  ...[
    "name: null",
    "pre-vote: yes",
    "grpc-keepalive-interval: 5000000000",
    "log-outputs: [stderr]",
    "initial-cluster-state: ''",
    "proxy: 'on'",
    "NAME: x\nname: y\nname: z",
    "max-txn-ops: 1e2",
    "max-txn-ops: 0x10",
    "snapshot-count: ~",
    "unknown: [1]",
    "cert-file: x\nraft-read-timeout: 1s\nversion: true",
    "listen-client-urls: http://127.0.0.1:1",
    "cors: 'http://a:1,http://b:2'",
    "discovery: http://x:1/y\ninitial-cluster: default=http://localhost:2380",
    "client-transport-security: {cert-file: a, allowed-cn: [b], auto-tls: false, nope: 1}",
    "experimental-snapshot-catch-up-entries: 5",
  ].map((file): Case => ({ file: `${file}${OK_FILE}` })),
  { file: '{"name": "a", "heartbeat-interval": 0}' },
  {
    file: `name: x${OK_FILE}`,
    argv: ["--name=y", "--snapshot-count=1"],
    env: { ETCD_NAME: "z", ETCD_MAX_WALS: "abc" },
  },
];

/** Extracts the last logged `error`, the last line, or the text above the usage. */
function extractReason(stderr: string): string {
  const [first = ""] = stderr.split("\n");
  const parsed = stderr.split("\n").filter((line) => line.startsWith("{"));
  const entries = parsed.map((line) => JSON.parse(line) as { level: string; msg: string; error?: string });
  const fatal = entries.find(({ level }) => level === "fatal");
  return entries.findLast(({ error }) => error !== undefined)?.error ?? fatal?.msg ?? first;
}

function describeCase({ argv = [], env = {}, file }: Case): string {
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  const text = file === undefined ? [] : [`FILE ${JSON.stringify(file)}`];
  return [...variables, ...argv, ...text].join(" ") || "nothing";
}

async function runQuorateNode(
  argv: readonly string[],
  env: Readonly<Record<string, string>>,
): Promise<Rejection> {
  let stderr = "";
  vi.spyOn(process.stderr, "write").mockImplementation((text) => {
    stderr += String(text);
    return true;
  });
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  const code = await node.run(argv, []);
  return { code, reason: extractReason(stderr) };
}

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

describe.each([
  ["a command line", LINES],
  ["a variable", VARIABLES],
  ["a file", FILES],
])("quorate node accepts or rejects %s as etcd does", (_kind, cases) => {
  test.for(cases.map((each) => ({ name: describeCase(each), each })))("$name", async ({ each }, context) => {
    const [lab, etcd] = openLab(context, etcd35);
    const argv = [...(each.argv ?? [])];
    if (each.file !== undefined) {
      const path = join(lab.dir, "node.yaml");
      writeFileSync(path, each.file);
      argv.unshift(`--config-file=${path}`);
    }
    const { status, stderr } = spawnSync(etcd.etcd, argv, {
      cwd: lab.dir,
      encoding: "utf8",
      env: { PATH: process.env["PATH"] ?? "", ...each.env },
      timeout: 10_000,
    });
    const theirs: Rejection = { code: status, reason: extractReason(stderr) };
    const own = await runQuorateNode(argv, each.env ?? {});
    expect(own.code).toBe(theirs.code);
    expect(theirs.reason).not.toBe("");
    const words = each.both ?? new RegExp(`^${RegExp.escape(theirs.reason)}`);
    expect([own.reason, theirs.reason]).toEqual([expect.stringMatching(words), expect.stringMatching(words)]);
  });
});
