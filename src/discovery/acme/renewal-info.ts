/** Asks the CA when to renew a certificate (RFC 9773), which is how it announces a revocation. */
// oxlint-disable-next-line import/no-unassigned-import -- the X.509 library needs this polyfill first
import "reflect-metadata";
import { AuthorityKeyIdentifierExtension, X509Certificate } from "@peculiar/x509";
import { isJsonObject, parseJsonObject } from "#lib/json-object.ts";
import { askCa, createCaError } from "./ask-ca.ts";

/** Drawn once, because a new draw for each request would favour the start of the window. */
const SHARE_OF_WINDOW = Math.random();

/**
 * Returns a random time in the CA's window, in ms since 1970, or Infinity if the CA has no such service.
 * @param onPause Called with the Retry-After of each response, or 0.
 */
export async function fetchRenewalTime(
  directory: string,
  pem: string,
  signal: AbortSignal,
  onPause: (ms: number) => void,
): Promise<number> {
  const read = async (url: string, field: string): Promise<unknown> => {
    const { status, body, pauseMs } = await askCa(url, signal);
    onPause(pauseMs);
    if (status !== 200) throw createCaError(`${url} answered with status ${status}`);
    return parseJsonObject(body)?.[field];
  };
  const base = await read(directory, "renewalInfo");
  const leaf = new X509Certificate(pem);
  const keyId = leaf.getExtension(AuthorityKeyIdentifierExtension)?.keyId;
  if (typeof base !== "string" || keyId === undefined) return Infinity;
  // The serial number is encoded as in DER, where a zero byte keeps it positive (§4.1).
  const serial = leaf.serialNumber.replace(/^[89a-f]/, "00$&");
  const id = [keyId, serial].map((hex) => Buffer.from(hex, "hex").toString("base64url")).join(".");
  const window = await read(`${base.replace(/\/$/, "")}/${id}`, "suggestedWindow");
  const { start, end } = isJsonObject(window) ? window : {};
  const lengthMs = Date.parse(String(end)) - Date.parse(String(start));
  if (!(lengthMs > 0)) throw createCaError("the CA's suggestedWindow is invalid");
  return Date.parse(String(start)) + SHARE_OF_WINDOW * lengthMs;
}
