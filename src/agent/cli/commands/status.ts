/** `quorate status`: asks every machine of a cluster, and says what is wrong and what to do. */

import { chooseClusterState, listMachines, type MachineRow } from "#agent/cli/support/summarize-cluster.ts";
import { assessCluster, type ClusterVerdict } from "#agent/rules/health/assess-cluster.ts";
import { defineCommand } from "#cli/support/command.ts";
import { resolveJoinUrl } from "#cli/support/open-signed-token.ts";
import { getDiscoveryTlsFiles } from "#discovery-api/client/discovery-tls-flags.ts";
import { findJoinUrl } from "#discovery-api/client/signed/find-join-url.ts";
import { isJoinUrl, isSigned, toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import { formatCountdown } from "#discovery-api/health/check-availability.ts";
import { describeRoles } from "#discovery-api/messages/describe-roles.ts";
import { getMemberTlsFiles, MEMBER_TLS_FLAGS } from "#etcd-api/client/member-tls-flags.ts";
import { boolean, type FlagValues, type MergedGroups } from "#lib/flags/flags.ts";
import { NAME_SERVER_FLAGS } from "#lib/flags/name-server-flag.ts";
import { checkNoArguments } from "#lib/flags/parse.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { alignColumns } from "#lib/terminal/align-columns.ts";
import { exitOnOutputError } from "#lib/terminal/exit-on-output-error.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { formatTime } from "#lib/time/format-time.ts";
import { formatRoughDuration } from "#lib/time/rough-duration.ts";
import { isServed, locateFolder, sendControlRequest } from "#local-cluster/control-socket.ts";
import type { ClusterFolder } from "#local-cluster/folder.ts";
import { describeRole, formatStatusTable, type LocalVerdict } from "#local-cluster/table.ts";
import { AGENT_FLAGS, type AgentValues, openAgents } from "../support/open-agents.ts";
import { surveyAgents } from "../support/survey-agents.ts";

const FLAGS = {
  ...AGENT_FLAGS,
  "TLS for the members' client ports, with a discovery URL": MEMBER_TLS_FLAGS,
  ...NAME_SERVER_FLAGS,
  Output: { json: boolean("print the status as JSON") },
};

/** The timeout of each request for a discovery URL, as in `quorate doctor`. */
const TIMEOUT_MS = 5000;

/** The advice is written for machines, and much of it comes from other agents, so a pod gets one translation. */
const ADVICE_IN_POD = [
  "On Kubernetes, a machine is a pod. Read its log with `kubectl logs`, restart it with `kubectl delete pod`, and change",
  "settings with `helm upgrade` instead of `quorate restart` (see `quorate docs cluster/helm-operations follow-advice-for-machines`).",
  "",
];

const HELP = `quorate status: show the health of a cluster and each of its machines

Usage: quorate status [--json] [FLAGS] [DISCOVERY_URL]

Prints one row for each machine, followed by any problems and what to do about them. LAG is the
number of log entries by which a member is behind the leader. The command also shows where the
machines differ in a setting or a version, and which version of etcd is safe to install next. While
you replace the secret, it says which step is safe, and which machines remain. It changes nothing.

The command asks each machine's agent directly, so it needs a route to port 2384. It only uses the
discovery service to find the machines.

With a discovery URL, there are no agents, so the command asks the members at their peer and client
URLs, as \`quorate doctor\` does. It also lists the proxies that have registered, but does not check them.

Without any URL, the command shows the cluster that \`quorate up\` has started from this
directory, or the one in --data-dir. Unless that cluster is signed, you get the table of \`quorate up\`.

Exit codes: 0 the cluster is healthy, 1 it is degraded or no machine answers, 2 bad usage, 3 it is
still forming, 4 it is down or split.
`;

/** If no machine answers, the command has failed to find out, which is no evidence that the cluster is down. */
const EXIT_CODES: Readonly<Record<ClusterVerdict["state"], number>> = {
  healthy: 0,
  degraded: 1,
  unreachable: 1,
  forming: 3,
  down: 4,
  split: 4,
};

const HEADINGS = ["NAME", "ADDRESS", "ROLE", "HEALTH", "VERSION", "DB SIZE", "LAG"];

export const status = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    "# Check a cluster\nquorate status",
    '# Show the members and proxies of a discovery URL\nquorate status "$URL"',
    "# Without the discovery service, one machine is enough to find the others\nquorate status --machine 10.0.1.11",
  ],
  argumentsMax: 1,
  async run(flags, args) {
    checkNoArguments(args.filter((arg) => isJoinUrl(arg) || !/^https?:/.test(arg)));
    const [url] = args;
    if (url !== undefined && !isSigned(url)) return showToken(url, flags);
    const given = { ...flags, joinUrl: url ?? flags.joinUrl };
    const local = await findLocalCluster(given);
    if (local !== undefined && local.read()?.bootstrap !== "signed")
      return showLocalCluster(local, given.json);
    const values =
      local === undefined ? given : { ...given, dataDir: "", secretFile: local.locate("join-url") };
    const joinUrl = resolveJoinUrl(values);
    if (/^https?:/.test(joinUrl) && !isSigned(joinUrl)) return showToken(joinUrl, values);
    const { signal } = new AbortController();
    const { survey, hints } = await surveyAgents(await openAgents(values, signal), signal);
    const verdict = assessCluster(survey, hints);
    const page = toPageUrl(joinUrl);
    const lines = values.json ? formatJson(verdict, page) : formatText(verdict, page);
    printLines(lines);
    return EXIT_CODES[verdict.state];
  },
});

