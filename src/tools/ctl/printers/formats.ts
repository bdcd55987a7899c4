/** The formats of `--write-out`. Each result supports some of them. Source: etcd `etcdctl/ctlv3/command/printer.go`. */
import { quoted } from "#lib/go/quote.ts";
import type { RpcMethod } from "#wire/proto/rpc-method.ts";
import { ExitCode, Failure } from "../exit.ts";
import { type FieldLine, header, type WithHeader } from "./fields.ts";
import { message } from "./json.ts";
import { FORMAT_NAMES, type OutputStyle } from "./output-style.ts";

/** The formatters of a result. In their strings, bytes that are not UTF-8 are represented as in `raw-text.ts`. */
export interface Formats<R> {
  readonly simple: (result: R, style: OutputStyle) => string;
  /** Returns one line, without a newline. */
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

/** Validates the value of `--write-out`. @throws CtlError */
export function formatNamed(name: string): keyof Formats<unknown> {
  const format = FORMAT_NAMES.find((each) => each === name);
  if (format !== undefined) return format;
  const hint = `${quoted(name)} is not one of ${FORMAT_NAMES.join(", ")} (--write-out)`;
  throw new Failure(ExitCode.badFeature, "unsupported output format", hint);
}

/** Formats a result as `--write-out` asks. @throws CtlError if the result does not support that format. */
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
