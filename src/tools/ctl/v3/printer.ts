/** Loads the printer for a `--write-out` format. Each format is a table of formatters in `printers/`. */
import { ExitCode, Failure } from "../exit.ts";
import type { Formatters, Printer } from "./results.ts";

const FORMATS: Readonly<Record<string, (isHex: boolean) => Promise<Formatters>>> = {
  simple: async (isHex) => (await import("./printers/simple.ts")).simple(isHex),
  json: async (isHex) => (await import("./printers/json.ts")).json(isHex),
  fields: async () => (await import("./printers/fields.ts")).FIELDS,
  table: async () => (await import("./printers/table.ts")).TABLE,
  protobuf: async () => (await import("./printers/protobuf.ts")).PROTOBUF,
};

/** @returns undefined for an unknown format. */
export async function createPrinter(format: string, isHex: boolean): Promise<Printer | undefined> {
  const formatters = Object.hasOwn(FORMATS, format) ? await FORMATS[format]?.(isHex) : undefined;
  if (formatters === undefined) return undefined;
  return (kind, result) => {
    const formatter = formatters[kind];
    if (formatter !== undefined) return formatter(result);
    const hint = "use --write-out=simple or --write-out=json";
    throw new Failure(ExitCode.badFeature, `${format} not supported as output format`, { hint });
  };
}
