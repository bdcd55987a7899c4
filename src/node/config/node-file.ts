/**
 * The configuration file of a node: YAML (which JSON is, too) in etcd's shapes. Its keys are the flags' names with a few
 * exceptions, durations are whole nanoseconds, TLS is nested.
 * Source: etcd `server/embed/config.go` (configYAML, configJSON), facts by trying `etcd --config-file`.
 */
import { messageOf, RefusedError } from "../../lib/errors.ts";
import { type Flag, suggestion } from "../../lib/flags/flags.ts";
import { type Found, flagsOf, type Note } from "../../lib/flags/go-flags.ts";
import type { FileType } from "../../lib/flags/go-values.ts";
import { parseDocument } from "../../lib/flags/yaml.ts";
import { NODE_FLAGS } from "./node-flags.ts";

export interface FileSettings {
  /** By flag name, as if they were flags. */
  readonly found: Found;
  readonly fileOnly: FileOnly;
  readonly notes: readonly Note[];
}

/** Settings for which there is no flag. */
export interface FileOnly {
  /** `client-transport-security: allowed-cn`. */
  readonly clientAllowedCommonNames: readonly string[];
  /** `discovery-config: client: secure: server-name`; empty: not given. */
  readonly discoveryServerName: string;
}

export const NO_FILE: FileOnly = { clientAllowedCommonNames: [], discoveryServerName: "" };

/** What a key stands for: a flag, and its type in the file. */
interface Entry {
  readonly flag: string;
  readonly fileType: FileType;
}

type Section = ReadonlyMap<string, Entry>;

const SECURITY_KEYS: Readonly<Record<string, FileType>> = {
  "cert-file": "string",
  "key-file": "string",
  "client-cert-file": "string",
  "client-key-file": "string",
  "client-cert-auth": "bool",
  "trusted-ca-file": "string",
  "auto-tls": "bool",
  "allowed-cn": "[]string",
  "allowed-hostname": "[]string",
};
/** Where the flag of a nested key is not the key behind `peer-`. */
const CLIENT_FLAGS: Readonly<Record<string, string>> = { "allowed-hostname": "client-cert-allowed-hostname" };
const PEER_FLAGS: Readonly<Record<string, string>> = {
  "allowed-cn": "peer-cert-allowed-cn",
  "allowed-hostname": "peer-cert-allowed-hostname",
};

function securitySection(flagOf: (key: string) => string): Section {
  return new Map(
    Object.entries(SECURITY_KEYS).map(([key, fileType]) => [key, { flag: flagOf(key), fileType }]),
  );
}

const CLIENT_ALLOWED_CN = "allowed-cn";
const SECTIONS: Readonly<Record<string, Section>> = {
  "client-transport-security": securitySection((key) => CLIENT_FLAGS[key] ?? key),
  "peer-transport-security": securitySection((key) => PEER_FLAGS[key] ?? `peer-${key}`),
  "socket-options": new Map<string, Entry>([
    ["reuse-port", { flag: "socket-reuse-port", fileType: "bool" }],
    ["reuse-address", { flag: "socket-reuse-address", fileType: "bool" }],
  ]),
};

/** Below this key, by path: etcd 3.6's `v3discovery.DiscoveryConfig` and `clientv3.ConfigSpec`. */
const DISCOVERY = "discovery-config";
const DISCOVERY_SERVER_NAME = "client.secure.server-name";
const DISCOVERY_KEYS: Section = new Map<string, Entry>([
  ["token", { flag: "discovery-token", fileType: "string" }],
  ["client.endpoints", { flag: "discovery-endpoints", fileType: "[]string" }],
  ["client.dial-timeout", { flag: "discovery-dial-timeout", fileType: "time.Duration" }],
  ["client.request-timeout", { flag: "discovery-request-timeout", fileType: "time.Duration" }],
  ["client.keepalive-time", { flag: "discovery-keepalive-time", fileType: "time.Duration" }],
  ["client.keepalive-timeout", { flag: "discovery-keepalive-timeout", fileType: "time.Duration" }],
  ["client.secure.cert", { flag: "discovery-cert", fileType: "string" }],
  ["client.secure.key", { flag: "discovery-key", fileType: "string" }],
  ["client.secure.cacert", { flag: "discovery-cacert", fileType: "string" }],
  [DISCOVERY_SERVER_NAME, { flag: "", fileType: "string" }],
  ["client.secure.insecure-transport", { flag: "discovery-insecure-transport", fileType: "bool" }],
  [
    "client.secure.insecure-skip-tls-verify",
    { flag: "discovery-insecure-skip-tls-verify", fileType: "bool" },
  ],
  ["client.auth.username", { flag: "discovery-user", fileType: "string" }],
  ["client.auth.password", { flag: "discovery-password", fileType: "string" }],
]);
/** What else has keys below it. */
const DISCOVERY_PARTS: ReadonlySet<string> = new Set(["client", "client.secure", "client.auth"]);

