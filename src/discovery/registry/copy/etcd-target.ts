/**
 * Writes a registry to an empty prefix. Until the copy is published, `meta` marks it as unfinished and front ends reject it.
 * Each write depends on that mark, so neither a delayed write nor a superseded copy can change the result.
 */

import { randomUUID } from "node:crypto";
import { HOURS_MAX } from "#discovery/rules/activity.ts";
import { isCluster } from "#discovery/rules/cluster-rules.ts";
import { RefusedError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { plural } from "#lib/plural.ts";
import { prefixSpan, type TxnCondition, type TxnOperation } from "#wire/etcd/keyspace.ts";
import { parseMeta, type RegistryMeta } from "../etcd/meta.ts";
import { FORMAT, type TokenRecord } from "../etcd/token-record.ts";
import type { CopiedToken, CopyTarget, RegistryPosition } from "./copy-registry.ts";
import type { EtcdLocation } from "./etcd-location.ts";

// A batch stays within etcd's defaults for --max-txn-ops and --max-request-bytes.
const BATCH_OPERATIONS_MAX = 128;
const BATCH_BYTES_MAX = 512 * 1024;

export class EtcdTarget implements CopyTarget {
  readonly location: string;
  readonly #etcd: EtcdLocation;
  readonly #batch: TxnOperation[] = [];
  readonly #batchOperationsMax: number;
  #batchBytes = 0;
  /** The last known revisions of the keys `meta` and `updated`. */
  #revisions = { meta: 0, updated: 0 };

  /** Claims the prefix, and deletes the remains of any unfinished copy. @throws RefusedError target_not_empty */
  static async open(etcd: EtcdLocation, batchOperationsMax = BATCH_OPERATIONS_MAX): Promise<EtcdTarget> {
    const target = new EtcdTarget(etcd, batchOperationsMax);
    await target.#claim();
    return target;
  }

  private constructor(etcd: EtcdLocation, batchOperationsMax: number) {
    this.#batchOperationsMax = batchOperationsMax;
    this.#etcd = etcd;
    this.location = etcd.location;
  }

  async add({ state, index }: CopiedToken): Promise<void> {
    const isOld = isCluster(state) && state.isTokenLabel === true;
    const record: TokenRecord = {
      format: FORMAT,
      ...(!isOld && { isHashed: true }),
      hasRightExpiry: true,
      index,
      writes: [],
      state,
    };
    const operations = this.#etcd.layout.buildOperations(state.token, undefined, record);
    const bytes = Buffer.byteLength(JSON.stringify(record));
    if (
      this.#batch.length + operations.length > this.#batchOperationsMax ||
      this.#batchBytes + bytes > BATCH_BYTES_MAX
    )
      await this.#flush();
    this.#batch.push(...operations);
    this.#batchBytes += bytes;
  }

  async *readBack(): AsyncGenerator<CopiedToken> {
    await this.#flush();
    yield* this.#etcd.readTokens(0);
  }

  async publish({ serial, indexFloor }: RegistryPosition): Promise<void> {
    // Offset the serial, because the revision of an old etcd cluster can exceed 2^31, and secondaries would mistake
    // such a jump for a decrease.
    const serialBase = serial - this.#revisions.meta;
    await this.#replaceMeta({ format: FORMAT, indexFloor, serialBase }, [
      { type: "put", key: this.#etcd.layout.updated, value: "" },
    ]);
  }

  async #claim(): Promise<void> {
    const { layout } = this.#etcd;
    const [updated] = (await this.#etcd.range({ key: layout.updated })).pairs;
    const [meta] = (await this.#etcd.range({ key: layout.meta })).pairs;
    this.#revisions = { meta: meta?.modRevision ?? 0, updated: updated?.modRevision ?? 0 };
    if (parseJsonObject(meta?.value ?? "{}")?.["unfinishedCopy"] === undefined) {
      // This throws if `meta` was written by another program or by a newer quorate.
      parseMeta(meta);
      await this.#checkEmpty();
    }
    const deletions = layout.folders.map((span): TxnOperation => ({ type: "delete", ...span }));
    await this.#replaceMeta({ unfinishedCopy: randomUUID() }, deletions);
  }

  /**
   * Throws if the prefix is in use. It ignores the keys that a front end writes even without tokens, including
   * `counts`, which only version 0.2 writes.
   */
  async #checkEmpty(): Promise<void> {
    const { prefix, activity, lock, meta, probe, updated, wallClock, zones } = this.#etcd.layout;
    const ignored = [`${prefix}counts`, lock, meta, probe, updated, wallClock, zones];
    const { pairs, count } = await this.#etcd.range({
      ...prefixSpan(prefix),
      limit: ignored.length + HOURS_MAX + 3,
      keysOnly: true,
    });
    if (pairs.every(({ key }) => ignored.includes(key) || key.startsWith(activity.key))) return;
    throw new RefusedError(
      "target_not_empty",
      `the target is not empty: ${this.location} has ${plural(count, "key")}`,
      {
        advice: `choose another prefix, or see what uses this one with \`etcdctl get --keys-only --prefix ${prefix}\``,
      },
    );
  }

  async #flush(): Promise<void> {
    this.#batchBytes = 0;
    const { succeeded } = await this.#etcd.txn({
      compare: this.#buildFence(),
      success: this.#batch.splice(0),
    });
    if (!succeeded) throw this.#createInUseError();
  }

  async #replaceMeta(
    meta: RegistryMeta | { readonly unfinishedCopy: string },
    others: readonly TxnOperation[],
  ): Promise<void> {
    const key = this.#etcd.layout.meta;
    const value = JSON.stringify(meta);
    await this.#etcd.txn({ compare: this.#buildFence(), success: [{ type: "put", key, value }, ...others] });
    // Check the stored value instead of the result, because a repeated transaction fails if its first attempt was
    // applied.
    const [stored] = (await this.#etcd.range({ key })).pairs;
    if (stored?.value !== value) throw this.#createInUseError();
    this.#revisions.meta = stored.modRevision;
  }

  #buildFence(): TxnCondition[] {
    const { layout } = this.#etcd;
    return [
      { key: layout.meta, modRevision: this.#revisions.meta },
      { key: layout.updated, modRevision: this.#revisions.updated },
    ];
  }

  #createInUseError(): RefusedError {
    return new RefusedError(
      "target_in_use",
      `a front end or another copy wrote to the target ${this.location}`,
      { advice: "stop it, and repeat the command" },
    );
  }
}
