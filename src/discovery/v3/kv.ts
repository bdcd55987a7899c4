/** Implements Range and Put of etcd's KV service on the registry. Both return their responses encoded. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { CHECK_TOKEN } from "#discovery-api/messages/boot-advice.ts";
import type { PutRequest, RangeRequest } from "#etcd-api/proto/gen/rpc_pb.ts";
import { encodeKeyValue, encodePutResult } from "#etcd-api/proto/kv/kv-encoders.ts";
import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { utf8Decode } from "#lib/bytes/utf8.ts";
import type { Slot } from "#lib/limits/fair-slots.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { parseAuthorizationKey } from "../access/access.ts";
import type { MemberId, Token, TokenCluster } from "../rules/cluster.ts";
import { getWantedSize } from "../rules/current-members.ts";
import { isMintedToken } from "../rules/dns/domain-name.ts";
import { formatNewTokenCommand, rejectRequest, TokenGoneError } from "../rules/rejection.ts";
import type { RegisterRequest } from "../rules/requests.ts";
import { checkNotSigned, isSignedToken } from "../rules/signed/signed-only.ts";
import { rejectMissingToken, requireOpen } from "../rules/token-state.ts";
import { tokenToV3Name } from "../rules/v3-name.ts";
import type { TokenLookup } from "../service/live-tokens.ts";
import type { ProtocolServices } from "../service/protocol-services.ts";
import type { StoredRegistration } from "../service/service.ts";
import { registerOrAdvise } from "../service/unstarted-founders.ts";
import { FirstRequests } from "./first-request.ts";
import {
  buildV3Header,
  listPairs,
  parseTokenRange,
  parseV3KeyName,
  type TokenRange,
  toV3KeyValue,
} from "./keys.ts";
import { encodeRangeResponse } from "./range.ts";
import { NOT_WRITABLE, OUTSIDE_TOKEN, toDiscoveryRpcError } from "./rpc-errors.ts";

type PutResult = Pick<StoredRegistration, "created" | "index"> & { readonly cluster: TokenCluster };

/** The integer syntax that Go accepts. */
const SIZE = /^[+-]?\d+$/;

export class RegistryKv {
  readonly #services: ProtocolServices;
  readonly #missing = new FirstRequests();

  constructor(services: ProtocolServices) {
    this.#services = services;
  }

