/** The command line that `quorate join` wraps, with the settings from its flags, variables or configuration file. */
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { isMap, parseDocument, stringify } from "yaml";
import { AGENT_FLAG_NAMES, looksLikeJoinUrl } from "#etcd/config/agent-only.ts";
import { ETCD_PREFIX } from "#etcd/config/etcd-dialect.ts";
import type { NodeConfig } from "#etcd/config/node-config.ts";
import { NODE_FLAGS } from "#etcd/config/node-flags.ts";
import { AGENT_VARIABLES, OWN_FLAGS } from "#etcd/config/quorate-variables.ts";
import { readConfigFile, readNodeConfig } from "#etcd/config/read-node-config.ts";
import { assert } from "#lib/assert.ts";
import { EnvironmentError, messageOf, UsageError } from "#lib/errors.ts";
import { type FlagTable, flagsOf, isSwitch, variableName } from "#lib/flags/flags.ts";
import { type Environment, type GivenFlags, QUORATE_DIALECT, readCommandLine } from "#lib/flags/parse.ts";
import { SECRET_VARIABLE } from "#lib/flags/secret-flags.ts";
import { hasJoinSecret } from "#lib/hide-secrets.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { JOIN_FLAGS } from "./join-flags.ts";

export interface Launch {
  /** The program and its arguments. */
  readonly argv: readonly string[];
  readonly environment: Environment;
}

/** The settings that matter for joining or for a proxy. Only etcd checks the others, because they vary by release. */
const READ =
  /^(?:name|(?:data|wal)-dir|initial-cluster|force-new-cluster|proxy|cors|quota-backend-bytes|cipher-suites|tls-m..-version|self-signed-cert-validity|auto-tls|(?:cert|key|trusted-ca)-file|.*-urls|(?:discovery|(?:experimental-)?peer-|client-|proxy-).*)$/;
const DISCOVERY = /^discovery/;
/** A cluster that was adopted may still have the settings that it began with. */
const OTHER_BEGINNINGS = /^(?:initial-cluster$|discovery-(?!fallback|proxy))/;
/** The flags of `quorate join` that may also stand among etcd's settings. */
const AGENT_FLAGS: FlagTable = Object.fromEntries(
  Object.entries(flagsOf(JOIN_FLAGS)).filter(
    ([name]) => AGENT_FLAG_NAMES.includes(name) || name === "discovery-fallback",
  ),
);
/** All flags that a wrapped command may have. */
export const WRAPPED_FLAGS: FlagTable = { ...NODE_FLAGS, ...AGENT_FLAGS };
/** Takes the place of a join URL, which etcd's parser rejects. The parser only needs to know that there is discovery. */
const STAND_IN_URL = "https://discovery.invalid/token";
/** The dialect of etcd's YAML library. */
const YAML = { version: "1.1", uniqueKeys: false, intAsBigInt: true, logLevel: "error" } as const;

/** A flag with its value, or any other single word, whose name is empty. */
interface Argument {
  readonly name: string;
  readonly value: string;
  readonly words: readonly string[];
}

export class EtcdCommand {
  /** Its `discovery` is safe to show, because it has no secret. */
  readonly config: NodeConfig;
  /** The text after the "#" of the discovery URL, unchecked. */
  readonly secret: string | undefined;
  /** The flags of `quorate join` that are among etcd's settings. */
  readonly agentFlags: GivenFlags;
  /** All other settings, as `readNodeConfig` accepts them. `file` is the text of the configuration file. */
  readonly memberSettings: Launch & { readonly file: string | undefined };
  readonly #arguments: readonly Argument[];
  readonly #environment: Environment;
  /** With a configuration file, etcd ignores all flags and variables. */
  readonly #file: ReadonlyMap<string, unknown> | undefined;
  /** Whether `--force-new-cluster` is set beside a join URL. It would remove the other members at every start. */
  readonly #isForced: boolean;

