/** The command line that `quorate join` wraps, with the settings from its flags, variables or configuration file. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import type { JoinUrlFlags } from "#discovery-api/client/signed/find-join-url.ts";
import { isSigned, requireJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { containsSecret } from "#discovery-api/signed/secret-checksum.ts";
import { JOIN_URL_VARIABLE, SECRET_VARIABLES } from "#discovery-api/signed/secret-flags.ts";
import { AGENT_FLAG_NAMES } from "#etcd-core/config/agent-only.ts";
import { ETCD_PREFIX } from "#etcd-core/config/etcd-dialect.ts";
import { loadYaml, parseFirstDocument } from "#etcd-core/config/load-yaml.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { FILE_KEYS } from "#etcd-core/config/node-file.ts";
import { NODE_FLAGS } from "#etcd-core/config/node-flags.ts";
import { AGENT_VARIABLES, OWN_FLAGS } from "#etcd-core/config/quorate-variables.ts";
import { readConfigFile, readNodeConfig } from "#etcd-core/config/read-node-config.ts";
import { assert } from "#lib/assert.ts";
import { catchRejection, EnvironmentError, getErrorMessage, RefusedError, UsageError } from "#lib/errors.ts";
import { type FlagTable, isSwitch, mergeFlagGroups, toVariableName } from "#lib/flags/flags.ts";
import { type Environment, type GivenFlags, QUORATE_DIALECT, readCommandLine } from "#lib/flags/parse.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { chooseDiscovery, type DiscoveryChoice } from "./choose-discovery.ts";
import { JOIN_FLAGS } from "./join-flags.ts";

export interface MemberLaunch {
  /** The program and its arguments. */
  readonly argv: readonly string[];
  readonly environment: Environment;
}

/** Settings that the agent adds to the operator's, by flag name. */
export type SuppliedSettings = Readonly<Record<string, string | boolean | number>>;

/** The setting with which a member never raises the NOSPACE alarm. */
export const NO_QUOTA: SuppliedSettings = { "quota-backend-bytes": -1 };

/**
 * The settings that the agent reads, because they matter for joining or for a proxy. It leaves the others for etcd to
 * check, because they vary by release.
 */
const AGENT_READ_SETTINGS =
  /^(?:name|(?:data|wal)-dir|initial-cluster|force-new-cluster|proxy|cors|host-whitelist|quota-backend-bytes|auto-compaction-.*|cipher-suites|tls-m..-version|self-signed-cert-validity|auto-tls|(?:cert|key|trusted-ca)-file|.*-urls|(?:discovery|(?:experimental-)?peer-|client-|proxy-).*)$/;
/** With a join URL, the agent chooses these itself. Otherwise it needs them to see which cluster the member would found. */
const FOUNDING_SETTINGS = /^initial-cluster-(?:state|token)$/;
const SPACE_SETTINGS = /^(?:quota-backend-bytes|auto-compaction-.*)$/;
const DISCOVERY = /^discovery/;
const DISCOVERY_KINDS = ["discovery", "discovery-srv", "discovery-token"];
/**
 * Other ways to bootstrap. A join URL overrides them, because an adopted cluster may still have its original settings.
 */
const OTHER_BOOTSTRAP_SETTINGS = /^(?:initial-cluster$|discovery-(?!fallback|proxy))/;
/** The flags of `quorate join` that may also appear among etcd's settings. */
const AGENT_FLAGS: FlagTable = Object.fromEntries(
  Object.entries(mergeFlagGroups(JOIN_FLAGS)).filter(
    ([name]) =>
      AGENT_FLAG_NAMES.includes(name) || name === "discovery-fallback" || name === "proxy-lend-cert",
  ),
);
/** All flags that a wrapped command may have. */
export const WRAPPED_FLAGS: FlagTable = { ...NODE_FLAGS, ...AGENT_FLAGS };
/**
 * A placeholder for a join URL, which etcd's parser would reject. The parser only needs to know that there is
 * discovery.
 */
