/** The `experimental-` flags that etcd 3.6 renamed or turned into feature gates, and 3.7 removed. Pure. */
import { must } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import { boolean } from "#lib/flags/flags.ts";
import type { GivenFlags } from "#lib/flags/parse.ts";
import { FEATURE_GATES, FEATURES, type Features } from "./feature-gates.ts";
import { type NodeFlag, noEffect } from "./node-flag.ts";

type NodeFlags = Readonly<Record<string, NodeFlag<unknown>>>;

/** The renamed flags under their current names, without `experimental-`. */
const RENAMED = [
  "bootstrap-defrag-threshold-megabytes",
  "compact-hash-check-time",
  "compaction-batch-limit",
  "compaction-sleep-interval",
  "corrupt-check-time",
  "distributed-tracing-address",
  "distributed-tracing-instance-id",
  "distributed-tracing-sampling-rate",
  "distributed-tracing-service-name",
  "downgrade-check-time",
  "enable-distributed-tracing",
  "memory-mlock",
  "peer-skip-client-san-verification",
  "snapshot-catchup-entries",
  "warning-apply-duration",
  "warning-unary-request-duration",
  "watch-progress-notify-interval",
];

/** Declares the former names. Each one parses like its successor in `current`. */
export function declareFormerFlags(current: NodeFlags): NodeFlags {
  const flags: Record<string, NodeFlag<unknown>> = {};
  const add = (name: string, flag: NodeFlag<unknown>, successor: string): void => {
    flags[name] = { ...flag, help: `former name of ${successor}`, successor };
  };
  for (const name of RENAMED)
    add(
      `experimental-${name}`,
      must(current[name], () => `--${name} is not declared`),
      `--${name}`,
    );
  for (const [name, { formerFlag, isOn, noEffect: why }] of Object.entries(FEATURE_GATES)) {
    if (formerFlag === undefined) continue;
    const flag = boolean("", isOn);
    add(formerFlag, why === undefined ? flag : noEffect(flag, why), `--feature-gates=${name}=BOOL`);
  }
  return flags;
}

/** Copies the value of each renamed flag to its current name. */
export function withCurrentNames(given: GivenFlags): GivenFlags {
  const all = new Map(given);
  for (const name of RENAMED)
    if (given.has(`experimental-${name}`)) all.set(name, given.get(`experimental-${name}`));
  return all;
}

/**
 * Checks that no setting is given under both its former and its current name.
 * @param listed The value of `--feature-gates`.
 * @throws RefusedError flags, with etcd's message.
 */
export function checkFormerNameConflicts(given: GivenFlags, listed: Partial<Features>): void {
  const name = RENAMED.find((each) => given.has(each) && given.has(`experimental-${each}`));
  if (name !== undefined)
    throw new RefusedError(
      "flags",
      `cannot set --experimental-${name} and --${name} at the same time, please use --${name} only`,
    );
  for (const feature of FEATURES) {
    const { formerFlag = "" } = FEATURE_GATES[feature];
    if (listed[feature] === undefined || !given.has(formerFlag)) continue;
    const gate = `--feature-gates=${feature}=${listed[feature]}`;
    throw new RefusedError(
      "flags",
      `cannot specify both flags: --${formerFlag}=${given.get(formerFlag) === true} and ${gate} at the same time, please just use ${gate}`,
    );
  }
}
