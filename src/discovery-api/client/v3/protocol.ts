/**
 * The v3 discovery client (`--discovery-token`): registers and waits for the other members. The order of calls and the
 * unlimited retries are etcd's. Unlike etcd, it reloads the list after a canceled watch or a deleted member. Source:
 * etcd `server/etcdserver/api/v3discovery/discovery.go@release-3.6`.
 */

import { SIGNED_TOKEN } from "#discovery-api/messages/protocol.ts";
import { computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { RefusedError } from "#lib/errors.ts";
import { formatGoDuration } from "#lib/go/duration.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import {
  buildInitialCluster,
  formatMemberValue,
  type InitialCluster,
} from "../registration/initial-cluster.ts";
import {
  ClusterFullError,
  createDuplicateIdError,
  createMemberRemovedError,
  findConflict,
  MISSING_TOKEN_ADVICE,
  type Registrant,
  type RegistrationProgress,
  toRegistrationProgress,
  withServiceReason,
} from "../registration/rules.ts";
import { pause, type RegistrationMark, type TokenProtocol } from "../registration/token-protocol.ts";
import type { DiscoveryV3Config } from "./config.ts";
import { getRegistryFolder, isMemberPair, readRegistry, type V3Listing } from "./registry.ts";
import { type DiscoveryRpc, openDiscoveryRpc, type RegistryPair } from "./rpc.ts";

export interface TokenV3Request extends Registrant {
  /** Exactly as given: it is hashed into every id. */
  readonly token: string;
}

export interface TokenV3Tools {
  readonly rpc: DiscoveryRpc;
  readonly mark: RegistrationMark;
  /** Rejects with the abort reason of `signal`. */
  readonly sleep: (ms: number) => Promise<void>;
  readonly signal: AbortSignal;
  readonly progress: (progress: RegistrationProgress) => void;
  readonly retry: (during: "cluster status check" | "register member", reason: string, ms: number) => void;
}

/** The backoff doubles from 2 s to 256 s, and a successful call resets it. */
const BACKOFF = { minMs: 2000, maxMs: 256_000 };
const SIZE_MAX = 2 ** 31 - 1;
/** A discovery service uses these codes for a rejected registration or an unknown token, so a retry cannot help. */
const FINAL: readonly number[] = [
  Code.invalidArgument,
  Code.alreadyExists,
  Code.failedPrecondition,
  Code.notFound,
];
/**
 * The prefix of etcd's own errors. These are retried whatever their code, because a missing permission may still be
 * granted.
 */
const ETCD_TEXT = /^(?:etcdserver|auth): /;

/** Whether the discovery service has rejected a call for good. */
export function isFinalRejection({ code, message }: RpcError): boolean {
  return FINAL.includes(code) && !ETCD_TEXT.test(message);
}

export function createV3Protocol(config: DiscoveryV3Config): TokenProtocol {
  const { token } = config;
  const logFields = { "discovery-token": token, "discovery-endpoints": config.endpoints };
  return {
    token,
    logFields,
    async register(member, { mark, logger, signal }, progress) {
      const retry: TokenV3Tools["retry"] = (reason, error, ms) => {
        const action =
          reason === "register member"
            ? "register member itself"
            : "get cluster status from discovery service";
        logger.warn({ ...logFields, error }, `failed to ${action}`);
        logger.info({ ...logFields, reason, backoff: formatGoDuration(ms) }, MSG.discoveryRetry);
      };
      const rpc = await openDiscoveryRpc(config);
      const tools: TokenV3Tools = { rpc, mark, signal, progress, retry, sleep: (ms) => pause(ms, signal) };
      return registerV3({ ...member, token }, tools).finally(() => rpc.close());
    },
  };
}

/**
 * Registers the member and waits until the cluster is complete.
 * @throws ClusterFullError; RefusedError size_missing, size_bad, duplicate_id, duplicate_name, duplicate_url,
 * refused_by_service, member_removed; the reason of `signal`.
 */
export function registerV3(request: TokenV3Request, tools: TokenV3Tools): Promise<InitialCluster> {
  return new V3Registration(request, tools).run();
}

type List = Omit<V3Listing, "size"> & { readonly size: number };

class V3Registration {
  readonly #request: TokenV3Request;
  readonly #tools: TokenV3Tools;
  readonly #folder: string;
  readonly #id: string;
  readonly #ownKey: string;
  readonly #ownValue: string;
  #failures = 0;
  #hasRegistered = false;

  constructor(request: TokenV3Request, tools: TokenV3Tools) {
    const { token, name, peerUrls } = request;
    this.#request = request;
    this.#tools = tools;
    this.#folder = getRegistryFolder(token);
    this.#id = formatId(computeMemberId(peerUrls, token));
    this.#ownKey = `${this.#folder}/members/${this.#id}`;
    this.#ownValue = formatMemberValue(name, peerUrls);
  }

