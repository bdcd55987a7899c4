/**
 * Tokens that mean something because every member remembers whose they are: assigned by the log, forgotten when they
 * were not used for a while, when their user changes, and with the process. Pure: time is an argument, of a clock that
 * only goes on. Source: etcd `server/auth/simple_token.go`.
 */

/** What `--auth-token-ttl 0` means. */
const TTL_DEFAULT_MS = 300_000;
/** Remembered at most; beyond it, those that were not used for longest are forgotten: their users log in again. */
const TOKENS_MAX = 100_000;

interface Token {
  readonly username: string;
  readonly expiry: number;
}

export class SimpleTokens {
  private readonly ttlMs: number;
  /** In the order in which they expire: all live for the same time after their last use. */
  private readonly tokens = new Map<string, Token>();

  /** @param ttlMs Since its last use. */
  constructor(ttlMs: number) {
    this.ttlMs = ttlMs > 0 ? ttlMs : TTL_DEFAULT_MS;
  }

  get size(): number {
    return this.tokens.size;
  }

  assign(username: string, token: string, now: number): void {
    this.expire(now);
    if (this.tokens.size >= TOKENS_MAX) this.tokens.delete(this.tokens.keys().next().value ?? "");
    this.use(username, token, now);
  }

  /** Undefined: nobody's, or nobody's any more. Its time begins anew. */
  userOf(token: string, now: number): string | undefined {
    const found = this.tokens.get(token);
    if (found === undefined || found.expiry <= now) return undefined;
    this.use(found.username, token, now);
    return found.username;
  }

  forgetUser(username: string): void {
    for (const [token, owner] of this.tokens) if (owner.username === username) this.tokens.delete(token);
  }

  forgetAll(): void {
    this.tokens.clear();
  }

  private use(username: string, token: string, now: number): void {
    this.tokens.delete(token);
    this.tokens.set(token, { username, expiry: now + this.ttlMs });
  }

  private expire(now: number): void {
    for (const [token, { expiry }] of this.tokens) {
      if (expiry > now) return;
      this.tokens.delete(token);
    }
  }
}

/**
 * The index in a token's name: etcd 3.4 takes that of the entry that assigns it, 3.5 that of the one before. A member that
 * has applied more knows the token, if anybody does. Undefined: such a token is never assigned.
 */
export function indexOfToken(token: string): number | undefined {
  const match = /^[^.]*\.(\d{1,20})$/.exec(token);
  if (match === null) return undefined;
  const index = Number(match[1]);
  return Number.isSafeInteger(index) ? index : undefined;
}
