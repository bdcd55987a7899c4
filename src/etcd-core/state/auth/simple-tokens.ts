/**
 * Random tokens that are assigned through the log and that every member keeps in memory. A token becomes invalid when
 * it is idle for too long, when its user is deleted or gets a new password, or at a restart. Pure: monotonic time is an
 * argument.
 * Source: etcd `server/auth/simple_token.go`.
 */

/** The TTL for `--auth-token-ttl 0`. */
const TTL_DEFAULT_MS = 300_000;
/** Above this limit the least recently used token is evicted, and its user must log in again. */
const TOKENS_MAX = 100_000;

interface Token {
  readonly text: string;
  readonly username: string;
  readonly expiry: number;
}

export class SimpleTokens {
  readonly #ttlMs: number;
  /** Ordered by last use, which is also the order of expiry. */
  readonly #tokens = new Map<string, Token>();

  /** @param ttlMs The lifetime of a token after its last use. 0 or less selects the default. */
  constructor(ttlMs: number) {
    this.#ttlMs = ttlMs > 0 ? ttlMs : TTL_DEFAULT_MS;
  }

  get size(): number {
    return this.#tokens.size;
  }

  assign(username: string, token: string, now: number): void {
    this.#expire(now);
    if (this.#tokens.size >= TOKENS_MAX) this.#tokens.delete(this.#tokens.keys().next().value ?? "");
    this.#use(username, token, now);
  }

  /** Returns the token's user and renews the token. Returns undefined for an unknown or expired token. */
  findUser(token: string, now: number): string | undefined {
    const found = this.#tokens.get(token);
    if (found === undefined || found.expiry <= now) return undefined;
    // The client's own string may be part of a long header, so it must not become the key.
    this.#use(found.username, found.text, now);
    return found.username;
  }

  forgetUser(username: string): void {
    for (const [token, owner] of this.#tokens) if (owner.username === username) this.#tokens.delete(token);
  }

  forgetAll(): void {
    this.#tokens.clear();
  }

  #use(username: string, token: string, now: number): void {
    this.#tokens.delete(token);
    this.#tokens.set(token, { text: token, username, expiry: now + this.#ttlMs });
  }

  #expire(now: number): void {
    for (const [token, { expiry }] of this.#tokens) {
      if (expiry > now) return;
      this.#tokens.delete(token);
    }
  }
}

/**
 * Returns the log index at the end of a token (see `AuthStore.authenticate`), or undefined for a malformed token. A
 * member that has applied past this index knows the token if it is valid.
 */
export function parseTokenIndex(token: string): number | undefined {
  const match = /^[^.]*\.(\d{1,20})$/.exec(token);
  if (match === null) return undefined;
  const index = Number(match[1]);
  return Number.isSafeInteger(index) ? index : undefined;
}
