/** A file of named keys, with `NAME KEY` on each line. Errors never quote a line, because any word could be a key. */

import { hash, timingSafeEqual } from "node:crypto";
import { customAlphabet } from "nanoid";
import type { Logger } from "pino";
import { type AdviceOptions, EnvironmentError } from "#lib/errors.ts";
import { decodeText } from "#lib/files/decode-text.ts";
import { loadKeysWithReload } from "#net/pki/reload-keys.ts";
import { isLabel, LABEL_SYNTAX } from "../rules/check-settings.ts";
import { isGuessable } from "../rules/guessable-key.ts";

/** Every request is compared with every key, so a longer file is rejected. */
const KEYS_MAX = 1000;
/** The length of 128 bits as hex digits. */
const STRONG_LENGTH_MIN = 32;

/**
 * Keys have 192 random bits, so they can be stored without a slow hash. Their length also distinguishes an owner key
 * from a token.
 */
export const generateKey = customAlphabet("0123456789abcdef", 48);

interface NamedKey {
  readonly name: string;
  readonly key: string;
  readonly digest: Buffer;
  /** Whether the key is long and looks random, so that guesses need no limit. */
  readonly isStrong: boolean;
}

/** All keys of a file, or a subset of them. */
export interface KeySet {
  /**
   * Returns the key's name, or undefined for an unknown key. The time taken does not depend on how much of the key is
   * right.
   */
  findKeyName(key: string | undefined): string | undefined;
  /** Returns the `hashKey` digest of each key with this name. */
  listKeyDigests(name: string): readonly Buffer[];
}

export class KeyFile implements KeySet {
  /** The keys that are too strong to guess. */
  readonly strong: KeySet = {
    findKeyName: (key) => findName(this.#listStrong(), key),
    listKeyDigests: (name) => listDigests(this.#listStrong(), name),
  };
  readonly #read: () => readonly NamedKey[];
  /** Cached for one turn of the event loop, so that the requests of that turn share one check for a changed file. */
  #keys: readonly NamedKey[] | undefined;

  /** @throws EnvironmentError if the file is unreadable or invalid. */
  constructor(path: string, logger: Logger) {
    this.#read = loadKeysWithReload(
      path,
      (content, onInvalid) => parseKeys(path, decodeText(path, content), onInvalid),
      logger,
    );
  }

  findKeyName(key: string | undefined): string | undefined {
    return key === undefined ? undefined : findName(this.#getKeys(), key);
  }

  listKeyDigests(name: string): readonly Buffer[] {
    return listDigests(this.#getKeys(), name);
  }

  #listStrong(): readonly NamedKey[] {
    return this.#getKeys().filter(({ isStrong }) => isStrong);
  }

  #getKeys(): readonly NamedKey[] {
    if (this.#keys === undefined) {
      this.#keys = this.#read();
      setImmediate(() => {
        this.#keys = undefined;
      });
    }
    return this.#keys;
  }
}

function findName(keys: readonly NamedKey[], key: string | undefined): string | undefined {
  if (key === undefined) return undefined;
  const given = hashKey(key);
  return keys.filter(({ digest }) => timingSafeEqual(digest, given))[0]?.name;
}

function listDigests(keys: readonly NamedKey[], name: string): readonly Buffer[] {
  return keys.flatMap((key) => (key.name === name ? [key.digest] : []));
}

/** Whether the text has the syntax of a key: 16 to 256 visible ASCII characters that do not begin with `#`. */
export function isKey(text: string): boolean {
  return /^(?!#)[!-~]{16,256}$/.test(text);
}

/** Returns the key in a form's field or a bearer token, which holds `KEY` or a whole line of a key file. */
export function parseKeyField(field: string | null): string {
  const [first = "", second = "#"] = (field ?? "").trim().split(/\s+/, 2);
  return second.startsWith("#") ? first : second;
}

/** Returns the key's SHA-256, which has a fixed length and can therefore be compared in constant time. */
export function hashKey(key: string): Buffer {
  return hash("sha256", key, "buffer");
}

/**
 * Parses a key file. A name may have several keys, so that a key can be replaced without downtime.
 * @param onInvalid Gets the error of each invalid line, which is then skipped. Without it, the first error is thrown.
 */
export function parseKeys(
  path: string,
  content: string,
  onInvalid?: (error: Error) => void,
): readonly NamedKey[] {
  const keys = new Map<string, NamedKey>();
  for (const [at, line] of content.split(/\r\n?|\n/).entries()) {
    const [name = "", key, comment = "#"] = line.trim().split(/\s+/);
    if (name === "" || name.startsWith("#")) continue;
    const reject = (problem: string, options?: AdviceOptions): void => {
      const error = new EnvironmentError(
        "key_unusable",
        `key file ${path}, line ${at + 1}: ${problem}`,
        options,
      );
      if (onInvalid === undefined) throw error;
      onInvalid(error);
    };
    if (key === undefined || !comment.startsWith("#")) reject("expected NAME KEY, separated by a space");
    else if (!isLabel(name)) reject(`expected a name of ${LABEL_SYNTAX}`);
    else if (!isKey(key))
      reject("expected a key of 16 to 256 ASCII characters", {
        advice: "create one with `head -c 24 /dev/urandom | base64`",
      });
    else if (keys.has(key))
      reject("an earlier line has the same key", { advice: "give each name its own key" });
    else if (keys.size === KEYS_MAX)
      reject(`there are more than ${KEYS_MAX} keys`, { advice: "remove the unused ones" });
    else {
      const isStrong = key.length >= STRONG_LENGTH_MIN && !isGuessable(key);
      keys.set(key, { name, key, digest: hashKey(key), isStrong });
    }
  }
  return [...keys.values()];
}
