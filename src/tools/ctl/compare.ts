/** Parses a comparison such as `value("key") = "text"`. Pure. Source: etcd `etcdctl/ctlv3/command/txn_command.go`. */

import { encodeRawText } from "#lib/bytes/raw-text.ts";
import { goQuote, goUnquote } from "#lib/go/quote.ts";
import { type Compare, CompareResult, CompareTarget, newCompare } from "#wire/proto/gen/rpc.ts";
import { CtlError, ExitCode } from "./exit.ts";

const QUOTED = String.raw`"(?:[^"\\]|\\.)*"|\`[^\`]*\``;
const COMPARISON = new RegExp(String.raw`^([^(]*)\(\s*(${QUOTED})\)\s*(\S+)\s+(${QUOTED})`);

const RESULTS: Readonly<Record<string, CompareResult>> = {
  "=": CompareResult.equal,
  "!=": CompareResult.notEqual,
  ">": CompareResult.greater,
  "<": CompareResult.less,
};

type Target = (value: string) => Partial<Compare> | undefined;

const numericTarget =
  (target: CompareTarget, field: "version" | "createRevision" | "modRevision"): Target =>
  (value) =>
    /^[+-]?\d{1,15}$/.test(value) ? { target, [field]: Number(value) } : undefined;
const version = numericTarget(CompareTarget.version, "version");
const create = numericTarget(CompareTarget.create, "createRevision");
const mod = numericTarget(CompareTarget.mod, "modRevision");
const value: Target = (text) => ({ target: CompareTarget.value, value: encodeRawText(text) });
const lease: Target = (text) =>
  /^[0-9a-f]{1,16}$/i.test(text) ? { target: CompareTarget.lease, lease: BigInt(`0x${text}`) } : undefined;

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
export function readCompare(line: string): Compare {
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
  if (compared !== undefined) return newCompare({ ...compared, result, key: encodeRawText(keyText) });
  throw new CtlError(
    ExitCode.invalidInput,
    `invalid txn compare request: ${line}`,
    `${text} is not a number`,
  );
}

function malformedError(what: string, hint: string): CtlError {
  return new CtlError(ExitCode.invalidInput, `malformed comparison: ${what}`, hint);
}