/** Returns the folder of a running `quorate up`, unless the flags or the environment name another cluster. */
async function findLocalCluster(values: AgentValues): Promise<ClusterFolder | undefined> {
  const url = findJoinUrl(values);
  if (values.machine.length > 0 || (url !== undefined && isSigned(url))) return undefined;
  const folder = await locateFolder(values.dataDir);
  if (!(await isServed(folder.socket))) return undefined;
  // `up --exec` puts its cluster's discovery URL into ETCD_DISCOVERY.
  return url === undefined || url === folder.read()?.discoveryUrl ? folder : undefined;
}

/** Prints what `quorate up` sees, for a cluster that has no agents to ask. Returns the exit code. */
async function showLocalCluster({ path, socket }: ClusterFolder, isJson: boolean): Promise<number> {
  const { state, statuses } = JSON.parse(await sendControlRequest(socket, "status")) as LocalVerdict;
  const machines = statuses.map((each) => ({
    name: each.name,
    address: each.address,
    role: describeRole(each.state, statuses),
  }));
  printLines(
    isJson
      ? JSON.stringify({ state, machines }, undefined, 2).split("\n")
      : [...formatStatusTable(statuses), "", `The local cluster in ${path} is ${state}.`],
  );
  return EXIT_CODES[state];
}

/** Prints what doctor finds out about a token that is not signed. Returns the exit code. */
async function showToken(url: string, values: FlagValues<MergedGroups<typeof FLAGS>>): Promise<number> {
  const subject = { tokenUrls: [url], domains: [], endpoints: [], dataDirs: [], nodes: [], services: [] };
  // Only this case needs doctor, which brings the DNS library.
  const { diagnose } = await import("#cli/doctor/diagnose.ts");
  const sections = await diagnose(subject, {
    tls: getMemberTlsFiles(values),
    peerTls: { caFile: values.peerCacert, certFile: values.peerCert, keyFile: values.peerKey },
    serviceTls: getDiscoveryTlsFiles(values),
    nameServers: values.nameServer,
    timeoutMs: TIMEOUT_MS,
  });
  const state = chooseClusterState(sections);
  const machines = listMachines(sections);
  const findings = sections
    .flatMap((section) => section.findings)
    .filter(({ what }, at, all) => all.findIndex((each) => each.what === what) === at)
    .map(({ what, fix, ...finding }) => ({ ...finding, problem: what, advice: fix }));
  const proxies = machines.filter(({ role }) => role === "proxy").length;
  const count = machines.length === 0 ? "" : `: ${describeRoles(machines.length - proxies, proxies)}`;
  const table = [HEADINGS, ...machines.map(toCells)].map((cells) => cells.slice(0, HEADINGS.indexOf("LAG")));
  printLines(
    values.json
      ? JSON.stringify({ state, machines, findings }, undefined, 2).split("\n")
      : [
          ...(machines.length === 0 ? [] : [...alignColumns(table), ""]),
          ...findings.flatMap(formatFinding),
          `The cluster is ${state}${count}.`,
        ],
  );
  return EXIT_CODES[state];
}

function formatFinding({
  severity,
  problem,
  advice,
}: Record<"severity" | "problem" | "advice", string>): string[] {
  return [`${severity}: ${problem}`, ...(advice === "" ? [] : [`  fix: ${advice}`]), ""];
}

function printLines(lines: readonly string[]): void {
  exitOnOutputError();
  process.stdout.write(`${lines.map(toPrintable).join("\n")}\n`);
}

function formatJson({ rows, findings, ...cluster }: ClusterVerdict, page: string): readonly string[] {
  const lastBackup = cluster.lastBackup && formatTime(cluster.lastBackup);
  return JSON.stringify({ ...cluster, lastBackup, page, machines: rows, findings }, undefined, 2).split("\n");
}

function formatText(verdict: ClusterVerdict, page: string): readonly string[] {
  const { state, clusterId, lastBackup, backupLagMs, rows, findings, rotation, upgrade } = verdict;
  const lag =
    backupLagMs === undefined
      ? "no agent knows yet how far it reaches"
      : `complete up to ${formatRoughDuration(backupLagMs)} ago`;
  const hasAdvice = findings.length > 0 || rotation !== undefined;
  const isWaiting = rows.some(({ waitingFor }) => waitingFor !== undefined);
  const table = alignColumns([[...HEADINGS, isWaiting ? "WAITING" : ""], ...rows.map(toCells)]);
  return [
    ...(rows.length === 0 ? [] : [...table, ""]),
    ...findings.flatMap(formatFinding),
    ...(hasAdvice && process.env["KUBERNETES_SERVICE_HOST"] ? ADVICE_IN_POD : []),
    ...(rotation === undefined
      ? []
      : [
          "Replacing the secret (see `quorate docs cluster/replace-secret`):",
          ...rotation.advice.map((line) => `  ${line}`),
          "",
        ]),
    `${clusterId === undefined ? "The cluster" : `Cluster ${clusterId}`} is ${state}.`,
    ...(lastBackup === undefined ? [] : [`Last backup: ${formatTime(lastBackup)}`]),
    ...(verdict.hasContinuousBackup ? [`Continuous backup: ${lag}`] : []),
    ...(upgrade === undefined || state !== "healthy" ? [] : [`Next upgrade: ${upgrade}`]),
    `Page: ${page}`,
  ];
}

/** Returns a row's cells. They are escaped before the columns are aligned, because escaping changes their width. */
function toCells({
  name,
  address,
  role,
  health,
  version,
  dbBytes,
  lag,
  waitingFor = "",
  replacesInMs,
}: MachineRow): readonly string[] {
  const countdown = replacesInMs === undefined ? "" : ` (${formatCountdown(replacesInMs)} left)`;
  const size = dbBytes === undefined ? undefined : formatHumanBytes(dbBytes);
  return [name, address, role, health, version, size, lag, waitingFor + countdown].map((cell) =>
    toPrintable(String(cell ?? "-")),
  );
}
