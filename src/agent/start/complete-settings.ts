/** Completes the settings of a machine with a join URL, before anything else uses them. */

import { globSync } from "node:fs";
import { hostname } from "node:os";
import { join, resolve } from "node:path";
import type { Logger } from "pino";
import { readSecretFile } from "#discovery-api/client/signed/read-secret-file.ts";
import type { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { getAgentFolder } from "#etcd-core/data-dir/data-paths.ts";
import { hasCode, isExpectedError, RefusedError, UsageError } from "#lib/errors.ts";
import { readPortRecord } from "../api/port-record.ts";
import { describeData } from "../member/data/read-data.ts";
import { readStateFile } from "../member/data/state-file.ts";
import type { AgentSettings } from "../member/settings/agent-settings.ts";
import {
  applyDefaults,
  findGivenHost,
  listPeerUrls,
  wantsDefaults,
} from "../member/settings/default-settings.ts";
import { findAddress, type StartContext } from "../member/settings/find-address.ts";
import { type PreviousRun, readPreviousRun } from "../member/settings/previous-run.ts";
import type { JoinCommand } from "../member/settings/read-join-command.ts";
import { DryRunFiles } from "../tls/certificate-files.ts";
import { CertificateKeeper } from "../tls/certificate-keeper.ts";
import { withOwnCredentials } from "../tls/own-credentials.ts";
import { findTokenKey, readTokenKey, tryQueryService } from "../token/open-token.ts";

export interface CompletedSettings {
  readonly command: JoinCommand;
  /** The chosen settings, to show to the operator. Undefined if etcd's settings stay as they are. */
  readonly chosen: Readonly<Record<string, string>> | undefined;
  /**
   * Creates the files that the command names, and keeps them current until the signal aborts. A real start must hold the
   * agent's lock. A dry run's files are temporary, and the abort removes them. @throws RefusedError, EnvironmentError
   */
  readonly issue: () => Promise<void>;
}

/**
 * Chooses the name, the address and the other defaults. It writes nothing to the data directory.
 * @throws UsageError, EnvironmentError, or the signal's reason.
 */
export async function completeSettings(
  given: JoinCommand,
  context: StartContext,
): Promise<CompletedSettings> {
  const { etcd, settings } = given;
  if (!wantsDefaults(etcd)) return keepSettings(given, "etcd's settings have their own peer URLs");
  const { dataDir } = settings.member;
  const previousRun = readPreviousRun(settings.member);
  if (previousRun.isPlain && listPeerUrls(etcd).length === 0) {
    const reason = `the member in ${dataDir} has run without TLS so far`;
    context.logger.warn({ reason }, "keeping etcd's own defaults, which are unencrypted");
    return keepSettings(given, reason);
  }
  const { chosen, reason, warning } = await locate(given, previousRun, context);
  if (warning !== undefined)
    context.logger.warn(
      { reason: warning },
      "check this machine's address, and set --address if it is wrong",
    );
  const { address, device } = chosen;
  const name = etcd.readSetting("name") || previousRun.name || hostname();
  const key = findTokenKey(settings.token);
  warnOfMistakes(given, previousRun, key, context.logger);

  const folder = join(getAgentFolder(dataDir), "tls");
  // With a damaged join URL, a dry run uses the last start's files, as the start would.
  const temporary = context.isDry && key !== undefined ? new DryRunFiles(key, context.signal) : undefined;
  const command = withOwnCredentials(
    applyDefaults(given, { name, address, tlsFolder: temporary?.folder ?? folder }),
  );
  checkExtraHosts(command.settings);
  warnOfRequiredCertificates(command.settings, context.logger);
  const record = { token: "", domains: {}, ...previousRun.record, name, address, device };
  return {
    command,
    chosen: { name, address: `${address}, because ${reason}`, ...describeSettings(command, folder) },
    async issue() {
      if (context.isDry) await temporary?.write(command.settings.member);
      else await new CertificateKeeper(command.settings, folder, record, context).start(previousRun.hasData);
    },
  };
}

function keepSettings(command: JoinCommand, reason: string): CompletedSettings {
  if (command.address !== "")
    throw new UsageError(`--address would have no effect, because ${reason}`, {
      advice: "remove --address (QUORATE_ADDRESS), and put the address in etcd's URLs",
    });
  checkExtraHosts(command.settings);
  return { command: withOwnCredentials(command), chosen: undefined, issue: () => Promise.resolve() };
}

function checkExtraHosts({ extraHosts, member }: AgentSettings): void {
  if (extraHosts.length > 0 && !member.derivedTls.client)
    throw new UsageError(
      "--tls-san would have no effect, because quorate does not issue this member's certificate",
      {
        advice: "remove --tls-san (QUORATE_TLS_SAN), and put the names in your own certificate",
      },
    );
}

async function locate(
  { etcd, settings, address: wanted }: JoinCommand,
  previousRun: PreviousRun,
  context: StartContext,
): ReturnType<typeof findAddress> {
  const address = findGivenHost(etcd);
  if (wanted === "" && address !== undefined)
    return { type: "use", chosen: { address, device: "" }, reason: "it is in the peer URL" };
  const readPeerUrls = async (): Promise<readonly string[] | undefined> =>
    previousRun.hasData
      ? listStoredPeers(settings)
      : tryQueryService(settings.token, context.signal, readReportedPeers);
  return findAddress({ wanted, last: previousRun.address, readPeerUrls }, context);
}

function listStoredPeers({ member }: AgentSettings): readonly string[] {
  try {
    const { members = [], memberId } = describeData(member) ?? {};
    return members.filter(({ id }) => id !== memberId).flatMap(({ peerUrls }) => peerUrls);
  } catch (error) {
    // The supervisor reports data that cannot be read.
    if (isExpectedError(error)) return [];
    throw error;
  }
}

async function readReportedPeers(token: SignedToken): Promise<readonly string[]> {
  try {
    const { report, registrations } = await token.read();
    return (report?.members ?? registrations).flatMap(({ peerUrls }) => peerUrls);
  } catch (error) {
    // Waiting would not help, and the supervisor explains an unknown or deleted token.
    if (error instanceof RefusedError) return [];
    throw error;
  }
}

/**
 * Warns if the secret has changed, or if there is data under another name. Either mistake would otherwise only show as
 * a member that never manages to join.
 */
function warnOfMistakes(
  { etcd }: JoinCommand,
  previousRun: PreviousRun,
  key: TokenKey | undefined,
  logger: Logger,
): void {
  const lastToken = previousRun.hasData ? previousRun.record?.token : undefined;
  // Accept the previous token too: a machine that ran with two secrets may go back to the older one.
  const lastTokens = [lastToken, ...Object.keys(previousRun.record?.domains ?? {})];
  if (key !== undefined && lastToken !== undefined && !key.matchesAny(lastTokens))
    logger.warn(
      "this member last ran with another secret, so the members that still use that secret will reject it; " +
        "check the join URL, or put the old one in QUORATE_PREVIOUS_JOIN_URL if you are replacing the secret",
    );
  const others = previousRun.hasData || etcd.readSetting("data-dir") !== "" ? [] : globSync("*.etcd/member");
  if (others.length > 0)
    logger.warn(
      { found: others.map((path) => resolve(path, "..")) },
      "starting without data, although there is data under another name; to use it, set --data-dir",
    );
}

/** Warns if the operator has turned off client certificates, because etcd demands them whenever it has a CA file. */
function warnOfRequiredCertificates({ member }: AgentSettings, logger: Logger): void {
  if (member.derivedTls.client && !member.clientTls.clientCertAuth)
    logger.warn(
      "clients still need a certificate although --client-cert-auth is false, which only stops etcd from taking the user from it; " +
        "remove the setting, and see `quorate docs bootstrap/clients clients-without-a-certificate`",
    );
  if (member.derivedTls.peer && !member.peerTls.clientCertAuth)
    logger.warn(
      "peers still need a certificate although --peer-client-cert-auth is false; remove the setting",
    );
}

function describeSettings(
  { etcd, settings: { member } }: JoinCommand,
  folder: string,
): Record<string, string> {
  const describeTls = (isDerived: boolean): string =>
    isDerived ? `mutual, with certificates in ${folder}` : "as in etcd's settings";
  return {
    "data-dir": resolve(member.dataDir),
    "peer-urls": member.advertisePeerUrls.join(","),
    "client-urls": member.advertiseClientUrls.join(","),
    "listen-urls": [...member.listenPeerUrls, ...member.listenClientUrls].map(({ text }) => text).join(","),
    "peer-tls": describeTls(member.derivedTls.peer),
    "client-tls": describeTls(member.derivedTls.client),
    "auto-compaction-retention": etcd.readSetting("auto-compaction-retention") || "0",
  };
}

/**
 * Reads the join URL once and stores it in the settings, so that editing its file for the next start does not change a
 * running agent's key. If the URL is damaged, it names no token, so the machine stays with the token that it remembers
 * and keeps all its state.
 * @throws EnvironmentError data_dir
 */
export function pinToken(settings: AgentSettings): AgentSettings {
  const { token, member } = settings;
  try {
    const read = { ...token, joinUrl: token.joinUrl ?? readSecretFile(token.secretFile) };
    const key = readTokenKey(read);
    return { ...settings, token: { ...read, name: key.token, previousName: key.previous?.token } };
  } catch (error) {
    if (!hasCode(error, "bad_secret")) throw error;
    const state = readStateFile(member.dataDir);
    const last = state.token === undefined ? readPortRecord(member.dataDir) : state;
    // Keep the previous token too. The member runs with the certificates from its last start, which may still trust the
    // previous secret.
    return { ...settings, token: { ...token, name: last?.token ?? "", previousName: last?.previousToken } };
  }
}