const PLACEHOLDER_URL = "https://discovery.invalid/token";
/** The agent's variables for its backups and for its login to etcd. A member needs neither. */
const AGENT_CREDENTIALS = /^(?:AWS_|RCLONE_|ETCDCTL_(?:USER|PASSWORD)$)/;
/** Options that make our YAML library parse like etcd's. */
const YAML = { version: "1.1", uniqueKeys: false, intAsBigInt: true, logLevel: "error" } as const;

/** The flags of `quorate join` that name the cluster's token. */
type UrlFlags = JoinUrlFlags & { readonly discovery?: string };

/** A flag with its value, or any other single word. Such a word has an empty name. */
interface Argument {
  readonly name: string;
  readonly value: string;
  readonly words: readonly string[];
}

export class EtcdCommand {
  /**
   * The parsed settings. `config.discovery` is safe to show: for a join URL it is the token's page, or empty if the URL
   * is damaged or in a file.
   */
  readonly config: NodeConfig;
  /** With a join URL, the error in the quota or the compaction. `config` then has the defaults of both. */
  readonly spaceError: RefusedError | undefined;
  readonly discovery: DiscoveryChoice;
  /** The flags of `quorate join` that are among etcd's settings. */
  readonly agentFlags: GivenFlags;
  /** All other settings, as `readNodeConfig` accepts them. `file` is the text of the configuration file. */
  readonly memberSettings: MemberLaunch & { readonly file: string | undefined };
  readonly #arguments: readonly Argument[];
  readonly #environment: Environment;
  /** With a configuration file, etcd ignores all flags and variables. */
  readonly #file: EtcdFile | undefined;
  readonly #supplied: SuppliedSettings;
  readonly #rebuild: (supplied: SuppliedSettings) => EtcdCommand;
  /**
   * Whether `--force-new-cluster` is set together with a join URL. We then drop the flag, because it would remove the
   * other members at every start.
   */
  readonly #isForced: boolean;
  #temporaryFolder: string | undefined;

