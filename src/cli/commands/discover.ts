/**
 * `quorate discover`: registers like etcd's `--discovery` and prints the result as etcd's variables. This lets etcd
 * 3.7, which lacks that flag, bootstrap from a token. The cluster token is the discovery URL, as with `--discovery`, so
 * members started either way compute the same IDs and can form one cluster.
 */

import { constants } from "node:os";
import { parseMemberValue } from "#discovery/rules/registration/member-value.ts";
import { DISCOVERY_TLS_FLAGS, getDiscoveryTlsFiles } from "#discovery-api/client/discovery-tls-flags.ts";
import { parseTokenUrl } from "#discovery-api/client/http/token-url.ts";
import type { InitialCluster } from "#discovery-api/client/registration/initial-cluster.ts";
import { checkMemberName, type RegistrationProgress } from "#discovery-api/client/registration/rules.ts";
import { assertOpenToken } from "#discovery-api/client/signed/join-url.ts";
import { registerV2 } from "#discovery-api/client/v2/protocol.ts";
import type { RegistrationRequest } from "#discovery-api/client/v2/registration.ts";
import { EnvironmentError, RefusedError, UsageError } from "#lib/errors.ts";
import { choice, duration, formatDuration, list, text, withoutVariable } from "#lib/flags/flags.ts";
import { NAME_SERVER_FLAGS } from "#lib/flags/name-server-flag.ts";
import { plural } from "#lib/plural.ts";
import { useNameServers } from "#lib/resolver.ts";
import { openLiveLines } from "#lib/terminal/live-lines.ts";
import { ProgressLine } from "#lib/terminal/progress-line.ts";
import { defineCommand, EXIT_FULL, printNote } from "../support/command.ts";
import { FORMATS, formatEnvironment } from "../support/environment-format.ts";
import { waitForStopSignal } from "../support/stop-signal.ts";

/** Timers hold 31 bits of milliseconds; 500 h is below that. */
const TIMEOUT_MAX_MS = 500 * 3_600_000;

const FLAGS = {
  Member: {
    discovery: text("discovery URL; must be identical on every member", "", "URL"),
    name: text("unique name of this member", "", "NAME"),
    "peer-urls": list("peer URLs of this member, such as http://HOST:2380", { placeholder: "URL" }),
  },
  Output: {
    format: choice("output format", FORMATS, "env"),
    timeout: withoutVariable(
      duration("how long to wait for all members; 0s waits forever", "0s", 0, TIMEOUT_MAX_MS),
    ),
  },
  ...NAME_SERVER_FLAGS,
  TLS: DISCOVERY_TLS_FLAGS,
};

/** The advice after a timeout, by how far the registration got. */
const AFTER_TIMEOUT = {
  none: "the discovery service was unavailable, so this command did not register the member. Check --discovery and the service",
  sent: "the discovery service did not confirm the registration. It is safe to run the same command again",
  listed: "this member stays registered. Run the same command again to keep waiting",
} as const;

const HELP = `quorate discover: register a member, wait for its peers and print etcd's settings

Usage: quorate discover --discovery URL --name NAME --peer-urls URL[,URL] [FLAGS]

Does discovery on etcd's behalf, for example because etcd 3.7 ignores ETCD_DISCOVERY. Pass the
output to etcd as environment variables. Only start etcd if this command has succeeded, because
without those variables, etcd starts a cluster of its own:

  { test -s etcd.env || quorate discover ... > etcd.env; } &&
    env $(cat etcd.env) etcd --listen-peer-urls ... --listen-client-urls ...

The test skips discovery when the member restarts, because this command fails once the token has
expired. Delete etcd.env before you bootstrap another cluster.

With etcd 3.7, you can also use etcd's own --discovery-token. With a join URL, use \`quorate join\`
instead.

Exit codes: 0 success, 1 failure, 2 bad usage, ${EXIT_FULL} the cluster is full.
`;

