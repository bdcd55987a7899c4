/** `quorate adopt`: gives a running cluster a signed token, or points an existing token at it. */

import { ACCESS_FLAGS, clientAccess } from "#agent/member/cluster-access.ts";
import { readCluster } from "#agent/member/read-cluster.ts";
import { adoptCluster } from "#agent/token/adopt-cluster.ts";
import type { ClusterView } from "#client/signed/next-report.ts";
import { must } from "#lib/assert.ts";
import { RefusedError, UsageError } from "#lib/errors.ts";
import { DISCOVERY_TLS_FLAGS } from "#lib/flags/discovery-tls-flags.ts";
import {
  boolean,
  type FlagValues,
  list,
  type MergedGroups,
  text,
  withoutVariable,
} from "#lib/flags/flags.ts";
import { SECRET_FLAGS } from "#lib/flags/secret-flags.ts";
import { plural } from "#lib/plural.ts";
import { reachOf } from "#tools/doctor/hosts.ts";
import { MemberConnection } from "#wire/etcd/member-connection.ts";
import type { ReportedMember } from "#wire/signed/messages.ts";
import { TokenKey } from "#wire/signed/token-key.ts";
import { defineCommand, printNote } from "../support/command.ts";
import { SERVICE_FLAGS, SETTING_FLAGS, settingsOf } from "../support/service-flags.ts";
import { signedTokenAt } from "../support/signed-token-at.ts";

const { "insecure-transport": _, ...CREDENTIAL_FLAGS } = ACCESS_FLAGS;

const FLAGS = {
  Cluster: {
    endpoints: {
      ...list("client URLs of one or more voting members; required", { placeholder: "URL" }),
      variablePrefix: "ETCDCTL_",
    },
    ...CREDENTIAL_FLAGS,
    user: { ...ACCESS_FLAGS.user, help: "any user, if authentication is enabled" },
  },
  "New token": SETTING_FLAGS,
  "Existing token": {
    discovery: text("join URL to keep, instead of creating one", "", "JOIN_URL"),
    ...SECRET_FLAGS,
    yes: withoutVariable(boolean("move the token away from the cluster that it follows now")),
  },
  "Discovery service": { ...SERVICE_FLAGS.Service, ...DISCOVERY_TLS_FLAGS },
} as const;

type Values = FlagValues<MergedGroups<typeof FLAGS>>;

const HELP = `quorate adopt: create a signed token for a running cluster

Usage: quorate adopt --endpoints URL[,URL] [--server URL | --discovery JOIN_URL] [FLAGS]

It prints a join URL, with which \`quorate join\` replaces members. That URL cannot found a new cluster.
The command only reads the member list, and contacts only the members in \`--endpoints\`.

With \`--discovery\`, it reports the members once under that join URL. This restores a lost or deleted token.
To move a token to another service, change the server in its join URL. In both cases, repeat the token's \`--label\` and \`--domain\`.
`;

const OPEN_TOKEN =
  "--discovery is an open token, which cannot follow a cluster; leave it out to get a join URL";

export const adopt = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    "# Get a join URL for a cluster that began without one\nJOIN_URL=$(quorate adopt --endpoints http://10.0.1.11:2379 --server https://discovery.example.com)",
    '# Restore a token that a service with --new-key has lost\nquorate adopt --discovery "$JOIN_URL" --endpoints http://10.0.1.11:2379 --access-key-file team-a.key',
    '# Keep the join URL after restoring the cluster from a snapshot\nquorate adopt --discovery "$JOIN_URL" --endpoints http://10.0.1.11:2379 --yes',
  ],
  async run(values, _args, { given }) {
    const joinUrl = joinUrlOf(values, given);
    const token = signedTokenAt(joinUrl, values, OPEN_TOKEN, { timeoutMs: values.timeout });
    const connections = connect(values);
    const { clusterId, members, size } = await adoptCluster(
      { token, readCluster: () => readAll(connections) },
      { ...settingsOf(values), supersedes: values.yes },
    ).finally(() => {
      for (const connection of connections) connection.close();
    });
    for (const warning of members.flatMap(warningsAbout)) printNote(`warning: ${warning}`);
    const names = members.map(({ name, id }) => name || id).toSorted();
    const summary = `token follows cluster ${clusterId} (${names.join(", ")}), and is for ${plural(size, "member")}`;
    const isNew = values.discovery === "";
    process.stdout.write(isNew ? `${joinUrl}\n` : `The ${summary}\n`);
    if (isNew)
      printNote(
        `the ${summary}. Save the join URL, because the service does not know its secret.\n` +
          'Next, restart one member at a time as `quorate join --discovery "$JOIN_URL" -- etcd …` or ' +
          '`quorate join --discovery "$JOIN_URL" -- quorate node …`, with its data. These members keep the token up to date.',
      );
    return 0;
  },
});

/** Without `--discovery`, it returns the URL of a new token. */
function joinUrlOf({ discovery, server }: Values, given: ReadonlySet<string>): string {
  if (discovery === "") {
    const extra = ["yes", "secret-file"].find((name) => given.has(name));
    if (extra !== undefined) throw new UsageError(`--${extra} needs --discovery`);
    const key = new TokenKey();
    return `${server}/${key.token}#${key.reveal()}`;
  }
  if (!given.has("server") || discovery.startsWith(`${server}/`)) return discovery;
  throw new UsageError(`--server ${server} is not the server of --discovery`, {
    advice: "to move the token, change the server in --discovery",
  });
}

/** As with etcdctl, an endpoint without a scheme uses TLS if there is a certificate. */
function connect(values: Values): readonly MemberConnection[] {
  if (values.endpoints.length === 0)
    throw new UsageError("--endpoints is missing: set it to a member's client URL, such as http://HOST:2379");
  const access = clientAccess({ ...values, insecureTransport: false });
  const scheme = values.cacert === "" && values.cert === "" ? "http" : "https";
  return values.endpoints.map(
    (url) => new MemberConnection(/^(?:https?|unixs?):/.test(url) ? url : `${scheme}://${url}`, access),
  );
}

async function readAll(connections: readonly MemberConnection[]): Promise<ClusterView> {
  const views = await Promise.all(connections.map(readCluster));
  if (new Set(views.map(({ clusterId }) => clusterId)).size > 1) {
    const found = views.map(({ clusterId }, at) => `${connections[at]?.endpoint} is in ${clusterId}`);
    throw new RefusedError(
      "other_cluster",
      `the endpoints belong to different clusters: ${found.join(", ")}`,
      { advice: "correct --endpoints" },
    );
  }
  return must(views[0], () => "no endpoint was given");
}

/** A new machine finds the cluster through the peer URLs, and changes its members through the client URLs. */
function warningsAbout({ id, name, peerUrls, clientUrls }: ReportedMember): readonly string[] {
  if (name === "") return [`member ${id} was added, but has never started; start it, or remove it`];
  const kinds = [
    [peerUrls, `\`etcdctl member update ${id} --peer-urls URL\``],
    [clientUrls, "its --advertise-client-urls"],
  ] as const;
  return kinds
    .filter(([urls]) => urls.every((url) => reachOf(url) !== "network"))
    .map(
      ([urls, remedy]) =>
        `a replacement on another machine cannot reach ${name} at ${urls.join(",") || "a Unix socket"}; change that with ${remedy}`,
    );
}
