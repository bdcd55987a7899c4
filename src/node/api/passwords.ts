/**
 * Checks and hashes passwords on a thread of its own, so that nobody who guesses passwords can hold up the log. A
 * password that was right is remembered for a while, by a keyed digest: every request carries it again.
 */
import { createHmac, randomBytes } from "node:crypto";
import type { Worker } from "node:worker_threads";
import { LRUCache } from "lru-cache";
import { rawOfText } from "../../lib/raw-text.ts";
import { startThread } from "../../lib/start-thread.ts";

/** Orders that wait for the thread; more are refused. */
const WAITING_MAX = 128;
/** Right passwords that are remembered. */
const REMEMBERED_MAX = 1000;
const REMEMBERED_MS = 10 * 60 * 1000;

export type PasswordOrder =
  | { readonly type: "hash"; readonly id: number; readonly password: string; readonly cost: number }
  | { readonly type: "compare"; readonly id: number; readonly password: string; readonly hash: string };

export interface PasswordResult {
  readonly id: number;
  readonly hash: string;
  readonly matches: boolean;
}

/** What an API says in its own words. */
export interface PasswordRefusals {
  /** More wait than may. */
  readonly tooMany: () => Error;
  /** It is closed. */
  readonly stopped: () => Error;
}

export interface Passwords {
  /** True where the hash is the password's. @throws PasswordRefusals */
  matches(password: string, hash: string): boolean | Promise<boolean>;
  /** With the prefix that Go writes. @throws PasswordRefusals */
  hash(password: string): Promise<string>;
  close(): Promise<void>;
}

interface Waiting {
  readonly resolve: (result: PasswordResult) => void;
  readonly reject: (error: Error) => void;
}

/** @param cost Of new hashes: 4 to 31, each twice the work of the one before. */
export function createPasswords(cost: number, refusals: PasswordRefusals): Passwords {
  const key = randomBytes(32);
  const right = new LRUCache<string, true>({ max: REMEMBERED_MAX, ttl: REMEMBERED_MS });
  const waiting = new Map<number, Waiting>();
  let worker: Worker | undefined;
  let lastId = 0;
  let closed = false;

  const failAll = (error: Error): void => {
    for (const { reject } of waiting.values()) reject(error);
    waiting.clear();
  };

  const start = (): Worker => {
    const started = startThread(import.meta.url, "password-thread", { name: "passwords" });
    started.unref();
    started.on("message", (result: PasswordResult) => {
      waiting.get(result.id)?.resolve(result);
      waiting.delete(result.id);
      // Only an order keeps the process alive.
      if (waiting.size === 0) started.unref();
    });
    // Nothing throws there but our own bugs, and those stop the process.
    started.on("error", (error) => {
      throw error;
    });
    return started;
  };

  const order = (message: PasswordOrder): Promise<PasswordResult> =>
    new Promise((resolve, reject) => {
      if (closed) {
        reject(refusals.stopped());
        return;
      }
      if (waiting.size >= WAITING_MAX) {
        reject(refusals.tooMany());
        return;
      }
      waiting.set(message.id, { resolve, reject });
      worker ??= start();
      worker.ref();
      const port: Pick<Worker, "postMessage"> = worker;
      port.postMessage(message);
    });

  return {
    matches(password, hash) {
      const digest = createHmac("sha256", key)
        .update(`${hash}\n`)
        .update(rawOfText(password))
        .digest("base64");
      if (right.has(digest)) return true;
      return order({ type: "compare", id: ++lastId, password, hash }).then(({ matches }) => {
        if (matches) right.set(digest, true);
        return matches;
      });
    },
    hash: (password) => order({ type: "hash", id: ++lastId, password, cost }).then(({ hash }) => hash),
    async close() {
      closed = true;
      failAll(refusals.stopped());
      await worker?.terminate();
    },
  };
}
