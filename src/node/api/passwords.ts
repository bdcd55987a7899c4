/**
 * Checks and hashes passwords off the main thread, so that password guessing cannot stall Raft. Correct passwords are
 * cached for a while as keyed digests, because v2 clients send the password with every request.
 */

import { createHmac, randomBytes } from "node:crypto";
import { LRUCache } from "lru-cache";
import { hashPasswordAsync, verifyPassword } from "#etcd-core/state/auth/bcrypt.ts";
import { must } from "#lib/assert.ts";
import { encodeRawText } from "#lib/bytes/raw-text.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { type Lane, ownLane } from "#lib/limits/scheduler.ts";
import { ApiError } from "../replica/api-error.ts";

/**
 * The limit on queued hash operations. When it is reached, only an address with nothing queued may add an operation.
 */
const WAITING_MAX = 128;
/** How many addresses of one network may have operations queued once the queue is full. A whole IPv4 /24 fits. */
const NETWORK_ADDRESSES_MAX = 256;
/** The limit on cached passwords. */
const CACHED_PASSWORDS_MAX = 1000;
const CACHE_TTL_MS = 10 * 60 * 1000;

const stoppedError = (): ApiError => new ApiError("stopped", "etcdserver: server stopped");

type Queue = (() => Promise<void>)[];

/**
 * The queued hash operations of the whole process, by network and address. They run one at a time, because they share
 * the thread pool with writes to the Raft log.
 */
const networks = new Map<object, Map<object, Queue>>();

/**
 * Runs the queued operations round-robin, first by network and then by address within a network. A client that guesses
 * passwords therefore delays another client's login by only one hash.
 */
async function runQueues(): Promise<void> {
  for (const [network, addresses] of networks) {
    const [first] = addresses;
    const [address, queue] = must(first, () => "a network without waiting hashes is in the rotation");
    await queue.shift()?.();
    addresses.delete(address);
    if (queue.length > 0) addresses.set(address, queue);
    networks.delete(network);
    if (addresses.size > 0) networks.set(network, addresses);
  }
}

/** Checks and hashes passwords. Promises may reject with ApiError `tooManyRequests`, `stopped` or `noBcrypt`. */
export class Passwords {
  readonly #cost: number;
  readonly #key = randomBytes(32);
  readonly #verified = new LRUCache<string, true>({ max: CACHED_PASSWORDS_MAX, ttl: CACHE_TTL_MS });
  readonly #waiting = new Set<(error: Error) => void>();
  #isClosed = false;

  /** @param cost The bcrypt cost of new hashes, from 4 to 31. Each step doubles the work. */
  constructor(cost: number) {
    this.#cost = cost;
  }

  /**
   * Checks a password against a hash, and returns synchronously if the password is cached.
   * @param lane Identifies the client in whose queue the check waits.
   */
  matches(password: string, hash: string, lane: Lane = ownLane): boolean | Promise<boolean> {
    const digest = createHmac("sha256", this.#key)
      .update(`${hash}\n`)
      .update(encodeRawText(password))
      .digest("base64");
    if (this.#verified.has(digest)) return true;
    return this.#enqueue(lane, () => verifyPassword(password, hash)).then((matches) => {
      if (matches) this.#verified.set(digest, true);
      return matches;
    });
  }

  /** Hashes a password. The hash has the same version prefix as those of Go's bcrypt. */
  hash(password: string): Promise<string> {
    return this.#enqueue(ownLane, () => hashPasswordAsync(password, this.#cost));
  }

  /** Rejects the waiting operations and all later ones. */
  close(): void {
    this.#isClosed = true;
    for (const reject of this.#waiting) reject(stoppedError());
  }

  #enqueue<T>({ client }: Lane, work: () => Promise<T>): Promise<T> {
    if (this.#isClosed) return Promise.reject(stoppedError());
    const addresses = networks.get(client.network) ?? new Map<object, Queue>();
    const hasItsShare = addresses.has(client) || addresses.size >= NETWORK_ADDRESSES_MAX;
    if (this.#waiting.size >= WAITING_MAX && hasItsShare)
      return Promise.reject(new ApiError("tooManyRequests", "etcdserver: too many requests"));
    return new Promise((resolve, reject) => {
      this.#waiting.add(reject);
      const isIdle = networks.size === 0;
      const queue = addresses.get(client) ?? [];
      addresses.set(client, queue);
      networks.set(client.network, addresses);
      queue.push(async () => {
        try {
          if (!this.#isClosed) resolve(await work());
        } catch (error) {
          reject(error instanceof EnvironmentError ? new ApiError("noBcrypt", error.message) : error);
        }
        this.#waiting.delete(reject);
      });
      if (isIdle) void runQueues();
    });
  }
}
