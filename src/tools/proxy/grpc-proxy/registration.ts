/**
 * Proxies of one cluster find each other by keys under `--resolver-prefix`, each with a lease that its proxy keeps alive.
 * Clients that ask for the members are told of the proxies. Source: etcd `server/proxy/grpcproxy/register.go`,
 * `cluster.go`, `client/v3/naming/endpoints/internal/update.go`.
 */
import { hostname } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { latin1Of } from "../../../lib/latin1.ts";
import type { Logger } from "../../../lib/logger.ts";
import { utf8Decode, utf8Encode } from "../../../lib/utf8.ts";
import * as rpc from "../../../wire/proto/gen/rpc.ts";
import { RpcError } from "../../../wire/proto/rpc-error.ts";
import type { KvCalls } from "./member-kv.ts";
import { Session } from "./session.ts";
import { ownCall, type Upstream } from "./upstream.ts";

export interface RegistrationOptions {
  readonly upstream: Pick<Upstream, "unary" | "stream">;
  readonly kv: Pick<KvCalls, "put" | "range">;
  readonly prefix: string;
  /** `--advertise-client-url` */
  readonly address: string;
  readonly ttlSeconds: number;
  readonly logger: Logger;
}

/** What a key says: etcd's `Update`, of which 0 adds. */
interface Registered {
  readonly Op: number;
  readonly Addr: string;
  /** JSON in a text. */
  readonly Metadata: string;
}

const CALL_MS = 5000;
const RETRY_MS = 1000;

/** Registers, and again whenever the lease is lost, until it is stopped. */
export class Registration {
  readonly #options: RegistrationOptions;
  readonly #stopping = new AbortController();
  readonly #done: Promise<void>;

  constructor(options: RegistrationOptions) {
    this.#options = options;
    this.#done = this.#run();
  }

  /** Clients are told of it no more. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#done;
  }

  async #run(): Promise<void> {
    const { upstream, ttlSeconds, logger } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      try {
        const session = await Session.open(upstream, ttlSeconds);
        const stop = (): void => session.abandon();
        signal.addEventListener("abort", stop);
        try {
          await this.#register(session.lease);
          await session.over;
        } finally {
          signal.removeEventListener("abort", stop);
          await session.revoke();
        }
        if (signal.aborted) return;
        logger.warn("session expired; possible network partition or server restart");
        logger.warn("creating a new session to rejoin");
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        if (!signal.aborted) logger.warn("failed to create a session", { error });
      }
      await pause(RETRY_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  async #register(lease: bigint): Promise<void> {
    const { kv, prefix, address, ttlSeconds, logger } = this.#options;
    const value: Registered = { Op: 0, Addr: address, Metadata: JSON.stringify({ name: hostname() }) };
    const key = utf8Encode(`${prefix}/${address}`);
    const request = rpc.newPutRequest({ key, value: utf8Encode(JSON.stringify(value)), lease });
    await kv.put(request, ownCall(CALL_MS));
    logger.info("registered session with lease", { addr: address, "lease-ttl": ttlSeconds });
  }
}

/** The proxies that are registered, as members. @throws RpcError */
export async function registeredProxies(
  kv: Pick<KvCalls, "range">,
  prefix: string,
): Promise<readonly rpc.Member[]> {
  const key = utf8Encode(prefix);
  const rangeEnd = key.slice();
  // A prefix is text in UTF-8, which has no byte 255.
  rangeEnd[rangeEnd.length - 1] = (rangeEnd.at(-1) ?? 0) + 1;
  const answer = await kv.range(rpc.newRangeRequest({ key, rangeEnd }), ownCall(CALL_MS));
  return rpc.decodeRangeResponse(answer).kvs.flatMap((pair) => {
    if ("encoded" in pair || !latin1Of(pair.key).startsWith(latin1Of(key))) return [];
    const found = parseRegistered(utf8Decode(pair.value));
    return found === undefined ? [] : [found];
  });
}

function parseRegistered(text: string): rpc.Member | undefined {
  try {
    const { Addr: address, Metadata: metadata } = JSON.parse(text) as Partial<Registered>;
    if (typeof address !== "string") return undefined;
    const { name = "" } = JSON.parse(String(metadata)) as { name?: unknown };
    return rpc.newMember({ name: String(name), clientUrls: [address] });
  } catch {
    // Not one of ours: anybody may write there.
    return undefined;
  }
}