  async run(): Promise<InitialCluster> {
    for (;;) {
      const list = await this.#check();
      if (!this.#hasRegistered && (await this.#register(list))) continue;
      if (!list.members.some(({ key }) => key === this.#ownKey))
        throw createMemberRemovedError(this.#request.name);
      const complete = list.members.length >= list.size ? list.members : await this.#wait(list);
      if (complete !== undefined) {
        const values = complete.slice(0, list.size).map(({ value }) => value);
        return buildInitialCluster(values, this.#request.token);
      }
    }
  }

  /** Reads the size and the members, and retries without limit. */
  async #check(): Promise<List> {
    for (;;) {
      try {
        const list = await this.#list();
        this.#failures = 0;
        this.#tools.progress(toRegistrationProgress(list.size, list.members));
        this.#assertNotFull(list);
        return list;
      } catch (error) {
        await this.#backOff("cluster status check", error);
      }
    }
  }

  async #list(): Promise<List> {
    const found = await readRegistry(this.#tools.rpc, this.#request.token);
    if (found === undefined && SIGNED_TOKEN.test(this.#request.token))
      throw new RefusedError("size_missing", "discovery: size key not found: this is a signed token", {
        advice: "use `quorate join` with the join URL in QUORATE_JOIN_URL",
      });
    if (found === undefined) {
      throw new RefusedError(
        "size_missing",
        `discovery: size key not found: the token ${JSON.stringify(this.#request.token)} does not exist or has expired`,
        {
          advice: `${MISSING_TOKEN_ADVICE}, or create this one: \`etcdctl put ${quoteForShell(this.#folder)}/_config/size 3\``,
        },
      );
    }
    return { ...found, size: readSize(found.size) };
  }

  #assertNotFull({ size, members }: List): void {
    const voters = members.slice(0, size);
    if (voters.length < size || voters.some(({ key }) => key === this.#ownKey)) return;
    throw new ClusterFullError(voters);
  }

  /** Registers this member. Returns false if an earlier process of this node has already done so. */
  async #register({ size, members, isQuorate }: List): Promise<boolean> {
    const { rpc, mark } = this.#tools;
    this.#hasRegistered = true;
    const own = members.find(({ key }) => key === this.#ownKey);
    const isNew = own?.value !== this.#ownValue && members.length < size;
    const conflict = isNew ? findConflict(this.#request, members) : undefined;
    if (conflict !== undefined && isQuorate !== true) throw conflict;
    if (conflict === undefined && own !== undefined) {
      if (own.value !== this.#ownValue) throw createDuplicateIdError(this.#id, `${own.value} has that ID`);
      if (mark.exists()) return false;
      // The cluster is complete, so this member may have voted before it lost its data.
      if (members.length >= size) throw createDuplicateIdError(this.#id, `${own.value} registered before`);
    }
    // The mark of a conflicting attempt would let a later start take over the other member's registration.
    if (conflict === undefined) mark.put();
    for (;;) {
      try {
        await rpc.put(this.#ownKey, this.#ownValue);
        this.#failures = 0;
        return true;
      } catch (error) {
        if (conflict !== undefined && error instanceof RpcError && isFinalRejection(error))
          throw withServiceReason(conflict, error.message);
        await this.#backOff("register member", error);
        // A service at its limits only accepts founders, so stop trying if the cluster has filled up.
        if (error instanceof RpcError && error.code === Code.resourceExhausted) await this.#check();
      }
    }
  }

  /**
   * Watches for new members. Returns them all once the cluster is complete, or undefined if the list must be reloaded.
   */
  async #wait({ size, revision, members }: List): Promise<readonly RegistryPair[] | undefined> {
    const { rpc, signal, progress } = this.#tools;
    const known = new Map(members.map((pair) => [pair.key, pair]));
    try {
      const key = `${this.#folder}/members`;
      for await (const events of rpc.watch(key, `${this.#folder}/membert`, revision + 1, signal)) {
        for (const event of events) {
          if (event.type === "delete" && known.has(event.key)) return undefined;
          if (isMemberPair(this.#folder, event) && !known.has(event.key)) known.set(event.key, event);
        }
        const found = [...known.values()];
        if (found.length > members.length) progress(toRegistrationProgress(size, found));
        if (found.length >= size) return found;
      }
    } catch (error) {
      await this.#backOff("cluster status check", error);
    }
    return undefined;
  }

  async #backOff(during: Parameters<TokenV3Tools["retry"]>[0], error: unknown): Promise<void> {
    const { signal, retry, sleep } = this.#tools;
    signal.throwIfAborted();
    if (!(error instanceof RpcError)) throw error;
    if (isFinalRejection(error))
      throw new RefusedError("refused_by_service", `discovery: ${error.message}`, { cause: error });
    this.#failures += 1;
    const ms = computeBackoffMs(this.#failures, BACKOFF);
    retry(during, error.message, ms);
    await sleep(ms);
  }
}

/** Parses the size. Like Go, it accepts a sign. @throws RefusedError size_bad */
function readSize(text: string): number {
  const size = /^[+-]?\d+$/.test(text) ? Number(text) : 0;
  if (size > 0 && size <= SIZE_MAX) return size;
  throw new RefusedError(
    "size_bad",
    `discovery: size key is bad: ${JSON.stringify(text)}, expected the number of members`,
    { advice: "create another token" },
  );
}
