/** Reads PEM files. Node's TLS silently ignores a CA in any other format, and then distrusts every server. */
import { readFileSync } from "node:fs";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";

/** @throws EnvironmentError certificate_unusable */
export function checkPem(path: string, content: Buffer, expected = "a PEM file"): void {
  if (content.includes("-----BEGIN ")) return;
  throw new EnvironmentError(
    "certificate_unusable",
    `${path}: expected ${expected}, but found no line with -----BEGIN`,
    { advice: "convert DER to PEM with `openssl x509` or `openssl pkey`, and save UTF-16 as UTF-8" },
  );
}

/**
 * Reads a certificate, a key or a CA bundle. Returns undefined for an empty path.
 * @param flags The flags that may have named the file, for the error.
 * @throws EnvironmentError file_unreadable or certificate_unusable
 */
export function readPemFile(path: string, flags?: string): Buffer | undefined {
  if (path === "") return undefined;
  let content: Buffer;
  try {
    content = readFileSync(path);
  } catch (cause) {
    const message = `cannot read ${path}: ${getErrorMessage(cause)}${flags ? ` (${flags})` : ""}`;
    throw new EnvironmentError("file_unreadable", message, { cause });
  }
  checkPem(path, content);
  return content;
}
