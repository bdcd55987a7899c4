/** Reads a member's settings with the node's own parser, and turns the parser's errors and warnings into findings. */

import type { JoinCommand } from "#agent/entrance.ts";
import { SERVICE_LINK_VARIABLE, WRAPPER_VARIABLES } from "#cli/support/unknown-variables.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { USE_JOIN } from "#etcd-core/config/agent-only.ts";
import { findDefaultHost } from "#etcd-core/config/default-host.ts";
import { readEtcdFlags, withEtcdVariables } from "#etcd-core/config/etcd-dialect.ts";
import { listNamedListenUrls } from "#etcd-core/config/node-checks.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { FLAGS_BY_RULES, NODE_FLAGS } from "#etcd-core/config/node-flags.ts";
import { readConfigFile, readNodeConfig } from "#etcd-core/config/read-node-config.ts";
import { UsageError } from "#lib/errors.ts";
import { StrayTextError } from "#lib/flags/check-text.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { FLAG_WARNINGS } from "#lib/log/log-messages.ts";
import type { ClientTls } from "#net/pki/tls.ts";
import { loadAgent } from "../support/load-agent.ts";
import { assessRelease } from "./assess/release.ts";
import type { InspectedLaunch } from "./files/launch.ts";
import { dropUnknownValues } from "./files/unknown-value.ts";
import { findRelease } from "./find-release.ts";
import { error, type Finding, requireExpectedError, unchecked, warning } from "./finding.ts";
import { createWarningLogger, toWarningFinding } from "./node-messages.ts";

export interface InspectedSettings {
  readonly launch: InspectedLaunch;
  /** Undefined if the parser rejects the settings, or if some of them are unknown. */
  readonly config: NodeConfig | undefined;
  /** The `quorate join` that wraps the member, if there is one. Unlike `config`, it lacks the defaults. */
  readonly join?: JoinCommand | undefined;
  /** The sides whose certificates the agent issues at each start. */
  readonly derivedTls?: Readonly<Record<"peer" | "client", boolean>> | undefined;
  /** The join URL's key, and a side's TLS settings from it. The dry run adds both if it can read the secret. */
  readonly key?: TokenKey | undefined;
  readonly deriveTls?: ((side: "peer" | "client") => Promise<ClientTls>) | undefined;
  readonly findings: readonly Finding[];
}

const FLAGS = new Map(Object.entries(NODE_FLAGS));

/**
 * Parses a member's settings. Settings that the parser rejects become a finding, not an exception.
 * @param prepared The `quorate join` with this machine's defaults. Without it, sample values are used for the name and
 * address.
 */
export async function readNode(given: InspectedLaunch, prepared?: JoinCommand): Promise<InspectedSettings> {
  const agent = given.joinArgv === undefined ? undefined : await loadAgent("doctorWrapper");
  const { reasons, ...known } = dropUnknownValues(given);
  const launch = { ...given, ...known };
  const { site, environment } = launch;
  const findings = [...launch.findings, ...assessNearMisses(launch)];
  const logger = createWarningLogger((message, fields) =>
    findings.push(...assessWarning(launch, message, fields)),
  );
  const readFile = (path: string): string => {
    findings.push(...assessOverridden(launch, path));
    return readConfigFile(site.resolvePath(path));
  };
  const rules = launch.program === "etcd" ? "etcd" : "quorate";
  try {
    if (reasons.length > 0) {
      // An unknown value could make any combination of settings valid, so check only each name and value by itself.
      findings.push(describeInvisibleSettings(reasons.join("; ")));
      const table = agent?.WRAPPED_FLAGS ?? FLAGS_BY_RULES[rules];
      const flags = readEtcdFlags(table, launch.argv);
      const notes = flags === "help" ? [] : withEtcdVariables(table, flags, environment, rules).notes;
      for (const { level, msg, fields } of notes) logger[level](fields, msg);
      return { launch, config: undefined, findings };
    }
    const join = agent?.readWrapper(launch, readFile);
    const complete = prepared ?? (join && agent?.applySamples(join));
    const own = complete?.etcd.memberSettings ?? { ...launch, file: undefined };
    const read = readNodeConfig(
      own.argv,
      own.environment,
      logger,
      findDefaultHost,
      (path) => own.file ?? readFile(path),
      rules,
    );
    if (read.type !== "run")
      throw new UsageError(`with --${read.type}, the program prints a message and exits`);
    const config = join === undefined ? read.config : withWrapper(read.config, join);
    if (launch.program === undefined) findings.push(...assessListenNames(config));
    // `quorate join` does the discovery itself.
    const discovery = join === undefined ? config.discovery : "";
    if (launch.program !== "quorate")
      findings.push(...assessRelease(launch, discovery, () => findRelease(launch)));
    return { launch, config, join, derivedTls: complete?.settings.member.derivedTls, findings };
  } catch (failure) {
    const { code, message, problem, cause } = requireExpectedError(failure);
    if (code === "needs_agent") findings.push(describeNeedsAgent(launch, problem));
    else if (cause instanceof StrayTextError)
      findings.push(
        error(
          "value_overruns",
          message,
          "correct it, because etcd takes it literally, and quorate rejects it",
        ),
      );
    else findings.push(describeRejectedFlags(message));
    return { launch, config: undefined, findings };
  }
}