/** Flags that no key sets, though their names suggest one. */
const NO_KEYS: ReadonlySet<string> = new Set([
  ...[...DISCOVERY_KEYS.values()].map(({ flag }) => flag),
  ...Object.values(SECTIONS).flatMap((section) => [...section.values()].map(({ flag }) => flag)),
  "client-crl-file",
  "peer-crl-file",
  "raft-read-timeout",
  "raft-write-timeout",
  "experimental-peer-skip-client-san-verification",
  "experimental-snapshot-catchup-entries",
  "config-file",
  "version",
]);

const FLAGS = flagsOf(NODE_FLAGS);
const ENTRIES: Section = new Map<string, Entry>([
  ...[...FLAGS]
    .filter(([name, flag]) => !NO_KEYS.has(name) && flag.standing !== "old")
    .map(([name, { fileType }]): [string, Entry] => [name, { flag: name, fileType }]),
  [
    "experimental-snapshot-catch-up-entries",
    { flag: "experimental-snapshot-catchup-entries", fileType: "uint64" },
  ],
]);

/** Keys of the file, for docs/flags.md: flag name to key. */
export const FILE_KEYS: ReadonlyMap<string, string> = new Map([
  ...[...ENTRIES].map(([key, { flag }]): [string, string] => [flag, key]),
  ...Object.entries(SECTIONS).flatMap(([section, entries]) =>
    [...entries].map(([key, { flag }]): [string, string] => [flag, `${section}: ${key}`]),
  ),
  ...[...DISCOVERY_KEYS].map(([path, { flag }]): [string, string] => [
    flag,
    `${DISCOVERY}: ${path.replaceAll(".", ": ")}`,
  ]),
]);

/** @throws RefusedError config_file, in etcd's words. */
export function readNodeFile(text: string): FileSettings {
  const top = parse(text);
  const found = new Map<string, unknown>();
  const notes: Note[] = [];
  let fileOnly = NO_FILE;

  const unknown = (key: string, known: Iterable<string>): void => {
    const hint = FILE_KEYS.get(key);
    notes.push({
      level: "warn",
      msg: "unknown key in the configuration file",
      fields: {
        key,
        hint: hint === undefined ? `it changes nothing${suggestion("", key, known)}` : `use ${hint}`,
      },
    });
  };
  const readDiscovery = (above: string, value: unknown): void => {
    for (const [key, inner] of objectOf(above, value)) {
      const path = `${above}.${key}`;
      const below = path.slice(DISCOVERY.length + 1);
      const entry = DISCOVERY_KEYS.get(below);
      if (DISCOVERY_PARTS.has(below) && inner !== null) readDiscovery(path, inner);
      else if (below === DISCOVERY_SERVER_NAME && inner !== null) {
        if (typeof inner !== "string") throw mismatch(path, inner, "string");
        fileOnly = { ...fileOnly, discoveryServerName: inner };
      } else if (entry !== undefined) set(found, path, entry, inner);
      else if (!DISCOVERY_PARTS.has(below)) unknown(path, DISCOVERY_KEYS.keys());
    }
  };
  for (const [key, value] of top) {
    const section = SECTIONS[key];
    const entry = ENTRIES.get(key);
    if (section !== undefined && value !== null) {
      for (const [inner, innerValue] of objectOf(key, value)) {
        const path = `${key}.${inner}`;
        const nested = section.get(inner);
        if (nested === undefined) unknown(path, section.keys());
        else if (nested.flag === CLIENT_ALLOWED_CN)
          fileOnly = {
            ...fileOnly,
            clientAllowedCommonNames: textsOf(path, nested.fileType, innerValue) ?? [],
          };
        else set(found, path, nested, innerValue);
      }
    } else if (key === DISCOVERY && value !== null) readDiscovery(key, value);
    else if (entry !== undefined) set(found, key, entry, value);
    else if (section === undefined && key !== DISCOVERY) unknown(key, ENTRIES.keys());
  }
  return { found, fileOnly, notes };
}