  /**
   * Serves a Range. A missing, signed or DNS token has no keys, but the first request for its size fails with an explanation
   * (first-request.ts).
   */
  async range(request: RangeRequest, call: ServerCall, slot: Slot): Promise<Uint8Array> {
    if (request.key.length === 0) throw RPC_ERRORS.emptyKey;
    const range = parseTokenRange(request.key, request.rangeEnd);
    // `etcdctl endpoint health` reads this key and treats exactly this error as healthy.
    if (range === undefined)
      throw decodeLatin1(request.key) === "health" ? RPC_ERRORS.permissionDenied : OUTSIDE_TOKEN;
    try {
      const found = await this.#find(range, slot);
      const isForSize = range.isSingle && parseV3KeyName(request.key)?.type === "size";
      const hasKeys = found.type === "live" && found.cluster.kind !== "dns";
      if (!hasKeys && isForSize && this.#missing.isFirst(call.remoteAddress)) {
        if (found.type !== "live")
          rejectMissing(range.token, found, this.#services.urls.getCallBaseUrl(call));
        requireOpen(found.cluster, this.#services.dns);
      }
      const { use, tokens } = this.#services.discovery;
      if (hasKeys && isForSize) use.recordStart(found.cluster, tokens.now());
      const pairs = hasKeys ? listPairs(found.cluster, range) : [];
      return encodeRangeResponse(pairs, request, buildV3Header(found.index));
    } catch (error) {
      throw toDiscoveryRpcError(this.#services, call, error);
    }
  }

  async #find({ token, isSingle }: TokenRange, slot: Slot): Promise<TokenLookup> {
    const { discovery } = this.#services;
    if (isSignedToken(token)) return { type: "unknown", index: discovery.tokens.baseIndex };
    if (isSingle) return discovery.tokens.find(token);
    // A call that has to wait drops the result, because thousands of them could each keep their own copy of a large cluster.
    return discovery.tokens
      .find(token)
      .then((found) => (slot.takeTurn() ? found : discovery.tokens.findAgainInTurn(token, slot)));
  }

  async put(request: PutRequest, call: ServerCall, slot: Slot): Promise<Uint8Array> {
    if (request.key.length === 0) throw RPC_ERRORS.emptyKey;
    if (request.lease !== 0n || request.ignoreValue || request.ignoreLease) {
      throw new RpcError(
        Code.invalidArgument,
        "lease, ignore_value and ignore_lease are not supported here: registrations are permanent",
      );
    }
    const key = parseV3KeyName(request.key);
    if (key === undefined) throw NOT_WRITABLE;
    const value = utf8Decode(request.value);
    try {
      checkNotSigned(key.token);
      const { cluster, created, index } =
        key.type === "size"
          ? await this.#putSize(key.token, value, call)
          : await this.#putMember(key.token, key.id, value, call, slot);
      const range = request.prevKv && !created ? parseTokenRange(request.key, new Uint8Array()) : undefined;
      const [before] = range === undefined ? [] : listPairs(cluster, range);
      const prevKv = before && encodeKeyValue(toV3KeyValue(before));
      return encodePutResult({ $typeName: "quorate.PutResult", prevKv }, buildV3Header(index));
    } catch (error) {
      throw toDiscoveryRpcError(this.#services, call, error);
    }
  }

  /** Creates a custom token in the way that etcd's documentation describes. */
  async #putSize(token: Token, value: string, call: ServerCall): Promise<PutResult> {
    const { access, discovery, rateLimit, clients, urls, options } = this.#services;
    const size = Number(value);
    if (!SIZE.test(value) || !Number.isSafeInteger(size)) {
      throw new RpcError(
        Code.invalidArgument,
        `discovery: size key is bad: ${JSON.stringify(value.slice(0, 80))}, expected the number of members, such as 3`,
      );
    }
    if (isMintedToken(token)) {
      const found = await discovery.tokens.find(token);
      if (found.type === "live" && getWantedSize(found.cluster) === size) return { ...found, created: false };
      throw new RpcError(
        Code.permissionDenied,
        "the size of a token that is all hex digits cannot be set, because only /new creates such tokens; choose another " +
          `name, such as a UUID in upper case, or get a token: ${formatNewTokenCommand(urls.getCallBaseUrl(call))}`,
      );
    }
    if (!options.allowCustomTokens) {
      throw new RpcError(
        Code.permissionDenied,
        "custom tokens are disabled (--allow-custom-tokens); get a token from /new",
      );
    }
    const from = clients.getCallAddress(call);
    const key = call.metadata("token") ?? parseAuthorizationKey(call.metadata("authorization"));
    rateLimit.admit(from, access.isStrongCreator(key));
    const caller = access.authenticateCreator({ from, key }, "pass it to etcdctl as --user NAME:KEY");
    // The token gets no owner key, because etcdctl has no way to display one.
    return discovery.createCustom(token, { size, caller });
  }

  async #putMember(
    token: Token,
    id: MemberId,
    value: string,
    call: ServerCall,
    slot: Slot,
  ): Promise<PutResult> {
    const { discovery, clients, metrics, urls } = this.#services;
    const found = isMintedToken(token) ? undefined : await discovery.tokens.find(token);
    if (found?.type === "unknown") rejectMissing(token, found, urls.getCallBaseUrl(call));
    const from = clients.getCallAddress(call);
    const request: RegisterRequest = {
      token,
      protocol: "v3",
      id,
      value,
      from,
      isRelayed: clients.isCallRelayed(call),
      connection: parseConnectionName(call.metadata(CONNECTION_HEADER)),
      discoveryUrls: [],
    };
    const registration = await registerOrAdvise(this.#services, request, slot);
    metrics.countRegistration(registration.role, registration.created);
    // The commit blocked the event loop. Wait one turn to notice a client that disconnected meanwhile.
    await nextTurn();
    if (call.isCanceled) {
      metrics.lostResponses.inc();
      if (registration.isForeignRepeat !== true)
        discovery.recordLostResponse(token, id, registration.member.createdIndex);
    }
    return registration;
  }
}

/** @throws RefusedError explaining why the token is missing. */
function rejectMissing(token: Token, found: Exclude<TokenLookup, { type: "live" }>, url: string): never {
  checkNotSigned(token);
  if (found.type === "gone") return rejectMissingToken(found.tombstone);
  const name = tokenToV3Name(token) ?? token;
  const lastPart = name.slice(name.lastIndexOf("/") + 1);
  const howToCreate = `create it: etcdctl put /_etcd/registry/${quoteForShell(name)}/_config/size 3`;
  if (/^https?:\//.test(name) && isMintedToken(lastPart)) {
    return rejectRequest("token_unknown", "expected a token, not a discovery URL", {
      advice: `use --discovery-token ${quoteForShell(lastPart)}`,
    });
  }
  if (lastPart === "new" || lastPart.startsWith("new?"))
    return rejectRequest("token_unknown", "/new creates tokens and is not a token", {
      advice: `run \`${formatNewTokenCommand(url)}\` once, and give every member the last part of the URL that it prints`,
    });
  // Creating a custom token under a mistyped name would leave this member waiting alone.
  if (!isMintedToken(token) && /^[0-9a-f]{16,}$/i.test(lastPart))
    return rejectRequest(
      "token_unknown",
      "no such token, and a token from /new has 32 lower-case hex digits",
      {
        advice: `${CHECK_TOKEN}; if you chose it yourself, ${howToCreate}`,
      },
    );
  // `/new` cannot create a custom token, so that case needs different advice.
  return isMintedToken(token)
    ? rejectMissingToken(undefined)
    : rejectRequest("token_unknown", "this custom token does not exist or has expired", {
        advice: TokenGoneError.formatAdvice(url, howToCreate),
      });
}

/**
 * A load balancer names each client connection in this header. A v3 registration that is retried after a lost response
 * has the same name, while a registration from a restarted member has a different name. Nothing in etcd's v3 requests
 * tells these cases apart.
 */
const CONNECTION_HEADER = "x-quorate-connection";

/** A longer name is ignored, because it would be stored with the member. */
const NAME_LENGTH_MAX = 128;

/** Returns the name in the header, or undefined if the header is missing or too long. */
export function parseConnectionName(header = ""): string | undefined {
  return header === "" || header.length > NAME_LENGTH_MAX ? undefined : header;
}