/** A file of settings does not name its program, so a host name in a listen URL may or may not work. */
function assessListenNames(config: NodeConfig): readonly Finding[] {
  return listNamedListenUrls(config).map(({ text }) =>
    warning(
      "flags_refused",
      `etcd and \`quorate join\` cannot start with these settings: expected IP in URL for binding (${text})`,
      "listen on an IP address, unless you run `quorate node` by itself",
    ),
  );
}

/** Adds the discovery settings that `quorate join` handles on the member's behalf. */
function withWrapper(config: NodeConfig, join: JoinCommand): NodeConfig {
  const { discovery, discoveryTls, nameServers } = join.config;
  return {
    ...config,
    discovery,
    discoveryTls,
    nameServers,
    discoveryFallback: join.fallsBackToProxy ? "proxy" : "exit",
  };
}

function describeNeedsAgent({ program }: InspectedLaunch, problem: string): Finding {
  const fix =
    program === "quorate"
      ? USE_JOIN
      : "start it as `quorate join -- etcd …`, with the join URL in QUORATE_JOIN_URL";
  return error("token_needs_join", problem, fix);
}

function describeInvisibleSettings(reason: string): Finding {
  return unchecked(
    "settings_not_visible",
    `doctor cannot know all settings, so it did not check that they work together: ${reason}`,
    "run `quorate doctor -- etcd …` with the final flags where the member runs, or `quorate doctor CLIENT_URL` after it has started",
  );
}

function describeRejectedFlags(message: string): Finding {
  return error(
    "flags_refused",
    `the member cannot start with these settings: ${message}`,
    // This is the error of Go's `url.Parse`.
    /: parse "/.test(message)
      ? "write each URL with its scheme, address and port: http://10.0.1.10:2380"
      : "correct that setting; `quorate node --help` lists all flags",
  );
}

function assessWarning(launch: InspectedLaunch, message: string, fields: LogFields): readonly Finding[] {
  const { code, advice, hint, key, "environment-variable": variable, "data-dir": dataDir } = fields;
  if (typeof hint === "string") {
    // The value is left out, because it may be a password.
    const [name = ""] = String(variable ?? key).split("=");
    const report = WRAPPER_VARIABLES.test(name) || SERVICE_LINK_VARIABLE.test(name) ? warning : error;
    return [
      report(
        "setting_unknown",
        `${message} ${name}: ${hint}`,
        "correct or remove the setting; `quorate node --help=all` lists all settings",
      ),
    ];
  }
  if (typeof dataDir === "string") {
    const report = launch.program === undefined && launch.origin !== "" ? unchecked : warning;
    return [
      report(
        "data_dir_default",
        `no data directory is set, so the member uses ${dataDir} in its working directory`,
        "set --data-dir to an absolute path",
      ),
    ];
  }
  if (code === FLAG_WARNINGS.emptyDiscovery) return [error("discovery_empty", message, String(advice))];
  // Whether a former name is a problem depends on the release; see `assessRelease`.
  if (code === FLAG_WARNINGS.renamed) return [];
  // A flag that has no effect in quorate does have one in etcd, so warn only for quorate.
  return launch.program !== "quorate" && code === FLAG_WARNINGS.noEffect
    ? []
    : [toWarningFinding(message, fields)];
}

/**
 * Reports variables that look like settings but lack the exact `ETCD_` prefix, so the node's parser does not see them.
 * Only files are checked, because a shell has too many unrelated variables.
 */
function* assessNearMisses({ origin, environment }: InspectedLaunch): Generator<Finding> {
  for (const name of origin === "" ? [] : Object.keys(environment)) {
    const bare = name.toUpperCase().replace(/^ETCD_/, "");
    const isMeant =
      /^(?:etcd_|initial_|listen_|advertise_|discovery)/i.test(name) &&
      FLAGS.has(bare.toLowerCase().replaceAll("_", "-"));
    if (isMeant && !name.startsWith("ETCD_") && environment[`ETCD_${bare}`] === undefined)
      yield error(
        "setting_unknown",
        `the member does not read the variable ${name}`,
        `rename it to ETCD_${bare}`,
      );
  }
}

function* assessOverridden({ argv, environment }: InspectedLaunch, path: string): Generator<Finding> {
  const names = [
    ...argv.flatMap((word) => /^-[^=]+/.exec(word) ?? []),
    ...Object.keys(environment).filter((name) => name.startsWith("ETCD_")),
  ].filter((name) => !/config.file$|UNSUPPORTED_ARCH/i.test(name));
  if (names.length === 0) return;
  const report = names.some((name) => /discovery|initial|urls/i.test(name)) ? error : warning;
  yield report(
    "settings_overridden",
    `the member reads only ${path}, and ignores ${names.join(", ")}`,
    "move these settings into that file, or remove them",
  );
}
