/**
 * The v3 API asked by a page on behalf of who reads it: the same methods as by gRPC, in the same process, so that permissions,
 * quota and metrics are the same, too.
 */

import { must } from "../../../lib/assert.ts";
import type { MethodMetrics } from "../../../wire/grpc/metrics.ts";
import type { Methods, MethodType } from "../../../wire/grpc/service.ts";
import type { Permission } from "../../../wire/proto/gen/auth.ts";
import {
  CompareResult,
  CompareTarget,
  decodeAuthenticateResponse,
  decodeAuthRoleGetResponse,
  decodeAuthUserGetResponse,
  decodeRangeResponse,
  decodeTxnResponse,
  encodeAuthenticateRequest,
  encodeAuthRoleGetRequest,
  encodeAuthUserGetRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  newCompare,
  newDeleteRangeRequest,
  newPutRequest,
  newRangeRequest,
  newRequestOp,
  newTxnRequest,
  type RangeRequest,
  type RangeResponse,
} from "../../../wire/proto/gen/rpc.ts";
import { Code, RpcError } from "../../../wire/proto/rpc-error.ts";
import { CallPlaces } from "../v3/gateway/call-places.ts";
import { GatewayCall } from "../v3/gateway/gateway-call.ts";

export interface CallsOptions {
  readonly methods: Methods;
  readonly metrics: (path: string, type: MethodType) => MethodMetrics;
}

/** Calls of all pages at a time; more wait their turn. */
const CALLS_MAX = 100;

/** Who asks. */
export interface Reader {
  /** As `Authenticate` gave it; undefined: nobody has signed in. */
  readonly token: string | undefined;
  /** Of the client's certificate; counts with `--client-cert-auth`, and without a token. */
  readonly commonName: string | undefined;
  readonly remoteAddress: string;
}

const places = new CallPlaces(CALLS_MAX);

/** All of it: @throws RpcError as the API refuses. */
export class OwnCalls {
  readonly #options: CallsOptions;
  readonly #reader: Reader;

  constructor(options: CallsOptions, reader: Reader) {
    this.#options = options;
    this.#reader = reader;
  }

  /** As far as this member knows: it answers without a leader, too. */
  async range(fields: Partial<RangeRequest>): Promise<RangeResponse> {
    const request = newRangeRequest({ ...fields, serializable: true });
    return decodeRangeResponse(await this.#ask("KV/Range", encodeRangeRequest(request)));
  }

  /**
   * Writes a key, or with no value deletes it, if nobody has changed it meanwhile. Its lease stays.
   * @param modRevision As it was read; 0: it was not there.
   * @returns false where somebody has.
   */
  async change(key: Uint8Array, modRevision: number, value: Uint8Array | undefined): Promise<boolean> {
    const { equal: result } = CompareResult;
    const compare = newCompare({ result, target: CompareTarget.mod, key, modRevision });
    const change =
      value === undefined
        ? { requestDeleteRange: newDeleteRangeRequest({ key }) }
        : { requestPut: newPutRequest({ key, value, ignoreLease: modRevision !== 0 }) };
    const request = newTxnRequest({ compare: [compare], success: [newRequestOp(change)] });
    return decodeTxnResponse(await this.#ask("KV/Txn", encodeTxnRequest(request))).succeeded;
  }

  /** @returns a token. */
  async authenticate(name: string, password: string): Promise<string> {
    const request = encodeAuthenticateRequest({ name, password });
    return decodeAuthenticateResponse(await this.#ask("Auth/Authenticate", request)).token;
  }

  /** What a user may do: everybody may ask that about themselves. */
  async permissionsOf(name: string): Promise<readonly Permission[]> {
    const user = await this.#ask("Auth/UserGet", encodeAuthUserGetRequest({ name }));
    const permissions: Permission[] = [];
    for (const role of decodeAuthUserGetResponse(user).roles) {
      const found = await this.#ask("Auth/RoleGet", encodeAuthRoleGetRequest({ role }));
      permissions.push(...decodeAuthRoleGetResponse(found).perm);
    }
    return permissions;
  }

  async #ask(name: string, message: Uint8Array): Promise<Uint8Array> {
    const path = `/etcdserverpb.${name}`;
    const method = must(this.#options.methods.get(path), () => `no method ${path}`);
    if (method.type !== "unary") throw new Error(`${path} has more than one answer`);
    const { token, commonName, remoteAddress } = this.#reader;
    const metadata = new Map(token === undefined ? [] : [["token", [token]]]);
    const metrics = this.#options.metrics(path, "unary");
    const call = new GatewayCall(
      { path, metadata, remoteAddress, commonName, timeoutMs: 0, metrics, places },
      () => undefined,
    );
    await new Promise<void>((resolve) => {
      call.start(resolve);
    });
    metrics.received(message.length);
    try {
      const answer = await method.answer(message, call);
      metrics.sent(answer.length);
      call.over(Code.ok);
      return answer;
    } catch (error) {
      call.over(error instanceof RpcError ? error.code : Code.internal);
      throw error;
    }
  }
}
