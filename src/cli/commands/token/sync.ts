/** `quorate token sync`: looks at a cluster for a service that cannot, and tells the service what the members say. */
import { setTimeout as sleep } from "node:timers/promises";
import { defineCommand, printLine, printNote } from "#cli/support/command.ts";
import { SERVICE_FLAGS } from "#cli/support/service-flags.ts";
import type { SyncRequest, SyncResult } from "#discovery-api/messages/sync.ts";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import {
  ACCESS_FLAGS,
  type OperatorAccess,
  openOperatorAccess,
} from "#etcd-api/client/member-credentials.ts";
import { EnvironmentError, RefusedError, UsageError } from "#lib/errors.ts";
import { boolean, duration, list, text, withoutVariable, withVariablePrefix } from "#lib/flags/flags.ts";
import { chooseClient } from "./admin-client.ts";
import { type Asked, askMembers } from "./ask-members.ts";

/** The pause between two looks while a member may be restarting. */
const RETRY_MS = 3000;
/** A run stops waiting after this long. In a rolling restart, one member after another is silent. */
const WAIT_MS_MAX = 45_000;

const FLAGS = {
  Token: {
    discovery: text("the token's URL, instead of the argument", "", "URL"),
    every: withoutVariable(
      duration("keep running, and pause this long between two syncs; 0s syncs once", "0s", 0, 3_600_000),
    ),
    "switch-cluster": withoutVariable(
      boolean("point the token at the cluster in --endpoints, although it seems to be another one"),
    ),
  },
  Cluster: {
    ...withVariablePrefix("ETCDCTL_", {
      endpoints: list("client URLs to ask besides those that the token knows", { placeholder: "URL" }),
      "command-timeout": duration("timeout for each member", "5s", 1, 60_000),
    }),
    ...ACCESS_FLAGS,
    user: { ...ACCESS_FLAGS.user, help: "user to log in as, if authentication is enabled; needs no role" },
  },
  ...SERVICE_FLAGS,
};

const HELP = `quorate token sync: update a token's client records from this machine

Usage: quorate token sync HASH|TOKEN|URL [FLAGS]

Use it if the service cannot see your cluster, for example because of mutual peer TLS or a firewall.
It asks the members at their client ports, and prints what has changed. If a member has stopped
answering, it keeps asking for 20 seconds, so that a restart changes nothing.

It always needs the token's owner key or an admin key in --access-key-file, and the service's URL in
--server. To run it from a timer, see \`quorate docs bootstrap/sync\`.

A restore gives a cluster a new ID. Then run the command once with --switch-cluster and --endpoints.
`;

interface Syncing {
  readonly send: (request: SyncRequest) => Promise<SyncResult>;
  readonly endpoints: readonly string[];
  readonly access: OperatorAccess;
  readonly timeoutMs: number;
  readonly switches: boolean;
}

export const sync = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    'quorate token sync "$URL" --server https://discovery.example.com --access-key-file owner.key --cacert ca.pem --cert sync.pem --key sync.key',
  ],
  argumentWords: [],
  argumentsMax: 1,
  async run(values, [token = values.discovery], { given }) {
    const { every, switchCluster: switches } = values;
    if (token === "") throw new UsageError("expected the token's URL");
    if (switches && (every > 0 || values.endpoints.length === 0))
      throw new UsageError("--switch-cluster needs --endpoints, and cannot be combined with --every");
    const client = chooseClient(token, values, given);
    // As with etcdctl, an endpoint without a scheme uses TLS if there is a certificate.
    const scheme = values.cacert === "" && values.cert === "" ? "http" : "https";
    const syncing: Syncing = {
      send: (request) => client.sendSync(token, request),
      endpoints: values.endpoints.map((url) =>
        /^(?:https?|unixs?):/.test(url) ? url : `${scheme}://${url}`,
      ),
      access: openOperatorAccess(values),
      timeoutMs: values.commandTimeout,
      switches,
    };
    if (every > 0) return syncForever(syncing, every);
    const { summary, notes } = await syncOnce(syncing);
    printLine(summary);
    for (const note of notes) printNote(note);
    return 0;
  },
});

/** Apart from changes, it only prints what differs from the previous run. A failure is no reason to stop. */
async function syncForever(syncing: Syncing, pauseMs: number): Promise<never> {
  for (let last: readonly string[] | undefined; ; await sleep(pauseMs)) {
    const { summary, notes } = await syncOnce(syncing).catch((error: unknown) => {
      // A rejection at the start comes from a wrong setting, which waiting will not correct.
      if (error instanceof EnvironmentError || (error instanceof RefusedError && last !== undefined))
        return { summary: "", notes: [error.message] };
      throw error;
    });
    if (summary !== "" && !last?.includes(summary)) printLine(summary);
    for (const note of notes) if (!last?.includes(note)) printNote(note);
    last = [summary, ...notes];
  }
}

