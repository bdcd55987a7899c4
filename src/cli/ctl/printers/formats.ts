/** The formats of `--write-out`. Each result supports some of them. Source: etcd `etcdctl/ctlv3/command/printer.go`. */
import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { goQuote } from "#lib/go/quote.ts";
import { CtlError, ExitCode } from "../exit.ts";
import { type FieldLine, type HeaderResponse, headerFields } from "./fields.ts";
import { jsonMessage } from "./json.ts";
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
export function responseFormats<O extends DescMessage>(
  { output }: { readonly output: O },
  formats: Formats<MessageShape<NoInfer<O>>>,
): Formats<MessageShape<O>> {
  return {
    json: (response) => jsonMessage(output, response),
    protobuf: (response) => encodeMessage(output, response),
    ...formats,
  };
}

/** The formats of a response that only has a header. */
export function confirmation(text: string): Formats<HeaderResponse> {
  return { simple: () => `${text}\n`, fields: headerFields };
}

/** Validates the value of `--write-out`. @throws CtlError */
export function parseFormatName(name: string): keyof Formats<unknown> {
  const format = FORMAT_NAMES.find((each) => each === name);
  if (format !== undefined) return format;
  const hint = `${goQuote(name)} is not one of ${FORMAT_NAMES.join(", ")} (--write-out)`;
  throw new CtlError(ExitCode.badFeature, "unsupported output format", hint);
}

/** Formats a result as `--write-out` asks. @throws CtlError if the result does not support that format. */
export function formatResult<R>(formats: Formats<R>, result: R, style: OutputStyle): string | Uint8Array {
  const format = parseFormatName(style.writeOut);
  const output = formats[format]?.(result, style);
  if (output === undefined) {
    const hint = "use --write-out=simple or --write-out=json";
    throw new CtlError(ExitCode.badFeature, `${format} not supported as output format`, hint);
  }
  if (typeof output === "string") return format === "json" ? `${output}\n` : output;
  if (output instanceof Uint8Array) return output;
  return output.map((line) => (typeof line === "string" ? line : line(style))).join("");
}
