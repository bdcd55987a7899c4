/**
 * `make-mirror`: copies keys to another cluster, then replicates their changes. Source: etcd
 * `etcdctl/ctlv3/command/make_mirror_command.go`, `client/v3/mirror/syncer.go`.
 */

import { rawOfText } from "#lib/bytes/raw-text.ts";
import { boolean, type FlagValues, text } from "#lib/flags/flags.ts";
import { goDecimal } from "#lib/flags/go-values.ts";
import { plural } from "#lib/plural.ts";
import { type Command, command } from "#tools/ctl/command.ts";
import { ExitCode, Failure, refuse, singleArgument } from "#tools/ctl/exit.ts";
import { promptPasswordOnce } from "#tools/ctl/input.ts";
import { write } from "#tools/ctl/output.ts";
import { progress } from "#tools/ctl/progress.ts";
import type { GrpcClient } from "#wire/client/grpc-client.ts";
import { EventType, type KeyValue } from "#wire/proto/gen/kv.ts";
import {
  KV,
  newDeleteRangeRequest,
  newPutRequest,
  newRangeRequest,
  newRequestOp,
  newTxnRequest,
  type RequestOp,
  type WatchResponse,
} from "#wire/proto/gen/rpc.ts";
import { prefixEnd } from "#wire/proto/prefix-end.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import { decoded } from "#wire/proto/wire.ts";
import type { RequestedKeyRange } from "../key-range.ts";
import { cancelReasonOf, ResumingWatch } from "../resuming-watch.ts";
import { NO_TIMEOUT, type V3Session } from "../session.ts";

const FLAGS = {
  prefix: text("copy only keys with this prefix"),
  rev: goDecimal("replicate the changes from this revision on; 0 or 1 copies the current keys first"),
  "max-txn-ops": goDecimal("maximum operations per transaction at the destination; 0 means 128"),
  "dest-prefix": text("prefix that replaces --prefix at the destination"),
  "no-dest-prefix": boolean("remove --prefix from the keys at the destination"),
  "dest-cert": text("client certificate for the destination (PEM)"),
  "dest-key": text("private key for --dest-cert (PEM)"),
  "dest-cacert": text("CA bundle to verify the destination with (PEM)"),
  "dest-insecure-transport": boolean("allow plaintext to a destination without a scheme", true),
  "dest-user": text("NAME:PASSWORD for the destination, or NAME to prompt for the password"),
  "dest-password": text("password for --dest-user"),
};

const BATCH = 1000;
/** The default of a member's `--max-txn-ops`. */
const TXN_OPS = 128;
const REPORT_INTERVAL_MS = 30_000;

