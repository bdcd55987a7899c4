/** Settings that cannot work are never reported as healthy, whichever file holds them. */
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { LOCAL_SITE, parseInvocation } from "#cli/doctor/files/launch.ts";
import { readNode } from "#cli/doctor/read-node.ts";
import { buildMemberCommand, createFolderWith, examine, getFreeUrl, listCodes } from "./support.ts";

const peerUrl = await getFreeUrl();
const clientUrl = await getFreeUrl();
const otherUrl = await getFreeUrl();
const MEMBER = { name: "a", dataDir: "@DIR@/data", peerUrl, clientUrl };
const command = (...flags: readonly string[]): string[] =>
  buildMemberCommand({ ...MEMBER, dataDir: createFolderWith() }, ...flags);

test("correct settings have no findings, and doctor leaves nothing behind", async () => {
  const dataDir = createFolderWith();
  expect(
    await examine([], buildMemberCommand({ ...MEMBER, dataDir }, "--peer-auto-tls", "--enable-pprof")),
  ).toEqual([]);
  expect(readdirSync(dataDir)).toEqual([]);
});

test.each<[title: string, flags: string[], codes: string[]]>([
  ["an initial cluster without names", [`--initial-cluster=${peerUrl}`], ["initial_cluster"]],
  ["a space before a name", [`--initial-cluster= a=${peerUrl}`], ["name_not_in_cluster"]],
  [
    "a proxy, which needs no name in the list",
    ["--proxy=on", `--initial-cluster=b=${otherUrl}`],
    ["peer_refused"],
  ],
  ["another URL in the list", [`--initial-cluster=a=${otherUrl}`], ["own_url_differs", "peer_refused"]],
  ["joining without other members", ["--initial-cluster-state=existing"], ["cluster_unreachable"]],
  [
    "joining with a token",
    ["--initial-cluster-state=existing", `--discovery=${otherUrl}/t`],
    ["discovery_existing", "token_unreachable"],
  ],
  ["the URL that creates tokens", [`--discovery=${otherUrl}/new?size=3`], ["token_url"]],
  ["one port in two flags", [`--listen-metrics-urls=${peerUrl}`], ["port_in_use"]],
  ["an address of another machine", ["--listen-metrics-urls=http://203.0.113.9:2381"], ["listen_failed"]],
  ["advertising another port", [`--advertise-client-urls=${otherUrl}`], ["advertised_not_served"]],
  [
    "advertising another scheme",
    [`--advertise-client-urls=${clientUrl.replace("http", "https")}`],
    ["advertised_not_served"],
  ],
  [
    "listening on loopback only",
    ["--advertise-client-urls=http://203.0.113.9:2379"],
    ["advertised_not_served"],
  ],
  ["a key without a certificate", ["--peer-key-file=/nowhere/key"], ["certificate_unusable", "node_warning"]],
  ["a log in a missing directory", ["--log-outputs=/nowhere/etcd.log"], ["log_file"]],
  ["a log directory that the node creates", ["--log-outputs=/nowhere/etcd.log", "--enable-log-rotation"], []],
  [
    "flags of etcd 3.6",
    ["--feature-gates", "LeaseCheckpoint=true", "--watch-progress-notify-interval=5s"],
    ["setting_newer", "setting_newer"],
  ],
])("doctor checks a command line with %s", async (_title, flags, codes) => {
  expect(listCodes(await examine([], command(...flags)))).toEqual(codes);
});

test("doctor reports a misspelt variable as an error and suggests the right name", async () => {
  const [finding] = await examine([], command(), { ETCD_DISCOVERY_PASWORD: "secret" });
  expect(finding?.severity).toBe("error");
  expect(finding?.what).toContain("did you mean ETCD_DISCOVERY_PASSWORD?");
  expect(finding?.what).not.toContain("secret");
});

test("doctor reports a port that another program holds", async () => {
  const server = createServer((socket) => socket.destroy()).listen(
    Number(new URL(clientUrl).port),
    "127.0.0.1",
  );
  onTestFinished(() => server[Symbol.asyncDispose]());
  await once(server, "listening");
  expect(listCodes(await examine([], command()))).toEqual(["port_in_use"]);
});

