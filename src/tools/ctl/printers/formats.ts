/** The formats of `--write-out`, of which each result has some. Source: etcd `etcdctl/ctlv3/command/printer.go`. */
import { quoted } from "#lib/go/quote.ts";
import type { RpcMethod } from "#wire/proto/rpc-method.ts";
import { ExitCode, Failure } from "../exit.ts";
import { type FieldLine, header, type WithHeader } from "./fields.ts";
import { message } from "./json.ts";
import { FORMAT_NAMES, type OutputStyle } from "./output-style.ts";

/** A string holds bytes that are not UTF-8 in the form of `raw-text.ts`. */
export interface Formats<R> {
  readonly simple: (result: R, style: OutputStyle) => string;
  /** One line, without its end. */
  readonly json?: (result: R, style: OutputStyle) => string;
  readonly fields?: (result: R) => readonly FieldLine[];
  readonly table?: (result: R, style: OutputStyle) => string;
  readonly protobuf?: (result: R) => Uint8Array;
}

/** Adds the formats that every response has. */
export function responseFormats<Q, R>(method: RpcMethod<Q, R>, formats: Formats<R>): Formats<R> {
  return {
    json: (response) => message(method.responseName, response),
    protobuf: method.encodeResponse,
    ...formats,
  };
}

/** The formats of a response that only has a header. */
export function confirmation(sentence: string): Formats<WithHeader> {
  return { simple: () => `${sentence}\n`, fields: header };
}

/** @throws Failure */
export function formatNamed(name: string): keyof Formats<unknown> {
  const format = FORMAT_NAMES.find((each) => each === name);
  if (format !== undefined) return format;
  const hint = `${quoted(name)} is not one of ${FORMAT_NAMES.join(", ")} (--write-out)`;
  throw new Failure(ExitCode.badFeature, "unsupported output format", hint);
}

/** @throws Failure if the result does not have the chosen format. */
export function printed<R>(formats: Formats<R>, result: R, style: OutputStyle): string | Uint8Array {
  const format = formatNamed(style.writeOut);
  const output = formats[format]?.(result, style);
  if (output === undefined) {
    const hint = "use --write-out=simple or --write-out=json";
    throw new Failure(ExitCode.badFeature, `${format} not supported as output format`, hint);
  }
  if (typeof output === "string") return format === "json" ? `${output}\n` : output;
  if (output instanceof Uint8Array) return output;
  return output.map((line) => (typeof line === "string" ? line : line(style))).join("");
}
