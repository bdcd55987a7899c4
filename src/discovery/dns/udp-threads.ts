/**
 * Serves UDP on worker threads. A datagram costs Node twice as much as it costs the kernel, so one thread cannot match
 * servers written in C. Threads also keep queries from waiting for HTTP requests and disk writes.
 *
 * No thread serves a stale answer: the main thread invalidates all caches before it acknowledges a change (answers.ts).
 */
import type { Worker } from "node:worker_threads";
import { EnvironmentError } from "../../lib/errors.ts";
import { threadStarter } from "../../lib/start-thread.ts";
import { answerCall, type RegistryCall, type RegistryResult } from "./registry-port.ts";
import type { ClusterSource, ResponderStats } from "./responder.ts";
import type { DatagramCounts, RateSettings, ZoneSettings } from "./serving.ts";

const startThread = threadStarter(import.meta.url, "udp-thread");

/** Only Linux distributes datagrams among sockets that share a port. */
export const CAN_SHARE_PORTS: boolean = process.platform === "linux";

/** Indexes into `ThreadData.stats`. */
export const STAT = { queries: 0, rateLimited: 1, hits: 2, misses: 3, bytes: 4 } as const;

export interface ThreadData {
  /** IP addresses and non-zero ports. */
  readonly listen: readonly { readonly host: string; readonly port: number }[];
  readonly settings: ZoneSettings;
  readonly rate: RateSettings;
  /** The last durable index modulo 2^32, in shared memory. */
  readonly index: Uint32Array;
  /** Statistics in shared memory. Only the UDP thread writes them. */
  readonly stats: Float64Array;
  readonly closeGraceMs: number;
}

/** A message from a UDP thread to the main thread. */
export type ThreadMessage =
  | RegistryCall
  | { readonly type: "listening" }
  | { readonly type: "failed"; readonly code: string; readonly message: string }
  /** An unexpected exception failed one query. */
  | { readonly type: "bug"; readonly error: unknown }
  /** A socket reported an error after it was bound. */
  | { readonly type: "error"; readonly message: string };

/** A message from the main thread to a UDP thread. */
export type ThreadOrder = RegistryResult | { readonly type: "close" };

export interface UdpThreads {
  readonly counts: Readonly<DatagramCounts>;
  readonly cache: ResponderStats;
  /** Finishes pending queries and stops the threads. The registry must stay open until then. */
  close(): Promise<void>;
}

export interface UdpThreadsOptions extends Omit<ThreadData, "stats" | "index"> {
  readonly threads: number;
  readonly discovery: ClusterSource;
  readonly onError: (error: unknown) => void;
}

/** @throws EnvironmentError when a thread cannot listen. */
export async function startUdpThreads(options: UdpThreadsOptions): Promise<UdpThreads> {
  const { threads, discovery, onError, listen, settings, rate, closeGraceMs } = options;
  const index = new Uint32Array(new SharedArrayBuffer(Uint32Array.BYTES_PER_ELEMENT));
  const publishIndex = (): void => {
    Atomics.store(index, 0, discovery.index % 2 ** 32);
  };
  publishIndex();
  const unsubscribe = discovery.onChange(publishIndex);

  const all = Array.from({ length: threads }, () => {
    const stats = new Float64Array(
      new SharedArrayBuffer(Object.keys(STAT).length * Float64Array.BYTES_PER_ELEMENT),
    );
    const workerData: ThreadData = { listen, settings, rate, index, stats, closeGraceMs };
    return { stats, ...listenOnThread(workerData, discovery, onError) };
  });
  const sum = (stat: number): number => all.reduce((total, { stats }) => total + (stats[stat] ?? 0), 0);
  const close = async (): Promise<void> => {
    for (const { worker } of all) {
      // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
      worker.postMessage({ type: "close" } satisfies ThreadOrder);
    }
    await Promise.all(all.map(({ ended }) => ended));
    unsubscribe();
  };
  const listening = await Promise.allSettled(all.map((thread) => thread.listening));
  const failure = listening.find((outcome) => outcome.status === "rejected");
  if (failure !== undefined) {
    await close();
    throw failure.reason;
  }
  return {
    get counts() {
      return { queries: sum(STAT.queries), rateLimited: sum(STAT.rateLimited) };
    },
    get cache() {
      return { hits: sum(STAT.hits), misses: sum(STAT.misses), bytes: sum(STAT.bytes) };
    },
    close,
  };
}

interface Thread {
  readonly worker: Worker;
  readonly listening: Promise<void>;
  readonly ended: Promise<void>;
}

function listenOnThread(
  workerData: ThreadData,
  discovery: ClusterSource,
  onError: (error: unknown) => void,
): Thread {
  const worker = startThread({ workerData, name: "dns-udp" });
  const listening = Promise.withResolvers<void>();
  const ended = new Promise<void>((resolve) => {
    worker.once("exit", () => resolve());
  });
  worker.on("message", (message: ThreadMessage) => {
    switch (message.type) {
      case "call":
        void answerCall(worker, message, discovery, onError);
        break;
      case "listening":
        listening.resolve();
        break;
      case "failed":
        listening.reject(new EnvironmentError(message.code, message.message));
        break;
      case "bug":
        onError(message.error);
        break;
      case "error":
        onError(new EnvironmentError("socket", message.message));
        break;
      default:
        message satisfies never;
    }
  });
  // The thread catches the exceptions of queries. If it dies anyway, the process stops so that it can be restarted.
  worker.on("error", (error) => {
    throw error;
  });
  return { worker, listening: listening.promise, ended };
}
