/** `txn`: reads a transaction from standard input. Source: etcd `etcdctl/ctlv3/command/txn_command.go`. */

import type { MessageInitShape } from "@bufbuild/protobuf";
import { KV, type RequestOpSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { boolean, type FlagTable, withShort } from "#lib/flags/flags.ts";
import { resolveFlagValues } from "#lib/flags/parse.ts";
import { goQuote } from "#lib/go/quote.ts";
import { command } from "../command.ts";
import { FlagError, readFlags } from "../command-line/etcdctl-dialect.ts";
import { readCompare } from "../compare.ts";
import { CtlError, ExitCode, rejectArguments } from "../exit.ts";
import { readInputLines } from "../input.ts";
import { write } from "../output.ts";
import { TXN } from "../printers/keys.ts";
import { splitWords } from "../split-words.ts";
import { buildDelRequest, DEL_FLAGS } from "./del.ts";
import { buildGetRequest, GET_FLAGS } from "./get.ts";
import { buildPutRequest, PUT_FLAGS } from "./put.ts";

const MORE = `Reads three lists from standard input: comparisons, requests on success, and requests on failure.
  End each list with an empty line. A comparison looks like \`value("KEY") = "TEXT"\`.
  It can also test version, create, mod or lease, and use \`!=\`, \`<\` or \`>\`.
  A request is a get, put or del command with its flags.`;

export const txn = command({
  usage: "txn [options]",
  more: MORE,
  flags: { interactive: withShort("i", boolean("prompt for each list")) },
  async run(session, args, { interactive }) {
    if (args.length > 0) rejectArguments("txn command does not accept argument");
    await session.client();
    const lines = readInputLines();
    const prompt = (text: string): void => {
      if (interactive) write(`${text}\n`);
    };
    prompt("compares:");
    const compare = await readUntilEmptyLine(lines, readCompare);
    prompt("success requests (get, put, del):");
    const success = await readUntilEmptyLine(lines, readOperation);
    prompt("failure requests (get, put, del):");
    const failure = await readUntilEmptyLine(lines, readOperation);
    await lines.return();
    await session.callAndPrint(KV.method.txn, { compare, success, failure }, TXN);
  },
});

/** Parses lines up to the next empty one. @throws Failure if the input ends first. */
async function readUntilEmptyLine<T>(
  lines: AsyncGenerator<string, void, void>,
  read: (line: string) => T | Promise<T>,
): Promise<T[]> {
  const all: T[] = [];
  for (;;) {
    const { done, value } = await lines.next();
    if (done === true)
      throw new CtlError(ExitCode.invalidInput, "EOF", "each of the three lists ends with an empty line");
    const line = value.trim();
    if (line === "") return all;
    all.push(await read(line));
  }
}

/** Parses a get, put or del line. @throws CtlError */
async function readOperation(line: string): Promise<MessageInitShape<typeof RequestOpSchema>> {
  const [verb = "", ...argv] = splitWords(line);
  if (argv.length === 0) throw new CtlError(ExitCode.invalidInput, `invalid txn compare request: ${line}`);
  const invalidRequestError = (hint: string) =>
    new CtlError(ExitCode.invalidInput, `invalid txn request: ${line}`, hint);
  const read = <F extends FlagTable>(flags: F) => {
    const { args, given } = readFlags(flags, argv);
    return [args, resolveFlagValues(flags, given)] as const;
  };
  try {
    if (verb === "get")
      return { request: { case: "requestRange", value: buildGetRequest(...read(GET_FLAGS)) } };
    if (verb === "put")
      return { request: { case: "requestPut", value: await buildPutRequest(...read(PUT_FLAGS)) } };
    if (verb === "del")
      return { request: { case: "requestDeleteRange", value: buildDelRequest(...read(DEL_FLAGS)) } };
  } catch (error) {
    throw error instanceof FlagError ? invalidRequestError(error.message) : error;
  }
  throw invalidRequestError(`${goQuote(verb)} is not one of get, put, del`);
}
