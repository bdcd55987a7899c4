/** The certificates with which this machine's member serves, and their validity. */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { TlsFlags } from "#etcd/config/node-config.ts";
import type { Problem } from "#lib/errors.ts";
import type { ListenUrl } from "#lib/flags/go-url.ts";
import { findCertificateFaults } from "#wire/pki/certificate-faults.ts";
import type { MemberStatus } from "../rules/machine-status.ts";
import type { AgentSettings, MemberSettings } from "./settings/agent-settings.ts";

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