/** Prints each change as it happens. @throws RefusedError or EnvironmentError unless the records are up to date. */
async function syncOnce(syncing: Syncing): Promise<{ summary: string; notes: readonly string[] }> {
  const { send, endpoints, switches } = syncing;
  const newId = switches ? await findNewCluster(syncing) : undefined;
  // This checks the key, and returns the token's endpoints, which stay right when all those in the flags have gone.
  let result: SyncResult = { ...(await send({ views: [] })), memory: undefined };
  let asked: Asked = { views: [], failures: [] };
  const deadline = performance.now() + WAIT_MS_MAX;
  // Only the request that names the new cluster can show whether a switch is overruled.
  for (let mustSwitch = switches; mustSwitch || result.outcome !== "overruled"; mustSwitch = false) {
    const { status: before, memory } = result;
    asked = await askMembers([...endpoints, ...(switches ? [] : (before.client_endpoints ?? []))], {
      ...syncing,
      clusterId: newId ?? before.cluster_id,
      lastMembers: before.observed?.members ?? [],
    });
    result = await send({ views: asked.views, switch_to: newId, memory });
    for (const line of listChanges(before, result.status)) printLine(line);
    if (result.memory === undefined || performance.now() > deadline) break;
    if (memory === undefined)
      printNote(`waiting, because this may be a restart: ${asked.failures.join("; ")}`);
    await sleep(RETRY_MS);
  }
  checkOutcome(result, asked, newId);
  const { client_endpoints = [], observed, warnings } = result.status;
  const isSomeoneMissing = observed?.members.some((it) => it.role === "member" && it.condition !== "answers");
  const source =
    result.outcome === "overruled" ? "The service sees this cluster itself, so it needs no sync. " : "";
  return {
    summary: `${source}The client records lead to ${client_endpoints.join(", ") || "no member"}`,
    notes: [...(isSomeoneMissing ? asked.failures : []), ...warnings].map((note) => `warning: ${note}`),
  };
}

/** Only `--endpoints` count here, because the old cluster or a stranger may answer at the token's endpoints. */
async function findNewCluster(syncing: Syncing): Promise<string> {
  const { endpoints } = syncing;
  const { views, failures } = await askMembers(endpoints, { ...syncing, clusterId: "none", lastMembers: [] });
  const [id, ...others] = new Set(views.map(({ cluster_id }) => cluster_id));
  if (id === undefined) throw createSilenceError("no member answers", failures);
  if (others.length === 0) return id;
  throw new RefusedError(
    "other_cluster",
    `the endpoints belong to different clusters: ${describeViews(views)}`,
    {
      advice: "correct --endpoints",
    },
  );
}

function checkOutcome(
  { outcome, status }: SyncResult,
  { views, failures }: Asked,
  newId: string | undefined,
): void {
  const own = `cluster ${status.cluster_id}`;
  if (outcome === "overruled" && newId !== undefined && newId !== status.cluster_id)
    throw new RefusedError(
      "other_cluster",
      `the service still sees ${own} itself, so the token stays with it`,
      {
        advice: "stop that cluster if it still runs, and repeat this command after half a minute",
      },
    );
  if (outcome === "other-cluster")
    throw new RefusedError(
      "other_cluster",
      `the token's ${own} does not answer, but ${describeViews(views)}`,
      {
        advice:
          "if that is your cluster after a restore, run this command once with --switch-cluster, and its client URLs in --endpoints",
      },
    );
  if (outcome !== "silent") return;
  if (status.kind === "dns" && views.length > 0 && failures.length === 0)
    throw new RefusedError(
      "other_cluster",
      `${describeViews(views)}, which lacks most members of this DNS token`,
      {
        advice:
          "if that is your cluster, first correct the list with `quorate token set-members URL NAME=PEER_URL...`, and skip the etcdctl steps that it prints",
      },
    );
  throw createSilenceError("no majority of the cluster answers", failures);
}

function createSilenceError(problem: string, failures: readonly string[]): EnvironmentError {
  return new EnvironmentError("cluster_unavailable", [problem, ...failures].join("; "), {
    advice: "give a member's client URL in --endpoints, and check the certificates and the cluster's quorum",
  });
}

function describeViews(views: Asked["views"]): string {
  return views
    .map(({ answers, cluster_id }) => `${answers[0]?.url} belongs to cluster ${cluster_id}`)
    .join(", and ");
}

function listChanges(before: TokenStatus, after: TokenStatus): string[] {
  const listMembers = ({ observed }: TokenStatus): Map<string, string> =>
    new Map(observed?.members.map(({ name, peer_urls, condition }) => [name || peer_urls.join(), condition]));
  const oldMembers = listMembers(before);
  const members = listMembers(after);
  const oldUrls = before.client_endpoints ?? [];
  const urls = after.client_endpoints ?? [];
  return [
    ...(before.cluster_id === after.cluster_id
      ? []
      : [`The token now stands for cluster ${after.cluster_id}`]),
    ...[...oldMembers.keys()].filter((name) => !members.has(name)).map((name) => `Member ${name}: removed`),
    ...[...members]
      .filter(([name, now]) => oldMembers.get(name) !== now)
      .map(([name, now]) => `Member ${name}: ${now}`),
    ...oldUrls.filter((url) => !urls.includes(url)).map((url) => `Client record removed: ${url}`),
    ...urls.filter((url) => !oldUrls.includes(url)).map((url) => `Client record added: ${url}`),
  ];
}
