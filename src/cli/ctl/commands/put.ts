/** `put`: stores a value under a key. Source: etcd `etcdctl/ctlv3/command/put_command.go`. */

import { buffer } from "node:stream/consumers";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { KV, type PutRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { encodeRawText } from "#lib/bytes/raw-text.ts";
import { boolean, type FlagValues, text } from "#lib/flags/flags.ts";
import { goQuote } from "#lib/go/quote.ts";
import { command } from "../command.ts";
import { rejectArguments } from "../exit.ts";
import { parseLeaseId } from "../hex-ids.ts";
import { PUT } from "../printers/keys.ts";

export const PUT_FLAGS = {
  lease: text("ID of the lease to attach, in hexadecimal", "0"),
  "prev-kv": boolean("also print the previous key and value"),
  "ignore-value": boolean("keep the current value"),
  "ignore-lease": boolean("keep the current lease"),
};

const MISSING_ARGUMENTS = "put command needs 1 argument and input from stdin or 2 arguments";

export const put = command({
  usage: "put [options] <key> <value> (<value> can also be given from stdin)",
  more: "Reads the value from standard input if it is omitted. Put -- before a value that begins with a dash.",
  flags: PUT_FLAGS,
  async run(session, args, flags) {
    const request = await buildPutRequest(args, flags, () => buffer(process.stdin));
    await session.callAndPrint(KV.method.put, request, PUT);
    // etcdctl ignores extra arguments silently. We ignore them too, but say so.
    const [, value, ...more] = args;
    if (more.length > 0)
      process.stderr.write(
        `hint: using the value ${goQuote(value ?? "")} and ignoring ${goQuote(more.join(" "))}; quote a ` +
          "value that contains spaces\n",
      );
  },
});

/**
 * Builds the request from the arguments and flags.
 * @param input Supplies the value if the arguments do not. A put within a transaction has no such input.
 * @throws CtlError
 */
export async function buildPutRequest(
  args: readonly string[],
  flags: FlagValues<typeof PUT_FLAGS>,
  input?: () => Promise<Uint8Array>,
): Promise<MessageInitShape<typeof PutRequestSchema>> {
  const [key, given] = args;
  if (key === undefined) rejectArguments(MISSING_ARGUMENTS);
  const { prevKv, ignoreValue, ignoreLease } = flags;
  if (ignoreValue && given !== undefined)
    rejectArguments("put command needs only 1 argument when 'ignore-value' is set");
  let value = given === undefined ? undefined : encodeRawText(given);
  if (value === undefined && !ignoreValue) {
    value = await input?.();
    if (!value?.length) rejectArguments(MISSING_ARGUMENTS, `to store an empty value: put ${key} ''`);
  }
  const lease = parseLeaseId(flags.lease, "bad lease ID");
  return {
    key: encodeRawText(key),
    ...(value !== undefined && { value }),
    lease,
    prevKv,
    ignoreValue,
    ignoreLease,
  };
}
