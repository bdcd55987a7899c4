/** Opens a member's certificates and keys with the node's own code. */

import type { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import type { NodeConfig, TlsFlags } from "#etcd-core/config/node-config.ts";
import { openAuthTokens } from "#etcd-core/state/auth/auth-tokens.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import { readCertificates } from "#net/pki/key-pair.ts";
import { type ClientTls, NO_TLS } from "#net/pki/tls.ts";
import { warnAboutIgnoredTls } from "#node/member/listeners.ts";
import { hasNoCertificate, openTlsSide } from "#node/member/node-tls.ts";
import type { LaunchSite } from "../files/launch.ts";
import { error, type Finding, requireExpectedError } from "../finding.ts";
import { createWarningLogger, toWarningFinding } from "../node-messages.ts";
import type { InspectedSettings } from "../read-node.ts";

export const TLS_FILES = [
  "certFile",
  "keyFile",
  "clientCertFile",
  "clientKeyFile",
  "trustedCaFile",
  "crlFile",
] as const;

/** A certificate that the member presents. */
export interface OwnCertificate {
  readonly side: "client" | "peer";
  readonly file: string;
  readonly certificate: X509Certificate;
  /** The file's chain and the trusted CAs. Undefined if the member uses the system's trust store. */
  readonly authorities: readonly X509Certificate[] | undefined;
}

export interface OpenedFiles {
  /** The TLS settings that the member connects with. If a side's files are unusable, doctor connects without them. */
  readonly tls: Readonly<Record<"client" | "peer", ClientTls>>;
  readonly certificates: readonly OwnCertificate[];
  readonly findings: readonly Finding[];
}

/** Resolves the member's paths against its working directory. */
export function withResolvedPaths(config: NodeConfig, { resolvePath }: LaunchSite): NodeConfig {
  const translate = <K extends string, T extends Readonly<Record<K, string>>>(
    object: T,
    keys: readonly K[],
  ): T => ({
    ...object,
    ...Object.fromEntries(keys.map((key) => [key, object[key] && resolvePath(object[key])])),
  });
  return {
    ...translate(config, ["dataDir", "walDir"]),
    clientTls: translate(config.clientTls, TLS_FILES),
    peerTls: translate(config.peerTls, TLS_FILES),
    discoveryV3: config.discoveryV3 && translate(config.discoveryV3, ["caFile", "certFile", "keyFile"]),
  };
}

/** The sides whose files the agent writes at each start, so that they need not exist yet. */
interface DerivedSides {
  readonly peer?: boolean;
  readonly client?: boolean;
  readonly deriveTls?: InspectedSettings["deriveTls"];
}

/** Opens the client and the peer TLS files, and reports those that are unusable. */
export async function tryFiles(
  config: NodeConfig,
  site: LaunchSite,
  derived: DerivedSides,
): Promise<OpenedFiles> {
  const findings = [...tryOtherFiles(config, site)];
  const certificates: OwnCertificate[] = [];
  const logger = createWarningLogger((message, fields) => findings.push(toWarningFinding(message, fields)));
  const open = async (side: "client" | "peer", urls: NodeConfig["listenPeerUrls"]): Promise<ClientTls> => {
    const flags: TlsFlags = config[`${side}Tls`];
    warnAboutIgnoredTls(
      side,
      urls,
      { certificate: !hasNoCertificate(flags), clientCertAuth: flags.clientCertAuth },
      logger,
    );
    if (derived[side]) return derived.deriveTls?.(side) ?? openTlsFiles(NO_TLS);
    // Do not open a side with auto TLS, because that would write a certificate.
    if (flags.autoTls && hasNoCertificate(flags)) return openTlsFiles(NO_TLS, true);
    try {
      const { client } = await openTlsSide(side, config, logger);
      const { certFile: file, trustedCaFile } = config[`${side}Tls`];
      const [certificate, ...chain] = file === "" ? [] : readCertificates(file);
      const authorities = trustedCaFile === "" ? undefined : [...chain, ...readCertificates(trustedCaFile)];
      if (certificate !== undefined) certificates.push({ side, file, certificate, authorities });
      return client;
    } catch (failure) {
      findings.push(
        error(
          "certificate_unusable",
          requireExpectedError(failure).message,
          "use a certificate and its matching key, both in PEM format; `quorate pki` creates them",
        ),
      );
      return openTlsFiles(NO_TLS);
    }
  };
  const tls = {
    client: await open("client", config.listenClientUrls),
    peer: await open("peer", config.listenPeerUrls),
  };
  return { tls, certificates, findings };
}

function* tryOtherFiles(
  { logOutputs, enableLogRotation, v3 }: NodeConfig,
  { resolvePath }: LaunchSite,
): Generator<Finding> {
  for (const output of logOutputs.filter(
    (name) => enableLogRotation !== true && name !== "systemd/journal",
  )) {
    const path = output.includes("/") ? resolvePath(output) : undefined;
    if (path !== undefined && !existsSync(dirname(path)))
      yield error(
        "log_file",
        `the directory of --log-outputs ${output} does not exist`,
        `run \`mkdir -p ${quoteForShell(dirname(path))}\``,
      );
  }
  const keyFiles = /(?<=-key=)[^,]+/g;
  try {
    openAuthTokens(
      v3.authToken.replaceAll(keyFiles, (path) => resolvePath(path)),
      v3.authTokenTtlSeconds,
      () => {},
    );
  } catch (failure) {
    yield error("flags_refused", requireExpectedError(failure).message, "correct --auth-token");
  }
}
