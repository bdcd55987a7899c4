/** `get`: prints a key or a range of keys. Source: etcd `etcdctl/ctlv3/command/get_command.go`. */

import type { MessageInitShape } from "@bufbuild/protobuf";
import { create } from "@bufbuild/protobuf";
import {
  KV,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type RangeRequestSchema,
  type RangeResponse,
  RangeResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { boolean, type FlagValues, text, withChoices } from "#lib/flags/flags.ts";
import { goDecimal } from "#lib/flags/go-values.ts";
import { command } from "../command.ts";
import { CONSISTENCY, isSerializable } from "../consistency.ts";
import { CtlError, ExitCode, rejectArguments } from "../exit.ts";
import { parseKeyRange, RANGE_FLAGS } from "../key-range.ts";
import { GET, VALUES } from "../printers/keys.ts";
import type { CtlSession } from "../session.ts";

export const GET_FLAGS = {
  consistency: CONSISTENCY,
  order: withChoices(["ASCEND", "DESCEND"], text("sort order: ASCEND or DESCEND")),
  "sort-by": withChoices(
    ["CREATE", "KEY", "MODIFY", "VALUE", "VERSION"],
    text("sort field: CREATE, KEY, MODIFY, VALUE or VERSION"),
  ),
  limit: goDecimal("maximum number of keys; 0 for all"),
  ...RANGE_FLAGS,
  rev: goDecimal("revision to read; 0 means the latest"),
  "keys-only": boolean("print only the keys"),
  "count-only": boolean("print only the number of keys; needs --write-out=fields"),
  "print-value-only": boolean("print only the values; needs --write-out=simple"),
  "min-create-rev": goDecimal("skip keys created before this revision"),
  "max-create-rev": goDecimal("skip keys created after this revision; 0 skips none"),
  "min-mod-rev": goDecimal("skip keys last changed before this revision"),
  "max-mod-rev": goDecimal("skip keys last changed after this revision; 0 skips none"),
  stream: boolean("receive the keys in several messages; needs etcd 3.7 or quorate"),
};

const ORDERS = {
  "": RangeRequest_SortOrder.NONE,
  ASCEND: RangeRequest_SortOrder.ASCEND,
  DESCEND: RangeRequest_SortOrder.DESCEND,
};
const TARGETS = {
  "": RangeRequest_SortTarget.KEY,
  KEY: RangeRequest_SortTarget.KEY,
  CREATE: RangeRequest_SortTarget.CREATE,
  MODIFY: RangeRequest_SortTarget.MOD,
  VALUE: RangeRequest_SortTarget.VALUE,
  VERSION: RangeRequest_SortTarget.VERSION,
};

export const get = command({
  usage: "get [options] <key> [range_end]",
  flags: GET_FLAGS,
  async run(session, args, flags) {
    const request = buildGetRequest(args, flags);
    const response = flags.stream
      ? await streamRange(session, request)
      : await session.call(KV.method.range, request);
    const { writeOut } = session.values;
    if (flags.countOnly && writeOut !== "fields")
      rejectArguments("--count-only is only for `--write-out=fields`");
    if (flags.printValueOnly && writeOut !== "simple")
      rejectArguments("print-value-only is only for `--write-out=simple`");
    session.print(flags.printValueOnly ? VALUES : GET, response);
  },
});

/**
 * Reads a range as a stream and merges its messages, so that a failed stream prints no partial result.
 * @throws RpcError
 */
async function streamRange(
  session: CtlSession,
  request: MessageInitShape<typeof RangeRequestSchema>,
): Promise<RangeResponse> {
  const stream = await (await session.client()).stream(KV.method.rangeStream, session);
  stream.write(request);
  stream.end();
  const parts: RangeResponse[] = [];
  for await (const { rangeResponse = create(RangeResponseSchema) } of stream) parts.push(rangeResponse);
  return { ...create(RangeResponseSchema), ...parts.at(-1), kvs: parts.flatMap(({ kvs }) => kvs) };
}

/** Builds the request from the arguments and flags. @throws CtlError */
export function buildGetRequest(
  args: readonly string[],
  flags: FlagValues<typeof GET_FLAGS>,
): MessageInitShape<typeof RangeRequestSchema> {
  if (args.length === 0)
    rejectArguments(
      "get command needs one argument as key and an optional argument as range_end",
      "to get all keys: get '' --prefix",
    );
  const { consistency, keysOnly, countOnly } = flags;
  const range = parseKeyRange(args, flags);
  if (keysOnly && countOnly)
    rejectArguments("`--keys-only` and `--count-only` cannot be set at the same time, choose one");
  return {
    ...range,
    serializable: isSerializable(consistency),
    limit: BigInt(flags.limit),
    revision: BigInt(Math.max(0, flags.rev)),
    sortOrder: parseSortOption(ORDERS, flags.order, "order"),
    sortTarget: parseSortOption(TARGETS, flags.sortBy, "target"),
    minModRevision: BigInt(flags.minModRev),
    maxModRevision: BigInt(flags.maxModRev),
    minCreateRevision: BigInt(flags.minCreateRev),
    maxCreateRevision: BigInt(flags.maxCreateRev),
    keysOnly,
    countOnly,
  };
}

/** Looks up the value of `--order` or `--sort-by`, ignoring case. @throws CtlError */
function parseSortOption<T>(table: Readonly<Record<string, T>>, given: string, what: string): T {
  const found = Object.hasOwn(table, given.toUpperCase()) ? table[given.toUpperCase()] : undefined;
  if (found !== undefined) return found;
  const hint = `one of ${Object.keys(table)
    .filter((name) => name !== "")
    .join(", ")}`;
  throw new CtlError(ExitCode.badFeature, `bad sort ${what} ${given}`, hint);
}
