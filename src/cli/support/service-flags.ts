/** The flags, and the client made from them, that the commands for tokens share. */

import type { NewToken } from "#discovery-api/client/client-types.ts";
import { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import { DISCOVERY_TLS_FLAGS, getDiscoveryTlsFiles } from "#discovery-api/client/discovery-tls-flags.ts";
import { UsageError } from "#lib/errors.ts";
import { decodeText } from "#lib/files/decode-text.ts";
import {
  boolean,
  duration,
  type FlagValues,
  integer,
  type MergedGroups,
  text,
  withEmptyAccepted,
  withoutVariable,
} from "#lib/flags/flags.ts";
import { ZonedUrl } from "#net/client/zoned-url.ts";
import { readPkiFile } from "#net/pki/reloading.ts";
import type { InstalledService } from "./installed-service.ts";

export const SERVICE_FLAGS = {
  Service: {
    server: { ...text("URL of the discovery service", "http://127.0.0.1:8087", "URL"), parse: parseServer },
    "access-key-file": text(
      "file with your creation key, owner key or admin key for the service",
      "",
      "FILE",
    ),
    timeout: duration("timeout for each request", "10s", 1, 3_600_000),
  },
  TLS: DISCOVERY_TLS_FLAGS,
};

export const SETTING_FLAGS = {
  label: withEmptyAccepted(text("label that helps the operator find the token, such as team-a", "", "LABEL")),
  domain: text("domain for the cluster's SRV records; needs --dns-allow-domain on the service", "", "DOMAIN"),
  "srv-name": withEmptyAccepted(
    text("name that members and clients pass as --discovery-srv-name", "", "NAME"),
  ),
  "client-port": integer("port in the client SRV records; 0 follows the members", 0, 0, 65_535),
};

/** A signed token has no such settings, because its cluster reports its client URLs. */
export const CLIENT_URL_FLAGS = {
  "client-scheme": withEmptyAccepted(
    text("http or https, for the client SRV records; by default they follow the members", "", "SCHEME"),
  ),
  "client-host": withEmptyAccepted(
    text(
      "peer or advertised: which of a member's hosts the client records lead to; by default peer",
      "",
      "WHICH",
    ),
  ),
};

/** It has no variable, because QUORATE_FOLLOW is a setting of the service. */
export const FOLLOW_FLAG = withoutVariable(
  boolean("let the service look at the running cluster, so that the client records follow it", true),
);

/** Turns the flags into a token's settings, leaving out those that have their empty default. */
export function toTokenSettings({
  label,
  domain,
  clientPort,
  srvName,
}: FlagValues<typeof SETTING_FLAGS>): Pick<NewToken, "label" | "domain" | "clientPort" | "srvName"> {
  return {
    label: label || undefined,
    domain: domain || undefined,
    clientPort: clientPort || undefined,
    srvName: srvName || undefined,
  };
}

export type ServiceValues = FlagValues<MergedGroups<typeof SERVICE_FLAGS>>;

/**
 * Creates a client for the service that the flags name.
 * @param installed Replaces `--server`, and supplies the default of `--discovery-cacert`.
 * @param isAdmin Uses the admin key of `installed`, unless the user has given a key.
 */
export function createServiceClient(
  values: ServiceValues,
  installed?: InstalledService,
  isAdmin = false,
): DiscoveryClient {
  const { url = values.server, caFile = "", serverName } = installed?.readAddress() ?? {};
  const tls = getDiscoveryTlsFiles(values);
  return new DiscoveryClient(url, {
    tls: { ...tls, caFile: tls.caFile || caFile },
    serverName,
    key: readAccessKey(values.accessKeyFile) ?? (isAdmin ? installed?.readAdminKey() : undefined),
    timeoutMs: values.timeout,
  });
}

/** Reads `--access-key-file`, if it is set. @throws UsageError, or EnvironmentError key_unreadable. */
export function readAccessKey(file = ""): string | undefined {
  if (file === "") return undefined;
  const content = decodeText(file, readPkiFile("key", file))
    .replaceAll(/(?<!\S)#.*/g, "")
    .trim();
  const [, key] = /^(?:\S+[ \t]+)?([!-~]+)$/.exec(content) ?? [];
  if (key !== undefined) return key;
  throw new UsageError(`--access-key-file ${file} must contain exactly one key, as KEY or NAME KEY`, {
    advice: "for a TLS key, use --discovery-cert and --discovery-key",
  });
}

/** Returns the base URL without a trailing slash. */
function parseServer(given: string): string {
  const url = ZonedUrl.canParse(given) ? new ZonedUrl(given) : undefined;
  if (url === undefined || !["http:", "https:"].includes(url.protocol))
    throw new Error("expected a URL such as https://discovery.example.com");
  return `${url.addZone(url.origin)}${url.pathname.replace(/\/+$/, "")}`;
}