export const discover = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    '# Register, wait for the other members, and save the settings for etcd\nquorate discover --discovery "$URL" --name infra1 --peer-urls http://10.0.1.11:2380 > etcd.env',
  ],
  async run(values) {
    if (values.discovery === "")
      throw new UsageError("--discovery is missing: set it to the URL that `quorate new` printed");
    assertOpenToken(values.discovery);
    useNameServers(values.nameServer);
    const request = { tokenUrl: values.discovery, name: values.name, peerUrls: values.peerUrls };
    checkRequest(request);
    const tls = getDiscoveryTlsFiles(values);
    const line = new ProgressLine(await openLiveLines(process.stderr));
    let registration: keyof typeof AFTER_TIMEOUT = "none";
    let lastSeen = "the discovery service has not responded";
    const stop = new AbortController();
    let exitCode = 1;
    void waitForStopSignal(() => {}).then((signal) => {
      exitCode = 128 + constants.signals[signal];
      const advice = "any registration is kept. Run the same command again to continue";
      return stop.abort(new RefusedError("interrupted", "interrupted", { advice }));
    });
    const onTimeout = (): void => {
      const problem = `the cluster was not complete within ${formatDuration(values.timeout)}: ${lastSeen}`;
      stop.abort(new EnvironmentError("timeout", problem, { advice: AFTER_TIMEOUT[registration] }));
    };
    if (values.timeout > 0) setTimeout(onTimeout, values.timeout).unref();
    try {
      const { cluster, before } = await registerV2(
        { ...request, tls },
        {
          registering: () => {
            registration = "sent";
          },
          progress: (progress) => {
            if (progress.names.includes(request.name)) registration = "listed";
            lastSeen = describeProgress(progress);
            line.show(lastSeen);
          },
          retry: (reason, ms) => {
            lastSeen = reason;
            line.note(`${reason}; trying again in ${(ms / 1000).toFixed(1)}s`);
          },
        },
        stop.signal,
      );
      line.end();
      // Warn about a second registration. It is safe after an interrupted start, but not after the loss of the data
      // directory.
      if (before)
        printNote(
          `${JSON.stringify(request.name)} is already registered. If it has run before and lost its data directory, ` +
            "do not start it with these settings. Replace it with `etcdctl member remove` and `member add`",
        );
      process.stdout.write(formatEnvironment(toEtcdVariables(request, cluster), values.format));
      return 0;
    } catch (error) {
      line.end();
      if (!(error instanceof RefusedError)) throw error;
      printNote(error.message);
      return error.code === "cluster_full" ? EXIT_FULL : exitCode;
    }
  },
});

function toEtcdVariables(
  { name, peerUrls }: RegistrationRequest,
  cluster: InitialCluster,
): Record<string, string> {
  return {
    ETCD_NAME: name,
    ETCD_INITIAL_ADVERTISE_PEER_URLS: peerUrls.join(","),
    ETCD_INITIAL_CLUSTER: cluster.text,
    ETCD_INITIAL_CLUSTER_STATE: "new",
    ETCD_INITIAL_CLUSTER_TOKEN: cluster.token,
  };
}

/** Checks the flags. @throws UsageError for a registration that the service or etcd would reject. */
function checkRequest({ tokenUrl, name, peerUrls }: RegistrationRequest): void {
  checkMemberName(name);
  if (/\s/.test(name)) {
    const problem = "contains white space, at which a shell would split this command's output";
    throw new UsageError(`--name ${JSON.stringify(name)} ${problem}`, {
      advice: "choose a name such as infra1",
    });
  }
  if (peerUrls.length === 0)
    throw new UsageError(
      "--peer-urls is missing: set it to this member's peer URL, such as http://HOST:2380",
    );
  try {
    parseTokenUrl(tokenUrl);
    parseMemberValue(peerUrls.map((url) => `${name}=${url}`).join(","));
  } catch (error) {
    if (error instanceof RefusedError)
      throw new UsageError(error.problem, { advice: error.advice, cause: error });
    throw error;
  }
}

function describeProgress({ size, names }: RegistrationProgress): string {
  const missing = size - names.length;
  const listed = names.length === 0 ? "" : ` (${names.join(", ")})`;
  return `${names.length} of ${plural(size, "member")} registered${listed}${missing > 0 ? `, waiting for ${missing} more` : ""}`;
}
