/**
 * Reads etcd's configuration file, in YAML or JSON. Most keys are flag names, durations are nanoseconds, and TLS
 * settings are nested. Source: etcd `server/embed/config.go` (configYAML, configJSON), and experiments with `etcd
 * --config-file`.
 */

import { must, unreachable } from "#lib/assert.ts";
import { formatProblem, getErrorMessage, RefusedError } from "#lib/errors.ts";
import { type Flag, type FlagTable, text, type ValueType } from "#lib/flags/flags.ts";
import { goList } from "#lib/flags/go-values.ts";
import { type GivenFlags, resolveFlagValues } from "#lib/flags/parse.ts";
import { suggestName } from "#lib/flags/suggest-name.ts";
import type { LogNote } from "./etcd-dialect.ts";
import { parseFirstDocument } from "./load-yaml.ts";
import { NODE_FLAGS } from "./node-flags.ts";

export interface FileSettings {
  readonly given: GivenFlags;
  readonly fileOnly: FileOnly;
  readonly notes: readonly LogNote[];
}

/** Settings that have no flag. */
export interface FileOnly {
  readonly clientAllowedCommonNames: readonly string[];
  /** Empty if it is not set. */
  readonly discoveryServerName: string;
}

/** The file-only settings of a node that has no configuration file. */
export const NO_FILE: FileOnly = { clientAllowedCommonNames: [], discoveryServerName: "" };

const FILE_ONLY = {
  "allowed-cn": goList("allowed common names in client certificates"),
  "discovery-server-name": text("name in the certificate of the v3 discovery service"),
};
const SETTINGS: FlagTable = { ...NODE_FLAGS, ...FILE_ONLY };

/** Maps each key to the name of a setting, or to the keys nested below it. */
interface Section {
  readonly [key: string]: string | Section;
}

/** Maps each key to the flag whose name is `prefix` followed by the key. */
function withPrefix(prefix: string, keys: readonly string[]): Section {
  return Object.fromEntries(keys.map((key) => [key, prefix + key]));
}

const TLS_KEYS = [
  "cert-file",
  "key-file",
  "client-cert-file",
  "client-key-file",
  "client-cert-auth",
  "trusted-ca-file",
  "auto-tls",
];

/** The keys that are nested, or spelt differently from their flags. */
const IRREGULAR_KEYS: Section = {
  "experimental-snapshot-catch-up-entries": "experimental-snapshot-catchup-entries",
  "client-transport-security": {
    ...withPrefix("", [...TLS_KEYS, "allowed-cn"]),
    "allowed-hostname": "client-cert-allowed-hostname",
  },
  "peer-transport-security": {
    ...withPrefix("peer-", TLS_KEYS),
    ...withPrefix("peer-cert-", ["allowed-cn", "allowed-hostname"]),
    "skip-client-san-verification": "peer-skip-client-san-verification",
  },
  "socket-options": withPrefix("socket-", ["reuse-port", "reuse-address"]),
  // Source: etcd 3.6's `v3discovery.DiscoveryConfig` and `clientv3.ConfigSpec`.
  "discovery-config": {
    token: "discovery-token",
    client: {
      endpoints: "discovery-endpoints",
      ...withPrefix("discovery-", ["dial-timeout", "request-timeout", "keepalive-time", "keepalive-timeout"]),
      secure: {
        ...withPrefix("discovery-", ["cert", "key", "cacert", "server-name"]),
        ...withPrefix("discovery-", ["insecure-transport", "insecure-skip-tls-verify"]),
      },
      auth: { username: "discovery-user", password: "discovery-password" },
    },
  },
};

/** The flags that have no top-level key of the same name. */
const NOT_KEYS: ReadonlySet<string> = new Set([
  ...listKeyPaths(IRREGULAR_KEYS).map(([setting]) => setting),
  "client-crl-file",
  "peer-crl-file",
  "raft-read-timeout",
  "raft-write-timeout",
  "experimental-peer-skip-client-san-verification",
  "config-file",
  "version",
]);

const REGULAR_KEYS = Object.keys(NODE_FLAGS).filter(
  (name) => !NOT_KEYS.has(name) && NODE_FLAGS[name]?.support !== "obsolete",
);
const ROOT: Section = { ...withPrefix("", REGULAR_KEYS), ...IRREGULAR_KEYS };

/** Maps a flag's name to its key. A nested key is written `section: key`. */
export const FILE_KEYS: ReadonlyMap<string, string> = new Map(listKeyPaths(ROOT));

function listKeyPaths(section: Section, parent = ""): [setting: string, path: string][] {
  return Object.entries(section).flatMap(([key, target]) =>
    typeof target === "string" ? [[target, parent + key]] : listKeyPaths(target, `${parent}${key}: `),
  );
}

/** Parses the content of a configuration file. @throws RefusedError config_file, with etcd's message. */
export function readNodeFile(content: string): FileSettings {
  const given = new Map<string, unknown>();
  const notes: LogNote[] = [];
  const read = (entries: ReadonlyMap<string, unknown>, section: Section, parent: string): void => {
    for (const [key, value] of entries) {
      const path = parent + key;
      const target = Object.hasOwn(section, key) ? section[key] : undefined;
      if (target === undefined) notes.push(describeUnknownKey(path, section));
      // A null value keeps the default.
      if (target === undefined || value === null) continue;
      if (typeof target === "string") {
        const flag = must(SETTINGS[target], () => `${path} sets --${target}, which is not declared`);
        const converted = convert(path, flag, value);
        if (converted !== undefined) given.set(target, converted);
      } else read(toEntries(path, value), target, `${path}.`);
    }
  };
  read(parseYaml(content), ROOT, "");
  const { allowedCn, discoveryServerName } = resolveFlagValues(FILE_ONLY, given);
  for (const name of Object.keys(FILE_ONLY)) given.delete(name);
  return { given, fileOnly: { clientAllowedCommonNames: allowedCn, discoveryServerName }, notes };
}

