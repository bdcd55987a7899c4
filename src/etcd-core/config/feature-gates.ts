/** `--feature-gates`, which replaces several boolean flags since etcd 3.6. Pure. Source: etcd `server/features`. */
import { type Flag, text } from "#lib/flags/flags.ts";
import type { GivenFlags } from "#lib/flags/parse.ts";
import { parseGoBool } from "#lib/go/bool.ts";

export type Feature = keyof typeof GATES;

export type Features = Readonly<Record<Feature, boolean>>;

export interface FeatureGate {
  readonly help: string;
  readonly stage: "ALPHA" | "BETA";
  /** The default, which `AllAlpha` or `AllBeta` overrides. Absent means off. */
  readonly isOn?: true;
  /** The flag that controlled this feature in etcd 3.5. */
  readonly formerFlag?: string;
  /** The reason why the gate changes nothing in quorate. */
  readonly noEffect?: string;
}

const GATES = {
  InitialCorruptCheck: {
    help: "compare data hashes with peers before serving clients",
    stage: "ALPHA",
    formerFlag: "experimental-initial-corrupt-check",
  },
  CompactHashCheck: {
    help: "compare compaction hashes with peers",
    stage: "ALPHA",
    formerFlag: "experimental-compact-hash-check-enabled",
  },
  LeaseCheckpoint: {
    help: "replicate the remaining TTL of leases",
    stage: "ALPHA",
    formerFlag: "experimental-enable-lease-checkpoint",
  },
  LeaseCheckpointPersist: {
    help: "persist lease checkpoints; needs LeaseCheckpoint",
    stage: "ALPHA",
    formerFlag: "experimental-enable-lease-checkpoint-persist",
  },
  StopGRPCServiceOnDefrag: {
    help: "fail gRPC health checks during defragmentation",
    stage: "ALPHA",
    formerFlag: "experimental-stop-grpc-service-on-defrag",
  },
  TxnModeWriteWithSharedBuffer: {
    help: "share the read buffer in transactions that write",
    stage: "BETA",
    isOn: true,
    formerFlag: "experimental-txn-mode-write-with-shared-buffer",
    noEffect: "quorate does not store its data in bbolt",
  },
  SetMemberLocalAddr: {
    help: "connect to peers from the advertised address",
    stage: "ALPHA",
    noEffect: "the routing table selects the source address",
  },
  FastLeaseKeepAlive: {
    help: "renew leases without waiting for pending entries",
    stage: "BETA",
    isOn: true,
    noEffect: "quorate has only one way to renew a lease",
  },
  PriorityRequest: {
    help: "prefer lease revocations under overload",
    stage: "ALPHA",
    noEffect: "quorate does not prioritize requests",
  },
  AllAlpha: { help: "set all alpha gates that are not listed", stage: "ALPHA" },
  AllBeta: { help: "set all beta gates that are not listed", stage: "BETA" },
} satisfies Record<string, FeatureGate>;

export const FEATURE_GATES: Readonly<Record<Feature, FeatureGate>> = GATES;

export const FEATURES = Object.keys(FEATURE_GATES) as readonly Feature[];

export const FEATURE_GATES_FLAG: Flag<Partial<Features>> = {
  ...text(`features to turn on or off: ${FEATURES.join(", ")}`, "", "NAME=BOOL"),
  choices: FEATURES.flatMap((name) => [`${name}=true`, `${name}=false`]),
  fallback: {},
  parse: (list) =>
    Object.fromEntries(
      list
        .split(",")
        .filter((item) => item !== "")
        .map(parseGate),
    ),
  accumulates: true,
};

/** Parses one `NAME=BOOL` item. @throws Error that begins with etcd's message. */
function parseGate(item: string): [name: string, isOn: boolean] {
  const [name = "", value] = item.split(/=(.*)/s, 2).map((part) => part.trim());
  if (value === undefined) throw new Error(`missing bool value for ${name}; write ${name}=true`);
  const isOn = parseGoBool(value);
  if (isOn === undefined) throw new Error(`invalid value of ${name}=${value}, expected true or false`);
  if (!Object.hasOwn(FEATURE_GATES, name))
    throw new Error(`unrecognized feature gate: ${name}; expected one of ${FEATURES.join(", ")}`);
  return [name, isOn];
}

/**
 * Decides for each feature whether it is on. Its former flag counts first, then its own gate, then `AllAlpha` or
 * `AllBeta`, and then its default.
 * @param listed The value of `--feature-gates`.
 */
export function resolveFeatures(listed: Partial<Features>, given: GivenFlags): Features {
  const resolve = (name: Feature): boolean => {
    const { stage, isOn = false, formerFlag = "" } = FEATURE_GATES[name];
    if (given.has(formerFlag)) return given.get(formerFlag) === true;
    return listed[name] ?? listed[stage === "ALPHA" ? "AllAlpha" : "AllBeta"] ?? isOn;
  };
  return Object.fromEntries(FEATURES.map((name) => [name, resolve(name)])) as Features;
}
