/** The key browser's access to v3 keys. */
import { bytesOfLatin1, latin1Of } from "#lib/bytes/latin1.ts";
import { rawOfText } from "#lib/bytes/raw-text.ts";
import * as rpc from "#wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import type { RpcMethod } from "#wire/proto/rpc-method.ts";
import { decodedKeyValue } from "../v3/concurrency/lock-queue.ts";
import type { InProcessClient } from "../v3/in-process-client.ts";
import { keyOfText, textOfKey, textOfValue } from "./key-text.ts";
import { KEY_LENGTH_MAX, type Keys, KeysRefusal, type KeyView, LEVEL_MAX, type Level } from "./keys.ts";
import { listLevel } from "./listing.ts";

export class V3Keys implements Keys {
  readonly #client: InProcessClient;

  constructor(client: InProcessClient) {
    this.#client = client;
  }

  async level(folder: string, from: string): Promise<Level> {
    const [prefix, start] = [folder, from].map((text) => latin1Of(keyOfText(text)));
    const range = this.#range.bind(this);
    const { entries, next } = await listLevel(range, prefix ?? "", start ?? "", LEVEL_MAX);
    const text = (key: string): string => textOfKey(bytesOfLatin1(key.slice(0, KEY_LENGTH_MAX + 1)));
    return {
      entries: entries.map(({ key, isFolder }) => ({ key: text(key), isFolder })),
      next: next === undefined ? undefined : text(next),
    };
  }

  async find(key: string): Promise<KeyView | undefined> {
    const [found] = (await this.#range({ key: keyOfText(key) })).kvs;
    if (found === undefined) return undefined;
    const { value, version, createRevision, modRevision, lease } = decodedKeyValue(found);
    return {
      key,
      text: textOfValue(value),
      bytes: value.length,
      revision: modRevision,
      facts: [
        ["Modified at revision", String(modRevision)],
        ["Created at revision", String(createRevision)],
        ["Version", String(version)],
        ...(lease === 0n ? [] : [["Lease", lease.toString(16)] as const]),
      ],
    };
  }

  /** An existing key keeps its lease. */
  async change(text: string, modRevision: number, value: string | undefined): Promise<boolean> {
    const key = keyOfText(text);
    const result = rpc.CompareResult.equal;
    const compare = rpc.newCompare({ result, target: rpc.CompareTarget.mod, key, modRevision });
    const change =
      value === undefined
        ? { requestDeleteRange: rpc.newDeleteRangeRequest({ key }) }
        : { requestPut: rpc.newPutRequest({ key, value: rawOfText(value), ignoreLease: modRevision !== 0 }) };
    const request = rpc.newTxnRequest({ compare: [compare], success: [rpc.newRequestOp(change)] });
    return (await this.#call(rpc.KV.Txn, request)).succeeded;
  }

  /** Reads are serializable, so that the key browser works without a leader. */
  #range(fields: Partial<rpc.RangeRequest>): Promise<rpc.RangeResponse> {
    return this.#call(rpc.KV.Range, rpc.newRangeRequest({ ...fields, serializable: true }));
  }

  async #call<Request, Response>(
    method: RpcMethod<Request, Response, "unary">,
    request: Request,
  ): Promise<Response> {
    try {
      return await this.#client.call(method, request);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      const isAnonymous = error.code === Code.unauthenticated || error === RPC_ERRORS.userEmpty;
      const reason = isAnonymous ? "signIn" : error.code === Code.permissionDenied ? "denied" : "failed";
      throw new KeysRefusal(reason, error.message, { cause: error });
    }
  }
}
