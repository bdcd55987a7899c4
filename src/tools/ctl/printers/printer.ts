/** Loads the printer for a `--write-out` format. Each format is a table of formatters in `printers/`. */
import { ExitCode, Failure } from "../exit.ts";
import type { OutputStyle } from "./output-style.ts";
import type { Formatters, Printer } from "./results.ts";

const FORMATS: Readonly<Record<string, (style: OutputStyle) => Promise<Formatters>>> = {
  simple: async (style) => (await import("./simple.ts")).simple(style),
  json: async (style) => (await import("./json.ts")).json(style),
  fields: async (style) => (await import("./fields.ts")).fields(style),
  table: async (style) => (await import("./table.ts")).table(style),
  protobuf: async () => (await import("./protobuf.ts")).PROTOBUF,
};

/** @returns undefined for an unknown format. */
export async function createPrinter(format: string, style: OutputStyle): Promise<Printer | undefined> {
  const formatters = Object.hasOwn(FORMATS, format) ? await FORMATS[format]?.(style) : undefined;
  if (formatters === undefined) return undefined;
  return (kind, result) => {
    const formatter = formatters[kind];
    if (formatter !== undefined) return formatter(result);
    const hint = "use --write-out=simple or --write-out=json";
    throw new Failure(ExitCode.badFeature, `${format} not supported as output format`, { hint });
  };
}