/** Keys in lower case, as Go's JSON takes them in any; of several the last counts. */
function parse(text: string): ReadonlyMap<string, unknown> {
  // etcd's library reads YAML 1.1: `yes` and `on` are booleans. Big integers stay exact until they are checked.
  const document = parseDocument(text, {
    version: "1.1",
    uniqueKeys: false,
    intAsBigInt: true,
    logLevel: "error",
  });
  const [error] = document.errors;
  if (error !== undefined) throw bad(`error converting YAML to JSON: yaml: ${firstLine(error.message)}`);
  const value: unknown = document.toJS({ maxAliasCount: ALIASES_MAX });
  if (value === null || value === undefined) return new Map();
  if (jsonType(value) !== "object")
    throw bad(
      `error unmarshaling JSON: cannot unmarshal ${jsonType(value)} into the configuration; expected KEY: VALUE`,
    );
  return objectOf("the configuration", value);
}

/** Of one anchor; more is an attack, not a configuration. */
const ALIASES_MAX = 100;

function objectOf(key: string, value: unknown): ReadonlyMap<string, unknown> {
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw mismatch(key, value, "object");
  return new Map(Object.entries(value).map(([name, inner]) => [name.toLowerCase(), inner]));
}

function set(found: Map<string, unknown>, key: string, { flag, fileType }: Entry, value: unknown): void {
  const declared = FLAGS.get(flag);
  // Absent is as good as null: the default stays.
  if (declared === undefined || value === null) return;
  switch (fileType) {
    case "bool":
      if (typeof value !== "boolean") throw mismatch(key, value, fileType);
      found.set(flag, value);
      return;
    case "int":
    case "int64":
    case "uint":
    case "uint32":
    case "uint64":
      found.set(
        flag,
        integerOf(key, fileType, value, (digits) => declared.parse(digits)),
      );
      return;
    case "time.Duration":
      found.set(flag, Number(integerOf(key, fileType, value, BigInt)) / NANOSECONDS_IN_MS);
      return;
    case "string":
      if (typeof value !== "string") throw mismatch(key, value, fileType);
      if (value !== "" || isAnyText(declared)) found.set(flag, textOf(key, declared, value));
      return;
    case "[]string": {
      const texts = textsOf(key, fileType, value);
      if (texts !== undefined) found.set(flag, texts);
      return;
    }
  }
}

const NANOSECONDS_IN_MS = 1e6;

function integerOf(
  key: string,
  fileType: FileType,
  value: unknown,
  read: (digits: string) => unknown,
): unknown {
  const whole = typeof value === "bigint" || (typeof value === "number" && Number.isSafeInteger(value));
  if (!whole) throw mismatch(key, value, fileType);
  try {
    return read(String(value));
  } catch (error) {
    throw mismatch(key, value, fileType, error);
  }
}

function textOf(key: string, flag: Flag<unknown>, value: string): unknown {
  try {
    return flag.parse(value);
  } catch (error) {
    const why = messageOf(error);
    if (key === "initial-cluster-state")
      throw bad(`unexpected clusterState ${JSON.stringify(value)}: ${why}`);
    throw bad(`unexpected error setting up ${key}: ${why}`);
  }
}

/** Where not any text is a value, an empty one stands for the default. */
function isAnyText(flag: Flag<unknown>): boolean {
  try {
    return flag.parse("") === "";
  } catch {
    return false;
  }
}

function textsOf(key: string, fileType: FileType, value: unknown): readonly string[] | undefined {
  if (value === null) return undefined;
  if (!Array.isArray(value)) throw mismatch(key, value, fileType);
  return value.map((each: unknown) => {
    if (typeof each !== "string") throw mismatch(key, each, "string");
    return each;
  });
}

/** What is expected, as a person would write it. */
const EXPECTED: Readonly<Record<FileType | "object", string>> = {
  bool: "true or false",
  int: "a whole number",
  int64: "a whole number",
  uint: "a whole number, not negative",
  uint32: "a whole number up to 4294967295, not negative",
  uint64: "a whole number, not negative",
  "time.Duration": "a whole number of nanoseconds, 5s is 5000000000",
  string: "a text; put it in quotes",
  "[]string": "a list of texts, such as [a, b]",
  object: "keys and values below it",
};

function mismatch(key: string, value: unknown, fileType: FileType | "object", cause?: unknown): RefusedError {
  const what =
    jsonType(value) === "number" && fileType !== "string" ? `number ${String(value)}` : jsonType(value);
  return bad(
    `error unmarshaling JSON: while decoding JSON: json: cannot unmarshal ${what} into ${key} of type ${fileType}; ` +
      `expected ${EXPECTED[fileType]}`,
    cause,
  );
}

function jsonType(value: unknown): string {
  if (Array.isArray(value)) return "array";
  if (typeof value === "bigint" || typeof value === "number") return "number";
  return typeof value === "boolean" ? "bool" : typeof value;
}

function firstLine(text: string): string {
  return text.split("\n", 1)[0] ?? "";
}

function bad(message: string, cause?: unknown): RefusedError {
  return new RefusedError("config_file", message, cause === undefined ? {} : { cause });
}
