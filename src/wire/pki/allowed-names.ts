/**
 * Restricts trusted certificates by name, for `--peer-cert-allowed-cn` and related flags. The restriction applies to
 * both clients and servers. Source: etcd `client/pkg/transport/listener.go` `baseConfig`.
 */
import type { X509Certificate } from "node:crypto";
import { UsageError } from "#lib/errors.ts";
import { toLegacyCertificate } from "#lib/node-tls.ts";
import { getCommonName } from "./common-name.ts";
import { matchesHost } from "./host-name.ts";

/** At most one list may have entries. Two empty lists allow every name. */
export interface AllowedNames {
  readonly commonNames: readonly string[];
  readonly hostnames: readonly string[];
}

/**
 * Returns a function that throws etcd's error for a certificate whose name is not allowed, or undefined if all names
 * are allowed.
 * @throws UsageError if both lists are given.
 */
export function createNameCheck({
  commonNames,
  hostnames,
}: AllowedNames): ((certificate: X509Certificate) => void) | undefined {
  if (commonNames.length > 0 && hostnames.length > 0) {
    throw new UsageError(
      `AllowedCNs and AllowedHostnames are mutually exclusive (cns=${formatGoList(commonNames)}, hostnames=${formatGoList(hostnames)})`,
      { advice: "give only one of the two flags" },
    );
  }
  if (commonNames.length === 0 && hostnames.length === 0) return undefined;
  return (certificate) => {
    const allowed =
      commonNames.length > 0
        ? commonNames.includes(getCommonName(toLegacyCertificate(certificate)) ?? "")
        : hostnames.some((host) => matchesHost(certificate, host));
    if (!allowed) throw new Error("client certificate authentication failed");
  };
}

const formatGoList = (names: readonly string[]): string =>
  `[${names.map((name) => JSON.stringify(name)).join(" ")}]`;
