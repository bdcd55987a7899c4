/** Finds settings that the member's release of etcd does not have. `quorate node` accepts those of all releases. */

import { MINTED_TOKEN } from "#discovery-api/messages/protocol.ts";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { checkStoredVersion, type DataFormat } from "#etcd-core/cluster/check-version.ts";
import { ETCD_PREFIX } from "#etcd-core/config/etcd-dialect.ts";
import { NODE_FLAGS } from "#etcd-core/config/node-flags.ts";
import { catchRejection, RefusedError } from "#lib/errors.ts";
import { toVariableName } from "#lib/flags/flags.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { InspectedLaunch } from "../files/launch.ts";
import { error, type Finding, unchecked, warning } from "../finding.ts";

const ADDED_IN_36 = /^(?:feature-gates|log-format|max-learners)$/;
const REMOVED_IN_36 = /^(?:enable-v2$|proxy)/;
const REMOVED_IN_37 = /^(?:discovery-proxy$|experimental-)/;

/**
 * Reports settings that are too new or too old for the member's etcd.
 * @param findRelease Reads a large file, so it is called only if a setting depends on the release.
 */
export function* assessRelease(
  launch: InspectedLaunch,
  discovery: string,
  findRelease: () => string | undefined,
): Generator<Finding> {
  const settings = listGivenSettings(launch);
  const dependent = [...settings].filter(([flag]) => isAdded(flag) || isRemoved(flag, "3.7"));
  if (discovery === "" && dependent.length === 0) return;
  const release = findRelease();
  // A file of settings does not name its program. The installed etcd is only a guess then, so report warnings instead
  // of errors.
  const report = launch.program === undefined ? warning : error;
  if (discovery !== "" && isVersionAtLeast(release, "3.7"))
    yield report(
      "discovery_removed",
      settings.get("discovery") === "--discovery"
        ? `etcd ${release} has no --discovery flag, so it exits`
        : `etcd ${release} ignores the discovery URL, so each machine forms its own single-member cluster`,
      `replace it on all members with ${formatTokenFlags(discovery)}, or use \`quorate discover\`; move aside the data directory of any member that has started alone`,
    );
  for (const [flag, written] of dependent) {
    const successor = NODE_FLAGS[flag]?.successor;
    if (isRemoved(flag, release))
      yield report(
        "setting_removed",
        `etcd ${release} no longer has ${written}`,
        successor === undefined ? "remove the setting" : `use ${successor}`,
      );
    else if (isAdded(flag) && !isVersionAtLeast(release, "3.6"))
      yield (release === undefined ? unchecked : report)(
        "setting_newer",
        `${written} needs etcd 3.6 or later`,
        "check the version with `etcd --version`",
      );
  }
}

/** Reports an etcd that cannot run on the member's data, or that would crash the other members. */
export function assessStoredVersion(release: string | undefined, format: DataFormat | undefined): Finding[] {
  const program = release === undefined ? undefined : { own: `${release}.x` };
  const found = catchRejection(() => checkStoredVersion(program, format));
  const report = found instanceof RefusedError ? error : warning;
  return found === undefined ? [] : [report("version_unfit", found.problem, found.advice ?? "")];
}

const isAdded = (flag: string): boolean =>
  ADDED_IN_36.test(flag) || NODE_FLAGS[`experimental-${flag}`]?.successor !== undefined;

const isRemoved = (flag: string, release: string | undefined): boolean =>
  (isVersionAtLeast(release, "3.6") && REMOVED_IN_36.test(flag)) ||
  (isVersionAtLeast(release, "3.7") && REMOVED_IN_37.test(flag));

/** Maps the name of each given flag to the way it is written, as a flag or as a variable. */
function listGivenSettings({ argv, environment }: InspectedLaunch): ReadonlyMap<string, string> {
  const onCommandLine = new Set(argv.map((word) => /^--?([^=]+)/.exec(word)?.[1]));
  const settings = new Map<string, string>();
  for (const flag of Object.keys(NODE_FLAGS)) {
    const variable = toVariableName(flag, ETCD_PREFIX);
    if (onCommandLine.has(flag)) settings.set(flag, `--${flag}`);
    else if (environment[variable]) settings.set(flag, variable);
  }
  return settings;
}

function formatTokenFlags(discoveryUrl: string): string {
  const [, service = "", token = ""] = /^(https?:\/\/[^/@]+)\/(\w+)\/?$/.exec(discoveryUrl) ?? [];
  if (!MINTED_TOKEN.test(token)) return "--discovery-token TOKEN --discovery-endpoints URL";
  const port = /:\d+$/.test(service) ? "" : service.startsWith("https") ? ":443" : ":80";
  return `--discovery-token ${quoteForShell(token)} --discovery-endpoints ${quoteForShell(service + port)}`;
}
