/**
 * Connects the agent's background tasks to their own member, and reads the certificates with which that member serves.
 */

import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { MemberConnection } from "#etcd-api/client/member-connection.ts";
import type { TlsFlags } from "#etcd-core/config/node-config.ts";
import { EnvironmentError, type Problem, RefusedError } from "#lib/errors.ts";
import type { ListenUrl } from "#lib/flags/go-url.ts";
import { findCertificateFaults } from "#net/pki/certificate-faults.ts";
import type { MemberIds, MemberStatus } from "../rules/machine-status.ts";
import { explainAccessFailure } from "../rules/membership/explain-access-failure.ts";
import { classifyClientFailure, openClusterAccess, openMember, verifyOrClose } from "./cluster-access.ts";
import type { AgentSettings, MemberSettings } from "./settings/agent-settings.ts";

/**
 * Returns a function that connects to the member. Each call tries the member's next URL, and picks up renewed
 * certificates. It throws EnvironmentError cluster_unavailable or learner_not_ready, or RefusedError join_denied.
 */
export function createOwnConnector(
  settings: AgentSettings,
  identity: MemberIds,
  signal: AbortSignal,
  responseBytesMax?: number,
): () => Promise<MemberConnection> {
  let attempts = 0;
  return async () => {
    const access = openClusterAccess(settings.member, settings.credentials);
    const urls = settings.member.advertiseClientUrls.filter(access.allowsClient);
    const url = urls[attempts % urls.length];
    attempts += 1;
    if (url === undefined)
      throw new RefusedError(
        "join_denied",
        "cannot send the password, because none of this member's client URLs uses TLS",
        {
          advice: "add an https URL to --advertise-client-urls",
        },
      );
    // The connection checks the identity, because an advertised URL may lead to another member, or even to another
    // cluster.
    const connection = openMember(url, { ...access, responseBytesMax }, identity);
    try {
      return await verifyOrClose(connection, signal);
    } catch (error) {
      const cause = connection.explain(error, true);
      const code = cause.is("learnerUnsupported") ? "learner_not_ready" : "cluster_unavailable";
      const invalid = findInvalidCertificate(settings);
      const { advice } = invalid ?? explainAccessFailure([classifyClientFailure(cause, url)]);
      const reason = invalid?.problem ?? cause.message;
      throw new EnvironmentError(code, `cannot read the members from ${url}: ${reason}`, { advice, cause });
    }
  };
}

/** Returns the member's certificate that expires first, or undefined if it has no readable certificate. */
export function findFirstExpiry(member: MemberSettings): MemberStatus["certificate"] {
  const periods = readCertificates(listFiles(member)).map(({ file, certificate }) => ({
    file,
    from: Math.max(0, Number(certificate.validFromDate) || 0),
    until: Math.max(0, Number(certificate.validToDate) || 0),
  }));
  return periods.toSorted((a, b) => a.until - b.until)[0];
}

/** Names a certificate of the member or of the agent that has expired, or is not valid yet. */
export function findInvalidCertificate({ member, credentials }: AgentSettings): Problem | undefined {
  for (const { file, certificate } of readCertificates([...listFiles(member), credentials.cert])) {
    const faults = findCertificateFaults(certificate, { now: new Date(), usages: [] });
    const fault = faults.find(({ code }) => code === "expired" || code === "not_yet_valid");
    if (fault !== undefined) return { problem: `the certificate ${file} ${fault.what}`, advice: fault.fix };
  }
  return undefined;
}

function listFiles(member: MemberSettings): readonly string[] {
  const list = (side: string, flags: TlsFlags, urls: readonly ListenUrl[]): readonly string[] => {
    if (!urls.some(({ scheme }) => scheme === "https" || scheme === "unixs")) return [];
    const automatic = join(member.dataDir, "fixtures", side, "cert.pem");
    return [flags.certFile || automatic, flags.clientCertFile];
  };
  return [
    ...list("peer", member.peerTls, member.listenPeerUrls),
    ...list("client", member.clientTls, [...member.listenClientUrls, ...member.listenClientHttpUrls]),
  ];
}

function readCertificates(files: readonly string[]): { file: string; certificate: X509Certificate }[] {
  return [...new Set(files)].flatMap((file) => {
    try {
      return file === "" ? [] : [{ file, certificate: new X509Certificate(readFileSync(file)) }];
    } catch {
      // Skip the file. It may be in the middle of a renewal, and the member itself logs a file that it cannot use.
      return [];
    }
  });
}
