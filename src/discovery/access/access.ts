/** Decides which clients may create, delete and administer tokens. Members need no key, because etcd cannot send one. */

import { timingSafeEqual } from "node:crypto";
import { LRUCache } from "lru-cache";
import type { Logger } from "pino";
import { ClientBuckets } from "#lib/limits/client-buckets.ts";
import type { TokenCluster } from "../rules/cluster.ts";
import { RetryLaterError, rejectRequest } from "../rules/rejection.ts";
import type { Caller } from "../rules/requests.ts";
import { type AdminKeyOptions, OWN_KEY_ONLY, openAdminKeys } from "./admin-keys.ts";
import { generateKey, hashKey, KeyFile, type KeySet, parseKeyField } from "./key-file.ts";

export interface AccessOptions extends AdminKeyOptions {
  /** Without this file, anybody may create tokens. */
  readonly newKeyFile?: string | undefined;
  readonly requireOwnerKey?: boolean;
}

/** A client's normalised address, and the key that it sent. The key has not been checked yet. */
export interface RequestCredentials {
  readonly from: string;
  readonly key: string | undefined;
}

/** Receives the requests that lack a valid key, in order to log them. */
export interface KeyEvents {
  keyRejected(caller: Caller, reason: string): void;
}

/** Only the hash may be stored. */
export interface OwnerKey {
  readonly key: string;
  readonly hash: string;
}

export const ASK_FOR_OWNER_KEY = "ask the operator to run `quorate token issue-key`";
export const SEND_KEY = "send it as `Authorization: Bearer KEY`";

const WRONG_ADMIN_KEYS = { burst: 5, perSecond: 1 / 12, clientsMax: 10_000 };
/**
 * The most session cookies to remember. The least recently used cookie is forgotten, and its next use counts as a new
 * attempt.
 */
const SEEN_SESSIONS_MAX = 10_000;

