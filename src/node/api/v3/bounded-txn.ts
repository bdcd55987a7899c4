/**
 * Counts the parts of a client's transaction before decoding it. `--max-txn-ops` is not enough, because it limits each
 * level separately and is checked after decoding, when a 2 MB request may already have become a million objects.
 */
import { decodeTxnRequest, type TxnRequest } from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import { Reader } from "#wire/proto/wire.ts";

/** All levels together may have this many times `--max-txn-ops` conditions and operations. */
const NESTING_FACTOR = 128;

const FIELD = { success: 2, failure: 3, requestTxn: 4 } as const;

/**
 * Decodes a transaction unless it has too many parts.
 * @throws RpcError tooManyOps; RefusedError malformed_message
 */
export function decodeBoundedTxn(bytes: Uint8Array, maxTxnOps: number): TxnRequest {
  let left = maxTxnOps * NESTING_FACTOR;
  const countOne = (): void => {
    left -= 1;
    if (left < 0) throw RPC_ERRORS.tooManyOps;
  };
  const countTxn = (txn: Reader): void => {
    while (txn.next()) {
      countOne();
      if (txn.field === FIELD.success || txn.field === FIELD.failure) countOp(txn.message("RequestOp"));
      else txn.skip();
    }
  };
  const countOp = (op: Reader): void => {
    // An operation may repeat its request field. The decoder keeps only the last value but decodes them all, so count
    // each.
    for (let isRepeat = false; op.next(); isRepeat = true) {
      if (isRepeat) countOne();
      if (op.field === FIELD.requestTxn) countTxn(op.message("TxnRequest"));
      else op.skip();
    }
  };
  if (bytes.length > left) countTxn(new Reader(bytes, "TxnRequest"));
  return decodeTxnRequest(bytes);
}
