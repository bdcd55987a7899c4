/** The settings of an external account binding (RFC 8555 §7.3.4), which ties the ACME account to a customer of the CA. */

import { EAB_KEY_VARIABLE } from "#discovery-api/signed/secret-flags.ts";
import { EnvironmentError, UsageError } from "#lib/errors.ts";
import { decodeText } from "#lib/files/decode-text.ts";
import { type FlagValues, text } from "#lib/flags/flags.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { readPkiFile } from "#net/pki/reloading.ts";

export interface AccountBinding {
  readonly kid: string;
  /**
   * Reads the HMAC key. This is a function, so that code that prints the options cannot leak the secret.
   * @throws EnvironmentError
   */
  readonly readHmacKey: () => string;
}

/** The HMAC key has no flag, because other users can read a command line. */
export const BINDING_FLAGS = {
  "acme-eab-kid": text("key ID for a CA that requires external account binding", "", "ID"),
  "acme-eab-hmac-key-file": text(
    `file with the HMAC key for --acme-eab-kid, which can also be in ${EAB_KEY_VARIABLE}`,
    "",
    "FILE",
  ),
};

export const HMAC_KEY_SOURCES = `--acme-eab-hmac-key-file or ${EAB_KEY_VARIABLE}`;

/** @throws UsageError */
export function parseAccountBinding(
  { acmeEabKid: kid, acmeEabHmacKeyFile: file }: FlagValues<typeof BINDING_FLAGS>,
  environment: Environment,
): AccountBinding | undefined {
  const variable = environment[EAB_KEY_VARIABLE] ?? "";
  if (kid + file + variable === "") return undefined;
  if (kid === "") throw new UsageError(`${HMAC_KEY_SOURCES} needs --acme-eab-kid`);
  if ((file === "") === (variable === ""))
    throw new UsageError(`--acme-eab-kid needs either ${HMAC_KEY_SOURCES}`);
  const readHmacKey = (): string => {
    const key = (variable || decodeText(file, readPkiFile("key", file))).trim();
    if (/^[\w+/-]+={0,2}$/.test(key)) return key;
    throw new EnvironmentError("key_unusable", `${file || EAB_KEY_VARIABLE} does not hold an HMAC key`, {
      advice: "expected only the base64url text that the CA gave you",
    });
  };
  return { kid, readHmacKey };
}
