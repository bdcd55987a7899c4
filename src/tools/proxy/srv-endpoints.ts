/**
 * Finds the members' client addresses in DNS and validates them. Source: etcd `server/etcdmain/util.go`
 * (discoverEndpoints), `client/pkg/transport/tls.go` (ValidateSecureEndpoints).
 */

import { type SrvRecord } from "node:dns";
import { toError } from "#lib/errors.ts";
import type { Logger } from "#lib/log/logger.ts";
import { type ClientService, clientServices } from "#wire/client/client-services.ts";
import { dial } from "#wire/client/dial.ts";
import type { DialTarget } from "#wire/client/dial-target.ts";
import { acceptingName, openClientTls } from "#wire/pki/client-tls.ts";
import type { ClientTls } from "#wire/pki/tls.ts";
import { tlsErrorText } from "#wire/pki/tls-error.ts";
import type { SrvOptions } from "./gateway-flags.ts";

export type SrvEndpoint = ClientService;

const DIAL_MS = 5000;
const HANDSHAKE_MS = 10_000;

/**
 * @returns an empty list if no domain is set or no endpoint is valid.
 * @throws EnvironmentError srv_lookup
 */
export async function srvEndpoints(
  options: SrvOptions,
  logger: Logger,
  lookup?: (name: string) => Promise<readonly SrvRecord[]>,
): Promise<readonly SrvEndpoint[]> {
  const { domain, suffix, isInsecure } = options;
  if (domain === "") return [];
  const found = await clientServices(domain, suffix, lookup);
  const fields = { "srv-server": domain, endpoints: found.map(({ url }) => url) };
  logger.info("discovered cluster from SRV", fields);
  if (isInsecure) return found;
  logger.info("validating discovered SRV endpoints", fields);
  return validated(found, options, logger);
}

async function validated(
  found: readonly SrvEndpoint[],
  { domain, trustedCaFile }: SrvOptions,
  logger: Logger,
): Promise<readonly SrvEndpoint[]> {
  const tls = openTls(trustedCaFile, domain, logger);
  const results = await Promise.all(found.map(async (endpoint) => problemOf(endpoint, tls)));
  const problems = results.filter((problem) => problem !== undefined);
  const good = found.filter((_endpoint, at) => results[at] === undefined);
  const fields = { "srv-server": domain, endpoints: good.map(({ url }) => url) };
  if (problems.length === 0) logger.info("using validated discovered SRV endpoints", fields);
  else logger.warn("failed to validate discovered endpoints", { ...fields, error: problems.join(",") });
  return good;
}

/** Without a CA file, certificates are not checked here. Clients still verify them end to end. */
function openTls(trustedCaFile: string, domain: string, logger: Logger): ClientTls | undefined {
  if (trustedCaFile === "") return undefined;
  const files = { files: undefined, trustedCaFile };
  const tls = openClientTls(
    { ...files, skipVerification: false, allowed: { commonNames: [], hostnames: [] } },
    logger,
  );
  return acceptingName(domain, tls);
}

async function problemOf(endpoint: SrvEndpoint, tls: ClientTls | undefined): Promise<string | undefined> {
  const { url, host, port } = endpoint;
  if (!url.startsWith("https://")) return `${JSON.stringify(url)} is insecure`;
  const target: DialTarget = { text: url, secure: tls !== undefined, host, port, socketPath: undefined };
  try {
    const socket = await dial(target, {
      tls: () => ({ ...tls?.options(), ALPNProtocols: ["h2"] }),
      dialTimeoutMs: DIAL_MS,
      handshakeTimeoutMs: HANDSHAKE_MS,
    });
    socket.on("error", () => undefined).destroy();
    return undefined;
  } catch (error) {
    return `${JSON.stringify(url)} failed to dial (dial: ${tlsErrorText(toError(error))})`;
  }
}
