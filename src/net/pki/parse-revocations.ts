/**
 * Reads the serial numbers in certificate revocation lists (RFC 5280 §5.1). The X.509 library decodes every field of
 * every entry, which would block a server for seconds if the list is long.
 */
import { getErrorMessage } from "#lib/errors.ts";
import { unusableFileError } from "./reloading.ts";

const Tag = { integer: 0x02, bitString: 0x03, utcTime: 0x17, generalizedTime: 0x18, sequence: 0x30 } as const;
/** If this bit is set in the first byte of a length, the other bits count the bytes that hold the length. */
const LONG_LENGTH = 0x80;
const WHITESPACE = Buffer.from(" \t\r\n");
const PEM_LIST = /-----BEGIN (?:X509 )?CRL-----([\w+/=\s]*)-----END (?:X509 )?CRL-----/g;

export interface CrlFile {
  readonly path: string;
  /** One or more lists, either all in PEM or all in DER. */
  readonly content: Buffer;
}

interface DerValue {
  readonly tag: number;
  readonly body: Buffer;
  /** The tag, the length and the body. */
  readonly encoded: Buffer;
}

/** Returns the serial numbers on all lists in a file. @throws EnvironmentError if the file is invalid. */
export function parseRevokedSerials(file: CrlFile): ReadonlySet<bigint> {
  return new Set(parseEachList(file, readSerials));
}

/** Passes each list in a file to `parse` as DER, and joins the results. @throws EnvironmentError if the file is invalid. */
export function parseEachList<T>({ path, content }: CrlFile, parse: (der: Buffer) => readonly T[]): T[] {
  try {
    const lists = splitValues(content[0] === Tag.sequence ? content : decodePem(content));
    if (lists.length === 0) throw new Error("the file contains none");
    return lists.flatMap(({ encoded }) => parse(encoded));
  } catch (error) {
    const problem = `expected a certificate revocation list (PEM or DER): ${getErrorMessage(error)}`;
    throw unusableFileError(path, problem, error);
  }
}

/** Skips the text around the lists, unless it could hide another list, whose certificates would then be accepted. */
function decodePem(content: Buffer): Buffer {
  const text = content.toString("latin1");
  const rest = text.replaceAll(PEM_LIST, "");
  if (rest.includes("CRL-----")) throw new Error("a PEM block is damaged");
  // Every list in DER has a signature, whose tag is a control character.
  if (rest.includes(String.fromCodePoint(Tag.bitString)))
    throw new Error("the file mixes text and binary data");
  return Buffer.concat([...text.matchAll(PEM_LIST)].map(([, base64 = ""]) => Buffer.from(base64, "base64")));
}

function readSerials(der: Buffer): bigint[] {
  const [list] = splitValues(der);
  const [signedPart] = splitSequence(list);
  const fields = splitSequence(signedPart);
  // Several fields are optional, but the entries are the only sequence after the date of issue.
  const dateAt = fields.findIndex(({ tag }) => tag === Tag.utcTime || tag === Tag.generalizedTime);
  if (dateAt === -1) throw new Error("the date of issue is missing");
  const entries = fields.slice(dateAt).find(({ tag }) => tag === Tag.sequence);
  if (entries === undefined) return [];
  return splitSequence(entries).map((entry) => {
    const [serial] = splitSequence(entry);
    if (serial?.tag !== Tag.integer) throw new Error("an entry has no serial number");
    return BigInt(`0x${serial.body.toString("hex")}`);
  });
}

function splitSequence(value: DerValue | undefined): DerValue[] {
  if (value?.tag !== Tag.sequence) throw new Error("an ASN.1 sequence is missing");
  return splitValues(value.body);
}

/** Splits consecutive DER values. It skips whitespace between them, such as a final newline, which is no tag in a list. */
function splitValues(bytes: Buffer): DerValue[] {
  const values: DerValue[] = [];
  for (let at = 0; at < bytes.length;) {
    const tag = bytes.readUInt8(at);
    if (WHITESPACE.includes(tag)) {
      at += 1;
      continue;
    }
    const first = bytes[at + 1] ?? 0;
    const lengthBytes = first < LONG_LENGTH ? 0 : first - LONG_LENGTH;
    const start = at + 2 + lengthBytes;
    const length =
      first < LONG_LENGTH ? first : bytes.subarray(at + 2, start).reduce((sum, byte) => sum * 256 + byte, 0);
    const end = start + length;
    if (end > bytes.length) throw new Error("an ASN.1 value is cut off");
    values.push({ tag, body: bytes.subarray(start, end), encoded: bytes.subarray(at, end) });
    at = end;
  }
  return values;
}
