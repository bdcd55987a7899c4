/**
 * Checks and hashes passwords off the main thread, so that password guessing cannot stall Raft. Correct passwords are
 * cached for a while as keyed digests, because v2 clients send the password with every request.
 */
import { createHmac, randomBytes } from "node:crypto";
import { LRUCache } from "lru-cache";
import { rawOfText } from "../../lib/raw-text.ts";
import { hashPasswordAsync, isPassword } from "../state/auth/bcrypt.ts";

/** The limit on queued hash operations. Further ones are rejected. */
const WAITING_MAX = 128;
/** The limit on cached passwords. */
const REMEMBERED_MAX = 1000;
const REMEMBERED_MS = 10 * 60 * 1000;

/** Creates the errors of the API that uses the passwords. */
export interface PasswordRefusals {
  /** The queue is full. */
  readonly tooMany: () => Error;
  /** `close` was called. */
  readonly stopped: () => Error;
}

export interface Passwords {
  /** True where the hash is the password's. @throws PasswordRefusals */
  matches(password: string, hash: string): boolean | Promise<boolean>;
  /** With the prefix that Go writes. @throws PasswordRefusals */
  hash(password: string): Promise<string>;
  close(): Promise<void>;
}

/** The end of the process's queue. Hashes run one at a time, because the log's writes share the thread pool. */
let queue: Promise<unknown> = Promise.resolve();

/** @param cost Of new hashes: 4 to 31, each twice the work of the one before. */
export function createPasswords(cost: number, refusals: PasswordRefusals): Passwords {
  const key = randomBytes(32);
  const right = new LRUCache<string, true>({ max: REMEMBERED_MAX, ttl: REMEMBERED_MS });
  const waiting = new Set<(error: Error) => void>();
  let closed = false;

  const enqueue = <T>(work: () => Promise<T>): Promise<T> =>
    new Promise((resolve, reject) => {
      if (closed) {
        reject(refusals.stopped());
        return;
      }
      if (waiting.size >= WAITING_MAX) {
        reject(refusals.tooMany());
        return;
      }
      waiting.add(reject);
      queue = queue
        .then(() => (closed ? undefined : work().then(resolve)))
        .catch(reject)
        .finally(() => waiting.delete(reject));
    });

  return {
    matches(password, hash) {
      const digest = createHmac("sha256", key)
        .update(`${hash}\n`)
        .update(rawOfText(password))
        .digest("base64");
      if (right.has(digest)) return true;
      return enqueue(() => isPassword(password, hash)).then((matches) => {
        if (matches) right.set(digest, true);
        return matches;
      });
    },
    hash: (password) => enqueue(() => hashPasswordAsync(password, cost)),
    close() {
      closed = true;
      for (const reject of waiting) reject(refusals.stopped());
      return Promise.resolve();
    },
  };
}