export class Access {
  readonly newKeys: KeyFile | undefined;
  readonly #requiresOwnerKey: boolean;
  readonly adminKeys: KeyFile | undefined;
  /** Ends the advice for a wrong admin key. It is empty, unless the key may be another front end's. */
  readonly wrongAdminKeyHint: string;
  readonly #events: KeyEvents;
  readonly #wrongAdminKeys = new ClientBuckets(WRONG_ADMIN_KEYS);
  /**
   * Counts wrong keys at `/new` separately if anybody may create tokens. Clients send other programs' credentials there
   * by mistake, and that must not lock them out of the admin API.
   */
  readonly #strayKeys = new ClientBuckets(WRONG_ADMIN_KEYS);
  readonly #seenSessions = new LRUCache<string, true>({
    maxSize: SEEN_SESSIONS_MAX,
    sizeCalculation: () => 1,
  });

  /** @throws EnvironmentError if a key file is unreadable or invalid. */
  constructor(options: AccessOptions, logger: Logger, events: KeyEvents) {
    const { newKeyFile, generatesAdminKey, sharesRegistry, requireOwnerKey = false } = options;
    this.newKeys = newKeyFile === undefined ? undefined : new KeyFile(newKeyFile, logger);
    this.adminKeys = openAdminKeys(options, logger);
    this.wrongAdminKeyHint = generatesAdminKey && sharesRegistry ? `; ${OWN_KEY_ONLY}` : "";
    this.#requiresOwnerKey = requireOwnerKey;
    this.#events = events;
  }

  /**
   * Identifies a client that wants to create a token.
   * @param advice How this kind of client sends a key.
   * @throws RefusedError key_required.
   */
  authenticateCreator(credentials: RequestCredentials, advice: string): Caller {
    if (this.newKeys === undefined) return this.#recognizeAdmin(credentials);
    const keyName = this.newKeys.findKeyName(credentials.key);
    return this.#authenticate(keyName, credentials, "creating a token needs a key", advice);
  }

  /** Whether `authenticateCreator` would recognise the key, and the key is too strong to guess. */
  isStrongCreator(key: string | undefined): boolean {
    return key !== undefined && (this.newKeys ?? this.adminKeys)?.strong.findKeyName(key) !== undefined;
  }

  /**
   * Identifies a client of the admin API.
   * @throws RefusedError key_required, admin_disabled, too_many_requests.
   */
  authenticateAdmin(credentials: RequestCredentials): Caller {
    if (this.adminKeys === undefined)
      rejectRequest("admin_disabled", "the admin API is disabled", {
        advice:
          "the service's log says why it has no admin key; correct that, or start it with --admin-key FILE, where each line of FILE is NAME KEY",
      });
    return this.#authenticate(
      this.#findAdminName(credentials),
      credentials,
      "this request needs an admin key",
      SEND_KEY,
      this.wrongAdminKeyHint,
    );
  }

  /**
   * Returns whether a console session's cookie is signed with an admin key.
   *
   * Anybody can sign a cookie with a guessed key, so a wrong signature counts as a wrong key. Sending the same cookie
   * again reveals nothing new, so each cookie counts only once. A browser with a stale cookie therefore does not use up
   * the limit, and a session that is in use keeps working while its address is rate-limited.
   * @param verify Must be synchronous, or concurrent guesses would all pass the limit before the first one is counted.
   * @throws RefusedError too_many_requests.
   */
  checkSession(from: string, cookie: string, verify: (keys: KeySet) => boolean): boolean {
    const keys = this.adminKeys;
    if (keys === undefined) return false;
    if (verify(keys.strong)) return true;
    const attempt = hashKey(`${from} ${cookie}`).toString("base64");
    if (this.#seenSessions.get(attempt) === true) return verify(keys);
    const isValid = limitGuess(this.#wrongAdminKeys, from, () => verify(keys) || undefined) === true;
    this.#seenSessions.set(attempt, true);
    if (!isValid) this.#events.keyRejected({ from }, "the console's session is not signed with an admin key");
    return isValid;
  }

  /**
   * Identifies a client that wants to change a token. Unless it has an admin key, the result has an `authorize`
   * function that checks the owner key. A token with an owner key stays protected even at a front end that runs without
   * `--require-owner-key`.
   * @param needsKey Whether the URL is not enough, even for a token without an owner key.
   * @throws RefusedError too_many_requests.
   */
  authenticateOwner(
    { from, key }: RequestCredentials,
    { kind, ownerKeyHash }: TokenCluster,
    needsKey = this.#requiresOwnerKey,
  ): Caller {
    const isProtected = kind === "signed" || ownerKeyHash !== undefined || needsKey;
    // Count a guess only if the response would reveal whether the key is an admin key.
    const isGuess = isProtected && !isOwnerKey(ownerKeyHash, key);
    const keyName = isGuess ? this.#findAdminName({ from, key }) : this.adminKeys?.findKeyName(key);
    if (keyName !== undefined) return { from, keyName };
    const authorize = (cluster: TokenCluster): void => {
      if (cluster.kind === "signed")
        rejectRequest("key_required", `the URL alone cannot change a signed token${describeWrongKey(key)}`, {
          advice: "use `quorate token delete JOIN_URL`, or an admin key",
        });
      this.#checkOwnerKey(cluster.ownerKeyHash, key, needsKey);
    };
    return { from, authorize };
  }

  /** Returns the owner key for a new token. Unless the service requires one, the creator must ask, because it locks edits by URL. */
  offerOwnerKey(isWanted: boolean | undefined, derived?: string): OwnerKey | undefined {
    return isWanted === true || this.#requiresOwnerKey ? createOwnerKey(derived) : undefined;
  }

  #checkOwnerKey(hash: string | undefined, key: string | undefined, needsKey: boolean): void {
    if (hash === undefined) {
      if (needsKey)
        rejectRequest("key_required", "this token has no owner key, so this request needs an admin key", {
          advice: ASK_FOR_OWNER_KEY,
        });
    } else if (!isOwnerKey(hash, key))
      rejectRequest(
        "key_required",
        `this request needs the owner key that came with the token${describeWrongKey(key)}`,
        { advice: `${SEND_KEY}, or ask the operator` },
      );
  }

  /**
   * Checks for an admin key at a service where anybody may create tokens, so a wrong key is not an error. But a nearly full
   * registry only accepts requests with a key, so the response would show whether a guess was right. Guesses are therefore
   * limited.
   */
  #recognizeAdmin(credentials: RequestCredentials): Caller {
    const { from } = credentials;
    try {
      const keyName = this.#findAdminName(credentials, this.#strayKeys);
      return keyName === undefined ? { from } : { from, keyName };
    } catch (error) {
      if (error instanceof RetryLaterError) return { from };
      throw error;
    }
  }

  /**
   * Returns the name of the admin key, if the client sent one. Strong keys bypass the limit on guesses, so that other
   * clients at the operator's address cannot lock the operator out.
   */
  #findAdminName({ from, key }: RequestCredentials, guesses = this.#wrongAdminKeys): string | undefined {
    const keys = this.adminKeys;
    if (key === undefined || keys === undefined) return undefined;
    return keys.strong.findKeyName(key) ?? limitGuess(guesses, from, () => keys.findKeyName(key));
  }

  #authenticate(
    keyName: string | undefined,
    { from, key }: RequestCredentials,
    need: string,
    advice: string,
    wrongKeyHint = "",
  ): Caller {
    if (keyName !== undefined) return { from, keyName };
    const reason = need + describeWrongKey(key);
    this.#events.keyRejected({ from }, reason);
    return rejectRequest("key_required", reason, {
      advice: `ask the operator for one${key === undefined ? `, and ${advice}` : wrongKeyHint}`,
    });
  }
}

/**
 * Checks a key, and counts a wrong key against the client's limit. Over the limit, the right key is rejected too,
 * because the response would otherwise still reveal which key is right.
 * @param check Returns undefined for a wrong key.
 */
function limitGuess<T>(guesses: ClientBuckets, from: string, check: () => T | undefined): T | undefined {
  const seconds = guesses.getWaitSeconds(from, performance.now());
  if (seconds > 0) {
    const level = guesses.findEmptyLevel(from, performance.now());
    throw new RetryLaterError("too_many_requests", `too many wrong keys from your ${level}`, seconds, {
      advice: `try again in ${seconds} s`,
    });
  }
  const result = check();
  if (result === undefined) guesses.spend(from, performance.now(), 1);
  return result;
}

/**
 * Returns the key in an Authorization header. A bearer token is either the key or the key's whole line of the key file.
 * With HTTP basic authentication, the key is the password, or the user name if the password is empty.
 */
export function parseAuthorizationKey(authorization: string | undefined): string | undefined {
  const [, scheme, value] = /^(bearer|basic) +(\S.*)$/i.exec(authorization ?? "") ?? [];
  if (value === undefined) return undefined;
  if (scheme?.toLowerCase() === "bearer") return parseKeyField(value);
  const pair = Buffer.from(value, "base64").toString();
  return pair.slice(pair.indexOf(":") + 1) || pair.slice(0, -1);
}

export function createOwnerKey(key = generateKey()): OwnerKey {
  return { key, hash: hashKey(key).toString("hex") };
}

export function isOwnerKey(hash: string | undefined, key: string | undefined): boolean {
  return hash !== undefined && key !== undefined && timingSafeEqual(hashKey(key), Buffer.from(hash, "hex"));
}

function describeWrongKey(key: string | undefined): string {
  return key === undefined ? "" : ", and the given key is not valid";
}