  /**
   * Parses the command.
   * @param own The flags of `quorate join`, which override etcd's settings.
   * @throws RefusedError
   */
  constructor(
    { argv, environment }: MemberLaunch,
    own: UrlFlags,
    readFile = readConfigFile,
    supplied: SuppliedSettings = {},
  ) {
    this.#arguments = splitArguments(argv).filter(({ name }) => !Object.hasOwn(supplied, name));
    const query = this.#arguments.find(({ name }) => name === "help" || name === "version");
    if (query !== undefined)
      throw new UsageError(`etcd would not start with --${query.name}`, {
        advice: "run it without `quorate join`",
      });
    this.#environment = environment;
    const path = this.#readFlag("config-file");
    const fileText = path === "" ? "" : readFile(path);
    if (path === "") this.#environment = { ...environment, ...toVariables(supplied) };
    else this.#file = addFileSettings(parseFile(path, fileText), supplied);
    this.#supplied = supplied;
    this.#rebuild = (more) => new EtcdCommand({ argv, environment }, own, () => fileText, more);
    this.#assertNoStraySecret();
    this.agentFlags = this.#readAgentFlags();
    this.discovery = this.#chooseDiscovery(own);
    const { text = "", hasJoinUrl, source } = this.discovery;
    const url = hasJoinUrl ? findPageUrl(text) : text;
    const settings = hasJoinUrl || text !== "" ? { discovery: hasJoinUrl ? PLACEHOLDER_URL : text } : {};
    const ignoresOtherBootstrap = hasJoinUrl && source !== "etcd";
    const keeps = (name: string): boolean =>
      !Object.hasOwn(AGENT_FLAGS, name) && !(ignoresOtherBootstrap && OTHER_BOOTSTRAP_SETTINGS.test(name));
    this.memberSettings = {
      ...withoutAgentVariables(this.#edit(keeps, settings)),
      file: this.#editFile(keeps, settings),
    };
    const reads = (name: string): boolean =>
      keeps(name) &&
      (AGENT_READ_SETTINGS.test(name) ||
        Object.hasOwn(OWN_FLAGS, name) ||
        (!hasJoinUrl && FOUNDING_SETTINGS.test(name)));
    const parsed = catchRejection(() => this.#parse(reads, settings));
    if (parsed instanceof RefusedError && !hasJoinUrl) throw parsed;
    this.spaceError = parsed instanceof RefusedError ? parsed : undefined;
    const readsOthers = (name: string): boolean => reads(name) && !SPACE_SETTINGS.test(name);
    const config = parsed instanceof RefusedError ? this.#parse(readsOthers, settings) : parsed;
    this.config = { ...config, discovery: url };
    this.#isForced = this.config.forceNewCluster && hasJoinUrl;
  }

  /**
   * Whether a certificate file or automatic TLS is set.
   * @param prefix `peer-` for the peer port, or empty for the client port.
   */
  hasCertificate(prefix: string): boolean {
    const isAutomatic = /^(?:1|t|true)$/i.test(this.readSetting(`${prefix}auto-tls`));
    return isAutomatic || this.readSetting(`${prefix}cert-file`) !== "";
  }

  /** Returns the command with `settings` added, except those that are empty or that the operator has already set. */
  supply(settings: SuppliedSettings): EtcdCommand {
    const missing = Object.entries(settings).filter(
      ([name, value]) => value !== "" && this.readSetting(name) === "",
    );
    return missing.length === 0 ? this : this.#rebuild({ ...this.#supplied, ...Object.fromEntries(missing) });
  }

  /**
   * Returns the command line for a member that has data. Such a member ignores any discovery settings in its
   * configuration file, so the file can usually be used as it is. It is only copied if it holds the secret, which etcd
   * would log, if it has a setting that the member must not get, or if the agent has supplied settings.
   * @param folder Receives the copy. If its disk is full, the copy goes to a temporary folder, so that the member still
   * starts.
   */
  toRestartLaunch(folder: string, settings: SuppliedSettings = {}): MemberLaunch {
    const hasJoinUrl = isSigned(this.readSetting("discovery"));
    const isComplete = Object.keys({ ...this.#supplied, ...settings }).length === 0;
    if (isComplete && !this.#isForced && !hasJoinUrl && this.agentFlags.size === 0)
      return withoutAgentVariables(this.#edit(isForMember, {}));
    try {
      return this.withSettings(settings, folder);
    } catch (error) {
      const previous = this.#temporaryFolder;
      try {
        // Never use a name twice. Once the system has cleaned up the folder, any user can create it.
        this.#temporaryFolder = mkdtempSync(resolve(tmpdir(), "quorate-"));
        if (previous !== undefined) rmSync(previous, { recursive: true, force: true });
      } catch {
        throw error;
      }
      return this.withSettings(settings, this.#temporaryFolder);
    }
  }

  /**
   * Returns the member's command line with `settings` added.
   * @param folder Receives the changed copy of a configuration file.
   * @throws EnvironmentError
   */
  withSettings(settings: SuppliedSettings, folder: string): MemberLaunch {
    const keeps = (name: string): boolean =>
      isForMember(name) && !(this.#isForced && name === "force-new-cluster");
    const file = this.#editFile(keeps, settings);
    if (file === undefined) return withoutAgentVariables(this.#edit(keeps, settings));
    const path = resolve(folder, "etcd-settings.yaml");
    try {
      // Skip the write if the last start's copy is unchanged, so that this also works on a full disk.
      if (!existsSync(path) || readFileSync(path, "utf8") !== file)
        writeFileSync(path, file, { mode: 0o600 });
    } catch (cause) {
      throw new EnvironmentError(
        "data_dir",
        `cannot write to data directory: ${getErrorMessage(cause)} (--data-dir)`,
        { cause },
      );
    }
    const { argv, environment } = this.#edit((name) => keeps(name) && name !== "config-file", {});
    return withoutAgentVariables({ argv: [...argv, `--config-file=${path}`], environment });
  }

  /**
   * Parses the settings that `reads` selects. The parser rejects https without a certificate, but with a join URL the
   * agent may still supply one, so we pretend that automatic TLS is on. If no certificate is supplied in the end, the
   * member's trial start reports that.
   */
  #parse(reads: (name: string) => boolean, given: SuppliedSettings): NodeConfig {
    const lacksCertificate = (prefix: string): boolean =>
      this.discovery.hasJoinUrl && !this.hasCertificate(prefix);
    const settings = {
      ...given,
      ...(lacksCertificate("") && { "auto-tls": true }),
      ...(lacksCertificate("peer-") && { "peer-auto-tls": true }),
    };
    const { argv, environment } = this.#edit(
      (name) => reads(name) && Object.hasOwn(NODE_FLAGS, name),
      settings,
    );
    const file = this.#editFile(reads, settings);
    const flags = file === undefined ? argv : ["--config-file", this.#readFlag("config-file")];
    // etcd's rules apply to a node too, because the agent binds and dials the hosts of the listen URLs itself.
    const command = readNodeConfig(flags, environment, silentLogger, undefined, () => file ?? "", "etcd");
    assert(command.type === "run", () => "--help and --version are not read");
    const { clientTls, peerTls } = command.config;
    return {
      ...command.config,
      clientTls: { ...clientTls, autoTls: clientTls.autoTls && !lacksCertificate("") },
      peerTls: { ...peerTls, autoTls: peerTls.autoTls && !lacksCertificate("peer-") },
    };
  }

  #chooseDiscovery({ joinUrl = "", discovery = "", secretFile }: UrlFlags): DiscoveryChoice {
    const isWritten = (name: string): boolean =>
      this.#file !== undefined || this.#arguments.some((each) => each.name === name);
    return chooseDiscovery({
      joinUrl,
      discovery,
      secretFile: secretFile || this.readSetting("secret-file"),
      variable: this.#environment[JOIN_URL_VARIABLE] ?? "",
      etcd: this.readSetting("discovery"),
      isEtcdExplicit: DISCOVERY_KINDS.some((name) => isWritten(name) && this.readSetting(name) !== ""),
    });
  }

  /**
   * Throws if the secret is in any other setting, because etcd logs its settings, and sends some of them to the service
   * or to a name server.
   */
  #assertNoStraySecret(): void {
    const names = [...(this.#file?.keys() ?? Object.keys(WRAPPED_FLAGS))];
    const settings = names.map((name) => ({ name, words: [this.readSetting(name)] }));
    const stray = [...this.#arguments, ...settings].find(
      ({ name, words }) => name !== "discovery" && name !== "secret-file" && words.some(containsSecret),
    );
    if (stray === undefined) return;
    const place = stray.name === "" || containsSecret(stray.name) ? "its arguments" : `--${stray.name}`;
    throw new UsageError(`etcd would log the join URL's secret, which is in ${place}`, {
      advice: `remove it there, and set ${JOIN_URL_VARIABLE}`,
    });
  }

  #readAgentFlags(): GivenFlags {
    const words = Object.keys(AGENT_FLAGS).flatMap((name) => {
      const value = this.readSetting(name);
      return value === "" ? [] : [`--${name}=${value}`];
    });
    return readCommandLine(AGENT_FLAGS, words, QUORATE_DIALECT).given;
  }

  /** Returns the text of a setting from the source that etcd would use, or "". */
  readSetting(name: string): string {
    if (this.#file === undefined) return this.#readFlag(name);
    const value: unknown = getFileSetting(this.#file, name) ?? "";
    return typeof value === "string" ? value : loadYaml().stringify(value, YAML).trim();
  }

  #readFlag(name: string): string {
    const given = this.#arguments.findLast((each) => each.name === name);
    return given?.value ?? this.#environment[toVariableName(name, ETCD_PREFIX)] ?? "";
  }

  /**
   * Keeps the arguments and variables that `keeps` selects, and adds `settings` as variables. It removes their flags,
   * because etcd does not start if both a flag and its variable are set.
   */
  #edit(keeps: (name: string) => boolean, settings: SuppliedSettings): MemberLaunch {
    const kept = this.#arguments.filter(({ name }) => keeps(name) && !Object.hasOwn(settings, name));
    const variables = Object.entries(this.#environment).filter(([variable]) => keeps(toFlagName(variable)));
    return {
      argv: kept.flatMap(({ words }) => words),
      environment: { ...Object.fromEntries(variables), ...toVariables(settings) },
    };
  }

  #editFile(keeps: (name: string) => boolean, settings: SuppliedSettings): string | undefined {
    if (this.#file === undefined) return undefined;
    const kept = new Map([...this.#file].filter(([key]) => keeps(key)));
    return loadYaml().stringify(Object.fromEntries(addFileSettings(kept, settings)), YAML);
  }
}

function findPageUrl(joinUrl: string): string {
  try {
    return requireJoinUrl(joinUrl).url;
  } catch {
    // A member with data starts even with a damaged join URL. `readTokenKey` reports the damage once the key is needed.
    return "";
  }
}

function isForMember(name: string): boolean {
  return !DISCOVERY.test(name) && !Object.hasOwn(AGENT_FLAGS, name);
}

function withoutAgentVariables({ argv, environment }: MemberLaunch): MemberLaunch {
  const kept = Object.entries(environment).filter(
    ([name, value = ""]) =>
      !SECRET_VARIABLES.has(name) &&
      !AGENT_VARIABLES.has(name) &&
      !AGENT_CREDENTIALS.test(name) &&
      !containsSecret(value),
  );
  return { argv, environment: Object.fromEntries(kept) };
}

function toVariables(settings: SuppliedSettings): Environment {
  return Object.fromEntries(
    Object.entries(settings).map(([name, value]) => [toVariableName(name, ETCD_PREFIX), String(value)]),
  );
}

/** Maps `ETCD_DATA_DIR` to `data-dir`, and other programs' variables to an empty name. */
function toFlagName(variable: string): string {
  return variable.startsWith(ETCD_PREFIX)
    ? variable.slice(ETCD_PREFIX.length).toLowerCase().replaceAll("_", "-")
    : "";
}

/**
 * Groups the words into flags with their values. The value of an unknown flag becomes an argument of its own, and is
 * passed on as well.
 */
function splitArguments(argv: readonly string[]): readonly Argument[] {
  const unread = [...argv];
  const all: Argument[] = [];
  for (let word = unread.shift(); word !== undefined; word = unread.shift()) {
    const [, name = "", inline] = /^--?([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
    const flag = Object.hasOwn(WRAPPED_FLAGS, name) ? WRAPPED_FLAGS[name] : undefined;
    const next = unread.splice(0, flag === undefined || isSwitch(flag) || inline !== undefined ? 0 : 1);
    const isOn = flag === undefined ? name === "next-cluster-version-compatible" : isSwitch(flag);
    const implied = isOn ? "true" : "";
    all.push({ name, value: inline ?? next[0] ?? implied, words: [word, ...next] });
  }
  return all;
}

function parseFile(path: string, text: string): EtcdFile {
  const { isMap } = loadYaml();
  const document = parseFirstDocument(text, YAML);
  const problem =
    document.errors[0]?.message.split("\n")[0] ?? (isMap(document.contents) ? "" : "expected KEY: VALUE");
  if (problem !== "") throw new UsageError(`cannot read etcd's configuration file ${path}: ${problem}`);
  return toSection(document.toJS());
}

/** The top-level keys, in lower case. */
type EtcdFile = ReadonlyMap<string, unknown>;

function getFileSetting(file: EtcdFile, name: string): unknown {
  const [outer, inner] = toKeys(name);
  return inner === undefined ? file.get(outer) : toSection(file.get(outer)).get(inner);
}

function addFileSettings(file: EtcdFile, settings: Readonly<Record<string, unknown>>): EtcdFile {
  const changed = new Map(file);
  for (const [name, value] of Object.entries(settings)) {
    const [outer, inner] = toKeys(name);
    if (inner === undefined) changed.set(outer, value);
    else changed.set(outer, Object.fromEntries([...toSection(changed.get(outer)), [inner, value]]));
  }
  return changed;
}

/** Turns a YAML mapping into a map with lower-case keys, because Go ignores their case. */
function toSection(value: unknown): EtcdFile {
  return new Map(Object.entries(value ?? {}).map(([key, inner]) => [key.toLowerCase(), inner]));
}

/**
 * Maps a flag name to its key in the file. Only the TLS sections matter here, because the agent removes the discovery
 * section as a whole.
 */
function toKeys(name: string): readonly [outer: string, inner: string | undefined] {
  const [, outer = name, inner] = /^(\w+-transport-security): (.+)/.exec(FILE_KEYS.get(name) ?? "") ?? [];
  return [outer, inner];
}