  /** @param discovery Overrides etcd's own setting, unless it is empty. @throws RefusedError */
  constructor({ argv, environment }: Launch, discovery: string, readFile = readConfigFile) {
    this.#arguments = splitArguments(argv);
    const query = this.#arguments.find(({ name }) => name === "help" || name === "version");
    if (query !== undefined)
      throw new UsageError(`etcd would not start with --${query.name}`, {
        advice: "run it without `quorate join`",
      });
    const stray = this.#arguments.find(
      ({ name, words }) => !DISCOVERY.test(name) && words.some(hasJoinSecret),
    );
    if (stray !== undefined)
      throw new UsageError(`etcd would log the secret in ${stray.words.join(" ")}`, {
        advice: "give the join URL to --discovery",
      });
    this.#environment = environment;
    const path = this.#flag("config-file");
    this.#file = path === "" ? undefined : parseFile(path, readFile(path));
    this.agentFlags = this.#readAgentFlags();
    const given = discovery || this.#setting("discovery");
    // Tools that encode URLs turn "#" into "%23", which would be sent to the service as a part of the path.
    const [url = "", ...fragment] = given.split(/#|(?<=[0-9a-f]{48}\/*)%23/);
    this.secret = fragment.join("#") || undefined;
    const isSigned = looksLikeJoinUrl(given);
    const settings = given === "" ? {} : { discovery: isSigned ? STAND_IN_URL : url };
    const ignoresBeginning = discovery !== "" && looksLikeJoinUrl(url);
    const keeps = (name: string): boolean =>
      !Object.hasOwn(AGENT_FLAGS, name) && !(ignoresBeginning && OTHER_BEGINNINGS.test(name));
    this.memberSettings = {
      ...withoutAgentVariables(this.#edit(keeps, settings)),
      file: this.#editFile(keeps, settings),
    };
    const reads = (name: string): boolean =>
      keeps(name) && (READ.test(name) || Object.hasOwn(OWN_FLAGS, name));
    const read = this.#edit((name) => reads(name) && Object.hasOwn(NODE_FLAGS, name), settings);
    const file = this.#editFile(reads, settings);
    const flags = file === undefined ? read.argv : ["--config-file", path];
    const command = readNodeConfig(flags, read.environment, silentLogger, undefined, () => file ?? "");
    assert(command.type === "run", () => "--help and --version are not read");
    this.config = { ...command.config, discovery: url };
    this.#isForced = this.config.forceNewCluster && isSigned;
  }

  /**
   * etcd ignores discovery in a file once it has data. So a file is copied only if it has a secret, which etcd would
   * log, or a setting that the member would reject.
   * @param folder Receives the copy, unless its disk is full, which must not prevent a start.
   */
  forRestart(folder: string): Launch {
    const discovery = this.#editFile((name) => DISCOVERY.test(name), {}) ?? "";
    const hasJoinUrl = hasJoinSecret(discovery) || looksLikeJoinUrl(this.#setting("discovery"));
    if (!this.#isForced && !hasJoinUrl && this.agentFlags.size === 0)
      return withoutAgentVariables(this.#edit(isForMember, {}));
    try {
      return this.withSettings({}, folder);
    } catch {
      return this.withSettings({}, mkdtempSync(resolve(tmpdir(), "quorate-")));
    }
  }

  /** @param folder Receives the changed copy of a configuration file. @throws EnvironmentError */
  withSettings(settings: Readonly<Record<string, string>>, folder: string): Launch {
    const keeps = (name: string): boolean =>
      isForMember(name) && !(this.#isForced && name === "force-new-cluster");
    const file = this.#editFile(keeps, settings);
    if (file === undefined) return withoutAgentVariables(this.#edit(keeps, settings));
    const path = resolve(folder, "etcd-settings.yaml");
    try {
      // The copy from the last start still serves on a full disk.
      if (!existsSync(path) || readFileSync(path, "utf8") !== file)
        writeFileSync(path, file, { mode: 0o600 });
    } catch (cause) {
      throw new EnvironmentError(
        "data_dir",
        `cannot write to data directory: ${messageOf(cause)} (--data-dir)`,
        { cause },
      );
    }
    const { argv, environment } = this.#edit((name) => keeps(name) && name !== "config-file", {});
    return withoutAgentVariables({ argv: [...argv, `--config-file=${path}`], environment });
  }

  #readAgentFlags(): GivenFlags {
    const words = Object.keys(AGENT_FLAGS).flatMap((name) => {
      const value = this.#setting(name);
      return value === "" ? [] : [`--${name}=${value}`];
    });
    return readCommandLine(AGENT_FLAGS, words, QUORATE_DIALECT).given;
  }

  /** Returns the text of a setting from the source that etcd would use, or "". */
  #setting(name: string): string {
    if (this.#file === undefined) return this.#flag(name);
    const value: unknown = this.#file.get(name) ?? "";
    return typeof value === "string" ? value : stringify(value, YAML).trim();
  }

  #flag(name: string): string {
    const given = this.#arguments.findLast((each) => each.name === name);
    return given?.value ?? this.#environment[variableName(name, ETCD_PREFIX)] ?? "";
  }

  /** A setting also removes its flag, because etcd refuses to start with both a flag and its variable. */
  #edit(keeps: (name: string) => boolean, settings: Readonly<Record<string, string>>): Launch {
    const kept = this.#arguments.filter(({ name }) => keeps(name) && !Object.hasOwn(settings, name));
    const variables = Object.entries(this.#environment).filter(([variable]) => keeps(toFlagName(variable)));
    const added = Object.entries(settings).map(
      ([name, value]) => [variableName(name, ETCD_PREFIX), value] as const,
    );
    return {
      argv: kept.flatMap(({ words }) => words),
      environment: Object.fromEntries([...variables, ...added]),
    };
  }

  #editFile(
    keeps: (name: string) => boolean,
    settings: Readonly<Record<string, string>>,
  ): string | undefined {
    if (this.#file === undefined) return undefined;
    return stringify(
      { ...Object.fromEntries([...this.#file].filter(([key]) => keeps(key))), ...settings },
      YAML,
    );
  }
}

function isForMember(name: string): boolean {
  return !DISCOVERY.test(name) && !Object.hasOwn(AGENT_FLAGS, name);
}

function withoutAgentVariables({ argv, environment }: Launch): Launch {
  const kept = Object.entries(environment).filter(
    ([name, value = ""]) => name !== SECRET_VARIABLE && !AGENT_VARIABLES.has(name) && !hasJoinSecret(value),
  );
  return { argv, environment: Object.fromEntries(kept) };
}

/** Maps `ETCD_DATA_DIR` to `data-dir`, and other programs' variables to an empty name. */
function toFlagName(variable: string): string {
  return variable.startsWith(ETCD_PREFIX)
    ? variable.slice(ETCD_PREFIX.length).toLowerCase().replaceAll("_", "-")
    : "";
}

/** The value of an unknown flag becomes a word of its own, which is passed on as well. */
function splitArguments(argv: readonly string[]): readonly Argument[] {
  const unread = [...argv];
  const all: Argument[] = [];
  for (let word = unread.shift(); word !== undefined; word = unread.shift()) {
    const [, name = "", inline] = /^--?([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
    const flag = Object.hasOwn(WRAPPED_FLAGS, name) ? WRAPPED_FLAGS[name] : undefined;
    const next = unread.splice(0, flag === undefined || isSwitch(flag) || inline !== undefined ? 0 : 1);
    const implied = flag !== undefined && isSwitch(flag) ? "true" : "";
    all.push({ name, value: inline ?? next[0] ?? implied, words: [word, ...next] });
  }
  return all;
}

function parseFile(path: string, text: string): ReadonlyMap<string, unknown> {
  const document = parseDocument(text, YAML);
  const problem =
    document.errors[0]?.message.split("\n")[0] ?? (isMap(document.contents) ? "" : "expected KEY: VALUE");
  if (problem !== "") throw new UsageError(`cannot read etcd's configuration file ${path}: ${problem}`);
  // Go ignores the case of keys.
  return new Map(Object.entries(document.toJS() as object).map(([key, value]) => [key.toLowerCase(), value]));
}