const FLAGS = buildMemberCommand(MEMBER).slice(1);
const YAML = FLAGS.map((flag) => `${flag.slice(2).replace("=", ": ")}\n`).join("");
const VARIABLES = FLAGS.map(
  (flag) =>
    `${flag.replace(/--([^=]+)/, (_all, name: string) => `ETCD_${name.toUpperCase().replaceAll("-", "_")}`)}\n`,
).join("");
const UNIT = `[Service]\nExecStart=etcd ${FLAGS.join(" \\\n  ")}\n`;
const DROP_IN = "etcd.service.d/override.conf";

/** Doctor is given the first file of each row. */
test.each<[title: string, files: Record<string, string>, codes: string[]]>([
  ["a correct YAML file", { "etcd.yml": YAML }, []],
  [
    "discovery-token at the top of a YAML file",
    { "etcd.yml": `${YAML}discovery-token: x\n` },
    ["setting_unknown"],
  ],
  ["a correct environment file", { etcd: VARIABLES }, []],
  [
    "spaces around the equals sign",
    { etcd: `${VARIABLES}ETCD_ELECTION_TIMEOUT  =  10\n` },
    ["flags_refused"],
  ],
  [
    "a continued line",
    { etcd: `${VARIABLES}ETCD_INITIAL_CLUSTER=a=${peerUrl},\\\nb=${peerUrl}\n` },
    ["duplicate_url", "even_size"],
  ],
  ["a byte order mark", { etcd: `\ufeffETCD_PRE_VOTE=true\n${VARIABLES}` }, ["line_ignored"]],
  [
    "variables in lower case or without the prefix",
    { etcd: `${VARIABLES}etcd_discovery=x\nINITIAL_CLUSTER=x\n` },
    ["setting_unknown", "setting_unknown"],
  ],
  ["an empty discovery URL", { etcd: `${VARIABLES}ETCD_DISCOVERY=\n` }, ["discovery_empty"]],
  [
    "a unit with variables that systemd does not fill in",
    { "etcd.service": UNIT.replace("=a ", "=$A${B} ") },
    ["value_not_expanded", "variable_unset"],
  ],
  [
    "a unit whose optional environment file is missing",
    { "etcd.service": `${UNIT}EnvironmentFile=-@DIR@/none\n` },
    ["unit_path_missing"],
  ],
  ["a correct unit", { "etcd.service": UNIT }, []],
  [
    "a drop-in with a bad variable",
    { [DROP_IN]: '[Service]\nEnvironment="ETCD_INITIAL_CLUSTER=a"\n', "etcd.service": UNIT },
    ["initial_cluster"],
  ],
  [
    "a drop-in that replaces the command",
    { [DROP_IN]: UNIT.replace("\n", "\nExecStart=\n"), "etcd.service": "[Service]\nExecStart=etcd --bad\n" },
    [],
  ],
  ["a drop-in that adds a second command", { [DROP_IN]: UNIT, "etcd.service": UNIT }, ["unit_command"]],
  [
    "a drop-in that only removes the command",
    { [DROP_IN]: "[Service]\nExecStart=\nEnvironmentFile=@DIR@/env\n", "etcd.service": UNIT, env: VARIABLES },
    ["unit_command"],
  ],
  [
    "a drop-in without a section",
    { [DROP_IN]: "Environment=ETCD_NAME=b\n", "etcd.service": UNIT },
    ["line_ignored"],
  ],
  ["a drop-in without its unit", { [DROP_IN]: UNIT }, ["settings_not_visible"]],
  [
    "a unit with a missing backslash",
    { "etcd.service": `${UNIT}  --initial-cluster-state=existing\n` },
    ["line_ignored"],
  ],
  [
    "a unit with a missing environment file",
    { "etcd.service": `${UNIT}EnvironmentFile=@DIR@/none\n` },
    ["unit_path_missing"],
  ],
  [
    "a unit with a read-only data directory",
    { "etcd.service": `${UNIT}ProtectSystem=strict\n` },
    ["data_dir_unusable"],
  ],
  ["a unit with an unknown user", { "etcd.service": `${UNIT}User=no-such-user\n` }, ["user_unknown"]],
  [
    "flags that a configuration file overrides",
    { "etcd.service": `${UNIT}Environment=ETCD_CONFIG_FILE=@DIR@/c\n`, c: YAML },
    ["settings_overridden"],
  ],
])("doctor checks %s", async (_title, files, codes) => {
  expect(listCodes(await examine([join(createFolderWith(files), Object.keys(files)[0] ?? "")]))).toEqual(
    codes,
  );
});