function describeUnknownKey(key: string, section: Section): LogNote {
  const correct = FILE_KEYS.get(key);
  const hint =
    correct === undefined
      ? formatProblem({ problem: "the key is ignored", advice: suggestName("", key, Object.keys(section)) })
      : `use ${correct}`;
  return { level: "warn", msg: "unknown key in the configuration file", fields: { key, hint } };
}

/** The most aliases that one anchor may have. The limit exists because nested aliases expand exponentially. */
const ALIASES_MAX = 100;

function parseYaml(content: string): ReadonlyMap<string, unknown> {
  // etcd's library reads YAML 1.1: `yes` and `on` are booleans. Big integers stay exact until they are checked.
  const document = parseFirstDocument(content, {
    version: "1.1",
    uniqueKeys: false,
    intAsBigInt: true,
    logLevel: "error",
  });
  const [error] = document.errors;
  if (error !== undefined)
    throw fileError(`error converting YAML to JSON: yaml: ${error.message.split("\n")[0]}`);
  const value: unknown = document.toJS({ maxAliasCount: ALIASES_MAX });
  if (value === null || value === undefined) return new Map();
  if (getJsonType(value) !== "object")
    throw fileError(
      `error unmarshaling JSON: cannot unmarshal ${getJsonType(value)} into the configuration; expected KEY: VALUE`,
    );
  return toEntries("the configuration", value);
}

/** Lowercases the keys, because Go's JSON decoder ignores their case. The last duplicate wins. */
function toEntries(key: string, value: unknown): ReadonlyMap<string, unknown> {
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw mismatchError(key, value, "object");
  return new Map(Object.entries(value).map(([name, inner]) => [name.toLowerCase(), inner]));
}

/** Converts a YAML value to the flag's type. Returns undefined to keep the default. */
function convert(key: string, flag: Flag<unknown>, value: unknown): unknown {
  const { type } = flag;
  switch (type) {
    case "bool":
      if (typeof value !== "boolean") throw mismatchError(key, value, type);
      return value;
    case "int":
    case "int64":
    case "uint":
    case "uint32":
    case "uint64":
      return convertInteger(key, type, value, flag.parse);
    case "time.Duration":
      return Number(convertInteger(key, type, value, BigInt)) / NANOSECONDS_IN_MS;
    case "string":
      if (typeof value !== "string") throw mismatchError(key, value, type);
      return value !== "" || isFreeText(flag) ? convertText(key, flag, value) : undefined;
    case "[]string":
      // etcd reads this one list as text with commas.
      if (key === "host-whitelist" && typeof value === "string") return convertText(key, flag, value);
      if (!Array.isArray(value)) throw mismatchError(key, value, type);
      for (const item of value) if (typeof item !== "string") throw mismatchError(key, item, "string");
      return value;
    default:
      return unreachable(type);
  }
}

const NANOSECONDS_IN_MS = 1e6;

function convertInteger(
  key: string,
  type: ValueType,
  value: unknown,
  read: (digits: string) => unknown,
): unknown {
  const whole = typeof value === "bigint" || (typeof value === "number" && Number.isSafeInteger(value));
  if (!whole) throw mismatchError(key, value, type);
  try {
    return read(String(value));
  } catch (error) {
    throw mismatchError(key, value, type, error);
  }
}

function convertText(key: string, flag: Flag<unknown>, value: string): unknown {
  try {
    return flag.parse(value);
  } catch (error) {
    const why = getErrorMessage(error);
    if (key === "initial-cluster-state")
      throw fileError(`unexpected clusterState ${JSON.stringify(value)}: ${why}`);
    throw fileError(`unexpected error setting up ${key}: ${why}`);
  }
}

/**
 * Whether the flag takes free text. Only then is an empty string a value: for URLs and choices, it selects the default.
 */
function isFreeText(flag: Flag<unknown>): boolean {
  try {
    return flag.parse("") === "";
  } catch {
    return false;
  }
}

/** Plain descriptions of Go's types, for error messages. */
const EXPECTED: Readonly<Record<ValueType | "object", string>> = {
  bool: "true or false",
  int: "a whole number",
  int64: "a whole number",
  uint: "a non-negative whole number",
  uint32: "a whole number from 0 to 4294967295",
  uint64: "a non-negative whole number",
  "time.Duration": "a whole number of nanoseconds (5s is 5000000000)",
  string: "a string; put the value in quotes",
  "[]string": "a list of strings, such as [a, b]",
  object: "nested keys and values",
};

function mismatchError(
  key: string,
  value: unknown,
  type: ValueType | "object",
  cause?: unknown,
): RefusedError {
  const what =
    getJsonType(value) === "number" && type !== "string" ? `number ${String(value)}` : getJsonType(value);
  return fileError(
    `error unmarshaling JSON: while decoding JSON: json: cannot unmarshal ${what} into ${key} of type ${type}; ` +
      `expected ${EXPECTED[type]}`,
    cause,
  );
}

function getJsonType(value: unknown): string {
  if (Array.isArray(value)) return "array";
  if (typeof value === "bigint" || typeof value === "number") return "number";
  return typeof value === "boolean" ? "bool" : typeof value;
}

function fileError(message: string, cause?: unknown): RefusedError {
  return new RefusedError("config_file", message, cause === undefined ? {} : { cause });
}
