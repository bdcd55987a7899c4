/**
 * Serves UDP on worker threads, so that queries do not wait for HTTP requests and disk writes. Several threads can use
 * several cores.
 *
 * No thread serves a stale answer: the main thread invalidates all caches before it acknowledges a change (answer-cache.ts).
 */
import type { Worker } from "node:worker_threads";
import type { ErrorCode } from "#lib/error-codes.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { startThread } from "#lib/start-thread.ts";
import { type RegistryCall, type RegistryResult, serveRegistryCall } from "./registry-port.ts";
import type { ClusterSource, ResponderSettings } from "./responder.ts";
import { createStats, type UdpService, type UdpSettings, udpLane } from "./serving.ts";
import { toSoaSerial } from "./zone.ts";

/** Only Linux distributes datagrams among sockets that share a port. */
export const CAN_SHARE_PORTS = process.platform === "linux";

export interface ThreadData {
  readonly udp: UdpSettings;
  readonly settings: ResponderSettings;
  /** The last durable index modulo 2^32, in shared memory. */
  readonly index: Uint32Array;
  readonly stats: Float64Array;
}

/** A message from a UDP thread to the main thread. */
export type ThreadMessage =
  | RegistryCall
  | { readonly type: "listening" }
  | { readonly type: "failed"; readonly code: ErrorCode; readonly message: string }
  /** An unexpected exception failed one query. */
  | { readonly type: "bug"; readonly error: unknown }
  /** A socket reported an error after it was bound. */
  | { readonly type: "error"; readonly message: string };

/** A message from the main thread to a UDP thread. */
export type ThreadCommand = RegistryResult | { readonly type: "close" };

export interface UdpThreadsOptions extends Omit<ThreadData, "stats" | "index"> {
  readonly threads: number;
  readonly discovery: ClusterSource;
  readonly onError: (error: unknown) => void;
}

/** @throws EnvironmentError when a thread cannot listen. */
export async function startUdpThreads(options: UdpThreadsOptions): Promise<UdpService> {
  const { threads, discovery, onError, udp, settings } = options;
  const index = new Uint32Array(new SharedArrayBuffer(Uint32Array.BYTES_PER_ELEMENT));
  const publishIndex = (): void => {
    Atomics.store(index, 0, toSoaSerial(discovery.index));
  };
  publishIndex();
  const unsubscribe = discovery.onChange(publishIndex, { onAdvance: publishIndex });

  const all = Array.from({ length: threads }, () => {
    const stats = createStats();
    return { stats, ...listenOnThread({ udp, settings, index, stats }, discovery, onError) };
  });
  const close = async (): Promise<void> => {
    for (const { worker } of all) {
      // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
      worker.postMessage({ type: "close" } satisfies ThreadCommand);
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
  return { stats: all.map(({ stats }) => stats), close };
}

function listenOnThread(
  workerData: ThreadData,
  discovery: ClusterSource,
  onError: (error: unknown) => void,
): { worker: Worker; listening: Promise<void>; ended: Promise<void> } {
  const worker = startThread(import.meta.url, "udp-thread", { workerData, name: "dns-udp" });
  const listening = Promise.withResolvers<void>();
  const ended = new Promise<void>((resolve) => {
    worker.once("exit", () => resolve());
  });
  worker.on("message", (message: ThreadMessage) => {
    switch (message.type) {
      case "call":
        udpLane.run(() => void serveRegistryCall(worker, message, discovery, onError));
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