test.each([
  "",
  "# only a comment\n",
  "hello\n",
  "PATH=/bin\n",
  "name: app\nversion: 1\nlicense: MIT\n",
  "#!/bin/sh\nETCD_NAME=a\netcd\n",
  "[Service]\nExecStart=docker run etcd\n",
])("doctor reports the file %j as not understood", async (text) => {
  expect(await examine([join(createFolderWith({ file: text }), "file")])).toMatchObject([
    { code: "file_not_understood", severity: "error" },
  ]);
});

test("doctor does not take a directory of other files for a data directory", async () => {
  expect(listCodes(await examine([createFolderWith({ "etcd.yml": YAML })]))).toEqual(["not_a_data_dir"]);
});

test.each([
  ["container/compose.yaml", "a Compose file", "CLIENT_URL"],
  ["kubernetes/cluster.yaml", "a Kubernetes manifest", "CLIENT_URL"],
  ["cloud-init/user-data.yaml", "a cloud-init file", "quorate-member.service"],
])("doctor rejects deploy/%s as %s, and says to pass %s", async (file, format, target) => {
  const path = join(import.meta.dirname, "../../../../deploy", file);
  expect(await examine([path])).toMatchObject([
    {
      code: "file_not_understood",
      severity: "error",
      what: `doctor cannot check ${path}: it is ${format}, which doctor does not read`,
      fix: expect.stringContaining(`quorate doctor ${target}`),
    },
  ]);
});

test.each<[flags: string, codes: string[]]>([
  ["", []],
  ["--initial-cluster-token=other", ["clusters_differ"]],
  ["--name=a", ["duplicate_name"]],
  [`--initial-cluster=a=${peerUrl},b=${otherUrl},c=${clientUrl}`, ["clusters_differ"]],
])("doctor compares two units, of which the second has the flags %j", async (flags, codes) => {
  const list = `--initial-cluster=a=${peerUrl},b=${otherUrl}`;
  const first = buildMemberCommand(MEMBER, list);
  const second = buildMemberCommand({ ...MEMBER, name: "b", peerUrl: otherUrl }, list, flags);
  const folder = createFolderWith({
    "a.service": `[Service]\nExecStart=${first.join(" ")}\n`,
    "b.service": `[Service]\nExecStart=${second.join(" ")}\n`,
  });
  const found = listCodes(await examine([join(folder, "a.service"), join(folder, "b.service")]));
  expect(found.filter((code) => code === "clusters_differ" || code === "duplicate_name")).toEqual(codes);
});

test.each([
  [
    "a host name to listen on",
    "--listen-metrics-urls=http://localhost.invalid:1",
    "expected IP in URL for binding",
  ],
  ["etcd 2's name for the CA flag", "--ca-file=", "flag provided but not defined"],
  ["a flag that a variable repeats", "--quota-backend-bytes=1000000", "shadowed"],
])("%s is an error for etcd, but not for a node", async (_title, flag, message) => {
  const findRejection = async (...program: readonly string[]): Promise<string | undefined> => {
    const invocation = parseInvocation([...program, flag], { ETCD_QUOTA_BACKEND_BYTES: "1000000" });
    if (invocation === undefined) throw new Error(`doctor does not recognize ${program.join(" ")}`);
    const launch = { ...invocation, origin: "", site: LOCAL_SITE, findings: [] };
    return (await readNode(launch)).findings.find(({ code }) => code === "flags_refused")?.what;
  };
  expect(await findRejection("quorate", "node")).toBeUndefined();
  expect(await findRejection("etcd")).toContain(message);
  expect(await findRejection("quorate", "join", "--discovery=http://127.0.0.1:1/t", "--", "etcd")).toContain(
    message,
  );
});

test("doctor reports a proxy whose stored cluster is gone, and names the file to delete", async () => {
  const saved = JSON.stringify({ PeerURLs: [otherUrl], ClusterID: "7" });
  const dataDir = createFolderWith({ "proxy/cluster": saved });
  const [, ...flags] = buildMemberCommand({ ...MEMBER, dataDir }, `--initial-cluster=b=${otherUrl}`);
  expect(await examine([], ["quorate", "node", "--proxy=on", ...flags])).toContainEqual(
    expect.objectContaining({
      code: "proxy_without_cluster",
      severity: "error",
      what: expect.stringContaining("no member of this proxy's cluster 7 answers"),
      fix: expect.stringContaining(`delete ${dataDir}/proxy/cluster`),
    }),
  );
});
