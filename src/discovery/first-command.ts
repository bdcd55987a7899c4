/** Builds the `curl` command that creates a token at a service with the given settings. */
import { X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { ServeOptions } from "./config/serve-flags.ts";

const WILDCARD = /\/\/(?:0\.0\.0\.0|\[::\]):/;
/** Where `quorate pki` and the production guide keep the CA, relative to the certificate. */
const CA_FILES = ["ca.pem", "pki/ca.pem"];

export interface FirstCommand {
  /** The service's URL, as a client on this machine uses it. */
  readonly url: string;
  /** The command. Upper-case words are placeholders for secrets and files that the service does not have. */
  readonly command: string;
  /** Whether `url` has a loopback address although other machines can connect. */
  readonly isWildcard: boolean;
}

/**
 * Builds the command.
 * @param listening The first bound address, as a URL.
 */
export function buildFirstCommand(
  { publicUrl, tls, access, maxSize }: Pick<ServeOptions, "publicUrl" | "tls" | "access" | "maxSize">,
  listening: string,
): FirstCommand {
  let url = publicUrl ?? listening.replace(WILDCARD, "//127.0.0.1:");
  const words = ["curl"];
  const certificate =
    url.startsWith("https:") && tls !== undefined ? readCertificate(tls.certFile) : undefined;
  if (tls !== undefined && certificate !== undefined) {
    // If none of these files signed the certificate, curl uses the CAs of the system.
    const caFile = [tls.certFile, ...CA_FILES.map((file) => join(dirname(tls.certFile), file))].find(
      (file) => {
        const issuer = readCertificate(file);
        return issuer !== undefined && certificate.verify(issuer.publicKey);
      },
    );
    if (caFile !== undefined) words.push("--cacert", quoteForShell(caFile));
    if (tls.trustedCaFile !== undefined) words.push("--cert CLIENT.pem --key CLIENT.key");
    const [, address = "", port] = /^https:\/\/(.*):(\d+)$/.exec(url) ?? [];
    const name = publicUrl === undefined ? findAlternativeName(certificate, address) : undefined;
    if (name !== undefined) {
      words.push("--connect-to", quoteForShell(`::${address}:`));
      url = `https://${name}:${port}`;
    }
  }
  if (access.newKeyFile !== undefined) words.push('-H "Authorization: Bearer $KEY"');
  words.push(quoteForShell(`${url}/new?size=${Math.min(3, maxSize)}`));
  return {
    url,
    command: words.join(" "),
    isWildcard: WILDCARD.test(listening) && url.includes("//127.0.0.1:"),
  };
}

/** Returns a host name that the certificate is valid for, or undefined if it is already valid for the address. */
function findAlternativeName(certificate: X509Certificate, address: string): string | undefined {
  if (certificate.checkIP(address.replaceAll(/^\[|%.*|\]$/g, "")) !== undefined) return undefined;
  const names = /(?:^|, )(?:DNS|IP Address):([\w.*-]+)(?:,|$)/.exec(certificate.subjectAltName ?? "");
  return names?.[1]?.replace("*", "discovery");
}

function readCertificate(file: string): X509Certificate | undefined {
  try {
    // Read only regular files. A pipe has already been drained, and reading it again would block.
    return statSync(file).isFile() ? new X509Certificate(readFileSync(file)) : undefined;
  } catch {
    return undefined;
  }
}
