/** The names and contents of backups. */
import { createHmac, timingSafeEqual } from "node:crypto";
import { abbreviateToken } from "#discovery-api/messages/protocol.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import type { BackupInfo } from "./backup-info.ts";
import type { Chunks } from "./destination.ts";
import { decrypt, encrypt } from "./streaming-aead.ts";

export interface BackupFormat {
  /** The start of every backup's name. */
  readonly prefix: string;
  formatName(info: BackupInfo): string;
  /** Parses a backup's name. Returns undefined for any name that `formatName` could not have produced. */
  parse(name: string): BackupInfo | undefined;
  seal(name: string, plain: Chunks): Chunks;
  /** Reverses `seal`. Iterating over the result may throw RefusedError backup_damaged. */
  open(name: string, sealed: Chunks): Chunks;
  /** The format of the secret that is being replaced. Its backups are read, but neither written nor pruned. */
  readonly previous?: BackupFormat | undefined;
}

const TIME = /(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d(?:\.\d{3})?)Z/;
const CLUSTER_FIELDS =
  /Z-g(\d{1,16})-r(\d{1,16})(?:-t(\d{1,16})-i(\d{1,16}))?-([0-9a-f]{1,16})(-stopped)?(?:-z(\d{1,15}))?-/;
const MAC_BYTES = 16;

/** The keys for the names and for the content are in hex. */
export interface BackupKeys {
  readonly token: string;
  readonly name: string;
  readonly content: string;
  readonly previous?: BackupKeys | undefined;
}

/** Derives the keys for reading and writing a token's backups. They reveal nothing else about its secret. */
export function deriveBackupKeys(key: TokenKey): BackupKeys {
  return {
    token: key.token,
    name: key.derive("backup name").toString("hex"),
    content: key.derive("backup content").toString("hex"),
    previous: key.previous && deriveBackupKeys(key.previous),
  };
}

/**
 * Creates the format of encrypted backups, which are named
 * `KIND-TOKEN-TIME-gGENERATION-rREVISION-tTERM-iINDEX-CLUSTER[-stopped][-zBYTES]-MAC.backup`. The MAC lets a
 * reader trust a listing without downloading the files.
 */
export function createEncryptedFormat(
  key: TokenKey | BackupKeys,
  kind: "cluster" | "discovery" = "cluster",
): BackupFormat {
  const prefix = `${kind}-${abbreviateToken(key.token)}-`;
  const keys = "derive" in key ? deriveBackupKeys(key) : key;
  const contentKey = Buffer.from(keys.content, "hex");
  const formatName = (info: BackupInfo): string => {
    const { time, generation, revision, lastEntry, clusterId, uncompressedBytes } = info;
    // A term of 0 means that the position in the log is unknown.
    const entry = lastEntry.term === 0 ? "" : `-t${lastEntry.term}-i${lastEntry.index}`;
    const position = kind === "cluster" ? `-g${generation}-r${revision}${entry}-${clusterId}` : "";
    const mark = info.isOfStoppedMember ? "-stopped" : "";
    const text = prefix + formatTimestamp(time) + position + mark;
    if (uncompressedBytes === undefined) return `${signName(keys, text)}.backup`;
    // The shorter encoding makes room for the size, because rclone's `crypt` allows no more than 143 characters.
    return `${signName(keys, `${text}-z${uncompressedBytes}`, "base64url")}.backup`;
  };
  return {
    prefix,
    formatName,
    parse: (name) => parseName(name, formatName),
    seal: (name, plain) => encrypt(contentKey, name, plain),
    open: (name, sealed) => decrypt(contentKey, name, sealed),
    previous: keys.previous && createEncryptedFormat(keys.previous, kind),
  };
}

/** `discovery-TIME.db`: the registry's SQLite file, for a service without a secret. */
export const PLAIN_FORMAT: BackupFormat = {
  prefix: "discovery-",
  formatName: ({ time }) => `discovery-${formatTimestamp(time).replace(/\.\d+/, "")}.db`,
  parse: (name) => parseName(name, (info) => PLAIN_FORMAT.formatName(info)),
  seal: (_name, plain) => plain,
  open: (_name, sealed) => sealed,
};

/** Appends a hyphen and the text's MAC. */
export function signName(keys: BackupKeys, text: string, encoding: "hex" | "base64url" = "hex"): string {
  const mac = createHmac("sha256", Buffer.from(keys.name, "hex")).update(text).digest();
  return `${text}-${mac.toString(encoding, 0, MAC_BYTES)}`;
}

/** Compares two names in constant time, because they contain a MAC. */
export function isSameName(a: string, b: string): boolean {
  const given = Buffer.from(a);
  const expected = Buffer.from(b);
  return given.length === expected.length && timingSafeEqual(given, expected);
}

/** Formats a time for a name, such as `20260131T080000.000Z`. */
export function formatTimestamp(time: number): string {
  return new Date(time).toISOString().replaceAll(/[-:]/g, "");
}

/** Returns the first timestamp in the text, or NaN if it has none. */
export function parseTimestamp(text: string): number {
  return Date.parse(TIME.exec(text)?.[0].replace(TIME, "$1-$2-$3T$4:$5:$6Z") ?? "");
}

/** Reads the fields leniently, and accepts them only if they produce exactly this name. */
function parseName(name: string, formatName: BackupFormat["formatName"]): BackupInfo | undefined {
  const time = parseTimestamp(name);
  if (Number.isNaN(time)) return undefined;
  const [, generation = 0, revision = 0, term = 0, index = 0, clusterId = "0", stopped, bytes] =
    CLUSTER_FIELDS.exec(name) ?? [];
  const lastEntry = { term: Number(term), index: Number(index) };
  const info = {
    time,
    clusterId,
    generation: Number(generation),
    revision: Number(revision),
    lastEntry,
    ...(stopped !== undefined && { isOfStoppedMember: true }),
    ...(bytes !== undefined && { uncompressedBytes: Number(bytes) }),
  };
  return isSameName(name, formatName(info)) ? info : undefined;
}
