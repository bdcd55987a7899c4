/** Parses a comparison such as `value("key") = "text"`. Pure. Source: etcd `etcdctl/ctlv3/command/txn_command.go`. */

import type { MessageInitShape } from "@bufbuild/protobuf";
import {
  type Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  type CompareSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { encodeRawText } from "#lib/bytes/raw-text.ts";
import { goQuote, goUnquote } from "#lib/go/quote.ts";
import { CtlError, ExitCode } from "./exit.ts";

const QUOTED = String.raw`"(?:[^"\\]|\\.)*"|\`[^\`]*\``;
const COMPARISON = new RegExp(String.raw`^([^(]*)\(\s*(${QUOTED})\)\s*(\S+)\s+(${QUOTED})`);

const RESULTS: Readonly<Record<string, Compare_CompareResult>> = {
  "=": Compare_CompareResult.EQUAL,
  "!=": Compare_CompareResult.NOT_EQUAL,
  ">": Compare_CompareResult.GREATER,
  "<": Compare_CompareResult.LESS,
};

const LEASE_ID_MAX = 2n ** 63n - 1n;

type Target = (value: string) => Pick<Compare, "target" | "targetUnion"> | undefined;

const numericTarget =
  (target: Compare_CompareTarget, field: "version" | "createRevision" | "modRevision"): Target =>
  (value) =>
    /^[+-]?\d{1,15}$/.test(value)
      ? { target, targetUnion: { case: field, value: BigInt(value) } }
      : undefined;
const version = numericTarget(Compare_CompareTarget.VERSION, "version");
const create = numericTarget(Compare_CompareTarget.CREATE, "createRevision");
const mod = numericTarget(Compare_CompareTarget.MOD, "modRevision");
const value: Target = (text) => ({
  target: Compare_CompareTarget.VALUE,
  targetUnion: { case: "value", value: encodeRawText(text) },
});
const lease: Target = (text) =>
  /^[0-9a-f]{1,16}$/i.test(text) && BigInt(`0x${text}`) <= LEASE_ID_MAX
    ? { target: Compare_CompareTarget.LEASE, targetUnion: { case: "lease", value: BigInt(`0x${text}`) } }
    : undefined;

const TARGETS: Readonly<Record<string, Target>> = {
  ver: version,
  version,
  c: create,
  create,
  m: mod,
  mod,
  val: value,
  value,
  lease,
};

/** Parses one line of comparison. @throws CtlError */
export function readCompare(line: string): MessageInitShape<typeof CompareSchema> {
  const [whole, name = "", key = "", operator = "", text = ""] = COMPARISON.exec(line) ?? [];
  const keyText = goUnquote(key);
  const valueText = goUnquote(text);
  if (whole === undefined || keyText === undefined || valueText === undefined)
    throw malformedError(line, 'write a comparison as value("KEY") = "TEXT"');
  const target = Object.hasOwn(TARGETS, name) ? TARGETS[name] : undefined;
  if (target === undefined)
    throw malformedError(`${line} (unknown target ${name})`, "value, version, create, mod or lease");
  const result = Object.hasOwn(RESULTS, operator) ? RESULTS[operator] : undefined;
  if (result === undefined) throw malformedError(line, `${goQuote(operator)} is not one of =, !=, <, >`);
  const compared = target(valueText);
  if (compared !== undefined) return { ...compared, result, key: encodeRawText(keyText) };
  throw new CtlError(
    ExitCode.invalidInput,
    `invalid txn compare request: ${line}`,
    `${text} is not a number, or is out of range`,
  );
}

function malformedError(what: string, hint: string): CtlError {
  return new CtlError(ExitCode.invalidInput, `malformed comparison: ${what}`, hint);
}
