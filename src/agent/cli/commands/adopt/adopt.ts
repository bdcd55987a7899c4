/** `quorate adopt`: gives a running cluster a signed token, replaces its secret, or points an existing token at it. */

import { BOTH_JOIN_URLS } from "#agent/rules/machine-status.ts";
import { adoptCluster, createSuccessor } from "#agent/token/adopt-cluster.ts";
import { formatSettings } from "#agent/token/report-cluster.ts";
import { classifyReach } from "#cli/doctor/hosts.ts";
import { defineCommand, printNote, syncOutput } from "#cli/support/command.ts";
import { openSignedToken, resolveJoinUrl } from "#cli/support/open-signed-token.ts";
import { toTokenSettings } from "#cli/support/service-flags.ts";
import { findJoinUrl, findPreviousJoinUrl } from "#discovery-api/client/signed/find-join-url.ts";
import { formatJoinUrl, isJoinUrl, toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import type { ReportContent } from "#discovery-api/client/signed/next-report.ts";
import type { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { UsageError } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { ADOPT_FLAGS, type AdoptValues } from "./adopt-flags.ts";
import { checkDomainIsUnused, describeNeededNames } from "./member-names.ts";
import { readEndpoints } from "./read-endpoints.ts";
import { finishRotation, inspectPredecessor } from "./replace-secret.ts";

const HELP = `quorate adopt: create a signed token for a running cluster

Usage: quorate adopt [--endpoints URL[,URL]] [--server URL] [FLAGS]
       quorate adopt --finish [--delete-backups DIR|URL] [FLAGS]
       quorate adopt --endpoints URL[,URL] --join-url JOIN_URL [FLAGS]

Gives a running cluster a join URL, so that \`quorate join\` can replace its members. The command only
reads the member list, and changes nothing in the cluster. The join URL that it prints cannot found
a second cluster.

To replace a cluster's secret, run the command without flags while the current join URL is in
QUORATE_JOIN_URL. The new token is at the same service, and has the same size and settings. When
every machine has moved to it, run \`quorate adopt --finish\`. For all the steps, see
\`quorate docs cluster/replace-secret\`.

To restore a token that was lost or deleted, pass its join URL with --join-url or --secret-file.
The command then keeps that join URL, and reports the members once. To move a token to another
service, do the same with the new service's host in the join URL. In both cases, repeat the token's
--label and --domain.
`;

const OPEN_TOKEN =
  "this is the URL of an open token, which cannot follow a cluster; leave it out to get a join URL";
const NO_ENDPOINTS = "--endpoints is missing: set it to a member's client URL, such as https://HOST:2379";
const AFTER_ADOPTION =
  "Next, restart one member at a time as `quorate join -- etcd …` or `quorate join -- quorate node …`, with its data, " +
  "its settings, and the join URL in QUORATE_JOIN_URL. These members keep the token up to date.";
const AFTER_ROTATION_START = `Next, put ${BOTH_JOIN_URLS} on every machine and in this shell, and run \`quorate restart\`. \`quorate status\` then says which step is safe.`;

export const adopt = defineCommand({
  flags: ADOPT_FLAGS,
  help: HELP,
  examples: [
    "# Get a join URL for a cluster that began without one\nexport QUORATE_JOIN_URL=$(quorate adopt --endpoints https://10.0.1.11:2379 --server https://discovery.example.com)",
    "# Begin to replace the secret in QUORATE_JOIN_URL\nNEW_JOIN_URL=$(quorate adopt)",
    '# Restore a token that a service with --new-key has lost\nquorate adopt --join-url "$QUORATE_JOIN_URL" --endpoints https://10.0.1.11:2379 --access-key-file team-a.key',
    '# Keep the join URL after restoring the cluster from a snapshot\nquorate adopt --join-url "$QUORATE_JOIN_URL" --endpoints https://10.0.1.11:2379 --yes',
  ],
  async run(values, _args, { given }) {
    const keepsToken = values.joinUrl !== "" || values.secretFile !== "";
    if (values.yes && !keepsToken) throw new UsageError("--yes needs --join-url");
    if (values.deleteBackups !== "" && !values.finish)
      throw new UsageError("--delete-backups needs --finish");
    const server = given.has("server") ? values.server : undefined;
    if (values.finish) await finishRotation(values);
    else if (keepsToken) await keepToken(values, server);
    else await createJoinUrl(values, server);
    return 0;
  },
});

async function keepToken(values: AdoptValues, server: string | undefined): Promise<void> {
  const joinUrl = resolveJoinUrl(values);
  const token = openToken(joinUrl, values);
  if (server !== undefined && server !== getServer(joinUrl))
    throw new UsageError(`--server ${server} is not the server of --join-url`, {
      advice: "to move the token, change the server in --join-url",
    });
  if (values.endpoints.length === 0)
    throw new UsageError(NO_ENDPOINTS, {
      advice: "to get a new secret instead, give the join URL only in QUORATE_JOIN_URL",
    });
  const report = await adoptCluster(
    { token, readCluster: () => readEndpoints(values, token.key) },
    { ...toTokenSettings(values), supersedes: values.yes },
  );
  printWarnings(report);
  process.stdout.write(`The ${summarize(report)}\n`);
}

async function createJoinUrl(values: AdoptValues, server: string | undefined): Promise<void> {
  const oldUrl = [findJoinUrl({}), findPreviousJoinUrl()].find((url) => url !== undefined && isJoinUrl(url));
  if (oldUrl === undefined) return adoptEndpoints(values, server ?? values.server);
  // Do not send the access key to the old token's service. It is meant for the new token's service, which may be a
  // different one.
  const reading = { ...values, accessKeyFile: "" };
  const oldToken = openToken(oldUrl, reading);
  const oldServer = getServer(oldUrl);
  const newServer = server ?? oldServer;
  const { cluster, known } = await inspectPredecessor(oldUrl, oldToken, reading);
  if (known === undefined) return adoptEndpoints(values, newServer, oldToken.key);
  checkDomainIsUnused(cluster.members, values.domain);
  const joinUrl = formatJoinUrl(newServer, new TokenKey());
  const predecessor = { token: oldToken.key.token, isAtSameService: newServer === oldServer, known };
  const report = await createSuccessor(
    openToken(joinUrl, values),
    cluster,
    predecessor,
    toTokenSettings(values),
  );
  printJoinUrl(joinUrl, report, AFTER_ROTATION_START);
}

async function adoptEndpoints(values: AdoptValues, server: string, oldKey?: TokenKey): Promise<void> {
  if (values.endpoints.length === 0)
    throw new UsageError(NO_ENDPOINTS, {
      advice: "to replace a cluster's secret, set QUORATE_JOIN_URL instead",
    });
  const joinUrl = formatJoinUrl(server, new TokenKey());
  const report = await adoptCluster(
    { token: openToken(joinUrl, values), readCluster: () => readEndpoints(values, oldKey) },
    { ...toTokenSettings(values), supersedes: false },
  );
  printJoinUrl(
    joinUrl,
    report,
    `${AFTER_ADOPTION} If they have a quorate:// join URL already, keep it in QUORATE_PREVIOUS_JOIN_URL.`,
  );
}

function openToken(joinUrl: string, values: AdoptValues): SignedToken {
  return openSignedToken(joinUrl, values, OPEN_TOKEN, { timeoutMs: values.timeout });
}

function getServer(joinUrl: string): string {
  const page = toPageUrl(joinUrl);
  return page.slice(0, page.lastIndexOf("/"));
}

function printJoinUrl(joinUrl: string, report: ReportContent, nextStep: string): void {
  printWarnings(report);
  process.stdout.write(`${joinUrl}\n`);
  syncOutput();
  printNote(
    `the ${summarize(report)}. Save the join URL, because the service does not know its secret.\nIts page holds no secret: ${toPageUrl(joinUrl)}\n${nextStep}`,
  );
}

function summarize(report: ReportContent): string {
  const { clusterId, members, size } = report;
  const settings = toPrintable(formatSettings(report).join(" "));
  const names = members.map(({ name, id }) => name || id).toSorted();
  return `token follows cluster ${clusterId} (${names.join(", ")}), and is for ${plural(size, "member")}${settings && `, with ${settings}`}`;
}

function printWarnings({ members }: ReportContent): void {
  for (const warning of members.flatMap(listWarnings)) printNote(`warning: ${warning}`);
  const neededNames = describeNeededNames(members);
  if (neededNames !== undefined) printNote(neededNames);
}

/**
 * Returns warnings about a member that would hinder a replacement. A new machine must reach the peer URLs to find the
 * cluster, and the client URLs to change its members.
 */
function listWarnings({ id, name, peerUrls, clientUrls }: ReportedMember): readonly string[] {
  if (name === "") return [`member ${id} was added, but has never started; start it, or remove it`];
  const kinds = [
    [peerUrls, `\`etcdctl member update ${quoteForShell(id)} --peer-urls URL\``],
    [clientUrls, "its --advertise-client-urls"],
  ] as const;
  return kinds
    .filter(([urls]) => urls.every((url) => classifyReach(url) !== "network"))
    .map(
      ([urls, remedy]) =>
        `a replacement on another machine cannot reach ${name} at ${urls.join(",") || "a Unix socket"}; change that with ${remedy}`,
    );
}