export const makeMirror: Command<V3Session> = command({
  usage: "make-mirror [options] <destination>",
  more: "Prints the number of copied changes every 30 seconds. Leases are not copied.",
  flags: FLAGS,
  async run(session, args, flags) {
    const destination = singleArgument(args, "make-mirror takes one destination argument");
    if (flags.noDestPrefix && flags.destPrefix !== "")
      refuse("`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
    const to = await session.open({
      endpoints: [destination],
      cert: flags.destCert,
      key: flags.destKey,
      cacert: flags.destCacert,
      insecureTransport: flags.destInsecureTransport,
      insecureSkipTlsVerify: false,
      serverName: "",
      user: flags.destUser,
      password: flags.destPassword,
      getPassword: promptPasswordOnce("Destination Password: "),
    });
    const { client: from } = await session.connect();
    await new Mirror(from, to, flags).run();
  },
});

class Mirror {
  readonly #from: GrpcClient;
  readonly #to: GrpcClient;
  readonly #prefix: Uint8Array;
  readonly #newPrefix: Uint8Array;
  readonly #startRevision: number;
  readonly #txnOps: number;
  #copied = 0;

  constructor(from: GrpcClient, to: GrpcClient, flags: FlagValues<typeof FLAGS>) {
    this.#from = from;
    this.#to = to;
    this.#startRevision = flags.rev;
    this.#txnOps = flags.maxTxnOps > 0 ? flags.maxTxnOps : TXN_OPS;
    this.#prefix = rawOfText(flags.prefix);
    const keepsPrefix = !flags.noDestPrefix && flags.destPrefix === "";
    this.#newPrefix = keepsPrefix ? this.#prefix : rawOfText(flags.destPrefix);
  }

  /** Runs until a call fails. */
  async run(): Promise<never> {
    const line = progress("copying");
    const reportTimer = setInterval(() => write(`${this.#copied}\n`), REPORT_INTERVAL_MS);
    try {
      const key = this.#prefix.length === 0 ? Uint8Array.of(0) : this.#prefix;
      const range = { key, rangeEnd: this.#prefix.length === 0 ? key : prefixEnd(key) };
      let revision = this.#startRevision - 1;
      if (revision <= 0) {
        const { header } = await this.#from.call(KV.Range, newRangeRequest({ key }), NO_TIMEOUT);
        revision = header?.revision ?? 0;
        await this.#copy(range, revision, () =>
          line.show(`copied ${plural(this.#copied, "key")} as of revision ${revision}`),
        );
      }
      line.show(`${plural(this.#copied, "key")} copied; following changes`);
      const watcher = new ResumingWatch(this.#from, {
        ...range,
        startRevision: revision + 1,
        needsLeader: false,
      });
      for await (const response of watcher.responses()) {
        if (response.canceled) throw new Failure(ExitCode.error, cancelReasonOf(response));
        await this.#follow(response);
        line.show(`${plural(this.#copied, "change")} copied`);
      }
      throw new Failure(ExitCode.error, RPC_ERRORS.watchCanceled.message);
    } finally {
      clearInterval(reportTimer);
      line.end();
    }
  }

  async #copy({ key, rangeEnd }: RequestedKeyRange, revision: number, onBatch: () => void): Promise<void> {
    for (let next = key; ; ) {
      const request = newRangeRequest({ key: next, rangeEnd, revision, limit: BATCH });
      const { kvs, more } = await this.#from.call(KV.Range, request, NO_TIMEOUT);
      const pairs = kvs.map((kv) => decoded(kv)).filter((kv) => kv !== undefined);
      for (const kv of pairs) {
        await this.#to.call(KV.Put, this.#put(kv), NO_TIMEOUT);
        this.#copied += 1;
      }
      onBatch();
      const last = pairs.at(-1);
      if (!more || last === undefined) return;
      next = Buffer.concat([last.key, Uint8Array.of(0)]);
    }
  }

  /** Applies each revision as one transaction. A range deletion with too many keys is split into several. */
  async #follow({ events }: WatchResponse): Promise<void> {
    const byRevision = Map.groupBy(events, ({ kv }) => decoded(kv)?.modRevision ?? 0);
    for (const together of byRevision.values()) {
      const success = together.flatMap(({ type, kv: given }): RequestOp[] => {
        const kv = decoded(given);
        if (kv === undefined) return [];
        return type === EventType.delete
          ? [newRequestOp({ requestDeleteRange: newDeleteRangeRequest({ key: this.#renamed(kv.key) }) })]
          : [newRequestOp({ requestPut: this.#put(kv) })];
      });
      for (let at = 0; at < success.length; at += this.#txnOps)
        await this.#to.call(
          KV.Txn,
          newTxnRequest({ success: success.slice(at, at + this.#txnOps) }),
          NO_TIMEOUT,
        );
      this.#copied += success.length;
    }
  }

  #put({ key, value }: KeyValue): ReturnType<typeof newPutRequest> {
    return newPutRequest({ key: this.#renamed(key), value });
  }

  #renamed(key: Uint8Array): Uint8Array {
    return Buffer.concat([this.#newPrefix, key.subarray(this.#prefix.length)]);
  }
}
